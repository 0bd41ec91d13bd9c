package engine

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/replica/engine/builds"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// tableMembers is a member as the tables.Members of its group. Any goroutine may use it.
type tableMembers member

func (t *tableMembers) builds() builds.Group { return (*member)(t).builds() }

func (t *tableMembers) AllHave(table, mark string) bool    { return t.builds().AllHave(table, mark) }
func (t *tableMembers) AllConfirm(table, mark string) bool { return t.builds().AllConfirm(table, mark) }
func (t *tableMembers) MostHave(table, mark string) bool   { return t.builds().MostHave(table, mark) }
func (t *tableMembers) Retentions(stream string) ([]string, bool) {
	return t.builds().Retentions(stream)
}

func (t *tableMembers) AllHavePrefix(table, prefix string) bool {
	return t.builds().AllHavePrefix(table, prefix)
}

func (t *tableMembers) Withholds(s appversion.Stored) error {
	return t.builds().Withholds(func() appversion.Stored { return s })
}

// largeTables is the size from which on an object's tables may be what does not fit into another node's memory.
const largeTables = 1 << 20

// ShortOfMemory stops only the tables whose rows stay in memory. The others are unloaded with their objects.
func (t *tableMembers) ShortOfMemory(tableBytes int64) bool {
	m, h := (*member)(t), &t.host.Health
	if h.memory.HeapIsFullOfRows() {
		return true
	}
	kept := m.applier.UnloadAfter() == 0
	if (kept || m.outgrowsNode()) && h.memory.RowsDoNotFit() {
		return true
	}
	short := func(node ident.NodeID) bool { p := h.peers.Of(node); return !p.Down && p.Short }
	return (kept || tableBytes >= largeTables) && h.peers.AnyShort(h.exec.Monotonic) &&
		slices.ContainsFunc(routes.Others(atomics.Load(&t.info).Config, h.node), short)
}

func (t *tableMembers) ShortOfSpace() bool {
	m, rows := (*member)(t), t.host.disk.Rows
	return rows.Tight() && m.disk.RowBytes() > 0 ||
		m.host.Health.reserve.VoterLacksSpace(m.published().Config) && rows.StopsForOthers(m.disk.RowBytes())
}

// outgrowsNode reports whether tables alone make the node short of memory. If their member left early, each call would load it again, and let them grow.
func (m *member) outgrowsNode() bool {
	return m.applier.Snapshots.RowMemory() > m.host.memory.Limit+residency.LeastExcess
}

// asLeader returns what an evaluation needs of the member.
func (m *member) asLeader(s *rsm.State, rules uint8) trial.Leader {
	if s.Cut.KeepsRowsForBackup() {
		m.host.Clock.RaiseCut(s.Cut.Number()) // all nodes may have forgotten the backup, and nobody would end it
	}
	l := trial.Leader{Rules: rules, Created: m.spec.Created, Cut: m.host.Clock.Cut(), Members: (*tableMembers)(m), DiskFull: m.tablesLackDisk()}
	l.CarriedBytes = m.host.config.CarriedHistory
	if policyOf := m.host.config.History; policyOf != nil {
		l.History = policyOf(m.spec.Type)
	}
	if x := m.host.config.Indexes; x != nil {
		l.Indexes = x.Policy(m.spec.Type, m.spec.Group)
		l.IndexesUnknown = l.Indexes == nil && (m.host.Versions.FleetHas(feature.GlobalIndexes) || !m.host.Versions.FleetHas(feature.History))
	}
	return l
}

// tablesLackDisk reports whether upkeep would use up the reserve that is for commands which free space.
func (m *member) tablesLackDisk() bool {
	return m.applier.DeclaresTables() && (m.host.wal.Full() || m.host.Health.reserve.IsNeeded(m.published().Config))
}

// Used proposes an entry if the tables need one now. What is due later counts as a timer.
func (e *applyEvents) Used(s *rsm.State) {
	m := (*member)(e)
	if due := m.applier.NextTimer(); (due == 0 || due > s.Time || s.UpkeepDue() != s.Time) && !s.TablesBehind((*tableMembers)(m)) {
		return
	}
	m.whileRunning(func() {
		if m.role == consensus.Leader && m.queue.Len() == 0 { // any entry will do
			m.upkeep.proposeTime(m, protocol.Item{Kind: protocol.ItemTime})
		}
	})
}
