package consensus

// Rested is what a sleeping member must know, beside its disk, to sleep on after its Core was given up. So a caller can keep many
// members that do nothing in little memory.
//
// It is valid only as long as nothing else uses the member's disk. So after a restart the zero value is right, and the
// member knows no leader, unless the caller can prove that no other process has run from that disk or from a copy.
type Rested struct {
	Leader MemberID // of Term; may be the member itself. 0 if it is gone: the member then goes on as after a restart
	Term   uint64
	Index  uint64 // of the last entry. It is applied
	Round  uint64 // the leader's last one, as far as the member knows. A leader that used a number twice would count late answers for new reads
	// LeaseOver says that the leader may have no lease any more in this term.
	LeaseOver bool
	Behind    []uint64 // see Core.Behind
}

// Rest returns what the member must know to sleep on later: pass it to New in Start.Rested, and its Index in Start.Applied. It returns
// false if more than that would be lost: the member is awake, waits in ChangeLease, or something is not durable or not applied.
func (c *Core) Rest() (Rested, bool) {
	last := c.log.last
	if !c.asleep || c.HasOutput() || len(c.held) > 0 || !c.stateDurable() || c.Installing() || c.leader != 0 && c.noVoteTicks > 0 || c.windDown.until != 0 ||
		c.state.Commit != last || c.log.durable != last || c.applied != last {
		return Rested{}, false
	}
	r := Rested{Leader: c.leader, Term: c.state.Term, Index: last, Round: c.leaderRound, Behind: c.behind}
	if c.role == Leader {
		r.Round, r.LeaseOver = c.round, c.lease.over
	}
	return r, true
}

// sleepOn continues the sleep that Rest has ended. If the disk does not have what the member had then, it does nothing.
func (c *Core) sleepOn(r Rested) {
	if r.Leader == 0 || r.Term != c.state.Term || r.Index != c.log.last || r.Index != c.applied || c.logDiscarded {
		return
	}
	c.asleep, c.leader, c.noVoteTicks, c.behind = true, r.Leader, 0, r.Behind
	if r.Leader != c.cfg.ID {
		c.leaderRound, c.matched, c.acked = r.Round, r.Index, r.Index
		return
	}
	c.role, c.round, c.lease.over = Leader, r.Round, r.LeaseOver
	c.termStart = r.Index // or before: an entry of the term is committed
}

// Ignores reports whether a member that rests can ignore a message: it was sent before the group fell asleep.
func (r Rested) Ignores(member MemberID, m *Message) bool {
	if m.Kind == MsgPreVoteReply && !m.Reject {
		return true // an answer for a term that it does not campaign for any more
	}
	if m.Term != r.Term {
		return false
	}
	switch m.Kind {
	case MsgAppend, MsgHeartbeat: // a follower that has fallen asleep alone gets new entries in the same round
		return m.From == r.Leader && m.Context <= r.Round && m.Index+uint64(len(m.Entries)) <= r.Index
	case MsgAppendReply, MsgHeartbeatReply, MsgSleepReply:
		return !m.Reject || r.Leader != member
	case MsgPreVoteReply, MsgVoteReply:
		return true
	case MsgSnapshot: // one that was on its way for long. A member that sleeps has more
		return m.From == r.Leader && m.Snapshot != nil && m.Snapshot.Index <= r.Index
	}
	return false
}

// SleepLeaderless puts a member to sleep that was just made from its disk, if its whole log is committed and applied. It is then like a member after
// ForgetLeader. So a caller can look at the state of an idle group, and cause no election.
func (c *Core) SleepLeaderless() {
	if c.role == Follower && c.leader == 0 && !c.logDiscarded && c.applied == c.log.last && c.log.durable == c.log.last && c.stateDurable() {
		c.asleep = true
	}
}
