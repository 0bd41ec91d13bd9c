// Package applier owns a member's copy of the replicated state, and all that runs the program's code on it: applying entries, queries, watches, hooks,
// effects, checksums, and taking and restoring snapshots. It notices calls of the program that hang or panic.
//
// One apply worker at a time changes the state. Others reach it in three ways:
//
//   - Applier.Do runs a function on that worker, between two entries. Only such a function gets a Worker.
//   - Applier.Read and Queries.Query read it under a lock. They may wait, so an event loop does not call them.
//   - The methods in published.go return what the worker has published. They never wait.
//
// [Applier] has the queue and the state. Its parts [Queries], [Leadership] and [Snapshots] each own the fields of one other job.
//
// The applier knows neither the Raft core nor the event loop. It reports to them through Events.
package applier

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/changedkeys"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/longcut"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Node has what the appliers of a node share. Its exported fields do not change once it is used.
type Node struct {
	// NameOf returns the name under which a group is reached, given the one in its Spec. It may be nil.
	NameOf func(g ident.GroupID, own string) string
	// SendEntries runs the effect of global indexes, whatever the build. It may be nil.
	SendEntries func(ctx context.Context, of effects.Names, arg []byte) error
	// OnTimersLost is HostConfig.OnTimersLost. It may be nil.
	OnTimersLost func(name string, cause trouble.LossCause, lost timers.Sample)
	IndexLimits  program.IndexLimits

	Exec    scheduler.Exec
	Manual  bool                        // no goroutines are started
	Ctx     context.Context             // ends when the node closes
	Go      func(func(context.Context)) // starts a goroutine for which the node waits
	Log     *slog.Logger
	Limited *loglimit.Log
	Timing  *timing.Recorder
	Clock   func() int64     // scheduler.Elapsed, bound once
	Now     func() time.Time // the time of the groups

	Workers, SnapshotWorkers *workers.Pool
	Calls                    *watchdog.Table
	StuckAfter               time.Duration // of a call
	HookPatience             time.Duration // how long WhileLeading may outlive its context without a warning
	Disk                     *durable.Disk
	Troubles                 *trouble.Table
	Effects                  *effects.Runner
	Caller                   group.Caller
	Watched                  *quota.Bound // bytes of the answers to watched queries

	Rules        uint8                                                     // the newest ones that this node knows
	FleetRules   func() uint8                                              // those of the catalog, or 0
	Cut          func() uint64                                             // the number of the newest backup
	LacksMemory  func() bool                                               // whether the members stay above their bound
	SavesAtClose func() bool                                               // whether snapshots go on although Ctx has ended
	OnErrands    func(g ident.GroupID, name, typeName string, urgent bool) // nil outside of a fleet
	HandOver     func(error) error                                         // takes the error of a watched query, see Events.ExplainQuery
	Propose      func(ident.GroupID, protocol.Item, func(answer []byte, err error))

	LongCut     longcut.States
	ChangedKeys changedkeys.Logs

	// SomeAwaitRestore is set while a member in memory may do so, see Applier.AwaitsRestore.
	SomeAwaitRestore atomic.Bool

	keyChecks keyCheckMemory
	keyQueue  keyCheckQueue
}

// Events is what an applier tells and asks the rest of its member. Any goroutine may call the methods, and they do not block.
type Events interface {
	Applied(index uint64)
	Failed(reason error)
	SettingsChanged()
	LifeChanged()
	PolicyChanged()
	Summed(index, checksum uint64)
	Saved(consensus.SnapshotMeta)
	// Encoded says why the machine could not write its state, or that it could.
	Encoded(error)

	// Failure returns why the member was stopped, or nil.
	Failure() error
	// ExplainQuery may wrap the error of a query. cause is that error as the query returned it. It may read the state.
	ExplainQuery(s *rsm.State, query []byte, err, cause error) error
	// Used says that the leader of an object with tables has applied entries or answered a query. It may read the state.
	Used(s *rsm.State)
	// Resting returns the mark for a snapshot at an index.
	Resting(index uint64) durable.IdleMark
}

// Applier is the half of a member that applies committed entries. The event loop fills the queue, and one apply worker at a time empties it.
// Only that worker uses the fields that are neither atomic nor set by Init.
type Applier struct {
	node   *Node
	events Events
	spec   *durable.Spec
	disk   *durable.Member
	typ    group.Type
	hooks  *group.Hooks

	mu        sync.Mutex // guards the queue
	queue     []task
	spare     []task  // the other half of the double buffer
	inline    [1]task // where the queue begins: an allocation of its own would be a cache miss
	scheduled bool
	isAwaited bool // awaited is not empty
	stopped   bool
	leading   bool         // as the hooks were told. Guarded by machineMu; here it needs no padding
	readers   atomic.Int32 // goroutines that wait for machineMu. Here it needs no padding
	run       func()       // applySome, bound once

	machineMu   sync.RWMutex // held for writing while commands are applied, for reading by queries
	state       rsm.State    // changed while machineMu is held
	term        uint64       // of the last applied entry
	restored    uint64       // index of the snapshot that the machine was last restored from
	membership  consensus.Configuration
	memberIndex uint64 // index of the entry with that membership
	current     *task  // whose entry is being applied
	awaited     []awaited
	guard       guard
	commands    commandsRun // see checksum.go

	// See stuck.go.
	stuck, stuckSaving atomics.Pointer[watchdog.Call] // on the apply worker, and on a snapshot worker

	published
	Queries    Queries
	Leadership Leadership
	Snapshots  Snapshots
}

// Init must be the first call. typ is nil if the node lacks the type, and hooks if the type has none.
func (a *Applier) Init(n *Node, events Events, spec *durable.Spec, disk *durable.Member, typ group.Type, hooks *group.Hooks) {
	a.node, a.events, a.spec, a.disk, a.typ, a.hooks, a.run = n, events, spec, disk, typ, hooks, a.applySome
	a.Queries.a, a.Leadership.a, a.Snapshots.a = a, a, a
}

// Begin starts at a snapshot, or at the beginning of the group. Restore or Load follows.
func (a *Applier) Begin(c group.Config, at consensus.SnapshotMeta) {
	a.state.Init(a.identity(), c, at.Index, a.spec.Created)
	a.term, a.membership, a.memberIndex = at.Term, at.Config.Clone(), at.ConfigIndex
	a.publishSettings(&a.state)
}

// identity returns whose state the member has.
func (a *Applier) identity() program.Identity {
	id := a.node.Identity(a.spec)
	id.Type, id.Guard = a.typ, &a.guard
	return id
}

// Identity returns whose state a member has, without the program.
func (n *Node) Identity(spec *durable.Spec) program.Identity {
	return program.Identity{
		Group: spec.Group, Name: spec.Name, Created: spec.Created, Loaded: spec.Loaded,
		Clock: n.Clock, Now: &n.Now, KnownRules: n.Rules, InFleet: n.OnErrands != nil, IndexLimits: n.IndexLimits,
	}
}

// Ended returns the reason why the member applies nothing more.
func (a *Applier) Ended() error {
	if err := a.events.Failure(); err != nil {
		return err
	}
	if a.unloaded.Load() {
		return ErrUnloaded
	}
	return fmt.Errorf("group %q: %w", a.spec.Name, ErrStopped)
}

// ReadableRules returns the newest version of the rules that all nodes know. It may be ahead of the group's, and differ between members. So it
// only chooses the form of what does not become part of the replicated state.
func (a *Applier) ReadableRules() int {
	rules := a.Rules()
	if rules != a.node.Rules { // else the group has the newest ones, and the catalog need not be asked
		rules = max(rules, a.node.FleetRules())
	}
	return int(rules)
}

// AllNodesKnow reports whether ReadableRules have a feature.
func (a *Applier) AllNodesKnow(f feature.Feature) bool {
	return f.In(feature.Version(a.ReadableRules()))
}

// Type returns the group's type.
func (a *Applier) Type() group.Type { return a.typ }

// HasHooks reports whether the type has hooks.
func (a *Applier) HasHooks() bool { return a.hooks != nil }
