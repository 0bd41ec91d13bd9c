package trial

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Reads is what operations have read of an object besides its state, which all of them read.
type Reads struct {
	Rows    rows.Reads
	timers  []string // by operation
	effects []effectName
}

type effectName struct{ action, key string }

func (r *Reads) addTimers(operation string) {
	if r != nil && !slices.Contains(r.timers, operation) {
		r.timers = append(r.timers, operation)
	}
}

func (r *Reads) addEffect(action, key string) {
	if name := (effectName{action, key}); r != nil && !slices.Contains(r.effects, name) {
		r.effects = append(r.effects, name)
	}
}

// NoteReads adds all later reads to r. It must be called before the first operation.
func (t *Trial) NoteReads(r *Reads) { t.reads, t.usage.Reads = r, &r.Rows }

// Pending returns a hash of the present values of the timers and effects that were read.
func (t *Trial) Pending(r *Reads) protocol.ID {
	var b []byte
	for _, operation := range r.timers {
		for _, timer := range t.State.Timers.Of(operation) {
			b = binfmt.AppendStrings(b, operation, timer.Key)
			b = binfmt.AppendNumbers(b, uint64(timer.At.UnixNano()), uint64(timer.Every))
		}
	}
	for _, name := range r.effects {
		if e := t.State.Effects.Find(name.action, name.key); e != nil {
			b = binfmt.AppendBytes(binfmt.AppendStrings(b, name.action, name.key), e.Arg)
		}
	}
	if b == nil {
		return protocol.ID{}
	}
	return protocol.HashOf(b)
}

// Redo repeats what was held, between BeginHolding and EndHolding. Unlike Commit, it checks the limits again, because other commands may have run
// since. After an error, the caller must roll back.
func (t *Trial) Redo(h *Held) error {
	size, to := t.State.Object.Rows().Total().Bytes, redoing{Trial: t}
	if err := cmp.Or(t.reclaim(h.claims), t.commitState(h)); err != nil {
		return err
	}
	if err := logentry.CarryOut(h.Requests, &to); err != nil {
		return err
	}
	if schema := t.State.Build.Schema(); to.err == nil && schema != nil && t.rows != nil {
		return t.Writing().Begin(schema).MayHaveGrown(size)
	}
	return to.err
}

// redoing sends the messages of a Redo like a command does.
type redoing struct {
	*Trial
	err error
}

func (r *redoing) Enqueue(m *outbox.Message) {
	if r.err == nil {
		r.err = r.Send(m)
	}
}

// MakesNoEntry is called before Discard, so that the object still expects the same of an entry in flight.
func (d *Draft) MakesNoEntry() {
	d.keys = nil
	d.State.Object.ComputedHere(d.wasComputed)
}
