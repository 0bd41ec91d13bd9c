package admintest

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// History implements httpapi.Histories. The fake has no past.
func (n *Node) History(_ context.Context, name string, _ view.HistoryFilter, allow func(string) error) (view.History, error) {
	return view.History{Group: name, Changes: []view.Change{}}, allow("counter")
}

// HistoryPolicies implements httpapi.Histories.
func (n *Node) HistoryPolicies(context.Context) ([]view.HistoryPolicy, error) { return nil, nil }

// PlanRewind implements httpapi.Histories.
func (n *Node) PlanRewind(context.Context, view.RewindOptions, httpapi.Rights) (view.RewindPlan, error) {
	return view.RewindPlan{}, nil
}

// BeginRewind implements httpapi.Histories.
func (n *Node) BeginRewind(ctx context.Context, o view.RewindOptions, by string) (view.Rewind, error) {
	return view.Rewind{RewindOptions: o, By: by}, n.begin(ctx, "BeginRewind", by)
}

// LastRewind implements httpapi.Histories.
func (n *Node) LastRewind(context.Context) (view.Rewind, error) {
	return view.Rewind{Stage: view.RewindOver}, nil
}

// CancelRewind implements httpapi.Histories.
func (n *Node) CancelRewind(context.Context, time.Time) error { return nil }
