package engine

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/crashloop"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Transport sends to the members on other nodes. Package wire has one.
type Transport interface {
	// Send queues a consensus message for a node. It never blocks.
	Send(to ident.NodeID, encode func(dst []byte) []byte) error
	// SendHeartbeat sends this node's heartbeat ahead of everything queued.
	SendHeartbeat(to ident.NodeID, payload []byte)
	// SendSnapshot streams a snapshot and returns when the receiver has it.
	SendSnapshot(ctx context.Context, to ident.NodeID, header []byte, body io.Reader) error
}

// HostConfig has the parts and settings of a host.
type HostConfig struct {
	Node      ident.NodeID
	Boot      uint64 // identifies this process to the other nodes
	Log       *wal.Log
	Store     store.Store
	Transport Transport
	Types     []group.Type // each with a TypeName of its own
	Logger    *slog.Logger // nil: nothing is logged
	// OnChange is called when a member's Info has changed, also when it is unloaded; publish has the exceptions. It must not block. It runs on an
	// event loop, or for a held member in held.Batch.Release.
	OnChange func(Info)
	// OnElected is called when a member has become the leader of its group, before OnChange and like it. A held member is reported
	// in held.Batch.Flush, and Directory.Info may never show that it leads.
	OnElected func(Info)
	// OnTimersLost is called when an object that is led here loses failed timers. It must not wait.
	OnTimersLost func(name string, cause trouble.LossCause, lost timers.Sample)
	// OnErrands is called when a group that is led here may have something new to send, see ReadLedger. It must not block.
	OnErrands func(g ident.GroupID, name, typeName string, urgent bool)
	// Courier delivers the messages of the groups that are led here. It may be nil.
	Courier Courier
	// OnDirect gets the direct transactions that groups led here coordinate, and reports whether it takes them. It must not block.
	OnDirect func(*coordinator.Parked) bool
	// OnRenewHold answers a request that protocol.Request.RenewsHold, for a hold that exists. It must not block.
	OnRenewHold func(ident.GroupID, protocol.ID) protocol.Status
	// PassReceipts gets the receipts of a group that another node leads. It must neither block nor keep ids.
	PassReceipts func(leader ident.NodeID, g ident.GroupID, ids []group.CommandID)
	// OnDiskFailure is called once if the node's log or store fails. The host has stopped all members, and the process
	// should end.
	OnDiskFailure func(error)
	// Links gets what the heartbeats show of the network. Default: a table of its own.
	Links *links.Table
	// Fleet has what a member of the catalog cannot tell, because some nodes only subscribe. It may be nil.
	Fleet liveness.Fleet
	// Unreached returns the nodes that calls have failed to reach, and those that gossip has lost. It must not block.
	Unreached func() (failed, lost []ident.NodeID)
	// OnSynced is called when another node reports how far its log is synced, see wal.Log.Synced. It must not block.
	OnSynced func(node ident.NodeID, boot, synced uint64)
	// Retired has the groups that must never serve again. Its owner passes new ones to Snapshots.FenceRetired. It may be
	// nil. OnOtherRetired is called when a node's heartbeat shows that it has another list, and must not block.
	Retired        *retired.List
	OnOtherRetired func(ident.NodeID)
	// BeforeSubmit is called before each batch goes to the log. Its error counts as one of wal.Log.Submit. It must not block.
	BeforeSubmit func() error
	// Tick is the resolution of the groups' timeouts. Default 50 ms.
	Tick time.Duration
	// Loops is the number of event loops. It and ApplyWorkers default to GOMAXPROCS.
	Loops, ApplyWorkers int
	// MemberMemory is how many bytes of memory the members may use before those that sleep are unloaded early. 0 means that there is
	// no limit. See weigh for how they are counted.
	MemberMemory int64
	// Rows says where large tables are kept. The host opens and closes that store.
	Rows rowstore.Options
	// Caller is what effects and hooks call groups with, as soon as Resume has started the first member.
	Caller group.Caller
	// Exec provides goroutines, timers and clocks. Default scheduler.System.
	Exec scheduler.Exec
	// Rand returns a number in [0,n). Election timeouts depend on it. Default math/rand/v2's.
	Rand func(n int) int
	// Manual hosts start no goroutines, see manual.go.
	Manual bool
	// Tune, if set, changes the configuration of each core. Simulators make windows and queues small with it.
	Tune func(*consensus.Config)
	// Rules is the newest version of the groups' rules that the host knows, see rules.go. Only tests of upgrades set it.
	Rules uint8
	// Program identifies the program that runs. The states of members are compared only if their nodes run the same one. 0
	// means unknown: they are not compared.
	Program uint64
	// Build is that of this node, and Builds returns what all nodes have published. It must not lock. Without both, no command is refused
	// because of another node, and no group switches its behavior.
	Build  *appversion.Build
	Builds func() *appversion.Fleet
	// History returns what the fleet says about the history of a type, or nil. It may be nil, and must not lock.
	History func(typeName string) *history.Policy
	// NameOf is applier.Node.NameOf.
	NameOf func(g ident.GroupID, own string) string
	// Indexes connects objects with their global indexes. It may be nil.
	Indexes Indexes
	// CarriedHistory is trial.Leader.CarriedBytes. Only tests set it.
	CarriedHistory int
	// IndexLimits is likewise only for tests.
	IndexLimits program.IndexLimits
	// SaveOnClose is how long Close may take snapshots, see save_applied.go. 0 or less: it takes none.
	SaveOnClose time.Duration
	// Deaths knows which groups have killed earlier processes, and learns what runs in this one. It may be nil.
	Deaths *crashloop.Folder
	// StuckAfter is how long a call of the program runs until it counts as stuck, see applier/stuck.go. Default 5 s.
	StuckAfter time.Duration
	// SlowCall is the duration from which a call is logged as slow. 0 or less: none is.
	SlowCall time.Duration
}

// Host runs the members of one node. Its owner closes it, gives it the messages of other nodes, and hands each user the parts that it needs, see parts.go.
type Host struct {
	shared
	Clock       Clock
	Health      Health
	Versions    Versions
	Directory   Directory
	loader      loader
	Calls       Calls
	Snapshots   Snapshots
	Maintenance Maintenance
	Lifecycle   Lifecycle
	Reports     Reports
	// Effects runs the effects of the groups that are led here. A node that closes stops it before it refuses the calls that effects make.
	Effects *effects.Runner

	stopWatching func()
}

// shared is what several parts of a host need: its configuration, its disk, its goroutines and the table of members. It knows no part.
type shared struct {
	config  HostConfig // with its defaults
	node    ident.NodeID
	types   map[string]group.Type
	hooks   map[string]*group.Hooks
	log     *slog.Logger
	limited *loglimit.Log // for what thousands of groups may log at the same time
	exec    scheduler.Exec
	tick    time.Duration

	wal    *wal.Log
	store  store.Store
	disk   durable.Disk
	judge  damage.Judge
	failed atomic.Bool // the disk failed

	loops           []*eventLoop
	applyWorkers    *workers.Pool
	snapshotWorkers *workers.Pool // save and install snapshots
	appliers        applier.Node
	calls           *watchdog.Table
	ctx             context.Context
	cancel          context.CancelFunc
	wg              sync.WaitGroup

	members       residency.Table
	memory        residency.Memory
	budget        budget.Budget
	troubles      trouble.Table
	journal       appendJournal
	mu            sync.RWMutex  // taken before the lock of members
	heir          atomic.Uint64 // the recovered catalog that inherits formerRules, see Versions.Inherit
	formerRules   atomic.Uint32
	newestCatalog atomic.Uint64 // the highest GroupID of a catalog that has a member here; guarded by mu for writing
	closed        atomic.Bool   // guarded by mu for writing
}

// NewHost returns a host without members. Resume starts those in the store.
func NewHost(c HostConfig) (*Host, error) {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.Tick = cmp.Or(c.Tick, defaultTick)
	c.Loops = cmp.Or(max(c.Loops, 0), runtime.GOMAXPROCS(0))
	c.ApplyWorkers = cmp.Or(max(c.ApplyWorkers, 0), runtime.GOMAXPROCS(0))
	c.Exec = cmp.Or(c.Exec, scheduler.System)
	c.StuckAfter = cmp.Or(c.StuckAfter, defaultStuckAfter)
	c.Rules = cmp.Or(c.Rules, feature.Newest)
	if c.Rand == nil {
		c.Rand = rand.IntN
	}
	h := &Host{shared: shared{
		config: c, node: c.Node, wal: c.Log, store: c.Store, log: c.Logger, limited: loglimit.New(c.Logger), exec: c.Exec, tick: c.Tick,
		types: make(map[string]group.Type), hooks: make(map[string]*group.Hooks), applyWorkers: workers.NewPool(), snapshotWorkers: workers.NewPool(),
	}}
	h.connect().Clock.started = c.Exec.Monotonic()
	for _, t := range c.Types {
		if h.types[t.TypeName()] != nil {
			return nil, fmt.Errorf("group: two types are named %q: give each its own name", t.TypeName())
		}
		h.types[t.TypeName()] = t
		if with, ok := t.(interface{ GroupHooks() *group.Hooks }); ok {
			h.hooks[t.TypeName()] = with.GroupHooks()
		}
	}
	h.Health.peers.Init(c.Node)
	h.Health.links = cmp.Or(c.Links, links.New(c.Node))
	h.members.Init(h.closed.Load, func(m residency.Member, listed bool) {
		h.Directory.roster.List(asMember(m).rosterEntry(), listed)
	})
	h.memory = residency.Memory{
		Limit: c.MemberMemory, Used: h.memberBytes, Now: h.exec.Monotonic, RowsStayInHeap: c.Rows.Folder == nil,
	}
	h.calls = watchdog.New(watchdog.Limits{Every: c.StuckAfter / stuckChecks, Slow: slowChecks, Stuck: stuckChecks}, c.Deaths.Mirror())
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.Effects = effects.NewRunner(h.ctx, effects.Config{
		Exec: h.exec, Go: func(f func()) { h.background(func(context.Context) { f() }) }, Now: h.Clock.Now, Rand: c.Rand,
		Log: h.limited, Load: h.loader.loadForEffects, Change: h.Calls.ChangeEffects,
	})
	h.disk = durable.Disk{Store: h.store, Log: h.wal, Exec: h.exec, Workers: h.snapshotWorkers, Manual: c.Manual, OnFailure: h.diskFailed}
	h.disk.Rows = rowstore.New(rowstore.Config{Options: c.Rows, Snapshots: h.store, Exec: h.exec, Rand: c.Rand, OnDamage: h.loader.rowsDamaged, OnFailure: h.diskFailed})
	h.appliers = applier.Node{
		Now: h.Clock.Now, Cut: h.Clock.Cut, LacksMemory: h.memory.Crowded,
		Timing: timing.NewRecorder(c.SlowCall, h.log, h.exec.Monotonic), Clock: func() int64 { return scheduler.Elapsed(h.exec) },
		Exec: h.exec, Manual: c.Manual, Ctx: h.ctx, Go: h.background, Log: h.log, Limited: h.limited,
		Workers: h.applyWorkers, SnapshotWorkers: h.snapshotWorkers, Calls: h.calls, StuckAfter: c.StuckAfter, HookPatience: 100 * h.tick,
		Disk: &h.disk, Troubles: &h.troubles, Effects: h.Effects, Caller: c.Caller, Watched: quota.New(watch.MaxBytes),
		IndexLimits: c.IndexLimits, Rules: c.Rules, FleetRules: h.Versions.fleetRules, SavesAtClose: h.loader.closeSaves.Load, OnErrands: c.OnErrands, HandOver: handOverFor, Propose: h.Calls.proposeItem,
	}
	h.appliers.NameOf, h.appliers.OnTimersLost = c.NameOf, c.OnTimersLost
	if c.Indexes != nil {
		h.appliers.SendEntries = c.Indexes.SendEntries
	}
	h.Lifecycle.resting.Types = resting.TypesOf(c.Types)

	for i := range c.Loops {
		h.loops = append(h.loops, newLoop(h, i))
	}
	if c.Manual {
		return h, nil
	}
	h.applyWorkers.Start(c.ApplyWorkers)
	h.snapshotWorkers.Start(2)
	h.loader.loadWorkers.Start(parallelLoads)
	for _, l := range h.loops {
		go l.run()
	}
	h.every(h.tick, h.Tick)
	h.every(liveness.HeartbeatInterval, h.SendHeartbeats)
	h.every(residency.ReturnInterval, h.memory.ReturnMemory)
	closed := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() { h.calls.Watch(h.ctx, closed, h.log) })
	h.stopWatching = func() { close(closed); watching.Wait() }
	return h, nil
}

// every calls f periodically until the host is closed.
func (h *shared) every(interval time.Duration, f func()) {
	h.background(func(ctx context.Context) {
		for ticks := time.Tick(interval); ; {
			select {
			case <-ctx.Done():
				return
			case <-ticks:
				f()
			}
		}
	})
}

// background runs f on a goroutine of its own. Close waits for it.
func (h *shared) background(f func(ctx context.Context)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed.Load() {
		return
	}
	h.wg.Add(1)
	h.exec.Go(func() {
		defer h.wg.Done()
		f(h.ctx)
	})
}

// Close stops all members. Everything acknowledged is durable, and waiting calls get ErrStopped. Close waits for hooks that
// run, see RunningHooks. The log, the store and the transport stay open.
func (h *Host) Close() {
	h.mu.Lock()
	closed := h.closed.Swap(true)
	if h.mu.Unlock(); closed {
		return
	}
	h.loader.closeSaves.Store(h.config.SaveOnClose > 0)
	h.cancel()
	for _, l := range h.loops {
		l.close()
	}
	h.tellOfStop(true)
	members := h.membersIf(func(*member) bool { return true })
	for _, g := range h.members.Loading() {
		h.loader.failLoad(g, ErrStopped)
	}
	for _, m := range members {
		m.applier.Leadership.StopLeading()
	}
	h.loader.saveTenure(members)
	h.loader.saveApplied(members)
	for _, m := range members {
		m.applier.Stop()
	}
	if err := h.disk.Rows.Close(); err != nil { // first, since workers may wait for it
		h.log.Error("the rows on disk were not closed", "error", err)
	}
	if h.config.Manual {
		for h.StepApply() || h.StepSnapshots() {
		}
		return
	}
	h.applyWorkers.Close()
	h.snapshotWorkers.Close()
	h.loader.loadWorkers.Close()
	h.wg.Wait()
	h.stopWatching()
}

func (h *shared) loopOf(g ident.GroupID) *eventLoop {
	x := uint64(g) * 0x9e3779b97f4a7c15
	return h.loops[(x>>32)%uint64(len(h.loops))]
}

// member returns this node's member of a group if it is in memory, or nil.
func (h *shared) member(g ident.GroupID) *member { return asMember(h.members.Member(g)) }

// asMember returns the member that another package has kept for the engine, or nil.
func asMember(kept any) *member {
	m, _ := kept.(*member)
	return m
}

// membersIf returns the wanted members in memory, in no order. wanted must not look for others.
func (h *shared) membersIf(wanted func(*member) bool) []*member {
	v := h.members.View()
	defer v.Close()
	return slices.DeleteFunc(residency.Loaded[*member](v), func(m *member) bool { return !wanted(m) })
}
