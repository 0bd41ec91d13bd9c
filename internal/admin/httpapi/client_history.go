package httpapi

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// History returns a page of the changes of an object.
func (c *Client) History(ctx context.Context, name string, f view.HistoryFilter) (view.History, error) {
	q := queryOf("table", f.Table, "key", f.Key, "operation", f.Operation, "since", timeText(f.Since), "until", timeText(f.Until), "before", f.Before, "limit", ifSet(f.Limit),
		"key_prefix", ifSet(f.KeyPrefix), "json_names", ifSet(f.JSONNames))
	return fetch[view.History](ctx, c, request{route: routeChanges, thing: name, query: q})
}

// HistoryPolicies returns those of the types that keep history.
func (c *Client) HistoryPolicies(ctx context.Context) ([]view.HistoryPolicy, error) {
	return fetch[[]view.HistoryPolicy](ctx, c, request{route: routePolicies})
}

// PlanRewind returns what a rewind would do.
func (c *Client) PlanRewind(ctx context.Context, o view.RewindOptions) (view.RewindPlan, error) {
	return post[view.RewindPlan](ctx, c, request{route: routePlanRewind}, o)
}

// BeginRewind starts a rewind, which then goes on by itself.
func (c *Client) BeginRewind(ctx context.Context, o view.RewindOptions) (view.Rewind, error) {
	return post[view.Rewind](ctx, c, request{route: routeBeginRewind, changes: true}, o)
}

// LastRewind returns the rewind that is running, or else the last one. Its Began is zero if there was none.
func (c *Client) LastRewind(ctx context.Context) (view.Rewind, error) {
	return fetch[view.Rewind](ctx, c, request{route: routeLastRewind})
}

// CancelRewind cancels the rewind that began at a time.
func (c *Client) CancelRewind(ctx context.Context, began time.Time) error {
	_, err := post[struct{}](ctx, c, request{route: routeCancelRewind, changes: true}, CancelRewindBody{began})
	return err
}
