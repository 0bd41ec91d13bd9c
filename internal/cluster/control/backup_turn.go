package control

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// A group keeps its state for only one cut, so backups take turns. A backup first claims the turn at its own node, and then asks all others. If
// one has a claim too, it withdraws and tries again. Of two nodes that do not reach each other, both go ahead, and the earlier backup is disturbed.

const (
	// turnPause is the least time between two claims. A random part is added, so that two backups do not keep meeting.
	turnPause = 100 * time.Millisecond
	// stalledAfter is how long the file of a backup may take no bytes before other backups stop waiting for it.
	stalledAfter = time.Minute
)

type turns struct {
	mu      sync.Mutex
	claimed []*turn // all but one are stalled
}

// A turn belongs to one backup, which writes its file through it.
type turn struct {
	to      io.Writer
	exec    *scheduler.Scope
	stalled atomic.Int64 // the monotonic time from which the running Write counts as stalled, or 0
}

func (t *turn) Write(b []byte) (int, error) {
	t.stalled.Store(t.exec.Monotonic() + int64(stalledAfter))
	defer t.stalled.Store(0)
	return t.to.Write(b)
}

func (t *turn) advances() bool {
	from := t.stalled.Load()
	return from == 0 || t.exec.Monotonic() < from
}

// takeTurn returns when no other backup runs on the nodes that answer.
func (ctl *Backups) takeTurn(ctx context.Context, t *turn) error {
	for tries := 0; !ctl.claimTurn(t) || ctl.yieldTurn(ctx, t); tries++ {
		pause := turnPause << min(tries, 3)
		if !ctl.Exec.Sleep(ctx, pause+time.Duration(ctl.Draw()%uint64(pause))) {
			return cmp.Or(ctx.Err(), engine.ErrStopped)
		}
	}
	return nil
}

func (ctl *Backups) claimTurn(t *turn) bool {
	all := &ctl.turns
	all.mu.Lock()
	defer all.mu.Unlock()
	if slices.ContainsFunc(all.claimed, (*turn).advances) {
		return false
	}
	all.claimed = append(all.claimed, t)
	return true
}

func (ctl *Backups) leaveTurn(t *turn) {
	all := &ctl.turns
	all.mu.Lock()
	defer all.mu.Unlock()
	all.claimed = slices.DeleteFunc(all.claimed, func(other *turn) bool { return other == t })
}

// hasTurn reports whether other backups must wait for one of this node.
func (ctl *Backups) hasTurn() bool {
	all := &ctl.turns
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.ContainsFunc(all.claimed, (*turn).advances)
}

// yieldTurn withdraws a claim if another node says hasTurn, and reports whether it did.
// It withdraws at the first such answer: a claim that waited for a frozen node would make all other backups withdraw meanwhile.
func (ctl *Backups) yieldTurn(ctx context.Context, t *turn) (yielded bool) {
	ctx, cancel := scheduler.WithCancel(ctx, ctl.Exec)
	defer cancel()
	rpc.AskAll(ctx, ctl.Client, ctl.Peers.Active(), []byte{byte(rpc.OpBacksUp), 1}, cutTimeout, func(_ ident.NodeID, has bool, _ error) {
		if has {
			yielded = true
			ctl.leaveTurn(t)
			cancel()
		}
	})
	return yielded
}
