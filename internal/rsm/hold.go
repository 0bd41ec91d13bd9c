package rsm

import (
	"slices"
)

// A timer waits if a build cannot run its command. Members of a state machine must agree on that, although their builds may differ. So the
// leader decides: an ItemHold names the operations whose timers wait from then on.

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

// Unrunnable returns the operations that have a timer which this build cannot run, in order.
func (s *State) Unrunnable() []string {
	if o := s.object; o != nil {
		if drift := o.drift.Load(); drift != nil && drift.Commands != nil {
			return s.Timers.Operations()
		}
	}
	if len(s.unreadable) > 0 {
		s.unreadable = s.findUnreadable(s.unreadable) // their timers may be gone
	}
	return s.unreadable
}

// findUnreadable returns those of the operations that have a timer whose command this build cannot read.
func (s *State) findUnreadable(among []string) (found []string) {
	if s.definition == nil {
		return nil
	}
	for t := range s.Timers.All() {
		if len(found) == len(among) {
			break
		}
		if slices.Contains(among, t.Operation) && !slices.Contains(found, t.Operation) && s.definition.Check(t.Command, 0, s.object != nil) != nil {
			found = append(found, t.Operation)
		}
	}
	slices.Sort(found)
	return found
}
