package consensus

// Core is one member's part in the Raft protocol. Use it from one goroutine at a time. Its only effects are its Outputs. It must not be
// copied, see Clone.
type Core struct {
	cfg Config
	log raftLog

	// The durable state, and which part of it is not written yet.
	state       HardState
	stateTicket uint64 // the write that makes term and vote durable

	// These flags are kept together so that they share one word.
	stateDirty      bool // term or vote changed since the last Write
	commitDirty     bool // the commit index changed since the last Write
	commitDue       bool // it is time to write a commit index alone
	mustAck         bool // follower: the leader is owed an acknowledgment
	needed          bool // a learner may campaign once, see noteNeeded
	mayReplicate    bool // leader: there may be something to send to a follower
	mustSendCommits bool // leader: now, not at the next tick

	tickets tickets
	held    []heldMessage // messages that wait for a write
	outbox  []Message     // messages that can be sent; they have no entries

	leader       MemberID
	role         Role
	asleep       bool
	changed      bool
	logDiscarded bool
	quietness    quietness
	now          int64 // monotonic nanoseconds at the last Tick or SetTime
	silentSince  int64 // the first SetTime after the last message of a leader, or after Init; 0 until then

	electionElapsed, electionTimeout int
	heartbeatElapsed                 int
	noVoteTicks                      int    // ticks for which this member gives no vote, because of a leader's lease
	termStart                        uint64 // leader: index of the first entry of its term
	windDown                         windDown

	// Follower: what it knows about the leader of this term.
	matched     uint64 // up to this index the log equals the leader's
	acked       uint64 // the last index that was acknowledged
	leaderRound uint64 // the highest round received

	configs []configAt // by index; the last is in force
	peers   []peer     // leader or candidate: all members, including itself

	// Leader: replication, reads, lease, transfer, sleep.
	round        uint64
	reads        []pendingRead
	readsReady   []ReadReady
	lease        lease
	transfer     transfer
	sleep        sleepProgress
	behind       []uint64 // see Behind
	needSnapshot []MemberID

	uncommittedBytes uint64

	// Entries handed out to be applied.
	applied, handed uint64
	applyBytes      uint64
	applying        []applyBatch

	install    *SnapshotMeta // an accepted snapshot whose Write is not handed out yet
	installing uint64        // the ticket of a Write with Install that is not durable yet

	storageErr error

	inline inline
}

type configAt struct {
	index  uint64
	config *Configuration
}

type applyBatch struct{ last, bytes uint64 }

// ID returns the member.
func (c *Core) ID() MemberID { return c.cfg.ID }

// Role returns the member's role in its term.
func (c *Core) Role() Role { return c.role }

// Term returns the newest term that the member has seen.
func (c *Core) Term() uint64 { return c.state.Term }

// Leader returns the leader of the term, 0 if it is not known.
func (c *Core) Leader() MemberID { return c.leader }

// Commit returns the highest index known to be committed.
func (c *Core) Commit() uint64 { return c.state.Commit }

// LastIndex returns the last index of the log, durable or not.
func (c *Core) LastIndex() uint64 { return c.log.last }

// AppliedIndex returns the last index that was reported as applied.
func (c *Core) AppliedIndex() uint64 { return c.applied }

// Asleep reports whether the member needs no ticks.
func (c *Core) Asleep() bool { return c.asleep }

// Configuration returns the configuration in force: the newest one in the log, committed or not (thesis 4.1). It is shared and
// must not be changed.
func (c *Core) Configuration() *Configuration { return c.configs[len(c.configs)-1].config }

// ConfigIndex returns the index of the entry with the configuration in force.
func (c *Core) ConfigIndex() uint64 { return c.configs[len(c.configs)-1].index }

// ConfigurationAt returns the configuration that was in force at an index of the log, and the index of its entry. Use
// it to describe a snapshot. It works for every index from the newest snapshot on. The configuration is shared and must
// not be changed.
func (c *Core) ConfigurationAt(index uint64) (*Configuration, uint64) {
	for i := len(c.configs) - 1; i > 0; i-- {
		if c.configs[i].index <= index {
			return c.configs[i].config, c.configs[i].index
		}
	}
	return c.configs[0].config, c.configs[0].index
}

// LogBytes returns about how many bytes of entries are held in memory.
func (c *Core) LogBytes() uint64 { return c.log.memoryBytes }

// FirstInMemory returns the index of the first entry whose data the core still refers to.
func (c *Core) FirstInMemory() uint64 { return c.log.memFirst }

// committedInTerm reports whether a leader has committed an entry of its own term. Before that, it does not know
// everything that is committed.
func (c *Core) committedInTerm() bool {
	return c.role == Leader && c.state.Commit >= c.termStart
}

// commitTo moves the commit index forward.
func (c *Core) commitTo(index uint64) {
	if index <= c.state.Commit {
		return
	}
	if c.role == Leader {
		c.releaseUncommitted(c.state.Commit+1, index)
	}
	c.state.Commit = index
	c.commitDirty = true
	if c.role == Leader {
		c.mayReplicate = true
		c.afterCommit()
	}
}

// electable reports whether the member may campaign: it is a voter of the configuration in force, or of the newest one
// that it knows to be committed. A voter that is being removed may be needed to commit its own removal (thesis 4.2.2).
// Once it knows that the removal is committed, it must not disturb the others. A learner may campaign only if it is needed.
func (c *Core) electable() bool {
	if c.install != nil || c.installing != 0 {
		return false
	}
	committed, _ := c.ConfigurationAt(c.state.Commit)
	return c.Configuration().IsVoter(c.cfg.ID) || committed.IsVoter(c.cfg.ID) || c.needed
}

// HardState returns term, vote and commit as they are now, durable or not.
func (c *Core) HardState() HardState { return c.state }

// SnapshotIndex returns the index and term of the newest snapshot.
func (c *Core) SnapshotIndex() (index, term uint64) { return c.log.snapIndex, c.log.snapTerm }
