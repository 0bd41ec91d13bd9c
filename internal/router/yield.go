package router

import (
	"context"
	"fmt"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/share"
)

// A call over HTTP or from a client holds a part of the node's fixed bounds while it waits. Calls that wait for a frozen node or for a group
// without a leader would soon fill them. So once a bound is half used, these calls are refused, and the other half stays free for healthy calls.

// stalledAfter is the number of failed rounds after which a call counts as stalled. Their pauses take about 150 ms together, which is more
// than a group needs to begin or to wake up.
const stalledAfter = 5

// yield returns an error if a call is stalled and must make room. The route is zero if none was found.
func (r *Router) yield(ctx context.Context, name string, route cache.Route, rounds int, proposed bool) error {
	if !share.MustYield(ctx, proposed) || rounds < stalledAfter && !r.Host.IsGone(route.Leader) {
		return nil
	}
	return fmt.Errorf("group %q has no leader that answers, and too many calls wait at node %s: %w", name, r.Name, group.ErrOverloaded)
}
