package consensus

import "fmt"

const (
	scanBytes = 1 << 20
)

// New returns a member with the state that is on its disk. It reads the log once, for its terms and configurations, and keeps no
// entries in memory.
//
// New discards a log that ends before the snapshot or does not continue it: the process crashed between storing the snapshot and
// resetting the log. See LogDiscarded.
func New(cfg Config, storage Storage, start Start) (*Core, error) {
	c := new(Core)
	if err := c.Init(cfg, storage, start); err != nil {
		return nil, err
	}
	return c, nil
}

// Init is New for a caller that has the memory of the member. c must be the zero Core, and cannot be used after an error.
func (c *Core) Init(cfg Config, storage Storage, start Start) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	snap := start.Snapshot
	if err := snap.Config.Validate(); err != nil {
		return fmt.Errorf("%w: snapshot %d: %w", ErrInvalidStart, snap.Index, err)
	}
	if snap.ConfigIndex > snap.Index {
		return fmt.Errorf("%w: snapshot %d with a configuration of index %d", ErrInvalidStart, snap.Index, snap.ConfigIndex)
	}
	c.cfg, c.state = cfg.withDefaults(), start.State
	c.shrink()
	c.log.storage = storage
	c.log.reset(snap.Index, snap.Term)
	c.beginConfigs(snap.ConfigIndex, &snap.Config)
	if err := c.scan(start); err != nil {
		return err
	}
	c.log.memFirst = c.log.last + 1
	c.log.unsaved, c.log.durable = c.log.last+1, c.log.last

	// The state may lack the newest term if only the snapshot or the log was stored. The member has not voted in that term:
	// votes are stored before they are sent.
	if term := c.log.lastTerm(); c.state.Term < term {
		c.state.Term, c.state.Vote = term, 0
	}
	c.applied = max(start.Applied, snap.Index)
	if c.applied > c.log.last {
		return fmt.Errorf("%w: state applied up to %d, log ends at %d: the log has lost entries; replace the member", ErrInvalidStart, c.applied, c.log.last)
	}
	if c.state.Commit > c.log.last {
		return fmt.Errorf("%w: commit index %d, log ends at %d: the log has lost entries; replace the member", ErrInvalidStart, c.state.Commit, c.log.last)
	}
	c.state.Commit = max(c.state.Commit, c.applied)
	c.handed = c.applied
	if c.cfg.LeaseNanos > 0 && c.state.Term > 0 && start.Leader == 0 {
		// A leader's lease may depend on an answer from before the restart.
		c.noVoteTicks = c.cfg.ElectionTicks
	}
	c.resetElectionTimer()
	c.sleepOn(start.Rested)
	if start.Leader != 0 {
		return c.beginFirstTerm(start.Leader)
	}
	return nil
}

// beginFirstTerm begins the term in which all members of a new group start. One of them leads it, and the others follow, without an
// election. Nobody else can lead it, since a campaign always begins a later term.
//
// The leader must do this only once. After a restart it may have lost entries that a quorum has acknowledged, and would send others with the
// same index and term. So it then needs an election, like everybody else.
func (c *Core) beginFirstTerm(leader MemberID) error {
	if first := c.log.snapTerm; c.state != (HardState{Term: first, Commit: c.log.last}) || c.log.last != c.log.snapIndex || !c.Configuration().IsVoter(leader) {
		return fmt.Errorf("%w: member %v cannot lead in %+v: only a voter of a new group can, without an election", ErrInvalidStart, leader, c.state)
	}
	c.leader = leader
	if leader != c.cfg.ID {
		// The leader may have sent entries before this member existed. This answer makes it send them again.
		c.matched, c.mustAck = c.log.last, true
		return nil
	}
	c.role, c.round, c.termStart = Leader, 1, c.log.last
	c.rebuildPeers()
	c.peerOf(c.cfg.ID).Match = c.log.durable
	return nil
}

// scan reads the terms and configurations of the durable log after the snapshot.
func (c *Core) scan(start Start) error {
	l, snap := &c.log, start.Snapshot
	if start.LastIndex <= snap.Index {
		// No entry precedes a group's first snapshot, and a member that has rested was checked before.
		mayConflict := snap.Index > 1 && start.Rested.Leader == 0
		if start.LastIndex < snap.Index || mayConflict && c.contradictsSnapshot() {
			c.discardLog()
		}
		return nil
	}
	if l.storage == nil {
		return fmt.Errorf("%w: a log up to %d and no storage to read it", ErrInvalidStart, start.LastIndex)
	}
	if start.Rested.Leader == 0 && c.contradictsSnapshot() { // only a crash leaves that, and rest does not outlast one
		c.discardLog()
		return nil
	}
	for next := snap.Index + 1; next <= start.LastIndex; {
		entries, err := l.storage.Entries(next, start.LastIndex+1, scanBytes)
		if err != nil {
			return fmt.Errorf("%w: log from %d, behind snapshot %d: %w", ErrInvalidStart, next, snap.Index, err)
		}
		if len(entries) == 0 {
			return fmt.Errorf("%w: log ends before %d, it should reach %d", ErrInvalidStart, next, start.LastIndex)
		}
		for i := range entries {
			e := &entries[i]
			if e.Index != next {
				return fmt.Errorf("%w: entry %d where %d should be", ErrInvalidStart, e.Index, next)
			}
			if e.Term < l.lastTerm() {
				if next == snap.Index+1 {
					c.discardLog()
					return nil // an entry of an older term cannot follow the snapshot
				}
				return fmt.Errorf("%w: entry %d of term %d behind one of term %d", ErrInvalidStart, e.Index, e.Term, l.lastTerm())
			}
			l.noteTerm(e.Index, e.Term)
			l.last = e.Index
			if e.Kind == EntryConfig {
				if err := c.pushConfig(e); err != nil {
					return fmt.Errorf("%w: entry %d: %w", ErrInvalidStart, e.Index, err)
				}
			}
			next++
		}
	}
	return nil
}

// contradictsSnapshot reports whether the durable log has another entry in the place of the snapshot's last one. If
// that entry is gone, the log was compacted up to this snapshot.
func (c *Core) contradictsSnapshot() bool {
	l := &c.log
	if l.storage == nil || l.snapIndex == 0 {
		return false
	}
	at, err := l.storage.Entries(l.snapIndex, l.snapIndex+1, 1)
	return err == nil && len(at) > 0 && at[0].Term != l.snapTerm
}

func (c *Core) discardLog() {
	c.logDiscarded = true
	c.state.Commit = min(c.state.Commit, c.log.snapIndex)
}

// LogDiscarded reports that New has discarded the durable log. The caller must reset it to begin after the snapshot, before it
// writes the first Output.
func (c *Core) LogDiscarded() bool { return c.logDiscarded }

// pushConfig makes the configuration of an entry the one in force.
func (c *Core) pushConfig(e *Entry) error {
	config, err := DecodeConfiguration(e.Data)
	if err != nil {
		return err
	}
	c.configs = append(c.configs, configAt{e.Index, &config})
	return nil
}
