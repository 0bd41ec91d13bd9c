package reconcile

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
)

// No more transfers run at once than the limit allows, and they go on until none is pending.
func TestTransfersAreBounded(t *testing.T) {
	r := New(Config{Exec: scheduler.NewScope(scheduler.System)})
	r.plan.Store(&planner.Report{Limits: planner.Limits{Transfers: 3}})
	nodes := make([]ident.NodeID, 10)
	for i := range nodes {
		nodes[i] = ident.NodeID(i + 1)
	}
	var mu sync.Mutex
	running, most := 0, 0
	pending := map[ident.NodeID]int{1: 5, 2: 1, 4: 3, 5: 3, 9: 2}
	full, once := make(chan struct{}), sync.Once{}
	transfer := func(node ident.NodeID) bool {
		mu.Lock()
		running++
		most = max(most, running)
		if running == 3 {
			once.Do(func() { close(full) })
		}
		mu.Unlock()
		<-full // until three transfers run at once, which is the limit
		mu.Lock()
		defer mu.Unlock()
		running--
		pending[node]--
		return pending[node] >= 0
	}
	if !r.transferRound(nodes, transfer) {
		t.Error("nothing was transferred")
	}
	if most != 3 {
		t.Errorf("%d transfers at once, the limit is 3", most)
	}
	for node, left := range pending {
		if left > 0 {
			t.Errorf("%d groups are left on node %d", left, node)
		}
	}
	if r.transferRound(nodes, transfer) {
		t.Error("there was nothing left")
	}
}

// A pause, a safety hold and the end of the leadership stop transfers between two groups.
func TestTransfersStop(t *testing.T) {
	for name, stop := range map[string]*planner.Report{
		"pause": {Pause: &planner.Pause{By: "ana"}}, "safety hold": {SafetyHold: "a zone is gone"}, "another planner": nil,
	} {
		r := New(Config{Exec: scheduler.NewScope(scheduler.System)})
		r.plan.Store(&planner.Report{Limits: planner.Limits{Transfers: 1}})
		var transfers atomic.Int32
		transfer := func(ident.NodeID) bool {
			if transfers.Add(1) == 2 {
				r.plan.Store(stop)
			}
			return true
		}
		for range 2 {
			r.transferRound([]ident.NodeID{1, 2, 3}, transfer)
		}
		if n := transfers.Load(); n != 2 {
			t.Errorf("%s: %d transfers, want 2", name, n)
		}
	}
}

// Pending groups are transferred in the order in which they came, so that one that fails again and again does not keep the
// others waiting.
func TestPendingTransfersAreInOrder(t *testing.T) {
	announced := false
	p := pendingTransfers{announce: func(pending bool) { announced = pending }}
	for _, g := range []ident.GroupID{9, 4, 9, 6} {
		p.add(g)
	}
	for _, want := range [][]ident.GroupID{{9, 4}, {6}, {}} {
		if got := p.take(2); !slices.Equal(got, want) || announced != (len(want) > 0) {
			t.Fatalf("got %v, want %v; announced: %v", got, want, announced)
		}
	}
}

func TestTransfersTrickleWhileMembersMoveInBulk(t *testing.T) {
	r := New(Config{Exec: scheduler.NewScope(scheduler.System)})
	r.plan.Store(&planner.Report{Limits: planner.Limits{Transfers: 1}, InBulk: true})
	var transfers atomic.Int32
	if soon := r.transferRound([]ident.NodeID{1, 2, 3}, func(ident.NodeID) bool { return transfers.Add(1) > 0 }); soon || transfers.Load() != 3 {
		t.Errorf("%d transfers at 3 nodes; more follow soon: %v", transfers.Load(), soon)
	}
}
