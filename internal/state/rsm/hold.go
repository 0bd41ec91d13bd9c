package rsm

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A timer waits if a build cannot read its command whole. Members of a state machine must agree on that, although their builds may differ. So the
// leader decides, in two steps. An ItemHold names the operations whose timers all wait: it is small, so it can precede any entry that would fire them.
// Under AnswerRules, entries with an ItemHoldTimers then mark the single timers, and the next ItemHold lets the others of the operation go on.

// HoldItem returns the item that holds the timers of these operations, and no others. It counts only as the first item of a batch.
func HoldItem(operations []string) Item {
	return Item{Kind: ItemHold, Body: appendStrings(nil, operations...)}
}

func (s *State) hold(body []byte) error {
	var operations []string
	for r := (reader{rest: body}); len(r.rest) > 0; {
		if operations = append(operations, r.text()); r.failed {
			return errBadBatch
		}
	}
	s.Timers.Hold(operations)
	return nil
}

// Unrunnable returns the operations that have a timer which this build cannot run, and which is not held by itself, in order.
func (s *State) Unrunnable() []string {
	if o := s.Object; o != nil {
		if drift := o.drift.Load(); s.Build.withheld != nil || drift != nil && drift.Commands != nil {
			return s.Timers.Operations()
		}
	}
	if len(s.unreadable) > 0 {
		s.unreadable = s.findUnreadable(s.unreadable) // their timers may be gone
	}
	return s.unreadable
}

// findUnreadable returns those of the operations that have a timer whose command this build cannot read, and which is not held by itself.
func (s *State) findUnreadable(among []string) (found []string) {
	for t := range s.Timers.All() {
		if len(found) == len(among) {
			break
		}
		if !t.Held && slices.Contains(among, t.Operation) && !slices.Contains(found, t.Operation) && !s.Build.reads(t) {
			found = append(found, t.Operation)
		}
	}
	slices.Sort(found)
	return found
}

func (b *Build) reads(t *timers.Timer) bool {
	return b.definition == nil || b.definition.Check(t.Command, 0, true) == nil
}

// HoldTimersItem returns an item that holds timers which this build cannot read, and releases the held ones that it can read. Its body is empty if there
// are none. If there are many, it has only some.
//
//	body = (held(1) operation key)*
func (s *State) HoldTimersItem() Item {
	var body []byte
	for t := range s.Timers.Waiting() {
		if len(body) >= BatchBytes/2 {
			break
		}
		if (t.Held || slices.Contains(s.unreadable, t.Operation)) && t.Held == s.Build.reads(t) {
			body = appendStrings(append(body, byteOf(!t.Held)), t.Operation, t.Key)
		}
	}
	return Item{Kind: ItemHoldTimers, Body: body}
}

func (s *State) holdTimers(body []byte) error {
	if s.Rules < AnswerRules { // snapshots could not keep it
		return ErrAgain
	}
	for r := (reader{rest: body}); len(r.rest) > 0; {
		held, operation, key := r.uvarint() != 0, r.text(), r.text()
		if r.failed {
			return errBadRequest
		}
		t := s.Timers.Get(operation, key)
		if t == nil {
			continue
		}
		if t = s.Timers.SetHeld(t, held); !held && !slices.Contains(s.unreadable, operation) && !s.Build.reads(t) { // in case this member leads next
			s.unreadable = append(slices.Clip(s.unreadable), operation)
		}
	}
	return nil
}

// MostCanceledTimers is how many timers one RequestCancelTimers removes.
const MostCanceledTimers = 1000

// cancelTimers serves a RequestCancelTimers, and returns how many it has removed.
func (c *clerk) cancelTimers(r *Request) uint64 {
	var keys []string
	if r.Brief {
		for t := range c.Timers.Waiting() {
			if t.Operation != r.Name {
				continue
			}
			if keys = append(keys, t.Key); len(keys) == MostCanceledTimers {
				break
			}
		}
	} else if c.Timers.Get(r.Name, string(r.Body)) != nil {
		keys = []string{string(r.Body)}
	}
	for _, key := range keys {
		c.runner.CancelTimer(r.Name, key)
	}
	if c.recorder != nil { // the request passes locks, so it has no place in the history. A rewind undoes it only with another change of the timer
		c.object.nextResult()
	}
	return uint64(len(keys))
}
