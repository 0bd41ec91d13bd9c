package consensus

// lease is the time for which a quorum elects no other leader, because it has answered a heartbeat. It begins when the
// heartbeat was sent.
type lease struct {
	until  int64
	opened int
	rounds [4]leaseRound
	// over is set once the leader has asked another member to take over in this term. That request may arrive long after the
	// transfer was aborted, and no promise prevents the election.
	over bool
}

type leaseRound struct {
	round uint64
	at    int64
}

// open notes when a round began. If there is no room, the round replaces the newest one: the older rounds may be answered soon, but in a quiet
// group they may also have been sent to nobody.
func (l *lease) open(round uint64, now, nanos int64) {
	if nanos > 0 && !l.over {
		l.opened = min(l.opened+1, len(l.rounds))
		l.rounds[l.opened-1] = leaseRound{round, now}
	}
}

func (l *lease) confirm(round uint64, nanos int64) {
	done := 0
	for done < l.opened && l.rounds[done].round <= round {
		l.until = max(l.until, l.rounds[done].at+nanos)
		done++
	}
	l.opened = copy(l.rounds[:], l.rounds[done:l.opened])
}

// restart ends the lease until a quorum answers a new heartbeat.
func (l *lease) restart() { l.until, l.opened = 0, 0 }

// end ends the lease for the rest of the term.
func (l *lease) end() { *l = lease{over: true} }

// LeaseUntil returns the time, on the clock of Tick, until which the leader may answer reads at LeaseIndex without asking a
// quorum; 0 if it may not. The caller must check its clock after it has computed the answer.
func (c *Core) LeaseUntil() int64 {
	if c.asleep || !c.committedInTerm() {
		return 0
	}
	return c.lease.until
}

// LeaseIndex returns the index that must be applied before a read under the lease. It is 0 before the first commit of the
// term.
func (c *Core) LeaseIndex() uint64 {
	if !c.committedInTerm() {
		return 0
	}
	return c.state.Commit
}

// UsesLeases reports whether the member has Config.LeaseNanos, from New or from ChangeLease.
func (c *Core) UsesLeases() bool { return c.cfg.LeaseNanos > 0 }

// SetTime tells a member with Config.TickNanos the time, on the clock of Tick. Read the clock after the last Step, and call SetTime before the
// next Output. A leader's lease counts from this time, and so does the silence of a follower's leader. Also call it before Suspect, Wake and
// ForgetLeader, or the member waits longer than it must.
func (c *Core) SetTime(now int64) {
	if c.cfg.TickNanos == 0 {
		return
	}
	c.now = now
	if c.silentSince == 0 {
		c.silentSince = now
	}
}

// skippable returns how many of some ticks a follower may skip. With leases, these are only the ticks for which its own clock shows that it has
// answered no leader. What the caller has heard of the leader's node proves nothing about the messages of this group. A new Core knows nothing
// about earlier answers, so it counts from its start.
func (c *Core) skippable(ticks int) int {
	switch {
	case !c.UsesLeases():
		return ticks
	case c.silentSince == 0:
		return 0
	}
	return int(min(int64(ticks), (c.now-c.silentSince)/c.cfg.TickNanos))
}

// RenewLease makes a leader that holds a lease send heartbeats to all followers now. A quiet leader sends none by itself, so its lease expires
// unless the caller renews it. Nothing is repeated if the heartbeats are lost: a Read then gets the next lease.
func (c *Core) RenewLease() {
	if c.LeaseUntil() == 0 {
		return
	}
	c.stayAwake()
	c.sendHeartbeats()
	c.confirmRounds()
}
