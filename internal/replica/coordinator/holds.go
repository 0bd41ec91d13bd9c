package coordinator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// This file has what the commit of a transaction function needs beyond a listed transaction: holds, and groups that must not exist.

// holdTime is how long the leader lets a hold last. Safety does not depend on it.
const holdTime = time.Second

// ExpiredHolds returns how many holds this node has ended because their time was over.
func (c *Courier) ExpiredHolds() int64 { return c.expiredHolds.Load() }

// manageHolds takes one hold, or releases several. It returns an outcome as a caller gets it.
func manageHolds(ctx context.Context, p Poster, steps typedef.Steps) (typedef.Outcome, error) {
	outcome := typedef.Outcome{Results: make([][]byte, len(steps))}
	if steps[0].Role == typedef.Release {
		ctx, cancel := p.WithTimeout(ctx, holdTime) // by then they have ended anyway
		defer cancel()
		for _, step := range steps {
			if id, ok := protocol.ReadHold(step.Hold); ok { // any other lock belongs to its coordinator
				_, _ = post(ctx, p, Address{Name: step.Group, Type: step.Type}, protocol.Request{Kind: protocol.RequestResolve, ID: id})
			}
		}
		return outcome, nil
	}
	step := &steps[0]
	id, ok := protocol.ReadHold(step.Value)
	if !ok {
		return outcome, fmt.Errorf("%w: this is not a hold of group.Atomically", group.ErrInvalidArgument)
	}
	result := p.Post(ctx, Address{Name: step.Group, Type: step.Type, Create: step.Role == typedef.HoldNew}, protocol.Request{
		Kind: protocol.RequestPrepare, ID: id, Number: uint64(protocol.Hold), Brief: step.Role == typedef.HoldIfFree, Reply: string(step.Hold),
	})[0]
	if result.Err == nil && result.Value.Status == protocol.StatusBusy {
		return typedef.Outcome{Failed: true, Failure: []byte(typedef.Conflict)}, nil
	}
	outcome.Results[0] = typedef.HoldResult(result.Value.Body, int64(result.Value.Number))
	return outcome, unlessGone(result.Err)
}

// confirmAbsent checks that a group does not exist. It cannot be locked, so this comes after all other groups are. The transaction takes effect
// at that moment.
func (c *coordination) confirmAbsent(ctx context.Context, p *part) error {
	if p.name == globalindex.Reserved {
		return c.confirmMisses(ctx, p)
	}
	_, err := post(ctx, c.poster, Address{Name: p.name, Type: p.steps[0].Type}, protocol.Request{
		Kind: protocol.RequestPrepare, ID: c.lock.ID, Name: c.name, Brief: true, Body: typedef.StepsFormat.Append(nil, p.steps),
	})
	switch {
	case err == nil, errors.Is(err, group.ErrWrongType):
		p.vote, p.outcome = voteFailed, transaction.Conflict(0)
	case unlessGone(err) == nil:
		p.vote = voteLocked
	default:
		return err
	}
	return nil
}

// An IndexPoster is a Poster that can read global indexes.
type IndexPoster interface {
	ReadIndex(context.Context, *globalindex.Read) (globalindex.Result, error)
}

// missTime limits confirmMisses. It may wait for the lock of a transaction that is waiting for this one in the same way.
const missTime = 2 * time.Second

// confirmMisses is confirmAbsent for the keys that a function has not found in unique indexes. If it cannot tell, the function runs again.
func (c *coordination) confirmMisses(ctx context.Context, p *part) error {
	indexes, reads := c.poster.(IndexPoster)
	misses, err := globalindex.MissesFormat.Decode(p.steps[0].Value)
	if !reads || err != nil {
		return protocol.ErrBadRequest
	}
	ctx, cancel := c.poster.WithTimeout(ctx, missTime/2+missTime/2*time.Duration(c.lock.ID[1])/256) // so that one of two goes on
	defer cancel()
	p.vote = voteLocked
	for i := range misses {
		if found, err := indexes.ReadIndex(ctx, &misses[i]); err != nil || found.NotReady != "" || len(found.Hits) > 0 {
			p.outcome, p.vote = transaction.Conflict(0), voteFailed
			break
		}
	}
	return nil
}
