package consensus

// Tick advances the member's timeouts by one tick. now is the monotonic time in nanoseconds, and must not be in the future;
// only leases use it. A sleeping member needs no ticks.
func (c *Core) Tick(now int64) {
	c.now = now
	c.storageErr = nil
	if c.asleep {
		return
	}
	c.commitDue = c.commitDirty
	if c.noVoteTicks > 0 {
		c.noVoteTicks--
	}
	c.electionElapsed++
	if c.role == Leader {
		c.tickLeader()
		return
	}
	if c.electionElapsed < c.electionTimeout {
		return
	}
	switch {
	case c.electable():
		c.preCampaign()
	case c.leader != 0 || c.role != Follower:
		c.becomeFollower(c.state.Term, 0)
	default:
		c.resetElectionTimer()
		if c.Configuration().IsLearner(c.cfg.ID) { // it cannot campaign, and in a sleeping group it would get no message
			c.AskForLeader()
		}
	}
}

func (c *Core) tickLeader() {
	if c.electionElapsed >= c.cfg.ElectionTicks {
		c.electionElapsed = 0
		if !c.quorumActive() {
			// The others may have elected another leader (thesis 6.2).
			c.abdicate()
			return
		}
	}
	if c.needsTermForLease() {
		c.campaign(voteForced)
		return
	}
	if c.transfer.target != 0 {
		c.transfer.elapsed++
		if c.transfer.elapsed >= c.cfg.ElectionTicks {
			c.endTransfer()
		}
	}
	c.quietness.loud = max(1, c.quietness.loud) - 1
	c.tickSleep()
	if c.asleep {
		return
	}
	c.heartbeatElapsed++
	c.giveUpOnFastPeers()
	switch {
	case c.heartbeatElapsed < c.cfg.HeartbeatTicks:
		c.sendCommits()
	case c.sleep.trying:
		c.heartbeatElapsed = 0
		c.requestSleep()
	default:
		c.sendDueHeartbeats()
		c.confirmRounds()
		if c.transfer.target != 0 {
			c.tryTransfer()
		}
	}
}
