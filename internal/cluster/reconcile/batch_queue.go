package reconcile

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const (
	// batchGroups is how many groups move in one batch.
	batchGroups = 256
	// batchDelay is how long the first group waits for others. The nodes of the new members need at least as long to start them.
	batchDelay = 10 * time.Millisecond
)

// batchQueue has the unloaded groups that this node moves in batches, see batch. A group gets one attempt for each version of its record. If that
// fails, it moves like any other.
type batchQueue struct {
	mu      sync.Mutex
	waiting []ident.GroupID
	busy    map[ident.GroupID]bool // true while it waits or moves, and false after its attempt
	added   scheduler.Signal
}

// offer reports whether a batch looks after a group. If the group has had no attempt yet and fits returns true, offer adds it.
func (q *batchQueue) offer(g ident.GroupID, fits func() bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if busy, known := q.busy[g]; known || !fits() {
		return busy
	}
	q.busy[g], q.waiting = true, append(q.waiting, g)
	q.added.Raise()
	return true
}

// take removes the groups of the next batch. The caller must call done for each.
func (q *batchQueue) take() (groups []ident.GroupID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := min(len(q.waiting), batchGroups)
	groups, q.waiting = q.waiting[:n:n], q.waiting[n:]
	return groups
}

// done ends the attempt of a group.
func (q *batchQueue) done(g ident.GroupID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.busy[g] = false
}

// forget allows a group another attempt.
func (q *batchQueue) forget(g ident.GroupID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.busy[g] {
		delete(q.busy, g)
	}
}

// movesInBatch reports whether a batch moves a group. The caller then leaves the group alone.
func (r *Reconciler) movesInBatch(id ident.GroupID) bool {
	return r.batches.offer(id, func() bool {
		c := r.Catalog.CurrentView()
		info, here := r.Directory.Info(id)
		if c == nil || !here || !info.Unloaded || info.Leader != 0 && info.Leader != r.ID {
			return false
		}
		g, exists := c.GroupByID(id)
		return exists && r.fitsBatch(g) && mayDrive(g, &info, r.ID) && r.batchMembers(g) != nil
	})
}

// fitsBatch reports whether a group has to get other members, and all nodes of its target take part in batches.
func (r *Reconciler) fitsBatch(g *catalog.Group) bool {
	return g.Settled != g.Epoch && g.Phase == catalog.Serving && !g.Unconfirmed && !slices.Equal(g.Target, g.Configured()) &&
		!slices.ContainsFunc(g.Target, func(m catalog.Member) bool { return !r.joinsBatches(m.Node) })
}

// joinsBatches reports whether nothing speaks against a batch with a node. The program never sees the state on its way, so the node must run the same
// build as this one.
func (r *Reconciler) joinsBatches(node ident.NodeID) bool {
	return r.Versions.FleetHas(feature.BatchedMoves) && !r.snapshotsFixed.Load() && r.Versions.RunsOwnBuild(node) &&
		r.Peers.Hears(node) && !r.Health.IsGone(node) && !r.Health.Slow(node) && !r.Health.DiskFull(node)
}

// mayDrive reports whether the member here votes in a group, and is not replaced by another member on this node.
func mayDrive(g *catalog.Group, here *engine.Info, self ident.NodeID) bool {
	own := catalog.Member{ID: here.Member, Node: self}
	next, stays := catalog.MemberOn(g.Target, self)
	return slices.Contains(g.Configured(), own) && (!stays || next == own)
}

// batchMembers returns the members that a batch needs beside the one here: those of the target, and as many of those
// that leave as a majority of the present voters takes. It returns nil if too few of them can take part.
func (r *Reconciler) batchMembers(g *catalog.Group) []catalog.Member {
	lacking := len(g.Configured())/2 + 1
	var leaving []catalog.Member
	for _, m := range g.Configured() {
		if m.Node == r.ID || slices.Contains(g.Target, m) {
			lacking--
		} else if _, replaced := catalog.MemberOn(g.Target, m.Node); !replaced && r.joinsBatches(m.Node) {
			leaving = append(leaving, m)
		}
	}
	if lacking > len(leaving) {
		return nil
	}
	return slices.Concat(g.Target, leaving[:max(lacking, 0)])
}

// runBatches moves one batch at a time. So the more groups move, the larger the batches become.
func (r *Reconciler) runBatches(ctx context.Context) {
	for number := uint64(r.Exec.Now().UnixNano()); ctx.Err() == nil; number++ {
		added := r.batches.added.Wait()
		if groups := r.batches.take(); len(groups) > 0 {
			b := &batch{Reconciler: r, number: number, taken: groups, failed: make(map[ident.NodeID]bool)}
			b.move(ctx)
			r.Exec.Background(b.end)
		} else if r.Exec.Await(ctx, 0, added) == nil {
			r.Exec.Sleep(ctx, batchDelay)
		}
	}
}
