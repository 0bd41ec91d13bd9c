package trial

import (
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

const (
	// maxResultBytes limits the answer, timers and effects of one command of an object. With the largest state, they fit into an entry.
	maxResultBytes = 7 << 20
	// MaxEndBytes limits that together with the state and the last batches of the consumers, in the command that ends an object.
	MaxEndBytes = maxResultBytes + 8<<20
)

// Run runs a command. If it fails, nothing is left of it, and all changes after the mark are undone.
func (t *Trial) Run(command stage.Command, before Mark) protocol.Run {
	run := protocol.Run{Command: command.Body}
	run.Result, run.Err = t.Try(command)
	if run.Err != nil {
		run.Result = nil
		t.RollBack(before)
	}
	return run
}

// Try runs a command on a newly decoded copy of the state. After an error, the caller must roll back.
func (t *Trial) Try(command stage.Command) (result []byte, err error) {
	defer func() {
		t.token = ""
		if p := recover(); p != nil {
			err = program.NewPanic(command.Body, p)
		}
	}()
	_ = t.State.Announce(t.State.Build, 0, command.Body)
	t.ran = true
	work, err := t.machineForCommand()
	if err != nil {
		t.Unfit = true
		return nil, err
	}
	if command.Existing && len(t.data) == 0 && t.State.Build.Definition().NeedsCreation() {
		return nil, &typedef.Uncreated{Err: group.ErrNotFound}
	}
	t.noRoom, t.token = nil, command.Token
	if t.outbox == nil {
		t.outbox = &lentOutbox{t}
	}
	meta, before := program.WithCommand(t.Meta, typedef.Command{Outbox: t.outbox, Strict: true, Tables: t.access()}), t.Mark()
	typedef.SetView(&meta, typedef.View{Blank: len(t.data) == 0})
	if command.Edit {
		result, err = t.edit(work.Typed, command.Body)
	} else {
		t.noteUnset(false)
		result, err = work.Run(&meta, command.Body, t.outbox)
	}
	t.noteReliance(before, err != nil)
	if err != nil {
		return nil, t.failure(err)
	}
	if command.Room > 0 && len(result) > command.Room {
		return nil, resultTooLarge(len(result), command.Room)
	}
	if err := t.keep(work, len(result), before); err != nil {
		return nil, err
	}
	return result, nil
}

// A lentOutbox is a trial as its commands get it. It is emptied at the end, so that a Meta which the program has kept cannot reach the next trial
// in the same memory.
type lentOutbox struct{ *Trial }

// Returned implements outbox.Lent.
func (o *lentOutbox) Returned() bool { return o.Trial == nil }

// TokenName implements outbox.Authenticated. It changes nothing, so it does not panic if a program asks too late, as when it logs.
func (o *lentOutbox) TokenName() string {
	if o.Trial == nil {
		return ""
	}
	return o.token
}

func (t *Trial) machineForCommand() (*program.Decoded, error) {
	if err := t.State.Build.Withheld(); err != nil {
		return nil, err
	}
	work := t.takeMachine()
	return work, work.CommandsErr()
}

// keep encodes the state after a command that has succeeded, unless the command is past a limit.
func (t *Trial) keep(work *program.Decoded, resultBytes int, before Mark) error {
	size := resultBytes + len(t.requests) + len(t.ChangedRows(before))
	if size > maxResultBytes {
		err := fmt.Errorf("its result, rows, timers and effects have %d bytes, and an object allows %d: %w", size, maxResultBytes, group.ErrStateTooLarge)
		if len(t.ChangedRows(before)) > 0 { // a fixed limit of tables, so it is an answer
			err = fmt.Errorf("%w: %w", err, group.ErrTableLimit)
		}
		return err
	}
	if cap(t.spare) == 0 {
		t.spare = make([]byte, 0, len(t.data)+64)
	}
	data, err := work.Typed.AppendObject(t.spare[:0])
	if err != nil {
		return fmt.Errorf("%v: %w", err, group.ErrCannotEncode)
	}
	if _, limit := t.State.Build.Definition().Object(); len(data) > max(limit, len(t.data)) { // it may still shrink after the limit was lowered
		return fmt.Errorf("the state would have %d bytes, and the limit is %d: %w", len(data), limit, group.ErrStateTooLarge)
	}
	if t.ended {
		if err := t.flush(MaxEndBytes - size - len(data)); err != nil {
			return err
		}
	} else if err := t.ReindexState(data, false); err != nil {
		t.noteReliance(before, true)
		return t.failure(err)
	}
	t.setData(data, true)
	if _, bare := work.Machine.(typedef.Machine); bare && work.Typed.Renew() {
		t.next = work
	}
	return nil
}

// failure returns the error of a command as it is kept. If the command has passed on only the text of an error that it met, it is that error.
// The text of a refusal has its reason, since release 4 reads nothing else.
func (t *Trial) failure(err error) error {
	whole := err.Error()
	text := quote.Shorten(whole, protocol.MaxErrorBytes)
	if t.noRoom != nil && strings.Contains(whole, t.noRoom.Error()) {
		err = protocol.Retell(whole, errors.Join(err, t.noRoom))
	}
	if l := t.tables; l != nil {
		for _, met := range [...]error{l.Refused, l.Rejected} {
			if met != nil && strings.Contains(whole, met.Error()) {
				err = protocol.Retell(whole, errors.Join(err, met))
			}
		}
	}
	explains := t.Has(feature.NamedStreams) && errors.Is(err, tables.ErrBehind) // see flush
	if reason := errortable.Reason(err); reason != nil && !explains && !strings.Contains(text, reason.Error()) {
		text = reason.Error() + ": " + text // at the end, callers look for a registered error
	}
	if errortable.Reason(err) != nil && !errors.Is(err, group.ErrPanicked) {
		return protocol.Retell(text, errors.Join(err, errorid.ErrUnapplied))
	}
	if text == whole {
		return err
	}
	return protocol.Retell(text, err)
}

// takeMachine returns a machine for one command or step, see object.Object.DecodeAnew.
func (t *Trial) takeMachine() (work *program.Decoded) {
	if work, t.next = t.next, nil; work == nil {
		work = t.State.Object.DecodeAnew(t.State.Type, t.data)
	}
	return work
}

// resultTooLarge is the error of a command whose result does not fit under a key or into a reply. The first is a refusal. The second is an
// answer, since the group that has asked would otherwise never hear of it.
func resultTooLarge(size, room int) error {
	if room == outbox.MaxMessageBytes {
		return fmt.Errorf("its result has %d bytes, and a reply at most %d, so the command was not applied", size, room)
	}
	return fmt.Errorf("its result has %d bytes, and a key allows %d: %w", size, room, group.ErrStateTooLarge)
}

// Ask runs a query on the state that the commands so far have left.
func (t *Trial) Ask(query []byte) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			result, err = nil, program.NewPanic(query, p)
		}
	}()
	s := &t.State
	_ = s.Announce(s.Build, 0, query)
	t.ran = true
	if q := typedef.ReadQuery(query); q.Kind == typedef.InquiryQuery {
		return t.Inquire(t, q.Inquiry())
	}
	work := t.takeMachine()
	if err := work.QueriesErr(); err != nil {
		return nil, err
	}
	meta := t.Meta
	if schema := s.Build.Schema(); schema != nil {
		meta = s.Object.QueryMeta(meta, schema, t.Journal(), &t.usage, s.Clock)
	}
	typedef.SetView(&meta, typedef.View{Blank: len(t.data) == 0})
	work.At(meta)
	return work.Ask(meta, query)
}
