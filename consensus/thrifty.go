package consensus

import "github.com/raftfleet/raftfleet/consensus/quorum"

// With Config.ThriftyReads, the round of a read goes only to the followers that are expected to answer first. Safety does not depend on that
// choice, because a read still waits for a quorum of answers. To the other followers, the group looks idle.

// notePrompt remembers the followers whose answers have confirmed a round.
func (c *Core) notePrompt(round uint64) {
	if !c.cfg.ThriftyReads {
		return
	}
	for i := range c.peers {
		p := &c.peers[i]
		p.prompt = (p.voter || p.outgoing) && p.roundSeen >= round
	}
}

// askPrompt begins a round with the prompt followers. It returns false, and does nothing, unless they make a quorum with the leader.
func (c *Core) askPrompt() bool {
	asked := func(p *peer) vote {
		if p.id == c.cfg.ID || p.prompt && !c.gone(p) {
			return voteYes
		}
		return voteNone
	}
	if !c.cfg.ThriftyReads || c.tally(asked) != quorum.Won {
		return false
	}
	c.openRound() // heartbeatElapsed goes on, since the others still need their heartbeats
	for i := range c.peers {
		// A follower that does not know the commit index may be the one that reads, and would wait for it.
		if p := &c.peers[i]; p.prompt || min(p.Match, c.state.Commit) > p.commitSent {
			c.sendHeartbeat(p)
		}
	}
	return true
}

// giveUpOnPrompt makes heartbeats due for all followers if a read still waits for the prompt ones. It is called at each tick.
func (c *Core) giveUpOnPrompt() {
	if len(c.reads) == 0 || c.reads[0].round == 0 {
		return
	}
	for i := range c.peers {
		if p := &c.peers[i]; p.prompt {
			p.prompt, c.heartbeatElapsed = false, c.cfg.HeartbeatTicks
		}
	}
}
