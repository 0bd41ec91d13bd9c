package engine

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/engine/residency"
	"github.com/raftfleet/raftfleet/internal/ident"
)

// Busiest returns the load of the groups that this node leads, without the catalog.
func (h *Host) Busiest(order LoadOrder, limit int) Busiest {
	var out Busiest
	var led []GroupLoad
	v := h.members.View()
	loaded := v.Loaded()
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, c *residency.Common) {
		if c.Serves() {
			led = append(led, GroupLoad{Group: g, Load: Load{Bytes: n.Size, Timers: int64(n.Timers)}})
		}
	})
	v.Close()
	slices.SortFunc(loaded, func(a, b *member) int { return cmp.Compare(a.spec.Group, b.spec.Group) }) // the sum of the rates depends on the order
	now := h.exec.Monotonic()
	for _, m := range loaded {
		if info := m.info.Load(); info.Role == consensus.Leader && !info.Ended() && !info.Group.IsCatalog() {
			led = append(led, GroupLoad{Group: info.Group, Load: m.measured(now)})
		}
	}
	for _, g := range led {
		out.Total.Add(g.Load)
		out.Add(g, order, limit)
	}
	return out
}

func (m *member) measured(now int64) Load {
	a := &m.applier
	l := Load{Bytes: a.SnapshotSize() + a.LogBytes(), Timers: a.TimerCount()}
	l.Commands, l.Queries = m.traffic.Rates(now)
	return l
}
