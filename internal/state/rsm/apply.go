package rsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Output is all that follows from one item of an entry, or from one timer. It is released when the command has returned, and not at all if
// it panics.
type Output struct {
	Item int // position in the entry, -1 for a timer

	Answer  []byte // for DecodeResult
	Refusal error  // why there is no answer

	Run           // of a state machine
	Ran      bool // a command has taken effect for the first time
	Settings bool // Config or Sealed has changed
	Checksum bool // the leader asks for a checksum of the state as it is now

	Started, Stopped []*timers.Effect // the effects that are pending now, and that no longer are
	Last             *State           // only for queries: the last state of a group that has become dormant
	Equal            uint64           // the last index at which all checksums were equal
}

// Run is one run of a command.
type Run struct {
	Timer           *timers.Timer // that has fired, nil for the command of a caller
	Command, Result []byte
	Err             error
	Unheard         bool // it came in a message, and nobody gets its result
}

// A Consumer gets each Output in the order of the log. It must not keep it. Meanwhile the state can be queried and captured.
type Consumer interface{ Release(*Output) }

// Pass moves over an entry that has no batch.
func (s *State) Pass(index uint64) {
	s.Object.followKeyChecks() // each leader begins with such an entry
	if s.Object != nil {
		s.Object.itemsWaited = false
	}
	s.reach(index)
}

func (s *State) reach(index uint64) {
	s.Index = index
	if s.machine != nil {
		s.machine.at(s.Meta(index))
	}
}

// Apply applies the batch in an entry. to may be nil. After an error or a panic, the state must not be used any more.
func (s *State) Apply(index uint64, entry []byte, to Consumer) error {
	r, err := readBatch(entry)
	if err != nil {
		return err
	}
	// A result counts only for the state that it was computed from. So it does not matter who proposes it, or when.
	void := r.evaluated && r.base != s.Index
	if !void {
		if err := s.beginEntry(index, &r, to); err != nil {
			return err
		}
	}
	var it Item
	for i, c := 0, &s.running; ; i++ {
		more, err := r.next(&it)
		if err != nil {
			return err
		}
		if !more {
			break
		}
		if c.begin(s, index, i); void {
			c.out.Refusal = ErrAgain
		} else if err := c.applyItem(&it); err != nil {
			return err
		}
		c.release(to)
	}
	s.reach(index)
	if s.machine != nil && s.machine.indexed != nil {
		s.machine.indexed.AppliedUpTo(index)
	}
	return nil
}

// beginEntry does what comes before the items of a batch.
func (s *State) beginEntry(index uint64, r *batchReader, to Consumer) error {
	s.Time, s.begun, s.running.meta.Index = max(s.Time, r.time), index, 0
	s.sessions.expire(s.Time)
	if s.Ledger != nil {
		s.running.begin(s, index, -1)
		s.running.books().expire(recordKey, expiredAtOnce)
		s.running.books().expire(recordOutcome, expiredAtOnce)
	}
	if r.evaluated {
		if err := s.changeObject(r.change); err != nil {
			return err
		}
		return s.changeRows(r.rows, r.derivations)
	}
	var first Item
	if peek := *r; len(r.rest) > 0 && ItemKind(r.rest[0]) == ItemHold {
		if _, err := peek.next(&first); err != nil {
			return err
		}
		if err := s.hold(first.Body); err != nil {
			return err
		}
	}
	if s.Object != nil {
		return nil
	}
	return s.fireTimers(index, to)
}

// fireTimers runs the commands of the timers that are due at an entry, before the commands of the entry. So it does not
// matter which leader proposes the entry, or whether two do: all members fire the same timers at the same index.
func (s *State) fireTimers(index uint64, to Consumer) error {
	if s.Sealed != 0 || s.Timers.Len() == 0 {
		return nil
	}
	for t := range s.Timers.Firing(s.Time) {
		c := &s.running
		c.begin(s, index, -1)
		c.out.Timer = t
		advanceTimer(c, t, s.Time)
		if err := c.run(t.Command); err != nil {
			return err
		}
		c.release(to)
	}
	return nil
}

// run runs a command of a state machine.
func (c *command) run(command []byte) error {
	return c.runWith(c.currentMeta(), c, command)
}

// runWith is run with an outbox that wraps c, and a Meta that has this outbox.
func (c *command) runWith(meta *group.Meta, o outbox.Outbox, command []byte) error {
	s, out := c.state, &c.out
	s.pristine = false
	out.Ran, out.Command = true, command
	if out.Err = s.before(c.index, command); out.Err == nil {
		out.Result, out.Err = s.machine.apply(meta, command, o)
	}
	if out.Err != nil && s.Rules >= DeployRules && !s.Build.translates && isUnreadable(out.Err) { // other members may have run it
		return fmt.Errorf("the group has committed a command that this build cannot run (%v): %w", out.Err, ErrNeedsBuild)
	}
	if out.Err != nil && s.Rules >= AnswerRules {
		out.Err = asAnswer(out.Err)
	}
	if s.machine.wrapped != nil {
		s.machine.at(s.Meta(c.index))
	}
	return s.after()
}

func isUnreadable(err error) bool {
	_, is := errors.AsType[*typedef.Unreadable](err)
	return is
}

// applyItem applies one item. If it returns an error, the member cannot go on.
func (c *command) applyItem(it *Item) error {
	s, out := c.state, &c.out
	switch it.Kind {
	case ItemCommand, ItemRequest:
		return c.applyCommand(it)
	case itemResult:
		return c.applyResult(it)
	case ItemBuild:
		return c.applyBuild(it.Body)
	case ItemRules:
		if len(it.Body) != 1 {
			return errBadBatch
		}
		return s.followRules(it.Body[0])
	}
	var result []byte
	if result, out.Refusal = c.applyControl(it); out.Refusal == nil {
		out.Answer = EncodeResult(nil, result, nil)
	}
	return nil
}

// applyControl applies an item that is no command. It returns the result, or why the group refuses the item.
func (c *command) applyControl(it *Item) ([]byte, error) {
	s := c.state
	switch it.Kind {
	case ItemTime, ItemHold:
		return nil, nil
	case ItemHoldTimers:
		return nil, s.holdTimers(it.Body)
	case ItemRegister:
		if s.Sealed != 0 {
			return nil, s.SealedError()
		}
		id, err := s.sessions.Register(sessionID(s.Group, c.index, c.out.Item), s.Time)
		return binary.LittleEndian.AppendUint64(nil, id), err
	case ItemConfigure:
		config, err := decodeKnownConfig(it.Body)
		if err != nil {
			return nil, err
		}
		s.Config, c.out.Settings = config, true
		s.sessions.configure(config.SessionTTL, config.MaxSessions)
		return nil, nil
	}
	if len(it.Body) != 8 {
		return nil, fmt.Errorf("the number in an item of kind %d has %d bytes: %w", it.Kind, len(it.Body), ErrMalformed)
	}
	switch number := binary.LittleEndian.Uint64(it.Body); it.Kind {
	case ItemSeal, ItemUnseal:
		if number >= s.Sealed { // else a later removal has sealed the group
			if it.Kind == ItemUnseal {
				number = 0
			}
			s.Sealed, c.out.Settings = number, true
		}
	case ItemChecksum:
		c.out.Checksum, c.out.Equal = true, number
	case ItemEffectDone: // unless it was replaced or canceled meanwhile
		c.removeEffect(s.Effects.Get(number))
	case ItemEndUnused:
		if c.out.Item == 0 && c.index == number+1 && s.Sealed == 0 {
			c.End()
		}
	}
	return nil, nil
}

func (c *command) applyCommand(it *Item) error {
	s, out := c.state, &c.out
	if it.Session != 0 {
		if v, answer := s.sessions.lookupItem(it); v != VerdictFresh {
			out.Answer, out.Refusal = answer, v.err()
			return nil
		}
	}
	if s.Sealed != 0 {
		out.Refusal = s.SealedError() // after the lookup: a repeated command still gets its answer
		return nil
	}
	if s.Object != nil {
		if out.Refusal = ErrAgain; it.Kind == ItemRequest && len(it.Body) == 0 && s.Ledger.Dormant() { // see evaluator.serve
			out.Refusal = ErrDormant
		}
		return nil
	}
	var err error
	switch {
	case it.Kind == ItemCommand && (s.Ledger == nil || !s.Ledger.Dormant()):
		err = c.run(it.Body)
		out.Answer = EncodeAnswer(out.Result, out.Err, int(s.Rules))
	case it.Kind == ItemRequest && s.Rules >= DeployRules:
		out.Answer, err = c.applyRequest(it)
	default: // the leader makes a request of the command for a dormant group
		out.Refusal = ErrAgain
		return nil
	}
	if err != nil || out.Refusal != nil {
		return err
	}
	if it.Session != 0 {
		s.sessions.storeItem(it, s.Time, out.Answer)
	}
	return nil
}
