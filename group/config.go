package group

import (
	"cmp"
	"fmt"
	"time"
)

// Config has the settings of one group. A field that is 0 means its default. All replicas change their settings at the same
// position of the log.
type Config struct {
	// HeartbeatInterval is how often a leader contacts followers that need it. Default 200 ms, at least 50 ms. While the followers are up to
	// date, the heartbeats between their nodes take its place, unless the group never sleeps or has an ElectionTimeout below 1 s.
	HeartbeatInterval time.Duration `msgpack:"hb,omitempty"`
	// ElectionTimeout is how long a follower waits for its leader before it starts an election. Each wait is random, up to
	// twice as long. Default 1 s, at least three heartbeats, at most 1 min. With a short timeout a dead leader is replaced
	// sooner, and a slow one is more often taken for dead.
	ElectionTimeout time.Duration `msgpack:"el,omitempty"`
	// SleepAfter is how long a group must be idle before it sleeps: it frees buffers, and sends no heartbeats in any case. Default 5 s; negative means never. While
	// hundreds of groups of a node are awake, one that was just created or loaded sleeps after 250 ms.
	SleepAfter time.Duration `msgpack:"sl,omitempty"`
	// UnloadAfter is how long a group must sleep before its nodes keep it on their disks only. The next call then takes
	// a few milliseconds longer. Default 1 min; negative means never. Replicas with hooks stay in memory, and so does a
	// leader whose effects are running. One with timers or waiting effects is loaded again when the first is due. On
	// a node with thousands of loaded replicas, the followers of small objects do not wait this long.
	UnloadAfter time.Duration `msgpack:"un,omitempty"`
	// LeaseDrift lets the leader answer queries without asking its followers. It is how far two clocks may drift apart
	// during one election timeout; if they drift further, a query may return an old state. Default 0: the leader asks. Do not
	// use it on virtual machines that may be paused. It can be changed for an existing group.
	// See also [Definition.LeaseDrift].
	LeaseDrift time.Duration `msgpack:"ld,omitempty"`
	// SessionTTL is how long after a node's last command the group remembers which of its commands were applied. Default
	// 1 h, at least 1 min. A command that is repeated later fails with [ErrSessionExpired].
	SessionTTL time.Duration `msgpack:"st,omitempty"`
	// MaxSessions is how many nodes the group remembers. More are refused with [ErrTooManySessions]. Default 10 000.
	MaxSessions int `msgpack:"ms,omitempty"`
	// MaxCommandBytes is the size limit of a command. Default 1 MiB, at most 16 MiB.
	MaxCommandBytes int `msgpack:"mc,omitempty"`
	// A replica takes a snapshot when its log has grown by SnapshotFactor times the size of the last snapshot, but by
	// at least SnapshotLeast and at most SnapshotMost bytes. Defaults 10, 64 KiB and 64 MiB. With tables, the log first grows to their size.
	SnapshotFactor int   `msgpack:"sf,omitempty"`
	SnapshotLeast  int64 `msgpack:"s0,omitempty"`
	SnapshotMost   int64 `msgpack:"s1,omitempty"`
}

// WithDefaults returns c with the defaults in place of zeros.
func (c Config) WithDefaults() Config {
	c.HeartbeatInterval = cmp.Or(c.HeartbeatInterval, 200*time.Millisecond)
	c.ElectionTimeout = cmp.Or(c.ElectionTimeout, time.Second)
	c.SleepAfter = cmp.Or(c.SleepAfter, 5*time.Second)
	c.UnloadAfter = cmp.Or(c.UnloadAfter, time.Minute)
	c.SessionTTL = cmp.Or(c.SessionTTL, time.Hour)
	c.MaxSessions = cmp.Or(c.MaxSessions, 10_000)
	c.MaxCommandBytes = cmp.Or(c.MaxCommandBytes, 1<<20)
	c.SnapshotFactor = cmp.Or(c.SnapshotFactor, 10)
	c.SnapshotLeast = cmp.Or(c.SnapshotLeast, 64<<10)
	c.SnapshotMost = cmp.Or(c.SnapshotMost, 64<<20)
	return c
}

const maxElectionTimeout = time.Minute

// Validate returns an error for the first field with an invalid value. It names the field and the valid values.
func (c Config) Validate() error {
	d := c.WithDefaults()
	bad := func(field string, value any, remedy string) error {
		return fmt.Errorf("group: Config.%s is %v: %s", field, value, remedy)
	}
	switch {
	case d.HeartbeatInterval < 50*time.Millisecond:
		return bad("HeartbeatInterval", d.HeartbeatInterval, "give at least 50ms, or 0 for the default")
	case d.ElectionTimeout > maxElectionTimeout:
		return bad("ElectionTimeout", d.ElectionTimeout, fmt.Sprintf("give at most %s: a group without a leader accepts no commands for as long", maxElectionTimeout))
	case d.HeartbeatInterval > d.ElectionTimeout/3:
		return bad("ElectionTimeout", d.ElectionTimeout, fmt.Sprintf("give at least three times HeartbeatInterval (%s)", d.HeartbeatInterval))
	case d.LeaseDrift < 0 || d.LeaseDrift >= d.ElectionTimeout:
		return bad("LeaseDrift", d.LeaseDrift, fmt.Sprintf("give 0 for no lease, or less than the election timeout (%s)", d.ElectionTimeout))
	case d.SessionTTL < time.Minute:
		return bad("SessionTTL", d.SessionTTL, "give at least 1m: shorter turns retries into errors")
	case d.MaxSessions < 1 || d.MaxSessions > 1_000_000:
		return bad("MaxSessions", d.MaxSessions, "give 1 to 1000000")
	case d.MaxCommandBytes < 1 || d.MaxCommandBytes > 16<<20:
		return bad("MaxCommandBytes", d.MaxCommandBytes, "give 1 to 16777216")
	case d.SnapshotFactor < 1 || d.SnapshotFactor > 1_000_000:
		return bad("SnapshotFactor", d.SnapshotFactor, "give 1 to 1000000")
	case d.SnapshotLeast < 1 || d.SnapshotMost < d.SnapshotLeast || d.SnapshotMost > 1<<40:
		return bad("SnapshotMost", d.SnapshotMost, "give SnapshotLeast to 1 TiB, and both more than 0")
	}
	return nil
}
