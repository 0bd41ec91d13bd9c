package engine

import (
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/builds"
	"github.com/raftfleet/raftfleet/internal/replica/engine/catchup"
	"github.com/raftfleet/raftfleet/internal/replica/engine/cpu"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/erasure"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/records"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reserve"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
	"github.com/raftfleet/raftfleet/internal/replica/engine/roster"
	"github.com/raftfleet/raftfleet/internal/replica/engine/saving"
	"github.com/raftfleet/raftfleet/internal/replica/engine/snapshotlimit"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// These are the parts of a Host. Each has the state of one job, and points only to parts above it in this file.
// The one cycle is the loader, which hands the whole Host to the members that it makes. All are safe for concurrent use.

// Clock has the two times that heartbeats spread: that of the groups, and the number of the newest backup.
type Clock struct {
	*shared
	agreed  liveness.Clock
	cut     atomic.Uint64
	cutEnd  atomic.Uint64 // the highest even one
	started int64         // monotonic
}

// Health knows which nodes are up, slow or full, including this one.
type Health struct {
	*shared
	clock        *Clock
	peers        liveness.Peers
	links        *links.Table
	waits        cpu.Waits
	gone         func(node uint64) bool // peers.Gone, bound once for all members
	behind       liveness.Behind
	backlog      catchup.Estimate // of behind
	speed        liveness.Speed
	reserve      reserve.Reserve
	restartUntil atomic.Int64 // monotonic; see member.hurryElection
	stopping     atomic.Bool  // see Host.AnnounceStop
	mesh         liveness.Mesh
	transfers    atomic.Bool // see AnnounceTransfers
	stalled      atomic.Bool // DiskHangs at the last heartbeat, so that calls need not read the clock
	callWaits    callWaits
}

// Versions knows which releases and which builds of the program the nodes run.
type Versions struct {
	*shared
	builds.Nodes
	clock  *Clock
	health *Health
}

// Directory lists and describes the members of this node, without loading them.
type Directory struct {
	*shared
	health *Health
	roster *roster.Roster
}

// loader brings members into memory, and saves what they leave behind when they are unloaded.
type loader struct {
	*shared
	host            *Host // for the members that it makes
	clock           *Clock
	health          *Health
	directory       *Directory
	loadWorkers     *workers.Pool                  // load members that were unloaded
	lastConfig      atomics.Pointer[decodedConfig] // see decodeConfig
	loads           atomic.Int64
	recordQueries   atomic.Int64 // that were answered without a load
	caughtUp, ledOn atomic.Int64 // see MemberCounts
	loadTime        atomic.Int64 // ns
	records         records.Node
	catchUp         catchup.Sender
	saver           saving.Saver
	closeSaves      atomic.Bool // Close is taking snapshots, or is about to
}

// Calls passes commands, queries and watches to the members. A call that waits is kept by its member.
type Calls struct {
	*shared
	versions  *Versions
	clock     *Clock
	directory *Directory
	loader    *loader
}

// Snapshots moves the whole state of a group: as a snapshot between members, and as a stream for backups and recoveries.
type Snapshots struct {
	*shared
	health  *Health
	loader  *loader
	streams *snapshotlimit.Limiter
	copies  traffic.Copies
}

// Maintenance looks after the node's files: it erases, scrubs, probes the disk and frees space.
type Maintenance struct {
	*shared
	*erasure.Eraser
	clock     *Clock
	health    *Health
	directory *Directory
	loader    *loader
	probe     durable.Probe

	catalogDue int64 // the monotonic time of the next shortenCatalogLog; only the heartbeat uses it
}

// Lifecycle starts and destroys members, and changes the members and leaders of groups.
type Lifecycle struct {
	*shared
	*damage.Judge
	health        *Health
	directory     *Directory
	loader        *loader
	maintenance   *Maintenance
	resting       resting.Node
	orphans       []wal.Member                             // see DeleteOrphans
	removed       []*member                                // members that were destroyed while one of their hooks ran; guarded by mu
	mayLead       atomics.Pointer[func(ident.NodeID) bool] // see SetMayLead
	startsAtOnce  int                                      // see turnOf
	startInterval time.Duration
}

// Reports sums up the members for operators and metrics.
type Reports struct {
	*shared
	clock     *Clock
	health    *Health
	versions  *Versions
	directory *Directory
	loader    *loader
}

// connect makes the parts, once the shared state has its configuration.
func (h *Host) connect() *Host {
	s, clock, health, directory, l := &h.shared, &h.Clock, &h.Health, &h.Directory, &h.loader
	s.budget.Exec = s.exec
	h.Clock = Clock{shared: s}
	h.Health = Health{shared: s, clock: clock, gone: health.peers.Gone}
	h.Health.reserve = reserve.Reserve{Node: s.node, Log: s.wal, Peers: &health.peers, Now: s.exec.Monotonic}
	h.Versions = Versions{shared: s, clock: clock, health: health}
	h.Versions.Nodes = builds.Nodes{Here: s.node, Own: s.config.Build, Published: s.config.Builds, Peers: &health.peers}
	h.Directory = Directory{shared: s, health: health, roster: roster.New()}
	h.loader = loader{shared: s, host: h, clock: clock, health: health, directory: directory, loadWorkers: workers.NewPool()}
	l.saver = saving.Saver{Workers: s.snapshotWorkers, Manual: s.config.Manual}
	l.connectRecords()
	l.catchUp = catchup.Sender{Host: (*catchUpHost)(l), Exec: s.exec, Log: s.wal, Budget: &s.budget}
	h.Calls = Calls{shared: s, versions: &h.Versions, clock: clock, directory: directory, loader: l}
	h.Snapshots = Snapshots{shared: s, health: health, loader: l, streams: snapshotlimit.NewLimiter(s.exec)}
	h.Maintenance = Maintenance{shared: s, clock: clock, health: health, directory: directory, loader: l}
	h.Maintenance.Eraser = erasure.New(h.Maintenance.erasureHost())
	h.Lifecycle = Lifecycle{shared: s, health: health, directory: directory, loader: l, maintenance: &h.Maintenance, startsAtOnce: startsAtOnce, startInterval: startInterval}
	s.judge.Disk = &s.disk
	h.Lifecycle.Judge = &s.judge
	h.Lifecycle.resting = resting.Node{
		ID: s.node, Disk: &s.disk, Peers: &health.peers, Add: s.members.AddUnloaded, DecodeConfig: l.decodeConfig,
		Identity: s.appliers.Identity,
	}
	h.Reports = Reports{shared: s, clock: clock, health: health, versions: &h.Versions, directory: directory, loader: l}
	return h
}
