package consensus

import "github.com/raftfleet/raftfleet/consensus/quorum"

// voteForced in a vote's Context says that the leader itself asked for the election, so that voters need not protect it.
const voteForced = 1

// becomeFollower follows a leader, 0 if unknown, in a term that is not below the present one.
func (c *Core) becomeFollower(term uint64, leader MemberID) {
	if term > c.state.Term {
		c.keepLeasePromise()
		c.setState(term, 0)
		c.matched, c.acked, c.leaderRound = 0, 0, 0
	} else if c.leader != leader || c.role != Follower {
		c.matched, c.acked, c.leaderRound = 0, 0, 0
	}
	c.role, c.leader, c.asleep = Follower, leader, false
	c.mustAck, c.behind = false, nil
	c.dropLeadership()
	c.resetElectionTimer()
	c.changed = true
}

// keepLeasePromise refuses votes for the rest of an election timeout when this member leaves its leader for a newer term: the
// leader's lease may depend on this member's answers.
func (c *Core) keepLeasePromise() {
	if c.cfg.LeaseNanos > 0 && c.role == Follower && c.leader != 0 {
		c.noVoteTicks = max(c.noVoteTicks, c.cfg.ElectionTicks-c.electionElapsed)
	}
}

// dropLeadership clears the state that only a leader or candidate needs.
func (c *Core) dropLeadership() {
	c.peers = nil
	c.mayReplicate, c.mustSendCommits = false, false
	c.reads, c.readsReady = nil, nil
	c.needSnapshot = nil
	c.lease = lease{}
	c.transfer = transfer{}
	c.sleep = sleepProgress{}
	c.quietness = quietness{allowed: c.quietness.allowed}
	c.uncommittedBytes = 0
	c.heartbeatElapsed = 0
}

// Resign ends this member's leadership. The others elect a leader after their election timeout.
func (c *Core) Resign() {
	if c.role == Leader {
		c.abdicate()
	}
}

// Campaign starts an election now, with a pre-vote first. It does nothing on a leader or a member that may not lead, nor while
// a lease of the leader may depend on this member. But if the member has no leader, it then campaigns when the lease is over.
func (c *Core) Campaign() {
	if c.role == Leader || !c.electable() {
		return
	}
	if c.leader == 0 {
		c.wakeUp() // asleep, it would never know that the lease is over
	}
	if c.cfg.LeaseNanos > 0 && c.protectsLeader() {
		return
	}
	c.wakeUp()
	c.preCampaign()
}

// preCampaign asks whether an election could be won, without disturbing the leader (thesis 9.6).
func (c *Core) preCampaign() {
	c.dropLeadership()
	c.role, c.leader, c.changed = PreCandidate, 0, true
	c.mustAck, c.needed = false, false
	c.resetElectionTimer()
	c.rebuildPeers()
	if self := c.peerOf(c.cfg.ID); self != nil {
		self.vote = voteYes
	}
	if c.countVotes() {
		return
	}
	c.askVotes(MsgPreVote, c.state.Term+1, 0)
}

// campaign starts an election in a new term. The requests are sent, and the member's own vote counts, when term and vote are
// durable.
func (c *Core) campaign(context uint64) {
	c.dropLeadership()
	c.setState(c.state.Term+1, c.cfg.ID)
	c.matched, c.acked, c.leaderRound, c.mustAck = 0, 0, 0, false
	c.role, c.leader, c.changed = Candidate, 0, true
	c.resetElectionTimer()
	c.rebuildPeers()
	c.reply(Message{Kind: MsgVoteReply, To: c.cfg.ID, Term: c.state.Term})
	c.askVotes(MsgVote, c.state.Term, context)
}

func (c *Core) askVotes(kind MessageKind, term, context uint64) {
	for i := range c.peers {
		p := &c.peers[i]
		if p.id == c.cfg.ID || !p.voter && !p.outgoing {
			continue
		}
		c.reply(Message{Kind: kind, To: p.id, Term: term, Index: c.log.last, LogTerm: c.log.lastTerm(), Context: context})
	}
}

// countVotes acts on the votes so far, and reports whether the election is over.
func (c *Core) countVotes() bool {
	switch c.tally(func(p *peer) vote { return p.vote }) {
	case quorum.Won:
		if c.role == PreCandidate {
			c.campaign(0)
		} else {
			c.becomeLeader()
		}
		return true
	case quorum.Lost:
		c.becomeFollower(c.state.Term, 0)
		return true
	}
	return false
}

// protectsLeader reports whether this member refuses to elect another leader because there is one. A leader protects itself
// until it has lost its quorum.
func (c *Core) protectsLeader() bool {
	if c.noVoteTicks > 0 || c.role == Leader {
		return true
	}
	return c.leader != 0 && c.electionElapsed < c.cfg.ElectionTicks
}

// protectsLeaderFrom reports whether this member refuses its vote to a candidate because there is a leader. A leader that asks for votes has
// stepped down, so it needs no protection. With leases it would not get the vote anyway, see keepLeasePromise.
func (c *Core) protectsLeaderFrom(candidate MemberID) bool {
	return c.protectsLeader() && (c.leader != candidate || c.cfg.LeaseNanos > 0)
}

// upToDate reports whether a log that ends at (index, term) is at least as up-to-date as this one (paper 5.4.1).
func (c *Core) upToDate(index, term uint64) bool {
	return atLeastAsNew(index, term, c.log.last, c.log.lastTerm())
}

func atLeastAsNew(index, term, otherIndex, otherTerm uint64) bool {
	return term > otherTerm || term == otherTerm && index >= otherIndex
}

// noteNeeded lets a learner campaign if it blocks the election of a voter.
//
// A candidate asks a learner for its vote because the candidate's log has an entry that promotes the learner. If a later leader
// lacked that entry, and reached only the learner with its own, the learner must refuse. The candidate in turn refuses the other
// voters, whose logs are shorter, so only the learner can win. It campaigns among the voters of its own configuration without counting
// itself, which is as safe as the campaign of a voter that is being removed (thesis 4.2.2). With its first commit it hands over to a
// voter, see afterCommit.
//
// In etcd/raft and openraft only voters campaign. etcd/raft lets learners vote as we do, but a promotion takes effect there only when it
// is applied, so no candidate depends on one that a later leader lacks.
func (c *Core) noteNeeded(m *Message) {
	if m.Kind != MsgPreVote && m.Kind != MsgVote || !c.Configuration().IsLearner(c.cfg.ID) {
		return
	}
	if m.Index > c.state.Commit && m.LogTerm < c.log.lastTerm() && !c.log.matches(m.Index, m.LogTerm) {
		c.needed = true
	}
}

// stepPreVote answers a pre-vote. It changes neither term nor vote nor timer.
func (c *Core) stepPreVote(m *Message) {
	grant := !c.protectsLeaderFrom(m.From) && c.upToDate(m.Index, m.LogTerm) &&
		(m.Term > c.state.Term || m.Term == c.state.Term && (c.state.Vote == 0 || c.state.Vote == m.From) && c.leader == 0)
	if grant {
		c.reply(Message{Kind: MsgPreVoteReply, To: m.From, Term: m.Term})
		return
	}
	c.refusePreVote(m.From)
}

// refusePreVote tells the candidate what is committed here, so that a removed member learns of its removal if it has the
// entry.
func (c *Core) refusePreVote(to MemberID) {
	term, _ := c.log.term(c.state.Commit)
	c.reply(Message{Kind: MsgPreVoteReply, To: to, Term: c.state.Term, Reject: true, Index: c.state.Commit, LogTerm: term})
}

func (c *Core) stepPreVoteReply(m *Message) {
	if m.Reject {
		if m.Index > c.state.Commit && m.LogTerm != 0 && c.log.matches(m.Index, m.LogTerm) && c.role != Leader {
			c.commitTo(m.Index)
			if c.role == PreCandidate && !c.electable() {
				c.becomeFollower(c.state.Term, 0)
				return
			}
		}
	} else if m.Term != c.state.Term+1 {
		return
	}
	if c.role == PreCandidate {
		c.countVote(m)
	}
}

func (c *Core) stepVote(m *Message) {
	if c.state.Vote == m.From {
		c.reply(Message{Kind: MsgVoteReply, To: m.From, Term: c.state.Term})
		return
	}
	c.noteRival(m)
	// A learner votes too: it may have been promoted without knowing it yet.
	if c.state.Vote != 0 || c.leader != 0 || c.noVoteTicks > 0 && m.Context != voteForced || !c.upToDate(m.Index, m.LogTerm) {
		c.reply(Message{Kind: MsgVoteReply, To: m.From, Term: c.state.Term, Reject: true})
		return
	}
	c.setState(c.state.Term, m.From)
	c.resetElectionTimer()
	c.reply(Message{Kind: MsgVoteReply, To: m.From, Term: c.state.Term})
}

// noteRival shortens the wait after a split vote. Of two candidates, the one that the other would vote for tries again soon, and with equal logs the one
// with the lower id. When a node fails, the remaining two members of some groups always campaign at the same moment.
func (c *Core) noteRival(m *Message) {
	equal := m.Index == c.log.last && m.LogTerm == c.log.lastTerm()
	if c.role == Candidate && (!c.upToDate(m.Index, m.LogTerm) || equal && c.cfg.ID < m.From) {
		c.electionTimeout = min(c.electionTimeout, c.electionElapsed+1+c.cfg.HeartbeatTicks)
	}
}

func (c *Core) stepVoteReply(m *Message) {
	if c.role == Candidate {
		c.countVote(m)
	}
}

func (c *Core) countVote(m *Message) {
	p := c.peerOf(m.From)
	if p == nil || p.vote != voteNone {
		return
	}
	p.vote = voteYes
	if m.Reject {
		p.vote = voteNo
	}
	c.countVotes()
}

func (c *Core) becomeLeader() {
	c.role, c.leader, c.changed = Leader, c.cfg.ID, true
	c.electionElapsed, c.heartbeatElapsed = 0, 0
	c.round++
	c.rebuildPeers()
	for i := range c.peers {
		c.peers[i].Reset(0, c.log.last+1)
	}
	c.termStart = c.log.last + 1
	c.appendOwn(EntryEmpty, nil)
	c.peerOf(c.cfg.ID).Match = c.log.durable
}
