package consensus

import "slices"

// promises are the promises on which leases depend. They are collected from the messages between members.
type promises struct {
	beats   map[beat]int64         // when the lease of a round would end, counted from its first heartbeat
	kept    map[MemberID]promise   // the last of each member
	granted map[[2]uint64]bool     // (member, term): it has given its vote
	forced  map[[2]uint64]bool     // (candidate, term): the leader asked for it
	handed  map[[2]uint64]MemberID // (leader, term) -> the member that it asked to take over
}

// promise says that a member votes for no other member than its leader until a certain time.
type promise struct {
	to    MemberID
	term  uint64
	until int64
}

type beat struct {
	from        MemberID
	term, round uint64
}

func inTerm(id MemberID, term uint64) [2]uint64 { return [2]uint64{uint64(id), term} }

func newPromises() promises {
	return promises{
		beats: map[beat]int64{}, kept: map[MemberID]promise{}, granted: map[[2]uint64]bool{},
		forced: map[[2]uint64]bool{}, handed: map[[2]uint64]MemberID{},
	}
}

// noteMessage checks that members keep their promises. A member that answers a heartbeat must not vote for others while
// the leader's lease may last, counted from when the heartbeat was sent. An election that the leader itself has asked
// for is allowed.
func (c *cluster) noteMessage(m *Message) {
	p := &c.promises
	switch m.Kind {
	case MsgHeartbeat, MsgSleep: // a member that cannot sleep yet answers the second like the first
		if _, known := p.beats[beat{m.From, m.Term, m.Context}]; !known {
			p.beats[beat{m.From, m.Term, m.Context}] = c.now + c.nodes[m.From].core.cfg.LeaseNanos
		}
	case MsgHeartbeatReply:
		if until, known := p.beats[beat{m.To, m.Term, m.Context}]; known && m.HintIndex != declined {
			if until > p.kept[m.From].until {
				p.kept[m.From] = promise{m.To, m.Term, until}
			}
		}
	case MsgTimeoutNow:
		p.handed[inTerm(m.From, m.Term)] = m.To
	case MsgVote:
		if m.Context == voteForced {
			p.forced[inTerm(m.From, m.Term)] = true
		}
	case MsgVoteReply:
		key := inTerm(m.From, m.Term)
		if m.Reject || p.granted[key] {
			return
		}
		p.granted[key] = true
		to := p.kept[m.From]
		switch {
		case c.now >= to.until || to.to == m.To:
		case p.forced[inTerm(m.To, m.Term)], p.handed[inTerm(to.to, to.term)] != 0: // that lease is over
		default:
			c.fail("member %d votes for %d in term %d and has promised %d not to", m.From, m.To, m.Term, to.to)
		}
	}
}

// checkLease checks a leader with a lease. A quorum of the configuration in force must have promised not to vote for
// others, the leader must not have asked another member to take over, and no commit index may be higher than the
// leader's.
func (c *cluster) checkLease(n *testNode) {
	until := n.core.LeaseUntil()
	if until <= c.now {
		return
	}
	if n.core.LeaseIndex() < c.highest {
		c.fail("stale lease: member %d at %d, %d is committed", n.id, n.core.LeaseIndex(), c.highest)
	}
	if to := c.promises.handed[inTerm(n.id, n.core.Term())]; to != 0 {
		c.fail("member %d has a lease and has asked %d to take over", n.id, to)
	}
	config := n.core.Configuration()
	for _, half := range [][]Member{config.Voters, config.Outgoing} {
		have := 0
		for _, m := range half {
			if m.ID == n.id || c.promises.kept[m.ID].until >= until {
				have++
			}
		}
		if len(half) > 0 && have <= len(half)/2 {
			c.fail("member %d has a lease until %d that %d of %d members promised", n.id, until, have, len(half))
		}
	}
}

// checkLeases checks all leaders when something is committed.
func (c *cluster) checkLeases() {
	for _, id := range c.ids {
		if n := c.nodes[id]; n.up() && n.core.Role() == Leader {
			c.checkLease(n)
		}
	}
}

// checkSleep checks that all members have the leader's whole log when the leader falls asleep. Otherwise they would
// never get the rest.
func (c *cluster) checkSleep(n *testNode) {
	asleep := n.core.Asleep()
	if asleep && !n.asleep && n.core.Role() == Leader {
		for _, m := range n.core.Configuration().All() {
			peer := c.nodes[m.ID]
			if !peer.disk.holds(n.core.LastIndex(), n.core.log.lastTerm()) && (c.runs(peer) || !slices.Contains(n.core.Behind(), m.Node)) {
				c.fail("leader %d sleeps and member %d lacks entry %d; known to be behind: %v", n.id, m.ID, n.core.LastIndex(), n.core.Behind())
			}
		}
	}
	n.asleep = asleep
}

// checkBounds checks that the commit index never goes back, and that the memory of waiting proposals and answers is
// limited.
func (c *cluster) checkBounds(n *testNode) {
	core := n.core
	if core.Commit() < n.commit {
		c.fail("member %d: commit goes from %d back to %d", n.id, n.commit, core.Commit())
	}
	n.commit = core.Commit()
	const oneMore = 1000 // a proposal to a leader that has nothing uncommitted; its own entries
	if core.uncommittedBytes > core.cfg.MaxUncommittedBytes+oneMore {
		c.fail("member %d has %d uncommitted bytes, of at most %d", n.id, core.uncommittedBytes, core.cfg.MaxUncommittedBytes)
	}
	for i := range core.held {
		a := &core.held[i].message
		if slices.ContainsFunc(core.held[i+1:], func(h heldMessage) bool {
			return h.message.Kind == a.Kind && h.message.To == a.To && h.message.Reject == a.Reject
		}) {
			c.fail("member %d: two answers wait for the disk where the later says it all: %v", n.id, *a)
		}
	}
}
