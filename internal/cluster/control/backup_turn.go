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
//
// The increments of a series do not wait for another kind of backup once that has made its cut, see backup_long.go.

const (
	// turnPause is the least time between two claims. A random part is added, so that two backups do not keep meeting.
	// The longest pause, 16 times as much, must be below backup.TurnGap.
	turnPause = 100 * time.Millisecond
	// stalledAfter is how long the file of a backup may take no bytes before other backups stop waiting for it.
	stalledAfter = time.Minute
)

type turns struct {
	mu      sync.Mutex
	claimed []*turn // all are stalled but one long and one short turn
}

// A turn belongs to one backup, which writes its file through it.
type turn struct {
	to      io.Writer
	exec    *scheduler.Scope
	stalled atomic.Int64 // the monotonic time from which the running Write counts as stalled, or 0

	short  bool          // it is that of an increment in a series
	cut    atomic.Uint64 // its number, once the nodes have been told
	within LongCut       // the cut that a short turn interrupts, if any
	kept   bool          // some node keeps states for a long cut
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

// delays reports whether another turn must wait for this one.
func (t *turn) delays(short bool) bool {
	mayInterrupt := short && !t.short && t.cut.Load() != 0
	return t.advances() && !mayInterrupt
}

// A turnReport is what an increment must know of the backups on a node.
type turnReport struct {
	Wait bool
	Long uint64 // the number of a long cut, or 0
	Kept uint64 // that of the long cut for which the node keeps states, or 0
}

// reportTurns describes all turns but own, which may be nil.
func (ctl *Backups) reportTurns(own *turn) turnReport {
	r := ctl.turns.report(own)
	r.Kept = ctl.cuts.long.current().Number
	return r
}

func (all *turns) report(own *turn) (r turnReport) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, t := range all.claimed {
		if t != own && t.delays(true) {
			r.Wait = true
		} else if t != own && t.advances() {
			r.Long = max(r.Long, t.cut.Load())
		}
	}
	return r
}

// takeTurn returns when no backup that it must wait for runs on the nodes that answer.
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
	if slices.ContainsFunc(all.claimed, func(other *turn) bool { return other.delays(t.short) }) {
		return false
	}
	t.cut.Store(0)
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
	yield := func() {
		yielded = true
		ctl.leaveTurn(t)
		cancel()
	}
	if t.short {
		ctl.findLongCut(ctx, t, yield)
		return yielded
	}
	rpc.AskAll(ctx, ctl.Client, ctl.Peers.Active(), []byte{byte(rpc.OpBacksUp), 1}, cutTimeout, func(_ ident.NodeID, has bool, _ error) {
		if has {
			yield()
		}
	})
	return yielded
}

// findLongCut sets t.within, or calls yield if a short turn must wait.
func (ctl *Backups) findLongCut(ctx context.Context, t *turn, yield func()) {
	t.within, t.kept = LongCut{}, false
	known := ctl.cuts.long.current()
	consider := func(node ident.NodeID, r turnReport, err error) {
		if err != nil && node == known.Node { // a pause of its node must not end the cut
			r.Long = known.Number
		}
		t.kept = t.kept || r.Kept != 0
		if r.Wait {
			yield()
		} else if r.Long > t.within.Number {
			t.within = LongCut{r.Long, node}
		}
	}
	consider(ctl.ID, ctl.reportTurns(t), nil)
	request := rpc.EncodeRequest(rpc.OpForward, Request{ShortTurn: true})
	rpc.AskAll(ctx, ctl.Client, ctl.Peers.Active(), request, cutTimeout, consider)
}
