package engine

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
)

// Busiest returns the load of the groups that this node leads, without the catalog.
func (h *Host) Busiest(order LoadOrder, limit int) Busiest {
	var out Busiest
	var led []GroupLoad
	h.mu.RLock()
	loaded := slices.Collect(maps.Values(h.members))
	for row := range h.unloaded.all() {
		if h.unloaded.commonOf(row).serves() {
			led = append(led, GroupLoad{row.group, Load{Bytes: row.size, Timers: int64(row.timers)}})
		}
	}
	h.mu.RUnlock()
	slices.SortFunc(loaded, func(a, b *member) int { return cmp.Compare(a.spec.Group, b.spec.Group) }) // the sum of the rates depends on the order
	now := h.exec.Monotonic()
	for _, m := range loaded {
		if info := m.info.Load(); info.Role == consensus.Leader && !info.Ended() && !info.Group.IsCatalog() {
			led = append(led, GroupLoad{info.Group, m.measured(now)})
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
