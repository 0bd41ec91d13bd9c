package sim

import (
	"cmp"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/storage/rollback"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

const (
	tick  = 50 * time.Millisecond
	probe = 200 * time.Millisecond
)

// node is a machine: a disk, a clock, and most of the time a process.
type node struct {
	w     *world
	place int
	id    ident.NodeID
	disk  *disk
	clock clock

	up          bool
	gone        bool              // its disk is lost, and it never comes back
	lostAt      int64             // when that happened
	boot        uint64            // number of its process
	drawn       map[uint64]uint64 // see known
	succession  succession
	pausedUntil int64
	restarting  bool
	away        bool  // it must not start
	rules       uint8 // the newest rules of groups that its program knows, if that matters

	installed, running build                       // of the next process, and of this one
	objects            [wideBuild + 1][]group.Type // by build

	process           *process
	log               *wal.Log
	host              *engine.Host
	workDue           bool
	jobsDue, applyDue bool
	diskDue           int64 // when the log runs next; 0: it has nothing to do
	inTurn            bool  // the log waits for a slow disk
	bodies            [1][]byte
	owed              int                                        // calls that the engine has not answered
	views             []view                                     // by the ordinal of the group
	hosted            map[ident.GroupID]ident.MemberID           // members that this process has started
	left              map[ident.GroupID]*consensus.Configuration // configurations that the last process used
}

func (w *world) newNode(place int) *node {
	n := &node{w: w, place: place, id: ident.NodeID(w.newID()), left: make(map[ident.GroupID]*consensus.Configuration)}
	n.disk, n.installed = newDisk(n), w.plan.firstBuild()
	if n.installed == objectBuild { // so that each change of the leader may be one of the fields too
		n.installed += build(place % 2)
	}
	// start starts a process of the node.
	start := 1 + w.random.Int64N(int64(time.Hour))
	n.clock = newClock(start, trueRate, epoch+w.set-start+w.random.Int64N(int64(time.Second)))
	if w.plan.trueClocks {
		n.clock.shift = epoch + w.set - start
	}
	w.byID[n.id] = n
	w.nodes[place] = n
	return n
}

// epoch is the wall clock's time at the start of a run.
const epoch = 1_700_000_000_000_000_000

// start begins a life of the node.
func (n *node) start() {
	if n.up || n.gone || n.away {
		return
	}
	w := n.w
	n.boot++
	n.up, n.pausedUntil, n.running = true, 0, n.installed
	n.workDue, n.jobsDue, n.applyDue, n.diskDue, n.inTurn = false, false, false, 0, false
	n.process = &process{n: n}
	n.hosted = make(map[ident.GroupID]ident.MemberID)
	clear(n.views)
	n.owed = 0
	w.result.Boots++
	w.logf("node %d starts, boot %d", n.id, n.boot)
	err := error(nil)
	if w.fleet != nil {
		err = w.fleet.begin(n)
	} else {
		err = n.open()
	}
	if n.disk.dying {
		n.crash()
		return
	}
	if err != nil {
		n.cannotStart(err)
		return
	}
	n.schedule(eventTick)
	n.schedule(eventProbe)
	n.busy()
	n.afterStep()
}

// open opens log and engine, and compares the disk with what must be on it.
func (n *node) open() error {
	w := n.w
	log, err := n.openLog(n.disk.store)
	if err != nil {
		return fmt.Errorf("open the log: %w", err)
	}
	if w.plan.upgrade && w.now > int64(n.id)*int64(2*time.Second) {
		n.rules = trialRules
	}
	if until := int64(w.plan.olderRulesFor); w.now < until {
		n.rules = cmp.Or(w.plan.formerRules, feature.Release5-1)
	} else if until != 0 && n.rules != 0 {
		n.rules = 0
		w.result.Counts["upgrades"]++
	}
	host, err := engine.NewHost(engine.HostConfig{
		Node: n.id, Log: log, Store: n.disk.store, Transport: &transport{n, n.boot}, Types: n.types(),
		OnChange: n.changed, OnDiskFailure: n.broken, Tick: tick, Loops: w.plan.loops, ApplyWorkers: 1,
		Exec: n.process, Rand: w.random.IntN, Manual: true, Tune: w.plan.tune, Rules: n.rules, Program: 1 + uint64(n.rules) + uint64(n.running)<<8,
		MemberMemory: w.plan.memory,
	})
	if err != nil {
		return fmt.Errorf("make the host: %w", err)
	}
	n.host = host
	if err := host.Lifecycle.Resume(); err != nil {
		return fmt.Errorf("resume: %w", err)
	}
	for _, info := range host.Directory.Infos() {
		n.hosted[info.Group] = info.Member
	}
	n.reconcile()
	return nil
}

func (n *node) openLog(checkpoints wal.Checkpoints) (*wal.Log, error) {
	var mismatch func() error
	if n.w.fleet != nil {
		mismatch = rollback.Mismatch(n.disk.store, false)
	}
	if n.disk.damaged { // the checks count on a start that finds the damage
		n.disk.removeIndex()
	}
	log, err := wal.Open("wal", wal.Options{
		OnMismatch: mismatch,
		FS:         n.disk.files(), SegmentBytes: 64 << 10, Checkpoints: checkpoints, MaxQueuedBytes: n.w.plan.queued,
		IndexEvery: n.w.plan.indexEvery(),
		Manual:     &wal.Manual{Monotonic: n.process.Monotonic, Random: n.w.random.Uint64, Wake: n.diskWaits, Durable: n.disk.wrote},
	})
	if err == nil {
		n.log = log
		n.disk.recovered(log)
	}
	return log, err
}

// busy schedules the work that waits in the node.
func (n *node) busy() {
	n.expectApply()
	if !n.workDue && n.up {
		n.workDue = true
		n.push(n.w.about(n.w.plan.lag), event{kind: eventWork})
	}
}

func (n *node) push(after int64, e event) {
	e.node, e.boot = n, n.boot
	n.w.queue.push(n.w.now+after, e)
}

func (n *node) schedule(k eventKind) {
	every := tick
	if k == eventProbe {
		every = probe
	}
	n.push(n.clock.duration(every), event{kind: k})
}

// work runs one event loop. It returns false if none had anything to do.
func (n *node) work() bool {
	n.workDue = false
	h := n.host
	if h == nil {
		return false // it is opening
	}
	loops := h.Loops()
	first := n.w.random.IntN(loops)
	for i := range loops {
		if h.StepLoop((first + i) % loops) {
			n.inspect()
			n.busy()
			n.expectApply()
			n.expectJobs()
			return true
		}
	}
	return false
}

// expectApply schedules the application of committed entries.
func (n *node) expectApply() {
	if !n.applyDue && n.up {
		n.applyDue = true
		n.push(n.w.about(n.w.plan.applyLag), event{kind: eventApply})
	}
}

// apply lets one member apply entries. It returns false if none had any.
func (n *node) apply() bool {
	n.applyDue = false
	// Loads have workers of their own. While elections are timed, they must not wait for a member that applies slowly.
	timed := n.w.degraded || n.w.electing
	if n.host == nil || !(timed && n.host.StepLoad()) && !n.host.StepApply() {
		return false
	}
	n.busy()
	n.expectApply()
	n.expectJobs()
	return true
}

// expectJobs schedules the saving and installation of snapshots. It takes longer, so that
// much happens meanwhile.
func (n *node) expectJobs() {
	if !n.jobsDue && n.up {
		n.jobsDue = true
		n.push(n.w.about(4*n.w.plan.sync), event{kind: eventJobs})
	}
}

// jobs runs one snapshot job. It returns false if there is none.
func (n *node) jobs() bool {
	n.jobsDue = false
	if n.host == nil || !n.host.StepSnapshots() {
		return false
	}
	n.busy()
	n.expectJobs()
	return true
}

// diskWaits is called when the log has something to do.
func (n *node) diskWaits() {
	w := n.w
	at := w.now + w.about(w.plan.sync)
	if n.diskDue == 0 || n.diskDue > at {
		n.diskDue = at
		n.push(at-w.now, event{kind: eventDisk})
	}
}

// turnDisk lets the log write, sync and report. It returns false if there was nothing to
// do.
func (n *node) turnDisk() bool {
	if n.diskDue == 0 || n.diskDue > n.w.now {
		return false
	}
	n.diskDue = 0
	if n.inTurn {
		return false // it continues when the disk has answered
	}
	if n.disk.slow() {
		n.inTurn = true
		n.process.Go(func() {
			n.log.Turn()
			n.inTurn = false
			n.logNext()
			n.busy()
		})
		return true
	}
	did, _ := n.log.Turn() // the engine gets errors with the completions
	n.logNext()
	n.busy()
	return did || n.disk.dying
}

// logNext schedules what the log wants to do by itself.
func (n *node) logNext() {
	if n.disk.dying {
		return
	}
	at, ok := n.log.Due()
	if !ok {
		return
	}
	wait := max(0, at-n.process.Monotonic())
	due := n.w.now + n.clock.duration(time.Duration(wait))
	if wait == 0 {
		due += n.w.about(n.w.plan.sync)
	}
	if n.diskDue == 0 || n.diskDue > due {
		n.diskDue = due
		n.push(due-n.w.now, event{kind: eventDisk})
	}
}

// afterStep runs work that waited for the last event, and ends the process if the event
// ended it.
func (n *node) afterStep() {
	if n.up && !n.disk.dying {
		n.process.poll()
		n.checkSuccession()
	}
	if n.up && n.disk.dying {
		n.crash()
	}
}

// crash ends the node's process immediately.
func (n *node) crash() {
	w := n.w
	n.up = false
	n.process.end()
	n.disk.store.Store = store.CopyMemory(n.disk.store.Store) // without what the process set up in it
	n.disk.crash()
	n.leave()
	if n.host != nil {
		members := n.host.Reports.MemberCounts()
		w.result.Counts["loads"] += members.Loads
		w.result.Counts["followers caught up by sleeping leaders"] += members.CaughtUp
		w.result.Counts["leaderships kept across restarts"] += members.LedOn
	}
	n.host, n.log = nil, nil
	if w.fleet != nil {
		w.fleet.crashed(n)
	}
	w.trace.add(uint64(n.id))
	w.logf("node %d falls", n.id)
	w.result.Counts["crash"]++
	if !n.gone && !n.restarting {
		n.restarting = true
		w.after(time.Duration(w.about(min(w.plan.pace, 500*time.Millisecond))), func() { n.restarting = false; n.start() })
	}
}

// leave records the configurations that the process used. They may be on their way to the
// disk, and come back when the node restarts.
func (n *node) leave() {
	clear(n.left)
	for _, g := range n.w.groups {
		if n.host == nil {
			continue
		}
		if core := n.host.Core(g.id); core != nil {
			n.left[g.id] = core.Configuration()
		}
	}
}

// broken is called by the engine when the log has failed. The process must end.
func (n *node) broken(err error) {
	n.w.logf("the log of node %d has failed: %v", n.id, err)
	n.disk.dying = true
}

// cannotStart handles a node that refuses to start.
func (n *node) cannotStart(err error) {
	w := n.w
	if !n.disk.excuses(err) {
		w.violate(Starts, "node %d cannot start: %v", n.id, err)
	}
	n.disk.dying = true
	if n.disk.damaged {
		n.lose()
		return
	}
	n.crash()
}

// lose destroys the node's disk. Another node takes its place.
func (n *node) lose() {
	w := n.w
	n.gone, n.lostAt = true, w.now
	if n.up {
		n.disk.dying = true
		n.crash()
	}
	n.disk.forget()
	w.result.Counts["wipe"]++
	place := n.place
	fresh := w.newNode(place)
	w.after(time.Duration(w.about(w.plan.pace)), fresh.start)
	if w.fleet != nil {
		return // the fleet notices by itself
	}
	w.after(time.Duration(w.about(w.plan.pace)), func() {
		for _, g := range w.groups {
			if !g.removed {
				g.replaceLost()
			}
		}
	})
}
