package transaction

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/attempt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The commit of a transaction function is an ordinary transaction, whose steps must give the answers that the function has seen.
//
// A function that keeps losing to other calls first takes a hold on its objects. That is a lock without steps and without a coordinator. Nothing
// can commit it, so reads need not wait for it, and the leader may drop it at any time. The function's commit takes its place in one entry.

// Conflict returns the outcome of a transaction whose function must run again.
func Conflict(step int) typedef.Outcome {
	return typedef.Outcome{Failed: true, Step: step, Failure: protocol.EncodeRefusal(attempt.ErrConflict), Answered: true}
}

// KeyConflict is Conflict for a unique key.
func KeyConflict(step int) typedef.Outcome { return Failure(step, attempt.ErrKeyConflict) }

// repeat runs the steps of a function in one object. That for its key comes last.
func (c *call) repeat(l *Lock, steps typedef.Steps) typedef.Outcome {
	calls, last := steps, len(steps)-1
	if name := c.stage.Draft.State.Type.TypeName(); steps[last].Role == typedef.KeepsValue && steps[last].Type != name {
		return Failure(last, fmt.Errorf("group %q is of type %q and not of type %q: %w", c.Name, name, steps[last].Type, group.ErrWrongType))
	} else if steps[0].Type != name {
		return Conflict(0) // the object was replaced
	}
	if steps[last].Role == typedef.KeepsValue {
		value, known, err := keys.Reserve(c.Context, &steps[last])
		if err != nil {
			return Failure(last, err)
		} else if known {
			return Conflict(last)
		}
		l.Value, calls = value, steps[:last]
	} else if steps[last].Role == typedef.Concludes {
		calls = steps[:last]
	}
	if i := slices.IndexFunc(calls, func(s typedef.Step) bool { return s.Role != typedef.Succeeded && s.Role != typedef.Rejected }); i >= 0 {
		return Conflict(i) // above all for Absent
	}
	hold := c.tookOver
	if !c.stage.Draft.State.InFleet && hold == "" { // package grouptest ends each hold at once
		hold = string(steps[0].Hold)
	}
	results, at, err := c.stage.Attempts.Repeat(c.stage.Draft, calls, hold)
	if errors.Is(err, attempt.ErrConflict) {
		return Conflict(at)
	} else if errors.Is(err, attempt.ErrKeyConflict) {
		return KeyConflict(at)
	} else if err != nil {
		return c.failedStep(at, &steps[at], err)
	}
	return SummarizeResults(append(results, make([][]byte, len(steps)-len(calls))...))
}

// takeHold serves the prepare of a hold. The body of the answer is the hold's ID, and its Number the time.
func (c *call) takeHold(id protocol.ID) (protocol.Answer, error) {
	held := protocol.Answer{Number: uint64(c.Now), Body: id[:]}
	switch {
	case c.Holder() == id:
		return held, nil
	case !c.IsObject:
		return protocol.Answer{}, NoObject(c.Name)
	case c.Locked(), !feature.TransactionFunctions.In(c.Rules): // this leader has not heard of the upgrade yet
		return protocol.Answer{Status: protocol.StatusBusy}, nil
	case c.Refusal() != nil:
		return protocol.Answer{}, c.Refusal()
	}
	c.lock(&Lock{ID: id, Coordinator: c.Name})
	return held, nil
}

// takeOver drops the hold whose place a request takes.
func (c *call) takeOver(r *protocol.Request) {
	if r.TakesOver(c.Holder()) {
		c.tookOver = string(c.EncodedLock())
		c.Remove(ledger.LockKey)
	}
}

// ConfirmsFacts reports whether the lock of a coordinator relies on absent objects or on the keys of other objects.
// Such a transaction takes effect when these are confirmed, which is before its decision. So nobody may read its
// coordinator meanwhile.
func ConfirmsFacts(l *ledger.Ledger) bool {
	lock, _ := LockOf(l, l.Holder())
	steps, _ := typedef.StepsFormat.Borrow(lock.Steps)
	return slices.ContainsFunc(steps, func(s typedef.Step) bool { return s.Role == typedef.Absent })
}

// StopsTime reports whether an entry must keep the time of the last one, because it only passes a hold or a
// coordinator's lock. Queries pass these too, and must not see a later time than the commands that are about to commit.
func (s *Stage) StopsTime(items []protocol.Item) bool {
	l := s.Draft.State.Ledger
	holder := l.Holder()
	if len(items) == 0 || !s.Draft.Has(feature.TrackedKeys) || !holder.IsHold() && !Coordinates(l) {
		return false
	}
	for i := range items {
		it := &items[i]
		head := protocol.Peek(it)
		if it.Kind == protocol.ItemRequest &&
			(head.Kind == protocol.RequestDecide || head.Resolves() == holder || head.TakesOver(it, holder)) {
			return false
		}
	}
	return true
}
