package consensus

// resetElectionTimer restarts the election timeout. It is random in [ElectionTicks, 2*ElectionTicks), so that two followers
// seldom start an election at the same time (paper 5.2).
func (c *Core) resetElectionTimer() {
	c.electionElapsed = 0
	c.electionTimeout = c.cfg.ElectionTicks + c.cfg.Rand(c.cfg.ElectionTicks)
}

// SetTiming adopts ElectionTicks, HeartbeatTicks and SleepTicks of cfg. With leases, only SleepTicks changes, see
// ChangeLease. An invalid cfg changes nothing.
func (c *Core) SetTiming(cfg Config) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg = cfg.withDefaults()
	c.cfg.SleepTicks = cfg.SleepTicks
	if c.cfg.LeaseNanos == 0 && cfg.LeaseNanos == 0 {
		c.setTimeouts(cfg)
	}
	return nil
}

func (c *Core) setTimeouts(cfg Config) {
	if c.cfg.ElectionTicks == cfg.ElectionTicks && c.cfg.HeartbeatTicks == cfg.HeartbeatTicks {
		return
	}
	c.cfg.ElectionTicks, c.cfg.HeartbeatTicks = cfg.ElectionTicks, cfg.HeartbeatTicks
	c.resetElectionTimer()
}

// TicksToElection returns after how many ticks without a heartbeat this follower starts an election.
func (c *Core) TicksToElection() int { return c.electionTimeout - c.electionElapsed }
