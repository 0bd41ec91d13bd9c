package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// warnOfHistory warns of the objects whose history has no room for what imports would overwrite, and returns how many these are. It fails only if it
// is interrupted, since an operator must be able to edit while some objects cannot be read.
func (a *app) warnOfHistory(ctx context.Context, imports ...*dataimport.Import) (objects int, err error) {
	policies, err := fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) ([]view.HistoryPolicy, error) {
		return c.HistoryPolicies(ctx)
	})
	for i := 0; i < len(policies) && err == nil; i++ {
		var uses map[string]dataimport.HistoryUse
		if uses, err = a.forecast(ctx, policies[i], imports); err == nil {
			objects += a.warnOfType(policies[i], uses)
		}
	}
	if err != nil && ctx.Err() == nil {
		a.warn("it is not known whether history has room for this change: %s", inWords(err.Error()))
	}
	return objects, ctx.Err()
}

// forecast adds up the imports into all tables of a type, since these share the history of each object.
func (a *app) forecast(ctx context.Context, policy view.HistoryPolicy, imports []*dataimport.Import) (map[string]dataimport.HistoryUse, error) {
	uses, line := make(map[string]dataimport.HistoryUse), meter{app: a, next: time.Now().Add(time.Second)}
	defer line.clear()
	for _, im := range imports {
		if im.Table.Type != policy.Type || policy.Keep == 0 {
			continue
		}
		show := func(rows int) {
			line.show(func() string { return im.Table.Name + ": " + plural(rows, "row") + " compared" })
		}
		if err := im.Forecast(ctx, uses, show); err != nil {
			return nil, err
		}
	}
	return uses, nil
}

func (a *app) warnOfType(policy view.HistoryPolicy, uses map[string]dataimport.HistoryUse) (objects int) {
	var crowded, lasting []string
	var needed int64
	for _, name := range slices.Sorted(maps.Keys(uses)) {
		use := uses[name]
		if use.Growth == 0 || use.Bytes+use.Growth <= policy.MaxBytes {
			continue
		}
		crowded, needed = append(crowded, name), max(needed, use.Bytes+use.Growth)
		if use.Growth > policy.MaxBytes*3/4 { // history is dropped a quarter at a time
			lasting = append(lasting, name)
		}
	}
	if len(crowded) == 0 {
		return 0
	}
	a.warn("this change may push older changes out of the history of %s, which would need up to %s, while MaxHistoryBytes is %s",
		firstOf(crowded, 5), byteSize(needed), byteSize(policy.MaxBytes))
	if len(lasting) > 0 {
		a.warn("in %s, it may be too large for a rewind to undo", firstOf(lasting, 5))
	}
	const mebibyte = 1 << 20
	a.warn("make a backup first, or raise the limit: fleetctl history keep %s %v --max-bytes %dMiB",
		policy.Type, time.Duration(policy.Keep*float64(time.Second)), 2*needed/mebibyte+1)
	return len(crowded)
}

// historyLoss is for the confirmation, after the warnings of warnOfHistory.
func historyLoss(objects int) string {
	return textIf(objects > 0, fmt.Sprintf(" It may push out history of %s.", plural(objects, "object")))
}
