package reconcile

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

const (
	// handoverPause is the time between two looks at what a stopping node still leads.
	handoverPause = 5 * time.Millisecond
	// sleepingTransfers is how many transfers may be in flight when that of a sleeping group starts. More would delay the
	// busy groups.
	sleepingTransfers = 256
	// lastTransfersTimeout limits the wait at the end of KeepTransferring.
	lastTransfersTimeout = 250 * time.Millisecond
)

// TransferAll spreads the leaderships of this node over its peers. Callers then wait for a transfer, and not for an
// election, when the node closes. It repeats failed transfers, and returns when nothing is led here that another node
// could lead, or the time is over.
func (r *Reconciler) TransferAll(within time.Duration) {
	if r.Exec.Err() != nil {
		return
	}
	ctx, cancel := r.Exec.WithTimeout(r.Exec.Context(), within)
	defer cancel()
	h := r.newHandover(r.Directory.SleepingLeaders())
	for h.pass(ctx) && r.Exec.Sleep(ctx, handoverPause) {
	}
}

// KeepTransferring hands over the groups that wake up, begin or elect this node after TransferAll, also once
// Config.Exec has ended. Call finish just before the host is closed. It waits briefly for the last transfers.
func (r *Reconciler) KeepTransferring() (finish func()) {
	if r.Exec.Err() != nil {
		return func() {}
	}
	ctx, cancel := scheduler.WithCancel(context.Background(), r.Exec.Exec)
	var finishing atomic.Bool
	done := make(chan struct{})
	r.Exec.Go(func() {
		defer close(done)
		for h := r.newHandover(nil); scheduler.Sleep(ctx, r.Exec, handoverPause) == nil &&
			(h.pass(ctx) || !finishing.Load()); {
		}
	})
	return func() {
		defer cancel()
		defer r.Exec.AfterFunc(lastTransfersTimeout, cancel)()
		finishing.Store(true)
		_, _ = scheduler.Await(context.Background(), r.Exec, done)
	}
}

// stays reports whether a node runs and has announced no stop. Heartbeats bring that news sooner than gossip.
func (r *Reconciler) stays(id ident.NodeID) bool { return r.Peers.Stays(id) && !r.Health.Stopping(id) }

// handover is the state of the transfers of a node that stops.
type handover struct {
	*Reconciler
	sleeping []engine.Info                  // not tried yet; a transfer that fails leaves its group awake
	given    map[ident.NodeID]int           // how many transfers each peer got
	tried    map[ident.GroupID]ident.NodeID // the last target of each group

	mu       sync.Mutex
	inFlight map[ident.GroupID]bool
}

func (r *Reconciler) newHandover(sleeping []engine.Info) *handover {
	return &handover{
		Reconciler: r, sleeping: sleeping,
		given: make(map[ident.NodeID]int), tried: make(map[ident.GroupID]ident.NodeID),
		inFlight: make(map[ident.GroupID]bool),
	}
}

// pass starts the transfers that are possible now, and reports whether another pass is needed.
func (h *handover) pass(ctx context.Context) (again bool) {
	h.mu.Lock()
	inFlight := maps.Clone(h.inFlight)
	h.mu.Unlock()
	led := h.Directory.LeadingIf(func(info *engine.Info) bool { return !info.OnlyVoter && !inFlight[info.Group] })
	led = slices.DeleteFunc(led, func(info engine.Info) bool { return h.Directory.StopsAsLeader(info.Group) })
	count := min(len(h.sleeping), max(0, sleepingTransfers-len(inFlight)))
	led, h.sleeping = append(led, h.sleeping[:count]...), h.sleeping[count:]
	for i := 0; i < len(led) && ctx.Err() == nil; i++ {
		again = h.transfer(ctx, &led[i]) || again
	}
	return again || len(inFlight)+len(h.sleeping) > 0
}

// transfer starts the transfer of a group if a voter is ready for it. It returns false if waiting for the group is
// pointless.
func (h *handover) transfer(ctx context.Context, info *engine.Info) bool {
	g := info.Group
	status, err := h.Directory.Status(ctx, g)
	if err != nil || status.Core.Role != consensus.Leader || !h.Directory.MayElect(g) {
		return false
	}
	s := &status.Core
	running := slices.DeleteFunc(replicastatus.NodesOf(s.Config.Voters), func(node ident.NodeID) bool {
		return node != h.ID && (!h.Peers.Runs(node) || h.Health.IsGone(node))
	})
	if 2*len(running) <= len(s.Config.Voters) {
		return false // nobody could be elected
	}
	voters := slices.DeleteFunc(slices.Clone(s.Config.Voters), func(v consensus.Member) bool {
		node := ident.NodeID(v.Node)
		return node == h.ID || !h.stays(node) || h.Health.IsGone(node)
	})
	if to := h.choose(info, s, voters); to != 0 && s.TransferTarget == 0 {
		h.given[to]++
		h.tried[g] = to
		h.mu.Lock()
		h.inFlight[g] = true
		h.mu.Unlock()
		h.Lifecycle.Transfer(g, to, func(error) { // after a failure, the next pass finds the group again
			h.mu.Lock()
			defer h.mu.Unlock()
			delete(h.inFlight, g)
		})
	}
	return len(voters) > 0
}

// choose returns the node of a voter that has caught up, or 0. It avoids a node that has just failed to take over, and
// then one that would soon hand over again. Among equals, it takes the node that has got the fewest groups.
func (h *handover) choose(info *engine.Info, s *consensus.Status, voters []consensus.Member) (best ident.NodeID) {
	var bestRank []int
	for _, v := range voters {
		if behind, ok := replicastatus.Lag(s, v.ID); !ok || behind > replicastatus.CaughtUpEntries {
			continue
		}
		node, penalty := ident.NodeID(v.Node), 0
		switch {
		case node == h.tried[info.Group]:
			penalty = 2
		case !h.mayLead(node) || !h.Health.ReachesAll(node, &s.Config) || !h.Versions.Suits(node, info.Type, &s.Config):
			penalty = 1
		}
		if rank := []int{penalty, h.given[node]}; best == 0 || slices.Compare(rank, bestRank) < 0 {
			best, bestRank = node, rank
		}
	}
	return best
}
