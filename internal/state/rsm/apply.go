package rsm

import (
	"encoding/binary"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Output is all that follows from one item of an entry, or from one timer. It is released when the command has returned, and not at all if
// it panics.
type Output struct {
	Item int // position in the entry, -1 for a timer

	Answer  []byte // for DecodeResult
	Refusal error  // why there is no answer

	protocol.Run      // of a state machine
	Ran          bool // a command has taken effect for the first time
	Settings     bool // Config or Sealed has changed
	Checksum     bool // the leader asks for a checksum of the state as it is now

	Started, Stopped []*timers.Effect // the effects that are pending now, and that no longer are
	Last             *State           // only for queries: the last state of a group that has become dormant
	Equal            uint64           // the last index at which all checksums were equal
	Lost             *timers.Sample   // the failed timers, if any, of an object that has ended for lack of use
	Unkept           *timers.Sample   // a failed timer for which the object has no room
}

// A Consumer gets each Output in the order of the log. It must not keep it. Meanwhile the state can be queried and captured.
type Consumer interface{ Release(*Output) }

// Pass moves over an entry that has no batch.
func (s *State) Pass(index uint64) {
	s.Object.FollowKeyChecks() // each leader begins with such an entry
	if s.Object != nil {
		s.Object.ItemsWaited = false
	}
	s.reach(index)
}

func (s *State) reach(index uint64) {
	s.Index = index
	if s.machine != nil {
		s.machine.At(s.present(s.Meta(index)))
	}
}

// Apply applies the batch in an entry. to may be nil. After an error or a panic, the state must not be used any more.
func (s *State) Apply(index uint64, entry []byte, to Consumer) error {
	r, err := logentry.ReadBatch(entry)
	if err != nil {
		return err
	}
	// A result counts only for the state that it was computed from. So it does not matter who proposes it, or when.
	void := r.Evaluated && r.Base != s.Index
	if r.Cleanup {
		s.sessions.EndIdle(r.Time)
	} else if !void {
		if err := s.beginEntry(index, &r, to); err != nil {
			return err
		}
	}
	var it protocol.Item
	for i, c := 0, &s.running; ; i++ {
		more, err := r.Next(&it)
		if err != nil {
			return err
		}
		if !more {
			break
		}
		if it.Kind == protocol.ItemReceipts {
			if err := s.applyReceipts(&it); err != nil {
				return err
			}
			continue
		}
		if c.begin(s, index, i); void {
			c.out.Refusal = protocol.ErrAgain
		} else if err := c.applyItem(&it); err != nil {
			return err
		}
		c.release(to)
	}
	s.reach(index)
	if s.machine != nil {
		s.machine.Reached(index)
	}
	return nil
}

// beginEntry does what comes before the items of a batch.
func (s *State) beginEntry(index uint64, r *logentry.Batch, to Consumer) error {
	s.Time, s.begun = max(s.Time, r.Time), index
	s.running.outdateMeta()
	s.sessions.Expire(s.Time)
	if s.Ledger.Used() {
		s.running.begin(s, index, -1)
		keys.Expire(new(s.running.ledger()))
	}
	if r.Evaluated {
		s.attempts().Applied(s.Time, len(r.Change) > 0, r.Rows[min(8, len(r.Rows)):])
		if err := s.changeObject(r.Change); err != nil {
			return err
		}
		return s.changeRows(r.Rows, r.Derivations)
	}
	var first protocol.Item
	if peek := *r; len(r.Rest) > 0 && protocol.ItemKind(r.Rest[0]) == protocol.ItemHold {
		if _, err := peek.Next(&first); err != nil {
			return err
		}
		if err := schedule.Hold(&s.Timers, first.Body); err != nil {
			return err
		}
	}
	if s.Object != nil {
		return nil
	}
	return s.fireTimers(index, to)
}

// changeObject applies the change of the state in an evaluated batch. The first such batch makes the group an object, and has the whole state.
func (s *State) changeObject(change []byte) error {
	if s.Object == nil {
		if err := s.followRules(feature.Objects.Since()); err != nil {
			return err
		}
		s.machine, s.Object = nil, new(object.Object)
	}
	return s.Object.Change(change)
}

// changeRows applies the changes in the header of an entry, see logentry.AppendEvaluated.
func (s *State) changeRows(b, derivations []byte) error {
	if len(b) == 0 {
		return nil
	}
	if len(b) < 8 {
		return logentry.ErrBadBatch
	}
	o := s.Object
	if err := timeline.ReplayRows(o, &s.Timers, b[8:], derivations); err != nil {
		return err
	}
	if o.Rows().Total().Sum != binary.LittleEndian.Uint64(b) && o.Incomplete == nil {
		return fmt.Errorf("the rows have another checksum than the leader's: %w", protocol.ErrDiffers)
	}
	return nil
}

// fireTimers runs the commands of the timers that are due at an entry, before the commands of the entry. So it does not
// matter which leader proposes the entry, or whether two do: all members fire the same timers at the same index.
func (s *State) fireTimers(index uint64, to Consumer) error {
	if s.Timers.Len() == 0 || s.roughPhase().Does(lifecycle.Timer) == lifecycle.Skip {
		return nil
	}
	for t := range s.Timers.Firing(s.Time) {
		c := &s.running
		c.begin(s, index, -1)
		c.out.Timer = t
		schedule.Advance(c, t, s.Time)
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
	s.BecomeActive()
	if s.machine.IsWrapped() { // its wrapper may run a query inside the command, which must not see this node's clock
		s.machine.At(s.Meta(c.index))
	}
	out.Ran, out.Command = true, command
	if out.Err = s.Announce(&s.Build, c.index, command); out.Err == nil {
		out.Result, out.Err = s.machine.Run(meta, command, o)
	}
	if out.Err != nil && feature.StrictReplay.In(s.Rules) && !s.Build.MayTranslate() && program.IsUnreadable(out.Err) { // other members may have run it
		return fmt.Errorf("the group has committed a command that this build cannot run (%v): %w", out.Err, protocol.ErrNeedsBuild)
	}
	if out.Err != nil && feature.RetryableErrors.In(s.Rules) {
		out.Err = protocol.AsAnswer(out.Err)
	}
	if s.machine.IsWrapped() {
		s.machine.At(s.present(s.Meta(c.index)))
	}
	return s.Conclude()
}

// applyItem applies one item. If it returns an error, the member cannot go on.
func (c *command) applyItem(it *protocol.Item) error {
	s, out := c.state, &c.out
	switch it.Kind {
	case protocol.ItemCommand, protocol.ItemRequest:
		return c.applyCommand(it)
	case protocol.ItemResult:
		return c.applyResult(it)
	case protocol.ItemBuild:
		return c.applyBuild(it.Body)
	case protocol.ItemRules:
		if len(it.Body) != 1 {
			return logentry.ErrBadBatch
		}
		return s.followRules(it.Body[0])
	}
	var result []byte
	if result, out.Refusal = c.applyControl(it); out.Refusal == nil {
		out.Answer = protocol.EncodeResult(nil, result, nil)
	}
	return nil
}

// applyControl applies an item that is no command. It returns the result, or why the group refuses the item.
func (c *command) applyControl(it *protocol.Item) ([]byte, error) {
	s := c.state
	switch it.Kind {
	case protocol.ItemTime, protocol.ItemHold:
		return nil, nil
	case protocol.ItemHoldTimers:
		if !feature.HeldTimers.In(s.Rules) { // snapshots could not keep it
			return nil, protocol.ErrAgain
		}
		return nil, s.unreadable.HoldTimers(&s.Timers, &s.Build, it.Body)
	case protocol.ItemRegister:
		if s.roughPhase().Does(lifecycle.Register) == lifecycle.Refuse {
			return nil, s.SealedError()
		}
		id, err := s.sessions.RegisterAt(s.Group, c.index, c.out.Item, s.Time)
		return binary.LittleEndian.AppendUint64(nil, id), err
	case protocol.ItemConfigure:
		config, err := decodeKnownConfig(it.Body)
		if err != nil {
			return nil, err
		}
		s.Config, c.out.Settings = config, true
		s.sessions.Configure(config.SessionTTL, config.MaxSessions)
		return nil, nil
	}
	if len(it.Body) != 8 {
		return nil, fmt.Errorf("the number in an item of kind %d has %d bytes: %w", it.Kind, len(it.Body), binfmt.ErrMalformed)
	}
	switch number := binary.LittleEndian.Uint64(it.Body); it.Kind {
	case protocol.ItemSeal:
		c.out.Settings = s.Seal(number)
	case protocol.ItemUnseal:
		c.out.Settings = s.Unseal(number)
	case protocol.ItemChecksum:
		c.out.Checksum, c.out.Equal = true, number
	case protocol.ItemEffectDone: // unless it was replaced or canceled meanwhile
		c.RemoveEffect(s.Effects.Get(number))
	case protocol.ItemEndUnused:
		if c.out.Item == 0 && c.index == number+1 && s.roughPhase().Does(lifecycle.EndUnused) != lifecycle.Skip {
			if s.Timers.NumFailed() > 0 {
				c.out.Lost = new(s.Timers.Trouble().Failed)
			}
			c.End()
		}
	}
	return nil, nil
}

// applyCommand applies a command or a request that has no result in the entry. A state machine runs it. In an object, the leader has left it out.
func (c *command) applyCommand(it *protocol.Item) (err error) {
	s, out := c.state, &c.out
	if it.Session != 0 {
		if v, answer := s.sessions.LookupItem(it); v != session.VerdictFresh {
			out.Answer, out.Refusal = answer, v.Err()
			return nil
		}
	}
	// After the lookup: a repeated command gets its answer in every phase.
	switch action := s.roughPhase().Does(lifecycle.PlainCommand); {
	case action == lifecycle.Refuse:
		out.Refusal = s.SealedError()
	case s.Object != nil:
		out.Refusal = protocol.ErrAgain
		if it.Kind == protocol.ItemRequest && len(it.Body) == 0 && s.Ledger.Dormant() { // see evaluator.addRequest
			out.Refusal = protocol.ErrDormant
		}
	case it.Kind == protocol.ItemCommand && action == lifecycle.Serve:
		err = c.run(it.Body)
		out.Answer = protocol.EncodeAnswer(out.Result, out.Err, int(s.Rules))
	case it.Kind == protocol.ItemRequest && feature.Requests.In(s.Rules):
		out.Answer, err = c.applyRequest(it)
	default: // the leader makes a request of the command for a dormant group
		out.Refusal = protocol.ErrAgain
	}
	if err == nil && out.Refusal == nil && it.Session != 0 {
		s.sessions.StoreItem(it, s.Time, out.Answer)
	}
	return err
}

// applyResult carries out what a command did on the leader. The state has its change already, so nothing may refuse it now.
func (c *command) applyResult(it *protocol.Item) error {
	s := c.state
	r := binfmt.Reader{Rest: it.Body}
	answer := r.Bytes()
	if r.Failed || s.Object == nil {
		return logentry.ErrBadBatch
	}
	if err := logentry.CarryOut(r.Rest, c); err == logentry.ErrBadBatch {
		return err
	} else if err != nil {
		return fmt.Errorf("the leader had room for a timer or effect, and this member has %v: %w", err, protocol.ErrDiffers)
	}
	if it.Session != 0 {
		s.sessions.LookupItem(it) // it opens the first session, and frees slots
		s.sessions.StoreItem(it, s.Time, answer)
	}
	c.out.Ran, c.out.Answer = true, answer
	return nil
}
