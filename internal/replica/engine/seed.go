package engine

import (
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
)

// Seeds returns those of the groups whose members here are small and unloaded, and lead or know no leader. The snapshot of a follower may be older than
// the leader's log.
func (h *Lifecycle) Seeds(groups []ident.GroupID) (seeds []resting.Seed) {
	for _, g := range groups {
		_, u := h.find(g)
		if !h.isSmall(g, u) {
			continue
		}
		if leader := h.directory.infoOf(g, u).Leader; leader != 0 && leader != h.node {
			continue
		}
		if seed, ok := h.resting.ReadSeed(g, u); ok {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// ExpectSeeds must be called before seeds are fetched, and end when they are planted, see erasure.Eraser.ExpectSeeds.
func (h *Lifecycle) ExpectSeeds() (end func()) { return h.maintenance.ExpectSeeds() }
