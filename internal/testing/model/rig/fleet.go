// Package rig is the fleet as all models see it. Package sim implements it.
//
// A model addresses zones, which are numbered from 0. In most cases a zone is a single node. A [Wide] case has further
// nodes in the same zones. A group still has at most one replica in each zone, so a specification can tell which builds
// the replicas of a group run without knowing where they are.
package rig

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// MaxNodes is the size of the largest fleet.
const MaxNodes = 9

// FirstWide is the lowest seed that can be wide. Tests and planted bugs depend on the schedules of the seeds below it.
const FirstWide = 10_000

// FirstSubscribing is the seed from which only three nodes hold the catalog's table, at least two others subscribe, and
// each node caches two routes. All these cases are wide.
const FirstSubscribing = 2_000_000_000_000

// Wide reports whether the case of a seed has up to MaxNodes nodes, and the whole repertoire of faults. This is true
// for half of the seeds from FirstWide on.
func Wide(seed uint64) bool {
	const stream = 19308 // leaves out the larger seeds that tests have pinned with one node in each zone
	return seed >= FirstSubscribing || seed >= FirstWide && rand.NewPCG(seed, stream).Uint64()%2 == 0
}

// A Target starts a fleet, calls use, and ends the fleet. It returns an error if the fleet does not start.
type Target func(seed uint64, c Config, use func(Fleet)) error

// Config is what a Target must know of a case in advance. Only Zones and Types are required.
type Config struct {
	Zones int
	Types func(zone int) []group.Type // each node calls it whenever it starts
	Names []string                    // of the groups, as far as they are known
	// OneBuild reports whether all nodes run the first build. If it is set, the target compares the snapshots of
	// replicas until the first restart, and rejects any restore other than Fleet.Restore.
	OneBuild func() bool
	// RowsOnDisk chooses the seeds that keep even small tables on disk. By default, five of seven do.
	RowsOnDisk func(seed uint64) bool
	// LargeTables says that an object may get megabytes of rows. Nodes without memory then always have a disk for rows,
	// because they would rightly reject further ones otherwise.
	LargeTables bool
	// Backups returns the settings of a node whenever it starts. Its store must wait only through x.
	Backups func(zone int, x scheduler.Exec) fleet.Backups

	Traffic
	Network

	TrueClocks  bool // nodes start with the true time
	FillsDisks  bool // the case calls Fleet.FillDisks
	Erases      bool // the case asks for erases, and checks them itself
	ManyGroups  bool // the case creates so many groups that the target must not limit their number
	SmallPasses bool // a pass over a global index takes several steps, and its queue holds about five changes
}

// Traffic describes the transactions of a case.
type Traffic struct {
	Bursts   bool // transactions come many at a time
	Release5 bool // some nodes run it, until Fleet.UpgradeRelease
}

// Network describes the delays between nodes. The zero value leaves them to the seed.
type Network struct {
	RoundTrip time.Duration
	// Steady means that every round trip takes about that long, and that nothing fails. Otherwise it is only the mean.
	Steady bool
}

// A Node is the one on which a job runs.
type Node struct {
	*fleet.Node
	Zone    int
	Alone   bool // no other node is in its zone
	Exec    scheduler.Exec
	Scanner *scan.Scanner
	Undoer  *undo.Undoer
	// Slots gives transactions the key slots of a client, and sends late copies of their earlier uses.
	Slots group.Caller
}

// A Job runs on any node. If the node crashes, the job stops where it is.
type Job func(context.Context, Node)

// A Fleet is the product under test. It runs one job or method at a time.
type Fleet interface {
	driver.System
	Jobs
	Faults
	Operations

	// Elections counts the leaders that all groups have had after their first ones.
	Elections() int64
	// Skew returns the most by which a clock has been wrong so far.
	Skew() time.Duration
	// AwaitApplying returns as soon as the catalog has decided that a rewind is no longer freezing its objects.
	AwaitApplying()
	// Restoring reports whether the catalog has recorded the fleet's first restore, and not yet its completion.
	Restoring() bool
}

// Jobs is the part of a Fleet that runs callers.
type Jobs interface {
	// Start begins jobs at about the same time, and gives each 30 seconds.
	Start(...Job) (wait func())
	// StartLong begins jobs at once. They set their own timeouts.
	StartLong(...Job) (wait func())
	// Background runs a job again and again, until it returns true.
	Background(func(context.Context, Node) (over bool))
}

// Faults is the part of a Fleet that makes it fail. These methods return at once.
type Faults interface {
	// Disturb begins any fault of the shared repertoire, which ends by itself. The other methods are for steps that
	// need a certain fault at a certain place.
	Disturb(seed uint64) (fillsDisks bool)
	// FillDisks fills one or two disks for some seconds, and no longer than limit unless that is 0.
	FillDisks(limit time.Duration)
	// Pause stops the processes of a zone for a time, or until their restart.
	Pause(zone int, d time.Duration)
	// StarveCatalog keeps the entries of the catalog from a zone for a time.
	StarveCatalog(zone int, d time.Duration)
	// SetClock makes the clocks of a zone wrong by so much.
	SetClock(zone int, by time.Duration)
	// DelayBackups makes backups read half of the groups so much later.
	DelayBackups(time.Duration)
}

// FullFor is the usual limit for FillDisks. Disturb keeps to it too.
const FullFor = 25 * time.Second

// Operations is the part of a Fleet that does what operators do.
type Operations interface {
	// Restart stops or kills the nodes of some zones, and waits until all nodes serve.
	Restart(zones ...int)
	// UpgradeRelease begins to restart the nodes of release 5, which takes less than 30 seconds.
	UpgradeRelease()
	// Lead tries to move the leadership of a group to a zone.
	Lead(name string, zone int)
	// Confine leaves a group only one replica, and returns its zone, or -1 if that has failed. After release, the other
	// replicas come back from a snapshot.
	Confine(name string) (zone int, release func())
	// Recover takes away the quorum of a group, but none of its changes, and recovers it. Then all nodes serve again.
	Recover(name string) error
	// Replace destroys all nodes, and starts an empty fleet.
	Replace()
	// Restore makes a backup while the jobs run. If the backup is whole, Restore destroys all nodes, calls lost, and
	// restores the backup in a new fleet.
	Restore(jobs []Job, lost func())
}
