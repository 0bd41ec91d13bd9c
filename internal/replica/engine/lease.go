package engine

import "github.com/raftfleet/raftfleet/consensus"

// A standingGrant is the last grant under a lease. Any goroutine may use it for further queries, without the event loop.
//
// It stands only while the event loop would give the same grant. The loop withdraws it before anybody can learn of a newer commit or of the end of
// the lease. And it lapses after a short time, so that some queries reach the loop, which renews the lease and notes that the group is in use.
type standingGrant struct {
	ReadGrant
	commit uint64
	lapses int64 // monotonic time
	told   bool  // heartbeats have taken the commit index to all live followers
}

// grantAtOnce returns the standing grant, if there is one that serves a kind of read. Any goroutine may call it.
func (m *member) grantAtOnce(kind readKind) (ReadGrant, bool) {
	s := m.reads.standing.Load()
	if s == nil || kind != readQuery && (kind != readForPeer || !s.told) {
		return ReadGrant{}, false
	}
	now := m.host.exec.Monotonic()
	if now >= s.lapses || m.info.Load().Fenced != 0 || m.applier.Ledger().ReadsWait {
		return ReadGrant{}, false
	}
	m.traffic.Add(now, 0, 1)
	grant := s.ReadGrant
	grant.waits.at = now
	return grant, true
}

// checkStanding withdraws a grant that is out of date. It must run before the output of the core is carried out.
func (rs *reads) checkStanding(core *consensus.Core) {
	if s := rs.standing.Load(); s != nil && (core.Commit() != s.commit || core.LeaseUntil() < s.LeaseUntil) {
		rs.standing.Store(nil)
	}
}

// tellTime gives the core of a group with leases the time, which it gets from no tick while it is quiet.
func (m *member) tellTime() {
	if m.core.UsesLeases() {
		m.core.SetTime(m.host.exec.Monotonic())
	}
}

// grantUnderLease grants queries without asking a quorum, and reports whether it could.
func (rs *reads) grantUnderLease(m *member, waiters []func(ReadGrant, error)) bool {
	until, index, ledger := m.core.LeaseUntil(), m.core.LeaseIndex(), m.applier.Ledger()
	if until <= m.loop.now() || index == 0 || index > m.appliedAt || ledger.ReadsWait || rs.barrier != nil {
		return false
	}
	rs.last++ // it counts as work, so the member stays awake
	told := rs.allDue == 0 && m.core.MinMatch() >= index
	rs.renewLease(m)
	grant := ReadGrant{Index: max(index, ledger.Since), LeaseUntil: until, member: m, term: m.core.Term(), waits: grantWaits{at: m.loop.now()}}
	rs.standing.Store(&standingGrant{grant, index, min(until, m.loop.now()+int64(askAllEvery)), told})
	answerAll(waiters, grant, nil)
	return true
}

// awaitUnderLease lets queries wait until the commit index is applied, without asking a quorum, and reports whether it could. The lease holds
// now, after the queries have arrived, so that index includes all that was acknowledged before them.
func (rs *reads) awaitUnderLease(m *member, waiters []func(ReadGrant, error)) bool {
	now := m.loop.now()
	if until := m.core.LeaseUntil(); until == 0 || until <= now {
		return false
	}
	rs.renewLease(m)
	rs.rounds = append(rs.rounds, readRound{
		id: rs.last, index: m.core.LeaseIndex(), allowed: true, waiters: waiters, barrier: rs.barrier, began: now,
		allowedAt: now,
	})
	rs.answerReads(m)
	return true
}

// renewLease extends a lease that is in use before it ends, so that queries need not wait for a quorum. It also sends heartbeats if a follower
// will answer a query, since that follower may have missed the commit index.
func (rs *reads) renewLease(m *member) {
	now := m.loop.now()
	endsSoon := m.core.LeaseUntil()-now < int64(m.applier.Config().ElectionTimeout/2)
	if rs.allDue == 0 || endsSoon && now >= rs.allDue {
		m.core.RenewLease()
		rs.allDue = now + int64(askAllEvery)
	}
}
