package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// An Errand runs to its end or its first error, with the chores that follow it. It is for callers that do one thing at a time, as package grouptest.
type Errand func(context.Context, Poster) error

// TransactionErrands returns what a group must do now for its transactions.
func TransactionErrands(s *rsm.State) (all []Errand) {
	name := s.Name
	if l, locked := transaction.LockOf(&s.Ledger, s.Ledger.Holder()); locked && l.Coordinator == "" {
		all = append(all, func(ctx context.Context, p Poster) error { return Coordinate(ctx, p, inTurn, name, l, nil) })
	} else if locked {
		all = append(all, func(ctx context.Context, p Poster) error { return Inquire(ctx, p, name, l) })
	}
	for id := range transaction.Decisions(&s.Ledger) {
		participants := transaction.Participants(&s.Ledger, id)
		all = append(all, func(ctx context.Context, p Poster) error {
			for _, to := range participants {
				if err := Resolve(ctx, p, id, to); err != nil {
					return err
				}
			}
			return Settle(ctx, p, name, []protocol.Request{protocol.Forget{Transaction: id}.Request()})
		})
	}
	return all
}

// MessageErrands returns what a group must do now for its messages.
func MessageErrands(s *rsm.State) (all []Errand) {
	self := Address{Name: s.Name, Type: s.Type.TypeName()}
	for pair := range messages.Pairs(&s.Ledger) {
		messages := slices.Collect(messages.Messages(&s.Ledger, pair.To, 0))
		all = append(all, func(ctx context.Context, p Poster) (err error) {
			d := Deliver(ctx, p, self, pair, messages)
			if d.Err != nil {
				err = fmt.Errorf("message from %q to %q: %w", self.Name, pair.To, d.Err)
			}
			if chores := d.Chores(pair); len(chores) > 0 {
				err = errors.Join(err, Settle(ctx, p, self.Name, chores))
			}
			return err
		})
	}
	for stream := range messages.Closings(&s.Ledger) {
		all = append(all, func(ctx context.Context, p Poster) error {
			if err := Close(ctx, p, stream.To, []messages.Closing{stream}); err != nil {
				return err
			}
			return Settle(ctx, p, self.Name, []protocol.Request{protocol.StreamClosed{Stream: stream.ID}.Request()})
		})
	}
	return all
}
