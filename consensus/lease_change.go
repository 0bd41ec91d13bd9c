package consensus

import "fmt"

// A lease has two halves: the promise of a follower not to vote, and the leader's reliance on it. The members of a group change their settings at
// different times, so the leader does not conclude the promise from its own settings. It asks for the promise in each heartbeat, and a follower that
// cannot keep it declines. A follower that is to promise less declines first, and keeps its old settings until its last promise has run out.

// declined in the HintIndex of a MsgHeartbeatReply says that the follower does not give the promise that was asked for.
const declined = 1

// windDown is the time in which a member still keeps longer promises than it gives.
type windDown struct {
	ticks int   // of the promises that it gives
	until int64 // 0: there is no such time
}

// promiseTicks returns for how long a member with these settings refuses votes after it has heard its leader, whatever happens to it.
func (c Config) promiseTicks() int {
	if c.LeaseNanos == 0 {
		return 0
	}
	return c.ElectionTicks
}

// PromiseTicks returns the longest promise not to vote that this member gives to a leader with a lease. It is 0 without leases.
func (c *Core) PromiseTicks() int {
	if c.windDown.until != 0 {
		return c.windDown.ticks
	}
	return c.cfg.promiseTicks()
}

// leaseNanos returns the length of the lease that a round gives to this member as a leader.
func (c *Core) leaseNanos() int64 {
	if c.windDown.until != 0 {
		return 0
	}
	return c.cfg.LeaseNanos
}

// askedTicks returns the promise that a leader's messages ask for.
func (c *Core) askedTicks() uint64 { return uint64(c.cfg.promiseTicks()) }

// answerToAsk returns the HintIndex of the answer to a leader's heartbeat.
func (c *Core) answerToAsk(m *Message) uint64 {
	if m.HintIndex > uint64(c.PromiseTicks()) {
		return declined
	}
	return 0
}

// promisedRound returns the highest round that a quorum has answered with a promise.
func (c *Core) promisedRound() uint64 {
	return c.quorumValue(func(p *peer) uint64 {
		if p.id == c.cfg.ID {
			return c.round
		}
		return p.roundPromised
	})
}

// ChangeLease is SetTiming that also turns leases on or off, and changes the timeouts of a member that has them. It adopts LeaseNanos and TickNanos
// too. The members of a group may make the change at any times, but only if all their programs have this method. now is the present time on the clock
// of Tick.
//
// If cfg promises less than the present settings, because it has no lease or fewer ElectionTicks, the member must first outlast its promises. It then
// has no lease as a leader, and ChangeLease returns after how many nanoseconds to call it again. It returns 0 once cfg is in force.
//
// A member that restarts must keep its promises too. So the Config for the next New must have a lease and at least the present ElectionTicks for as long
// as the member has a lease: store settings that promise more before the call, and others after it has returned 0.
//
// It returns ErrInvalidConfig and changes nothing if cfg is invalid, or if cfg or the present settings have LeaseNanos without TickNanos.
func (c *Core) ChangeLease(cfg Config, now int64) (wait int64, err error) {
	if err := cfg.Validate(); err != nil {
		return 0, err
	}
	if cfg.LeaseNanos > 0 && cfg.TickNanos == 0 || c.UsesLeases() && c.cfg.TickNanos == 0 {
		return 0, fmt.Errorf("%w: TickNanos is 0; a lease can be changed only if the member knows the time", ErrInvalidConfig)
	}
	cfg = cfg.withDefaults()
	c.cfg.SleepTicks = cfg.SleepTicks
	if ticks := cfg.promiseTicks(); ticks < c.cfg.promiseTicks() {
		if c.windDown.until == 0 || c.windDown.ticks != ticks {
			c.windDown = windDown{ticks, now + int64(c.cfg.ElectionTicks)*c.cfg.TickNanos}
			c.lease.restart()
		}
		if now < c.windDown.until {
			return c.windDown.until - now, nil
		}
	}
	if cfg.LeaseNanos != c.cfg.LeaseNanos || cfg.ElectionTicks != c.cfg.ElectionTicks {
		c.lease.restart() // the open rounds have asked for another promise
	}
	c.windDown = windDown{}
	c.cfg.LeaseNanos, c.cfg.TickNanos = cfg.LeaseNanos, cfg.TickNanos
	c.setTimeouts(cfg)
	return 0, nil
}
