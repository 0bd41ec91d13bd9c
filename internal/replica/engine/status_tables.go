package engine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// ReadRows answers like a linearizable query. This node's member must lead.
func (h *Calls) ReadRows(ctx context.Context, r applier.RowsRequest) (out applier.StoredRows, err error) {
	index, err := h.ReadIndex(ctx, r.Group)
	if err != nil {
		return out, err
	}
	_, err = withLoaded(ctx, h.loader, r.Group, func(m *member) ([]byte, error) {
		m.stay.used.Store(true)
		if err := m.applier.AwaitApplied(ctx, index); err != nil {
			return nil, err
		}
		out, err = m.applier.ReadRows(r)
		return nil, err
	})
	return out, err
}

// Commands pay nothing for the findings about tables. A leader is examined when it falls asleep, and while it is awake, whenever somebody asks.

// consumerBehindAfter is how long an item may wait for a consumer.
const consumerBehindAfter = 5 * time.Minute

// readTables calls f for the objects among some members. It waits for their commands less than patience in all, and leaves out those that stay busy.
func (h *Reports) readTables(members []*member, patience time.Duration, f func(*member, *rsm.State)) {
	end := h.exec.Monotonic() + int64(patience)
	for _, m := range members {
		m.applier.ReadTables(time.Duration(end-h.exec.Monotonic())/2, func(s *rsm.State) { f(m, s) })
	}
}

// TableFindings returns those of the groups that are led here, by group. It loads none, and its work does not grow with those that sleep.
func (h *Reports) TableFindings() (all []trouble.Finding) {
	var awake []*member
	for _, info := range h.directory.LeadingIf(func(*Info) bool { return true }) {
		if m := h.member(info.Group); m != nil {
			awake = append(awake, m)
		}
	}
	before := h.clock.Now().Add(-consumerBehindAfter).UnixNano()
	h.readTables(awake, 200*time.Millisecond, func(m *member, s *rsm.State) {
		if !m.published().Asleep { // else this could replace what ExamineAsleep has just found
			m.applier.ExamineTables(s, before)
		}
	})
	for g, some := range h.troubles.Findings() {
		switch info, here := h.directory.Info(g); {
		case !here, info.Sealed != 0, info.Leader != 0 && info.Leader != h.node:
			h.troubles.SetFindings(g, nil)
		case info.Role == consensus.Leader:
			all = append(all, some...)
		}
	}
	all = slices.DeleteFunc(all, func(f trouble.Finding) bool {
		return f.Kind == trouble.ConsumerBehind && f.Since >= before || f.Kind == trouble.HistoryShort && f.Since+f.Limit < h.clock.Now().UnixNano()
	})
	slices.SortStableFunc(all, func(a, b trouble.Finding) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

// EachTables calls f for each object with tables that is led here and is in memory, with the share of their limit that these use. f must not wait.
func (h *Reports) EachTables(f func(typeName string, all []tables.Info, used float64)) {
	led := h.membersIf(func(m *member) bool { return m.applier.Leadership.Leading() != 0 && m.applier.Sealed() == 0 })
	h.readTables(led, time.Second, func(m *member, s *rsm.State) {
		if used, limit := trouble.TableBytes(s); used > 0 {
			f(m.spec.Type, s.Tables(), float64(used)/float64(limit))
		}
	})
}

// EachUnloadedLag calls f for the consumers that are behind in the unloaded objects that are led here.
func (h *Reports) EachUnloadedLag(f func(typeName, consumer string, items uint64, since int64)) {
	h.appliers.Effects.EachLag(func(g effects.Names, l effects.Lag) { f(g.Type, l.Consumer, l.Items, l.Since) })
}

// BeyondLimits returns the messages and timers that have lately failed at a fixed limit of tables, in groups that were led here.
func (h *Reports) BeyondLimits() []trouble.BeyondLimit {
	return h.troubles.BeyondLimits(h.exec.Monotonic())
}
