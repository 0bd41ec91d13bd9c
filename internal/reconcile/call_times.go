package reconcile

import (
	"context"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/planner"
	"github.com/raftfleet/raftfleet/internal/rpc"
)

// Moves in bulk must not slow down callers much. Each node knows how long the calls of its program take. The node that plans asks seldom while
// nothing moves, which teaches the nodes their usual p99, and often while groups wait for room.

const (
	callsEvery     = 100 * time.Millisecond
	calmCallsEvery = 2 * time.Second
	// bulkLinger is how long moves in bulk count as going on after they were seen last.
	bulkLinger = time.Second
	// enoughCalls is how many calls give a p99.
	enoughCalls = 200
	// keptP99 is of how many p99 the median is usual.
	keptP99 = 15
	// unknownP99 is assumed while a node has had too few calls.
	unknownP99 = 25 * time.Millisecond

	// There are perDoubling buckets from each power of two microseconds to the next one, up to more than a minute.
	perDoubling = 8
	timeBuckets = 24 * perDoubling
)

// CallTimes is a histogram of the calls of a node's program. The zero value is ready for use.
type CallTimes struct {
	recent [timeBuckets]atomic.Uint32 // since the node was asked

	mu    sync.Mutex
	calm  [timeBuckets]int // calls while nothing moved, until they are enough
	usual []int            // the buckets of the last p99 while nothing moved
}

// Observe counts a call that has succeeded. It is safe for concurrent use.
func (c *CallTimes) Observe(took time.Duration) { c.recent[bucketOf(took)].Add(1) }

func bucketOf(d time.Duration) int {
	micros := uint64(max(d.Microseconds(), perDoubling))
	shift := bits.Len64(micros) - bits.Len64(perDoubling)
	return min(shift*perDoubling+int(micros>>shift)-perDoubling, timeBuckets-1)
}

// take counts the calls since it was called last. If calm is true, nothing has moved meanwhile, and they show what is usual.
func (c *CallTimes) take(calm bool) (calls planner.Calls) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p99 := bucketOf(unknownP99)
	if len(c.usual) > 0 {
		p99 = slices.Sorted(slices.Values(c.usual))[(len(c.usual)-1)/2] // a failure before the moves is not usual
	}
	for i := range c.recent {
		n := int(c.recent[i].Swap(0))
		if calls.All += n; i >= p99+perDoubling {
			calls.Slow += n
		}
		if calm {
			c.calm[i] += n
		}
	}
	c.learn()
	return calls
}

// learn notes the p99 of the calm calls if they are enough.
func (c *CallTimes) learn() {
	all := 0
	for _, n := range c.calm {
		all += n
	}
	if all < enoughCalls {
		return
	}
	p99 := timeBuckets - 1
	for slower := c.calm[p99]; slower <= all/100; slower += c.calm[p99] {
		p99--
	}
	c.usual, c.calm = append(c.usual[max(0, len(c.usual)+1-keptP99):], p99), [timeBuckets]int{}
}

// callWatch asks the nodes about their calls for the planner. A node that hangs must not delay decisions, so it asks in the background.
type callWatch struct {
	bulkAt, askedAt time.Time
	bulk            bool // at askedAt
	asking          atomic.Bool
	answers         atomic.Pointer[[]planner.Calls]
}

// take returns the answers that have come since the last call.
func (w *callWatch) take() []planner.Calls {
	if answers := w.answers.Swap(nil); answers != nil {
		return *answers
	}
	return nil
}

// watchCalls asks the nodes if that is due, and returns when to call it again.
func (p *planning) watchCalls(r *planner.Report, transferred bool) time.Duration {
	w, now := &p.calls, p.Exec.Now()
	if transferred || r.Moving+r.Leading > 0 && r.Held[planner.HeldMoveLimit] > 0 || len(p.measure) > 0 {
		w.bulkAt = now
	}
	every, bulk := calmCallsEvery, now.Sub(w.bulkAt) < bulkLinger
	if bulk || w.bulk {
		every = callsEvery
	}
	if now.Sub(w.askedAt) < every || !w.asking.CompareAndSwap(false, true) {
		return every
	}
	calm := !w.bulk
	w.askedAt, w.bulk = now, bulk
	p.Exec.Background(func(ctx context.Context) {
		defer w.asking.Store(false)
		var answers []planner.Calls
		askAll(ctx, p.Reconciler, p.callers(), rpc.EncodeRequest(rpc.OpCalls, calm), func(_ ident.NodeID, c planner.Calls) { answers = append(answers, c) })
		if !calm {
			w.answers.Store(&answers)
		}
	})
	return every
}

// callers returns the nodes of the fleet that gossip hears. Those without members make calls too.
func (r *Reconciler) callers() []ident.NodeID {
	nodes := []ident.NodeID{r.ID}
	for _, m := range r.Peers.Gossip.Members() {
		if m.Alive && m.Fleet != 0 && m.Node != r.ID {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}
