package consensus

// inline is the memory in which the slices of a Core begin. It is enough for a group of three members with one entry under way. Among many
// groups, each allocation of its own that a step reaches is a cache miss, and those take longer than the protocol.
type inline struct {
	configs  [1]configAt
	config   Configuration // the first one. Like all others, it never changes
	voters   [3]Member
	writes   [1]write
	applying [1]applyBatch
	outbox   [1]Message
}

// beginConfigs makes a copy of config the only configuration of a new Core.
func (c *Core) beginConfigs(index uint64, config *Configuration) {
	in := &c.inline
	in.config = Configuration{Outgoing: config.Outgoing, Learners: config.Learners, LearnersNext: config.LearnersNext}
	if in.config = in.config.Clone(); len(config.Voters) > 0 {
		in.config.Voters = append(in.voters[:0:min(len(in.voters), len(config.Voters))], config.Voters...)
	}
	in.configs[0] = configAt{index, &in.config}
	c.configs = in.configs[:]
}

// shrink frees the slices that have outgrown their inline memory. Nothing may wait for a write or for the state machine.
func (c *Core) shrink() {
	in := &c.inline
	c.tickets.writes, c.applying, c.held = in.writes[:0], in.applying[:0], nil
	if len(c.outbox) == 0 {
		c.outbox = in.outbox[:0]
	}
}
