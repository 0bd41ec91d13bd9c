package replay

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"strconv"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A trace is the text of all that a history has shown. It has no names of Go types or fields, so renaming changes no digest.
type trace struct {
	sum hash.Hash
	out io.Writer
}

func newTrace(out io.Writer) trace {
	sum := sha256.New()
	return trace{sum, io.MultiWriter(sum, out)}
}

func (t trace) logf(format string, args ...any) { fmt.Fprintf(t.out, format+"\n", args...) }
func (t trace) digest() string                  { return fmt.Sprintf("%x", t.sum.Sum(nil)[:8]) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// show quotes short byte strings, and replaces the rest of long ones by two checksums.
func show(b []byte) string {
	const most = 400
	if len(b) <= most {
		return strconv.QuoteToASCII(string(b))
	}
	return fmt.Sprintf("%+q…(%d bytes, %08x%08x)", b[:most/4], len(b), crc32.ChecksumIEEE(b), crc32.Checksum(b, castagnoli))
}

var sentinels = []error{
	protocol.ErrRemoved, protocol.ErrEnded, protocol.ErrDormant, protocol.ErrAgain, binfmt.ErrMalformed, protocol.ErrDiffers, protocol.ErrNeedsBuild,
	group.ErrNoGroup, group.ErrNoHistory, group.ErrOverloaded, group.ErrInvalidArgument, group.ErrPanicked,
	group.ErrStateTooLarge, group.ErrStateMismatch, group.ErrSessionExpired, group.ErrTooManyPending,
}

// showError returns the text of an error, and what callers can find out about it.
func showError(err error) string {
	if err == nil {
		return "ok"
	}
	var matches []int
	for i, sentinel := range sentinels {
		if errors.Is(err, sentinel) {
			matches = append(matches, i)
		}
	}
	return fmt.Sprintf("error(%s is %v, retryable %t, %v)", show([]byte(err.Error())), matches,
		errortable.IsRefusal(err), group.OutcomeOf(err))
}

func showTimer(t *timers.Timer) string {
	if t == nil {
		return "-"
	}
	return fmt.Sprintf("timer(%s %q at %d every %d, tries %d, held %t, %s)", t.Operation, t.Key, t.At, t.Every, t.Tries(), t.Held, show(t.Command))
}

func showEffects(all []*timers.Effect) (shown []string) {
	for _, e := range all {
		shown = append(shown, fmt.Sprintf("effect(%s %s %q #%d since %d, %s)", e.ID(), e.Action, e.Key, e.Position(), e.Since, show(e.Arg)))
	}
	return shown
}

func showRun(r protocol.Run) string {
	return fmt.Sprintf("run(%s %s → %s %s, unheard %t)", showTimer(r.Timer), show(r.Command), show(r.Result), showError(r.Err), r.Unheard)
}

func showOutput(o *rsm.Output) string {
	text := fmt.Sprintf("output %d: %s %s, ran %t, settings %t, checksum %t %d", o.Item, show(o.Answer), showError(o.Refusal), o.Ran, o.Settings, o.Checksum, o.Equal)
	if o.Command != nil || o.Timer != nil || o.Unheard {
		text += " " + showRun(o.Run)
	}
	if len(o.Started)+len(o.Stopped) > 0 {
		text += fmt.Sprintf(" started %s stopped %s", showEffects(o.Started), showEffects(o.Stopped))
	}
	return text
}

// A tracer is the program.Guard of a replica, and the trial.Observer of an evaluation.
type tracer struct {
	trace
	itemsInTime int // the evaluation is overdue after so many items
}

func (t *tracer) Before(index uint64, operation []byte) error {
	t.logf("    before %d %q", index, operation)
	return nil
}

func (t *tracer) After() error  { t.logf("    after"); return nil }
func (t *tracer) Prepared()     { t.logf("    prepared") }
func (t *tracer) Overdue() bool { return t.itemsInTime <= 0 }

func (t *tracer) Fired(timer *timers.Timer, u tables.Usage) {
	t.logf("    fired %s %q, rows %d %d", timer.Operation, timer.Key, u.Read, u.Written)
}

func (t *tracer) Evaluated(item int, u tables.Usage) {
	t.itemsInTime--
	t.logf("    evaluated %d, rows %d %d", item, u.Read, u.Written)
}
