package engine

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// SleepingBehind returns, for each node that is back, at most limit groups that fell asleep without it, and that this
// node has yet to wake. It does not depend on the number of groups unless there is such a node.
func (h *Directory) SleepingBehind(limit int) map[ident.NodeID][]ident.GroupID {
	out := make(map[ident.NodeID][]ident.GroupID)
	for node, groups := range h.health.behind.Returned(h.health.gone) {
		id := ident.NodeID(node)
		for _, g := range groups {
			if len(out[id]) == limit {
				break
			}
			info, here := h.Info(g)
			// As in wakeBehind.
			if here && info.Failed == nil && (info.Role == consensus.Leader || info.Leader == 0) && h.MayElect(g) {
				out[id] = append(out[id], g)
			}
		}
	}
	return out
}
