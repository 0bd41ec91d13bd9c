package consensus

import "github.com/raftfleet/raftfleet/consensus/quorum"

// With Config.ThriftyReads, the round of a read goes only to the followers that are expected to answer first.
// Safety does not depend on that choice, because a read still waits for a quorum of answers.

// AskAll makes the next reads ask all followers, in spite of Config.ThriftyReads. Call it just before Read.
//
// The followers that are not asked see an idle group, and a quiet leader sends them nothing at all. So call it now
// and then if they should stay awake. Also call it for a read that a follower will answer, since the heartbeat tells
// that follower the commit index.
func (c *Core) AskAll() {
	for i := range c.peers {
		c.peers[i].fast = false
	}
}

// noteFastPeers remembers the followers whose answers have confirmed a round.
func (c *Core) noteFastPeers(round uint64) {
	if !c.cfg.ThriftyReads {
		return
	}
	for i := range c.peers {
		p := &c.peers[i]
		p.fast = (p.voter || p.outgoing) && p.roundSeen >= round
	}
}

// askFastPeers begins a round with the fast followers. It does nothing and returns false unless they form a quorum
// with the leader.
func (c *Core) askFastPeers() bool {
	asked := func(p *peer) vote {
		if p.id == c.cfg.ID || p.fast && !c.gone(p) {
			return voteYes
		}
		return voteNone
	}
	if !c.cfg.ThriftyReads || c.tally(asked) != quorum.Won {
		return false
	}
	c.openRound() // without resetting heartbeatElapsed, since the others may need their heartbeats
	for i := range c.peers {
		if p := &c.peers[i]; p.fast {
			c.sendHeartbeat(p)
		}
	}
	return true
}

// giveUpOnFastPeers makes heartbeats due for all followers if a read still waits. It is called at each tick.
func (c *Core) giveUpOnFastPeers() {
	if len(c.reads) == 0 || c.reads[0].round == 0 {
		return
	}
	for i := range c.peers {
		if p := &c.peers[i]; p.fast {
			p.fast, c.heartbeatElapsed = false, c.cfg.HeartbeatTicks
		}
	}
}

// SendCommit makes a leader send the commit index now, and not at the next tick, to each follower that has committed
// entries and has not been told so. It does not repeat a lost message, so it can replace AskAll for a read that a
// follower will answer only if the group is never quiet.
func (c *Core) SendCommit() { c.mustSendCommits = c.role == Leader }
