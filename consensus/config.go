package consensus

import "fmt"

// Config has the settings of a member. ID and Rand are required. All other fields may be zero.
type Config struct {
	// ID is this member. Required.
	ID MemberID

	// ElectionTicks is how long a follower waits for its leader before it starts an election. Each wait is random, up
	// to twice as long. With a short wait a dead leader is replaced sooner, and a slow one is more often taken for
	// dead. Default 20.
	//
	// At the same interval, a leader checks that it still hears a quorum, and steps down otherwise. A transfer of
	// leadership is aborted after this time.
	ElectionTicks int

	// HeartbeatTicks is the interval between heartbeats. It must be much shorter than ElectionTicks, so that a few lost
	// heartbeats do no harm. Default 4.
	HeartbeatTicks int

	// MaxAppendBytes limits the entries in one message. A larger entry is sent alone. Default 1 MiB.
	MaxAppendBytes uint64

	// MaxInflightMessages and MaxInflightBytes limit what was sent to one follower and not acknowledged yet. High
	// limits make full use of a connection with a long delay, but cost memory when a follower stalls. Defaults 256 and
	// 8 MiB.
	MaxInflightMessages int
	MaxInflightBytes    uint64

	// MaxUncommittedBytes limits what a leader has accepted and not committed yet. Beyond it, Propose returns
	// ErrOverloaded. Default 64 MiB.
	MaxUncommittedBytes uint64

	// MaxApplyBytes limits the committed entries that were handed out and not reported with Applied yet. Default 8 MiB.
	MaxApplyBytes uint64

	// CacheBytes limits the entries that are in memory only because a follower may need them again. A sleeping group
	// keeps none. Default 256 KiB.
	CacheBytes uint64

	// SleepTicks is how long a group must be idle before its leader puts it to sleep. 0 means never.
	SleepTicks int

	// Gone reports whether a member's node is known to be gone. A group sleeps without such members, although they may lack entries, see
	// Core.Behind. nil means that all nodes are there.
	Gone func(node uint64) bool

	// LeaseNanos is how long a leader may answer reads without asking, after it has sent a heartbeat that a quorum
	// answered. It must be shorter than ElectionTicks ticks, by more than two clocks can drift apart in that time. 0
	// means no lease; it must be 0 on all members of a group or on none, unless all their programs have Core.ChangeLease.
	LeaseNanos int64
	// TickNanos is the time between two ticks. With it, a member that has LeaseNanos may be quiet, and counts the time in which it got
	// no ticks toward the end of its leader's lease. The caller must then call SetTime. 0 means that only ticks count.
	TickNanos int64

	// ThriftyReads makes a leader confirm reads with only as many followers as a quorum needs: those that answered first the last
	// time. If they have not answered by the next tick, it asks all. With three voters this halves the messages of a read, and a read
	// may take up to one tick longer when a follower fails. Members of a group need not agree on it. See also Core.AskAll.
	ThriftyReads bool

	// Rand returns a random number in [0, n). Required. The core uses no other randomness.
	Rand func(n int) int
}

// withDefaults returns c with the defaults in place of zeros.
func (c Config) withDefaults() Config {
	setDefault(&c.ElectionTicks, 20)
	setDefault(&c.HeartbeatTicks, 4)
	setDefault(&c.MaxAppendBytes, 1<<20)
	setDefault(&c.MaxInflightMessages, 256)
	setDefault(&c.MaxInflightBytes, 8<<20)
	setDefault(&c.MaxUncommittedBytes, 64<<20)
	setDefault(&c.MaxApplyBytes, 8<<20)
	setDefault(&c.CacheBytes, 256<<10)
	return c
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Validate returns an error for the first field with an invalid value.
func (c Config) Validate() error {
	c = c.withDefaults()
	switch {
	case c.ID == 0:
		return fmt.Errorf("%w: ID is 0; give the member its identifier", ErrInvalidConfig)
	case c.Rand == nil:
		return fmt.Errorf("%w: Rand is nil; give a source of random numbers", ErrInvalidConfig)
	case c.HeartbeatTicks < 1:
		return fmt.Errorf("%w: HeartbeatTicks is %d; at least 1 is needed", ErrInvalidConfig, c.HeartbeatTicks)
	case c.ElectionTicks <= c.HeartbeatTicks:
		return fmt.Errorf("%w: ElectionTicks is %d; it must be above HeartbeatTicks, %d, best several times", ErrInvalidConfig, c.ElectionTicks, c.HeartbeatTicks)
	case c.MaxInflightMessages < 1:
		return fmt.Errorf("%w: MaxInflightMessages is %d; at least 1 is needed", ErrInvalidConfig, c.MaxInflightMessages)
	case c.SleepTicks < 0:
		return fmt.Errorf("%w: SleepTicks is %d; use 0 for never", ErrInvalidConfig, c.SleepTicks)
	case c.TickNanos < 0:
		return fmt.Errorf("%w: TickNanos is %d; use 0 if only ticks count", ErrInvalidConfig, c.TickNanos)
	case c.LeaseNanos < 0:
		return fmt.Errorf("%w: LeaseNanos is %d; use 0 for no lease", ErrInvalidConfig, c.LeaseNanos)
	}
	return nil
}

// Storage reads the durable log. New reads all of it. Later, Output reads only entries that are no longer in memory.
// These were reported with Persisted, and not compacted since. Storage should answer from memory or with a single read.
type Storage interface {
	// Entries returns the entries from lo on and below hi, without gaps: at least one, and then as many as fit in
	// maxBytes of data. New may also ask for the entry at the index of the snapshot: return an error if that is gone.
	Entries(lo, hi uint64, maxBytes uint64) ([]Entry, error)
}

// Start is the state that a member finds on its disk.
//
// The first voters of a group all start with Snapshot{Index: 1, Term: 1, Config: first voters}, an empty log after it
// and HardState{Term: 1, Commit: 1}. Leader may be one of them. A member that is added later starts with the same values
// but Leader, or with the zero Start.
type Start struct {
	State    HardState
	Snapshot SnapshotMeta
	// LastIndex is the last index of the durable log. If the log is empty, it is 0 or Snapshot.Index.
	LastIndex uint64
	// Applied is the last index that the state machine has applied. 0 means Snapshot.Index.
	Applied uint64
	// Leader leads the group's first term without an election. Set it, on all first voters to the same one, only when the caller has
	// just made durable that this member exists, and never again.
	Leader MemberID
	// Rested lets a member sleep on that this process has unloaded, see Core.Rest. If it does not match the disk, it has no effect.
	Rested Rested
}
