package router

import (
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
)

// A call over HTTP or from a client holds a part of the node's fixed bounds while it waits. Calls that wait for a frozen node or for a group
// without a leader would soon fill them. So once a bound is half used, these calls end at the node, and the other half stays free for healthy
// calls. A client repeats them, so they only wait there instead.

const (
	// stalledAfter is the number of failed rounds after which a call counts as stalled. Their pauses take about 150 ms together, which is more
	// than a group needs to begin or to wake up.
	stalledAfter = 5
	// repeatedAfter takes its place for a caller that repeats the call, and so loses nothing.
	repeatedAfter = 2
)

// yield is called when a round has failed with err, and others have before it. It returns an error if the call must make room.
func (b *backoff) yield(ctx context.Context, others int, proposed bool, err error) error {
	c, limited := quota.CrowdingOf(ctx)
	if !limited || proposed && !c.Repeats || errors.Is(err, group.ErrOverloaded) || errors.Is(err, applier.ErrTransferring) {
		return nil
	}
	if stalled := b.times > 0 || others >= stalledAfter || c.Repeats && others >= repeatedAfter; stalled && c.Crowded() {
		return errortable.ErrYielded
	}
	return nil
}
