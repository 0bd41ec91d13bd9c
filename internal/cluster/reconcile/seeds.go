package reconcile

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const (
	// seedsAtOnce keeps an answer below about 1 MiB, since the answers to calls wait behind it.
	seedsAtOnce = 64
	// parallelFetches is how many requests for seeds a node has in flight.
	parallelFetches = 16
	// seedTimeout is how long new members wait for their seeds. Without one, a member gets its state from the leader.
	seedTimeout = 400 * time.Millisecond
)

// seedSources returns for each node the groups whose seeds it may have. They are those of the members that join a group which fits into a batch.
func (r *Reconciler) seedSources(c catalog.View, starts []engine.Spec) map[ident.NodeID][]ident.GroupID {
	sources := make(map[ident.NodeID][]ident.GroupID)
	for i := range starts {
		g, exists := c.GroupByID(starts[i].Group)
		if !exists || slices.Contains(g.ConfiguredNodes(), r.ID) || !r.fitsBatch(g) {
			continue
		}
		for _, m := range g.Configured() {
			if r.joinsBatches(m.Node) {
				sources[m.Node] = append(sources[m.Node], g.ID)
			}
		}
	}
	return sources
}

// fetchSeeds returns the newest seed that the sources have of each group.
func (r *Reconciler) fetchSeeds(
	ctx context.Context, sources map[ident.NodeID][]ident.GroupID,
) map[ident.GroupID]*resting.Seed {
	ctx, cancel := r.Exec.WithTimeout(ctx, seedTimeout)
	defer cancel()
	var nodes []ident.NodeID
	var requests [][]byte
	for _, node := range slices.Sorted(maps.Keys(sources)) {
		for groups := range slices.Chunk(sources[node], seedsAtOnce) {
			nodes, requests = append(nodes, node), append(requests, rpc.EncodeRequest(rpc.OpSeeds, groups))
		}
	}
	answers := make([][]resting.Seed, len(nodes))
	_ = r.Exec.Each(len(nodes), parallelFetches, func(i int) error {
		if seeds, err := rpc.Decoded[[]resting.Seed](r.Client.Ask(ctx, nodes[i], requests[i])); err == nil {
			answers[i] = seeds
		}
		return nil
	})
	newest := make(map[ident.GroupID]*resting.Seed)
	for _, seeds := range answers {
		for i := range seeds {
			if seed, other := &seeds[i], newest[seeds[i].Group]; other == nil || other.Snapshot.Index < seed.Snapshot.Index {
				newest[seed.Group] = seed
			}
		}
	}
	return newest
}

// serveSeeds answers rpc.OpSeeds.
func (r *Reconciler) serveSeeds(groups []ident.GroupID) ([]resting.Seed, error) {
	if len(groups) > seedsAtOnce {
		return nil, rpc.ErrMalformedRequest
	}
	return r.Lifecycle.Seeds(groups), nil
}
