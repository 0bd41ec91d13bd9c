package engine

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/audit"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// checksums sends a member's checksums, and compares those of all members while it leads.
type checksums struct{ audit *audit.Audit }

// beginAudit begins an audit with each leadership.
func (cs *checksums) beginAudit(m *member) {
	if m.role != consensus.Leader {
		cs.audit = nil
	} else if cs.audit == nil || cs.audit.Term() != m.term {
		cs.audit = new(audit.New(m.term, m.core.LastIndex(), m.loop.now()))
	}
}

// wantsChecksum reports whether it is time to compare the members. idle says that the group has been idle for audit.IdleTime.
func (cs *checksums) wantsChecksum(m *member, idle bool) bool {
	u, a := cs.audit, &m.applier
	if u == nil {
		return false
	}
	canCompare := a.Comparable() && len(m.peers.nodes) > 0 && m.host.config.Program != 0
	if !canCompare || a.Sealed() != 0 || a.AwaitsRestore() {
		return false
	}
	return u.Due(idle && !m.sleepsEarly(), m.appliedAt, a.Snapshots.SnapshotSize(), m.loop.now) && m.host.Health.reserve.TakesEntries(m.spec.Group)
}

// proposeChecksum proposes an entry that asks for checksums if it is time. It runs on the event loop at each tick, and for quiet members when they are idle.
func (cs *checksums) proposeChecksum(m *member) {
	u, a, now := cs.audit, &m.applier, m.loop.now()
	if u == nil {
		return
	}
	if m.pace() == liveness.Quiet {
		u.IdleSince(m.appliedAt, m.place.UsedAt())
	}
	if !cs.wantsChecksum(m, u.IdleFor(m.appliedAt, now) >= audit.IdleTime(m.applier.Config().SleepAfter)) {
		return
	}
	ask := protocol.Item{Kind: protocol.ItemTime}
	switch {
	case feature.Checksums.In(a.Rules()):
		ask = protocol.Item{Kind: protocol.ItemChecksum, Body: appendUint64(nil, u.Ask(m.appliedAt, now))}
	case feature.Checksums.In(m.nextRules()):
		u.IdleSince(m.appliedAt, now) // any entry raises the rules. Ask later
	default:
		return
	}
	m.queue.Push(&queue.Proposal{Item: ask, Done: func([]byte, error) {}})
	m.loop.touch(m)
}

func (cs *checksums) sendChecksumMessage(m *member, to consensus.MemberID, stop bool, c audit.Checksum) {
	node := m.routes.NodeOf(m.core, to)
	if node == 0 {
		return
	}
	_ = m.host.config.Transport.Send(node, func(b []byte) []byte {
		return audit.AppendMessage(appendUint64(b, uint64(m.spec.Group)), to, stop, c)
	})
}

// hearChecksum handles a message of another node.
func (cs *checksums) hearChecksum(m *member, from ident.NodeID, b []byte) {
	switch to, stop, c := audit.ReadMessage(b); {
	case to != m.core.ID() || !m.routes.SpeaksFor(m.core, from, c.Member):
	case stop:
		cs.stateDiffers(m, c.Index)
	default:
		cs.compare(m, c)
	}
}

// sendChecksum gives the leader the checksum of this member.
func (cs *checksums) sendChecksum(m *member, c audit.Checksum) {
	if !m.running() || c.Program == 0 {
		return
	}
	switch leader := m.core.Leader(); leader {
	case 0:
	case m.core.ID():
		cs.compare(m, c)
	default:
		cs.sendChecksumMessage(m, leader, false, c)
	}
}

// compare compares the checksum of a member with those of the others. Only a leader does.
func (cs *checksums) compare(m *member, c audit.Checksum) {
	u := cs.audit
	if u == nil || c.Index > m.core.LastIndex() {
		return
	}
	switch found, differing := u.Compare(c, m.core.Configuration()); found {
	case audit.Majority:
		cs.setDivided(m, "")
		for _, a := range differing {
			cs.stopDiffering(m, a)
		}
	case audit.Divided:
		cs.explain(m, c.Index, func(why string) {
			if cs.audit == u {
				cs.setDivided(m, why)
			}
		})
	}
}

func (cs *checksums) setDivided(m *member, why string) {
	if cs.audit.WhyDivided == why {
		return
	}
	if cs.audit.WhyDivided == "" {
		m.host.log.Error("the states of the members differ, and no majority has the same state", "group", m.spec.Name, "reason", why)
	}
	cs.audit.WhyDivided = why
	m.publish()
}

// stopDiffering stops a member whose state is not the common one. The others must be awake to replace it, or to elect a leader.
func (cs *checksums) stopDiffering(m *member, c audit.Checksum) {
	m.core.Wake()
	m.loop.touch(m)
	if c.Member == m.core.ID() {
		cs.stateDiffers(m, c.Index)
		return
	}
	cs.sendChecksumMessage(m, c.Member, true, audit.Checksum{Member: m.core.ID(), Index: c.Index})
}

// stateDiffers stops this member for good, because its state differed from the common one at an index.
func (cs *checksums) stateDiffers(m *member, index uint64) {
	cs.explain(m, index, func(why string) {
		if m.running() {
			m.failForGood(why)
		}
	})
}

// explain passes the result of Applier.Explain to the event loop.
func (cs *checksums) explain(m *member, index uint64, then func(why string)) {
	m.applier.Explain(index, func(why string) { m.loop.call(func() { then(why) }) })
}
