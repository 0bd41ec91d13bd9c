package reads

import "github.com/raftfleet/raftfleet/internal/base/atomics"

// A StandingGrant is the last grant under a lease. Any goroutine may use it for further queries, without the event loop.
//
// It stands only while the event loop would give the same grant. The loop withdraws it before anybody can learn of a newer commit or of the end of
// the lease. And it lapses after a short time, so that some queries reach the loop, which renews the lease and notes that the group is in use.
type StandingGrant struct {
	Grant
	commit uint64
	Lapses int64 // monotonic time
	Told   bool  // heartbeats have taken the commit index to all live followers
}

// Standing returns the standing grant if it serves a kind of read, or else nil. Any goroutine may call it. The caller
// must not use a grant that has lapsed, or while the member is fenced or a transaction holds the object.
func (rs *Rounds) Standing(kind Kind) *StandingGrant {
	s := atomics.Load(&rs.standing)
	if s == nil || kind != Query && (kind != ForPeer || !s.Told) {
		return nil
	}
	return s
}

// CheckStanding withdraws a grant that is out of date. It must run before the output of the core is carried out.
func (rs *Rounds) CheckStanding(core Core) {
	if s := atomics.Load(&rs.standing); s != nil && (core.Commit() != s.commit || core.LeaseUntil() < s.LeaseUntil) {
		atomics.Store(&rs.standing, nil)
	}
}

// grantUnderLease grants queries without asking a quorum, and reports whether it could.
func (rs *Rounds) grantUnderLease(m Member, waiters []func(Grant, error)) bool {
	until, index, ledger := m.Core().LeaseUntil(), m.Core().LeaseIndex(), m.Ledger()
	if until <= m.Now() || index == 0 || index > m.Applied() || ledger.ReadsWait || rs.barrier != nil {
		return false
	}
	rs.last++ // it counts as work, so the member stays awake
	told := rs.allDue == 0 && m.Core().MinMatch() >= index
	rs.renewLease(m)
	grant := Grant{
		Index: max(index, ledger.Since), LeaseUntil: until, Member: m.Grantor(), Term: m.Core().Term(),
		Waits: Waits{At: m.Now()},
	}
	atomics.Store(&rs.standing, &StandingGrant{grant, index, min(until, m.Now()+int64(AskAllEvery)), told})
	answerAll(waiters, grant, nil)
	return true
}

// awaitUnderLease lets queries wait until the commit index is applied, without asking a quorum, and reports whether it could. The lease holds
// now, after the queries have arrived, so that index includes all that was acknowledged before them.
func (rs *Rounds) awaitUnderLease(m Member, waiters []func(Grant, error)) bool {
	now := m.Now()
	if until := m.Core().LeaseUntil(); until == 0 || until <= now {
		return false
	}
	rs.renewLease(m)
	rs.rounds = append(rs.rounds, round{
		id: rs.last, index: m.Core().LeaseIndex(), allowed: true, waiters: waiters, barrier: rs.barrier, began: now,
		allowedAt: now,
	})
	rs.Answer(m)
	return true
}

// renewLease extends a lease that is in use before it ends, so that queries need not wait for a quorum. It also sends heartbeats if a follower
// will answer a query, since that follower may have missed the commit index.
func (rs *Rounds) renewLease(m Member) {
	now := m.Now()
	endsSoon := m.Core().LeaseUntil()-now < int64(m.ElectionTimeout()/2)
	if rs.allDue == 0 || endsSoon && now >= rs.allDue {
		m.Core().RenewLease()
		rs.allDue = now + int64(AskAllEvery)
	}
}
