package schedule

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A timer waits if a build cannot read its command whole. Members of a state machine must agree on that, although their builds may differ. So the
// leader decides, in two steps. An ItemHold names the operations whose timers all wait: it is small, so it can precede any entry that would fire them.
// With feature.HeldTimers, entries with an ItemHoldTimers then mark the single timers, and the next ItemHold lets the others of the operation go on.

// HoldItem returns the item that holds the timers of these operations, and no others. It counts only as the first item of a batch.
func HoldItem(operations []string) protocol.Item {
	return protocol.Item{Kind: protocol.ItemHold, Body: binfmt.AppendStrings(nil, operations...)}
}

// Hold applies an ItemHold.
func Hold(all *timers.Timers, body []byte) error {
	var operations []string
	for r := (binfmt.Reader{Rest: body}); len(r.Rest) > 0; {
		if operations = append(operations, r.Text()); r.Failed {
			return logentry.ErrBadBatch
		}
	}
	all.Hold(operations)
	return nil
}

// Unreadable lists the operations that have a timer whose command this build cannot read, and which is not held by itself. It is not replicated.
type Unreadable []string

func (u *Unreadable) add(operation string) {
	if !slices.Contains(*u, operation) {
		*u = append(slices.Clip(*u), operation)
	}
}

// FindUnreadable returns those of the operations that are Unreadable, in order.
func FindUnreadable(all *timers.Timers, build *program.Build, among []string) (found Unreadable) {
	for t := range all.All() {
		if len(found) == len(among) {
			break
		}
		if !t.Held && slices.Contains(among, t.Operation) && !slices.Contains(found, t.Operation) && !build.Reads(t) {
			found = append(found, t.Operation)
		}
	}
	slices.Sort(found)
	return found
}

// HoldTimersItem returns an item that holds timers which this build cannot read, and releases the held ones that it can read. Its body is empty if there
// are none. If there are many, it has only some.
//
//	body = (held(1) operation key)*
func (u Unreadable) HoldTimersItem(all *timers.Timers, build *program.Build) protocol.Item {
	var body []byte
	for t := range all.Waiting() {
		if len(body) >= logentry.BatchBytes/2 {
			break
		}
		if (t.Held || slices.Contains(u, t.Operation)) && t.Held == build.Reads(t) {
			body = binfmt.AppendStrings(append(body, binfmt.ByteOf(!t.Held)), t.Operation, t.Key)
		}
	}
	return protocol.Item{Kind: protocol.ItemHoldTimers, Body: body}
}

// HoldTimers applies an ItemHoldTimers.
func (u *Unreadable) HoldTimers(all *timers.Timers, build *program.Build, body []byte) error {
	for r := (binfmt.Reader{Rest: body}); len(r.Rest) > 0; {
		held, operation, key := r.Uvarint() != 0, r.Text(), r.Text()
		if r.Failed {
			return protocol.ErrBadRequest
		}
		t := all.Get(operation, key)
		if t == nil {
			continue
		}
		if t = all.SetHeld(t, held); !held && !slices.Contains(*u, operation) && !build.Reads(t) { // in case this member leads next
			u.add(operation)
		}
	}
	return nil
}
