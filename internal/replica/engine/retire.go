package engine

import (
	"log/slog"
	"math"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A member of a group in HostConfig.Retired gets no calls and no messages from the moment when the group is in that
// list. A fence then stops its timers, effects and hooks too. The member keeps its data until it is destroyed.

// retiredFence is the number of that fence. No recovery has it, so Unfence never ends it. It is not stored.
const retiredFence = math.MaxUint64

// FenceRetired fences the loaded members of groups that were just retired. It does not block. The others are fenced
// when they are loaded.
func (h *Snapshots) FenceRetired(groups []ident.GroupID) {
	for _, g := range groups {
		h.loopOf(g).call(func() {
			if m := h.member(g); m != nil {
				m.fenceIfRetired()
			}
		})
	}
}

func (m *member) fenceIfRetired() {
	if !m.running() || !m.host.config.Retired.Has(m.spec.Group) {
		return
	}
	if m.core.Role() == consensus.Leader {
		m.host.limited.Log(slog.LevelWarn, "retired",
			"this node led a group that was recovered or removed without it; what it has acknowledged since is lost",
			"group", m.spec.Name, "group_id", m.spec.Group)
	}
	m.resignAndFence(retiredFence)
}
