package engine

import (
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// tableMembers is a member as the tables.Members of its group. Any goroutine may use it.
type tableMembers member

// AllHave goes by what each node has published last. So a node that restarts keeps no new table from having its unique indexes.
func (t *tableMembers) AllHave(table, mark string) bool {
	builds := t.host.Versions.mixedBuilds()
	return builds == nil || !slices.ContainsFunc((*member)(t).otherNodes(), func(node ident.NodeID) bool {
		p, ok := builds.Of(node)
		return ok && p.Type(t.spec.Type) != nil && !p.Type(t.spec.Type).Agrees(table, mark)
	})
}

func (t *tableMembers) AllConfirm(table, mark string) bool {
	return t.allBuilds(func(other *appversion.Type) bool { return other.HasTableMark(table, mark) })
}

func (t *tableMembers) Retentions(stream string) (others []string, known bool) {
	known = t.allBuilds(func(other *appversion.Type) bool {
		text, published := other.Retention(stream)
		others = append(others, text)
		return published
	})
	return others, known
}

// allBuilds reports whether the builds of all other members are known, and each has the type as this one has it or passes a test.
func (t *tableMembers) allBuilds(passes func(*appversion.Type) bool) bool {
	h := t.host
	if h.Versions.build == nil {
		return true
	}
	own := h.Versions.build.Type(t.spec.Type)
	return own != nil && t.info.Load().config != nil && !slices.ContainsFunc((*member)(t).otherNodes(), func(node ident.NodeID) bool {
		other, _ := h.Versions.typeOn(node, t.spec.Type)
		switch {
		case other == nil:
			return true
		case other.Opaque: // it was too large to publish, so only the executable tells
			published, _ := h.Versions.builds().Of(node)
			return !published.Equal(h.Versions.build)
		}
		return !other.Like(own) && !passes(other)
	})
}

func (t *tableMembers) MostHave(table, mark string) bool {
	config := t.info.Load().config
	return config == nil || t.host.Versions.ownType(t.spec.Type) == nil || t.host.Versions.votersOf(config, t.spec.Type).Agree(table, mark)
}

func (t *tableMembers) ShortOfMemory() bool {
	h := &t.host.Health
	short := func(node ident.NodeID) bool { p := h.peers.Of(node); return !p.Down && p.Short }
	return h.peers.AnyShort(h.exec.Monotonic) && slices.ContainsFunc((*member)(t).otherNodes(), short) || h.memory.Short()
}

func (t *tableMembers) ShortOfSpace() bool {
	m, rows := (*member)(t), t.host.disk.Rows
	return rows.Tight() && m.rowBytes() > 0 || m.voterLacksSpace() && rows.StopsForOthers(m.rowBytes())
}

// outgrowsNode reports whether tables alone make the node short of memory. If their member left early, each call would load it again, and let them grow.
func (r *residence) outgrowsNode(m *member) bool {
	return r.bytes > m.host.memory.Limit+residency.LeastExcess && m.applier.DeclaresTables()
}

// asLeader returns what an evaluation needs of the member.
func (m *member) asLeader(s *rsm.State, rules uint8) rsm.Leader {
	if s.Cut.KeepsRowsForBackup() {
		m.host.Clock.RaiseCut(s.Cut.Number()) // all nodes may have forgotten the backup, and nobody would end it
	}
	l := rsm.Leader{Rules: rules, Created: m.spec.Created, Cut: m.host.Clock.Cut(), Members: (*tableMembers)(m), DiskFull: m.tablesLackDisk()}
	l.CarriedBytes = m.host.config.CarriedHistory
	if policyOf := m.host.config.History; policyOf != nil {
		l.History = policyOf(m.spec.Type)
	}
	return l
}

// tablesLackDisk reports whether upkeep would use up the reserve that is for commands which free space.
func (m *member) tablesLackDisk() bool {
	return m.applier.DeclaresTables() && (m.host.wal.Full() || m.needsReserve())
}

// Used proposes an entry if the tables need one now. What is due later counts as a timer.
func (e *applyEvents) Used(s *rsm.State) {
	m := (*member)(e)
	if due := m.applier.NextTimer(); (due == 0 || due > s.Time || s.UpkeepDue() != s.Time) && !s.TablesBehind((*tableMembers)(m)) {
		return
	}
	m.whileRunning(func() {
		if m.role == consensus.Leader && len(m.queue.waiting) == 0 { // any entry will do
			m.upkeep.proposeTime(m, rsm.Item{Kind: rsm.ItemTime})
		}
	})
}

// offerForRows is offerFor for an error of tables. It returns nil if that names no build that would help.
func (m *member) offerForRows(err error, operations []string) *offer {
	needs, is := errors.AsType[*tables.Elsewhere](err)
	h, config := m.host, m.info.Load().config
	own := h.Versions.ownType(m.spec.Type)
	if !is || config == nil || own == nil || own.HasTableMark(needs.Table, needs.Mark) != needs.Lacks {
		return nil
	}
	able, awaited := map[ident.NodeID]bool{}, false
	for _, v := range config.Voters {
		node := ident.NodeID(v.Node)
		t, up := h.Versions.typeOn(node, own.Name)
		if awaited = awaited || up && t == nil; !up || t == nil || h.Health.DiskFull(node) {
			continue
		}
		if has, _ := t.Has(operations); has && t.HasTableMark(needs.Table, "") && t.HasTableMark(needs.Table, needs.Mark) != needs.Lacks {
			able[node] = true
		}
	}
	if len(able) == 0 && !awaited {
		return nil
	}
	return &offer{able: able}
}
