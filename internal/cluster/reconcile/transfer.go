package reconcile

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/placement"
)

// Transfers to preferred leaders are never urgent, but callers notice each of them, and most groups of a fleet may need
// one after a zone has come back. So the leaders of groups do not start them. They only list the groups, and the node
// that leads the catalog makes the nodes transfer them, Limits.TransfersFor nodes at a time.
// Each transfers one group at a time, or as many as the planner allows if no operator has set the limit.

const (
	// transfersEvery is how often the nodes are asked whose heartbeats announce pending transfers.
	transfersEvery = time.Second
	// transferTurn limits how long one node transfers before the next node gets its turn.
	transferTurn = 5 * time.Second
)

// pendingTransfers are groups that this node leads, or led, and that should be led by their preferred leader.
type pendingTransfers struct {
	mu     sync.Mutex
	groups []ident.GroupID
	listed map[ident.GroupID]bool
	// announce is told whether there are any groups.
	announce func(pending bool)
}

func (p *pendingTransfers) add(g ident.GroupID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listed == nil {
		p.listed = make(map[ident.GroupID]bool)
	}
	if !p.listed[g] {
		p.groups, p.listed[g] = append(p.groups, g), true
		p.announce(true)
	}
}

// take removes up to count groups that have waited longest.
func (p *pendingTransfers) take(count int) []ident.GroupID {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.groups) == 0 {
		p.announce(false)
	}
	taken := p.groups[:min(count, len(p.groups))]
	p.groups = p.groups[len(taken):]
	for _, g := range taken {
		delete(p.listed, g)
	}
	return taken
}

// transferToPreferred runs until ctx ends. While this node leads the catalog, it makes all nodes transfer leaderships
// to the preferred leaders.
func (r *Reconciler) transferToPreferred(ctx context.Context) {
	for wait := transfersEvery; r.Exec.Sleep(ctx, wait); {
		wait = min(2*wait, transfersEvery)
		if !mayTransfer(r.Report()) {
			continue
		}
		nodes := slices.DeleteFunc(r.Peers.Active(), func(id ident.NodeID) bool { return !r.Health.MayHaveTransfers(id) })
		if r.transferRound(append(nodes, r.ID), func(node ident.NodeID) bool { return r.transferAt(ctx, node) }) {
			wait = transfersEvery / 32 // more may follow
		}
	}
}

// transferRound gives each node a turn, in which the node transfers one group after another until transfer returns
// false. It reports whether more should follow soon. While members move in bulk, a turn has one transfer.
func (r *Reconciler) transferRound(nodes []ident.NodeID, transfer func(ident.NodeID) bool) bool {
	report := r.Report()
	if !mayTransfer(report) {
		return false
	}
	var pending atomic.Bool
	_ = r.Exec.Each(len(nodes), report.Limits.TransfersFor(len(nodes)), func(i int) error {
		for end := r.Exec.Now().Add(transferTurn); r.Exec.Now().Before(end) && mayTransfer(r.Report()) && transfer(nodes[i]); {
			r.transferred.Add(1)
			if report := r.Report(); report != nil && report.InBulk {
				break // members are more urgent, and callers can bear only so much
			}
			pending.Store(true)
		}
		return nil
	})
	return pending.Load()
}

// mayTransfer reports whether the planner here allows transfers: none starts during a pause or a safety hold.
func mayTransfer(report *planner.Report) bool {
	return report != nil && report.Pause == nil && report.SafetyHold == ""
}

// transferAt makes a node transfer some groups. It returns false if none is pending there, or the node does not answer.
func (r *Reconciler) transferAt(ctx context.Context, node ident.NodeID) bool {
	count := 1
	if report := r.Report(); report != nil && !report.InBulk {
		count = report.TransfersAtNode
	}
	pending, err := rpc.Decoded[bool](r.Client.AskFor(ctx, node, rpc.EncodeRequest(rpc.OpTransferNext, count), stepTimeout))
	return err == nil && pending
}

// transferNext transfers the next count pending groups to their preferred leaders, side by side, as soon as the node's
// budget allows. It returns false if none is pending, or if a returned node must catch up first.
func (r *Reconciler) transferNext(ctx context.Context, count int) bool {
	if r.Lifecycle.CatchesUpOthers() {
		return false
	}
	var groups []ident.GroupID
	_ = r.Health.Budget().Do(ctx, budget.Transfers, func() error { // after a timeout, the planner asks again
		groups = r.transfers.take(min(count, parallelSteps))
		return r.Exec.Each(len(groups), len(groups), func(i int) error {
			r.advance(ctx, look{group: groups[i]}, true)
			return nil
		})
	})
	return len(groups) > 0
}

// awaitPreferred looks at the groups that prefer a node when it may lead again, for example because its disk is no longer full or a link works again. If the node is not
// active, the catalog tells of its return.
func (r *Reconciler) awaitPreferred(id ident.NodeID) {
	active := func() bool {
		c := r.Catalog.CurrentView()
		if c == nil {
			return false
		}
		node, known := c.Node(id)
		return known && node.State == placement.Active
	}
	if !active() {
		return
	}
	if _, runs := r.awaited.LoadOrStore(id, true); runs {
		return
	}
	r.Exec.Background(func(ctx context.Context) {
		var avoided []ident.NodeID // the other ends of the links that it has avoided during the wait
		due := func() bool {
			now := r.Health.Links().AvoidedBy(id)
			avoided = slices.Compact(slices.Sorted(slices.Values(append(avoided, now...))))
			return r.mayLead(id) && (len(now) == 0 || len(now) < len(avoided)) || r.drainWaitsFor(id)
		}
		for r.Exec.Sleep(ctx, preferredRetry) && active() && !due() {
		}
		r.awaited.Delete(id)
		if c := r.Catalog.CurrentView(); c != nil && ctx.Err() == nil && due() {
			for g := range c.EachOn(r.ID) {
				if g.Preferred == id && r.mayStep(g.ID) {
					r.queue.add(g.ID, r.Exec.Now())
				}
			}
		}
	})
}

// drainWaitsFor reports whether this node drains, and another one that should take leaderships from it is slow.
func (r *Reconciler) drainWaitsFor(preferred ident.NodeID) bool {
	c := r.Catalog.View()
	if c == nil || preferred == r.ID || !r.Health.Slow(preferred) {
		return false
	}
	self, _ := c.Node(r.ID)
	return self.State == placement.Draining
}
