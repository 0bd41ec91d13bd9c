package engine

// tellTime gives the core of a group with leases the time, which it gets from no tick while it is quiet.
func (m *member) tellTime() {
	if m.core.UsesLeases() {
		m.core.SetTime(m.host.exec.Monotonic())
	}
}

// grantUnderLease grants queries without asking a quorum, and reports whether it could.
func (rs *reads) grantUnderLease(m *member, waiters []func(ReadGrant, error)) bool {
	until, index, ledger := m.core.LeaseUntil(), m.core.LeaseIndex(), m.applier.Ledger()
	if until <= m.loop.now() || index == 0 || index > m.appliedAt || ledger.ReadsWait {
		return false
	}
	rs.last++ // it counts as work, so the member stays awake
	rs.renewLease(m)
	grant := ReadGrant{Index: max(index, ledger.Since), LeaseUntil: until, member: m, term: m.core.Term(), waits: grantWaits{at: m.loop.now()}}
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
	rs.rounds = append(rs.rounds, readRound{id: rs.last, index: m.core.LeaseIndex(), allowed: true, waiters: waiters, began: now, allowedAt: now})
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
