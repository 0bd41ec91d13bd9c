package adminapi

import (
	"context"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/data/history"
)

var _ httpapi.Histories = (*Node)(nil)

// Writes adds the writes for history to those of the Backend.
func (n *Node) Writes() []httpapi.Binding {
	return append(n.Backend.Writes(),
		httpapi.KeepHistory.Runs(func(ctx context.Context, typeName string, b httpapi.KeepBody) error {
			if b.Default {
				return n.Undoer().Keep(ctx, typeName, nil)
			}
			return n.Undoer().Keep(ctx, typeName, &history.Policy{Keep: time.Duration(*b.Keep * float64(time.Second)), Limit: b.MaxBytes})
		}),
		httpapi.DropHistory.Answers(func(ctx context.Context, _ string, b httpapi.DropHistoryBody) (a httpapi.DroppedAnswer, err error) {
			if a.Objects, err = n.Undoer().Drop(ctx, b.Prefix); err != nil && a.Objects > 0 {
				err = httpapi.NewError(httpapi.KindUnknownOutcome, "see fleetctl doctor, and repeat the request", fmt.Errorf("only some objects may have dropped their history: %w", err))
			}
			return a, err
		}))
}

// WithUndoer implements httpapi.Histories.
func (n *Node) WithUndoer(ctx context.Context, name string, do func(httpapi.Undoer) (any, error)) (any, error) {
	return inFleet(ctx, n, name, func() (any, error) { return do(n.Undoer()) })
}
