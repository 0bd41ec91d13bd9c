package coordinator

import (
	"context"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// ExpiredHolds returns how many holds this node has ended because their time was over.
func (c *Courier) ExpiredHolds() int64 { return c.expiredHolds.Load() }

// RenewHold postpones the end of a hold, see protocol.Request.RenewsHold.
func (c *Courier) RenewHold(g ident.GroupID, id protocol.ID) protocol.Status {
	c.mu.Lock()
	a := c.agents[g]
	c.mu.Unlock()
	if a == nil { // its time has not begun yet
		return protocol.StatusDone
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	e := a.errands[errandKey{id: id}]
	if e == nil {
		return protocol.StatusDone
	} else if e.running {
		return protocol.StatusBusy
	}
	last := e.foundAt + int64(typedef.MaxHoldTime)
	e.retryAt = min(c.Exec.Monotonic()+int64(typedef.HoldTime), last)
	if e.retryAt == last {
		return protocol.StatusPending
	}
	return protocol.StatusDone
}

// tellHolds releases or renews the holds that steps name, all at once. It returns the results of renewals.
func tellHolds(ctx context.Context, p Poster, steps typedef.Steps, role typedef.Role) [][]byte {
	ctx, cancel := p.WithTimeout(ctx, typedef.HoldTime) // by then they have ended anyway
	defer cancel()
	results := make([][]byte, len(steps))
	_ = eachOf(p)(len(steps), typedef.MaxGroups, func(i int) error {
		to := Address{Name: steps[i].Group, Type: steps[i].Type}
		switch id, isHold := protocol.ReadHold(steps[i].Hold); {
		case !isHold: // any other lock belongs to its coordinator
		case role == typedef.Release:
			p.Post(ctx, to, protocol.Resolve{Transaction: id}.Request())
		default:
			results[i] = []byte{byte(renewHold(ctx, p, to, id))}
		}
		return nil
	})
	return results
}

func renewHold(ctx context.Context, p Poster, to Address, id protocol.ID) typedef.Renewal {
	a, err := post(ctx, p, to, protocol.Prepare{
		Transaction: id, Attempt: protocol.Hold, NoWait: true, Replaces: protocol.HoldRef(id[:]),
	}.Request())
	switch {
	case err != nil, a.Status == protocol.StatusBusy:
		return typedef.HoldLost
	case a.Status == protocol.StatusPending:
		return typedef.HoldExhausted
	}
	return typedef.HoldExtended
}

// manageHolds takes one hold, or releases or renews several. It returns an outcome as a caller gets it.
func manageHolds(ctx context.Context, p Poster, steps typedef.Steps) (typedef.Outcome, error) {
	if role := steps[0].Role; role.NamesHolds() {
		return typedef.Outcome{Results: tellHolds(ctx, p, steps, role)}, nil
	}
	outcome := typedef.Outcome{Results: make([][]byte, 1)}
	step := &steps[0]
	id, ok := protocol.ReadHold(step.Value)
	if !ok {
		return outcome, fmt.Errorf("%w: this is not a hold of group.Atomically", group.ErrInvalidArgument)
	}
	result := p.Post(ctx, Address{Name: step.Group, Type: step.Type, Create: step.Role.CreatesObject()}, protocol.Prepare{
		Transaction: id, Attempt: protocol.Hold, NoWait: !step.Role.Waits(), Replaces: protocol.HoldRef(step.Hold),
	}.Request())[0]
	if result.Err == nil && result.Value.Status == protocol.StatusBusy {
		return typedef.Outcome{Failed: true, Failure: []byte(typedef.Conflict)}, nil
	}
	outcome.Results[0] = typedef.HoldResult(result.Value.Body, int64(result.Value.Number))
	return outcome, unlessGone(result.Err)
}
