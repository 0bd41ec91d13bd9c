package adminapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/state/history"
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

// History implements httpapi.Histories.
func (n *Node) History(ctx context.Context, name string, f view.HistoryFilter, allow func(typeName string) error) (view.History, error) {
	return inFleet(ctx, n, name, func() (view.History, error) { return n.Undoer().History(ctx, name, f, allow) })
}

// HistoryPolicies implements httpapi.Histories.
func (n *Node) HistoryPolicies(ctx context.Context) ([]view.HistoryPolicy, error) {
	return inFleet(ctx, n, "", func() ([]view.HistoryPolicy, error) { return n.Undoer().Policies(ctx) })
}

// PlanRewind implements httpapi.Histories.
func (n *Node) PlanRewind(ctx context.Context, o view.RewindOptions, r httpapi.Rights) (view.RewindPlan, error) {
	plan, err := inFleet(ctx, n, "", func() (view.RewindPlan, error) { return n.Undoer().Plan(ctx, o) })
	plan.Outside = slices.DeleteFunc(plan.Outside, func(name string) bool {
		if c := n.Router().Catalog.Load(); c != nil {
			if g, exists := c.Group(name); exists {
				return r.Allow(name, g.Type) != nil
			}
		}
		return r.Allow(name, "") != nil
	})
	return plan, err
}

// BeginRewind implements httpapi.Histories.
func (n *Node) BeginRewind(ctx context.Context, o view.RewindOptions, by string) (view.Rewind, error) {
	return inFleet(ctx, n, "", func() (view.Rewind, error) { return n.Undoer().Begin(ctx, o, by) })
}

// LastRewind implements httpapi.Histories.
func (n *Node) LastRewind(ctx context.Context) (view.Rewind, error) {
	return inFleet(ctx, n, "", func() (view.Rewind, error) { return n.Undoer().Status(ctx) })
}

// CancelRewind implements httpapi.Histories.
func (n *Node) CancelRewind(ctx context.Context, began time.Time) error {
	return n.Change(ctx, func(ctx context.Context) error { return n.Undoer().Cancel(ctx, began) })
}
