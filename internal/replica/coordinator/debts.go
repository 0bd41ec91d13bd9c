package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// Debts are what other groups lose if a group is removed: the decisions that they have not heard, and its messages. Any member can settle those that
// it has applied, and need not change the group for it, since each request can be repeated.
type Debts struct {
	// Streams are all that their receivers may have open. They must be closed only when the group is gone for good: it would send their messages again.
	Streams []messages.Closing
	errands []Errand
}

// Debts returns those in the state of a group, whose messages stay if it is archived. It is called like the function of Read.
func (c *Courier) Debts(id ident.GroupID, s *rsm.State, archived bool) (d Debts) {
	for decision := range transaction.Decisions(&s.Ledger) {
		for _, to := range transaction.Participants(&s.Ledger, decision) {
			if !to.MustHear() {
				continue // a participant that finds no coordinator aborts too
			}
			d.errands = append(d.errands, func(ctx context.Context, p Poster) error {
				if err := Resolve(ctx, p, decision, to); err != nil {
					return fmt.Errorf("group %q may not know yet that a transaction is committed: %w", to.Name, err)
				}
				return nil
			})
		}
	}
	if archived {
		if l, locked := transaction.Prepared(&s.Ledger); locked { // when the archive is restored, the decision is forgotten
			d.errands = append(d.errands, func(context.Context, Poster) error {
				return fmt.Errorf("the archive would lack its part of a transaction that group %q decides", l.Coordinator)
			})
		}
		return d
	}
	d.Streams = slices.Collect(messages.Closings(&s.Ledger))
	self := c.reachedAt(id, Address{Name: s.Name, Type: s.Type.TypeName()})
	for pair := range messages.Pairs(&s.Ledger) {
		if pair.To == self.Name {
			continue
		}
		d.Streams = append(d.Streams, messages.Closing{To: pair.To, ID: pair.ID, Stamp: pair.Stamp})
		if rest := slices.Collect(messages.Messages(&s.Ledger, pair.To, c.delivered(id, pair))); len(rest) > 0 {
			d.errands = append(d.errands, func(ctx context.Context, p Poster) error { return deliverAll(ctx, p, self, pair, rest) })
		}
	}
	return d
}

// delivered returns the number of the last message that this node has delivered. The ledger hears of that later.
func (c *Courier) delivered(id ident.GroupID, pair messages.Pair) uint64 {
	c.mu.Lock()
	a := c.agents[id]
	c.mu.Unlock()
	if a == nil {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.errands[errandKey{id: pair.ID, other: pair.To}]; e != nil {
		return e.delivery.Number
	}
	return 0
}

func deliverAll(ctx context.Context, p Poster, from Address, pair messages.Pair, rest []messages.Message) error {
	for len(rest) > 0 {
		n := 0
		for size := 0; n < min(len(rest), window) && size < windowBytes; n++ {
			size += len(rest[n].Command)
		}
		d := Deliver(ctx, p, from, pair, rest[:n])
		for len(rest) > 0 && rest[0].Number <= d.Number {
			rest = rest[1:]
		}
		if d.Err != nil || d.Number == 0 {
			return fmt.Errorf("%d of its messages to group %q are not delivered: %w", len(rest), pair.To, cmp.Or(d.Err, errNotYet))
		}
	}
	return nil
}

// errNotYet stands for a stream that needs a higher stamp. Only a group that still serves can give it one.
var errNotYet = errors.New("the receiver is not ready for them yet")

// SettleDebts returns nil if the group can be removed without a loss for others. Otherwise the error names one of them.
func (c *Courier) SettleDebts(ctx context.Context, d Debts) error {
	failures := make([]error, len(d.errands))
	_ = c.Exec.Each(len(d.errands), mostRunning, func(i int) error {
		failures[i] = d.errands[i](ctx, c.Poster)
		return nil
	})
	return cmp.Or(failures...)
}

// CloseStreams tells the receivers of a group that is gone to forget it. Each gets one try.
func (c *Courier) CloseStreams(ctx context.Context, streams []messages.Closing) {
	_ = c.Exec.Each(len(streams), closesAtOnce, func(i int) error {
		_ = Close(ctx, c.Poster, streams[i].To, streams[i:i+1]) // else the receiver keeps a small record
		return nil
	})
}

// LockedBy returns a group that is led here and waits for a decision of the coordinator, or "".
func (c *Courier) LockedBy(coordinator string) (participant string) {
	for _, a := range c.all() {
		_ = c.Read(a.id, func(s *rsm.State) {
			if l, locked := transaction.LockOf(&s.Ledger, s.Ledger.Holder()); locked && l.Coordinator == coordinator {
				participant = s.Name
			}
		})
	}
	return participant
}
