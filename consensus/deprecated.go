package consensus

// LeastMatch is the former name of [Core.MinMatch].
//
// Deprecated: use [Core.MinMatch].
func (c *Core) LeastMatch() uint64 { return c.MinMatch() }

// Patience is the former name of [Core.TicksToElection].
//
// Deprecated: use [Core.TicksToElection].
func (c *Core) Patience() int { return c.TicksToElection() }

// Retime is the former name of [Core.SetTiming].
//
// Deprecated: use [Core.SetTiming].
func (c *Core) Retime(cfg Config) error { return c.SetTiming(cfg) }
