package engine

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/effects"
	"github.com/raftfleet/raftfleet/internal/exec"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/running"
	"github.com/raftfleet/raftfleet/internal/typed"
	"github.com/raftfleet/raftfleet/internal/watch"
)

// applyState is the half of a member that applies committed entries. The event loop fills the queue, and one apply
// worker at a time empties it. Unless a comment says otherwise, only that worker uses a field.
type applyState struct {
	mu        sync.Mutex // guards the queue
	queue     []applyTask
	spare     []applyTask  // the other half of the double buffer
	inline    [2]applyTask // where both begin, see member.inline
	scheduled bool
	stopped   bool
	run       func() (again bool) // the member's applySome, bound once

	machineMu   sync.RWMutex // held for writing while commands are applied, for reading by queries
	readers     atomic.Int32 // goroutines that wait to read
	state       rsm.State    // changed while machineMu is held
	term        uint64       // of the last applied entry
	restored    uint64       // index of the snapshot that the machine was last restored from
	membership  consensus.Configuration
	memberIndex uint64     // index of the entry with that membership
	task        *applyTask // whose entry is being applied
	effects     effects.Table
	guard       guard

	// See stuck.go.
	stuck, stuckSaving atomic.Pointer[running.Call] // on the apply worker, and on a snapshot worker
	slowQueries        slowCount

	largeResults atomic.Pointer[largeResults] // nil in most groups

	// What the event loop and callers need to know of the state, see publish.
	nextTimer       atomic.Int64 // when the first timer is due, 0 if there is none
	timerCount      atomic.Int64
	timerOperations atomic.Pointer[timerOperations]
	removeAfter     atomic.Int64 // see unused.go
	config          atomic.Pointer[group.Config]
	reconfigured    atomic.Bool // since the state was restored
	rules           atomic.Uint32
	time            atomic.Int64
	sealed          atomic.Uint64
	kind            atomic.Pointer[groupKind]   // nil until there is a state
	drift           atomic.Pointer[typed.Drift] // as it was reported last
	ledger          atomic.Pointer[ledgerInfo]  // nil in most groups

	switching  atomic.Bool // the leader's rsm.ItemBuild is not applied or refused yet
	comparable atomic.Bool // the machine can be compared with others, see checksum.go
	commands   commandsRun

	lastRun         uint64        // index of the last entry in which a command of a state machine ran
	savedAt         atomic.Uint64 // index of the newest snapshot that this member has taken or restored
	logBytes        atomic.Int64  // log applied since the last snapshot
	snapshotAt      int64         // monotonic time at which the last snapshot began
	snapshotSize    atomic.Int64  // of the last one
	snapshotAgain   atomic.Int64  // monotonic time before which no snapshot is taken, because the last one failed
	snapshotting    atomic.Bool
	snapshotRefused atomic.Bool   // because of snapshotting
	wanted          []func(error) // callers of OpenState that wait for a snapshot
	shrink          atomic.Bool   // take a snapshot soon, to shrink the log
	awaited         []awaited
	leading         bool // as the hooks were told

	watched atomic.Pointer[watch.Table]   // nil until a query is watched
	former  atomic.Pointer[[]*formerLife] // nil until the group has lingered
}

// init starts at a snapshot, or at the beginning of the group.
func (a *applyState) init(id rsm.Identity, c group.Config, at consensus.SnapshotMeta, now int64) {
	a.state.Init(id, c, at.Index, now)
	a.term, a.membership, a.memberIndex = at.Term, at.Config.Clone(), at.ConfigIndex
	a.publishSettings()
}

// identity returns whose state the member has.
func (m *member) identity() rsm.Identity {
	return rsm.Identity{Group: m.spec.Group, Name: m.spec.Name, Type: m.typ, Guard: &m.applyState.guard, KnownRules: m.host.rules, InFleet: m.host.onErrands != nil}
}

// applyTask is an entry to apply, or work that must happen between two entries.
type applyTask struct {
	entry   consensus.Entry
	waiters []func([]byte, error)
	timed   timelines       // those of the commands whose callers want to know
	runs    map[int]rsm.Run // see rsm.Evaluation; only the leader that proposed the entry has them
	restore bool            // load the newest snapshot, or a new machine
	do      func()          // called by the apply worker
	dropped func()          // called if the member ended before do, or just after it
}

// applyChunk is how many entries of one group are applied before other groups get their turn.
const applyChunk = 256

// enqueueCommitted gives entries to the apply workers, together with the calls that wait for them. The workers hear of all members at once, see flush.
func (m *member) enqueueCommitted(entries []consensus.Entry) {
	if len(entries) == 0 {
		return
	}
	m.handedOver = entries[len(entries)-1].Index
	a := &m.applyState
	a.mu.Lock()
	for i := range entries {
		t := applyTask{entry: entries[i]}
		if m.inflight.len() > 0 {
			p := m.inflight.take(t.entry.Index, t.entry.Term, ErrLeadershipLost)
			t.waiters, t.timed, t.runs = p.waiters, p.timelines, p.runs
			for _, timeline := range t.timed {
				timeline.Committed = m.host.exec.Now()
			}
		}
		a.queue = append(a.queue, t)
	}
	if !a.scheduled {
		a.scheduled, m.loop.applies = true, append(m.loop.applies, a.run)
	}
	a.mu.Unlock()
}

// enqueueTask makes the apply worker run a task after all entries that were committed before.
func (m *member) enqueueTask(t applyTask) {
	a := &m.applyState
	a.mu.Lock()
	if a.stopped {
		a.mu.Unlock()
		if t.dropped != nil {
			t.dropped()
		}
		return
	}
	a.queue = append(a.queue, t)
	m.scheduleLocked()
}

func (m *member) scheduleLocked() {
	a := &m.applyState
	schedule := !a.scheduled
	a.scheduled = true
	a.mu.Unlock()
	if schedule {
		m.host.applyWorkers.Push(a.run)
	}
}

// stopApplying makes the apply worker drop the queue and everything that is added later.
func (m *member) stopApplying() {
	a := &m.applyState
	a.mu.Lock()
	a.stopped = true
	a.queue = append(a.queue, applyTask{do: func() {}}) // so that the worker runs once more and drops the queue
	m.scheduleLocked()
}

// drop answers the callers that wait for tasks or for later indexes, which this member will not reach. It runs on the
// apply worker.
func (m *member) drop(tasks []applyTask) {
	a := &m.applyState
	for _, w := range a.awaited {
		w.done(m.endedError())
	}
	for _, done := range a.wanted {
		done(m.endedError())
	}
	a.awaited, a.wanted = nil, nil
	for i := range tasks {
		for _, done := range tasks[i].waiters {
			if done != nil {
				done(nil, fmt.Errorf("group %q: %w: %w", m.spec.Name, ErrLeadershipLost, ErrStopped))
			}
		}
		if dropped := tasks[i].dropped; dropped != nil {
			dropped()
		}
	}
}

// releaseBuffers frees the memory of an empty queue.
func (a *applyState) releaseBuffers() {
	a.mu.Lock()
	if !a.scheduled {
		a.inline = [2]applyTask{}
		a.queue, a.spare = a.inline[:0:1], a.inline[1:1]
	}
	a.mu.Unlock()
}

// applySome applies what is in the queue. It returns true if more was added meanwhile.
func (m *member) applySome() (again bool) {
	a := &m.applyState
	a.mu.Lock()
	tasks := a.queue
	a.queue, a.spare = a.spare[:0], nil
	stopped := a.stopped
	if len(tasks) == 0 {
		a.scheduled = false
		a.spare = tasks
		a.mu.Unlock()
		return false
	}
	a.mu.Unlock()

	if stopped {
		m.drop(tasks)
	} else {
		m.host.calls.Run(m.spec.Group, m.spec.Name, (*applyOwner)(m), func(slot *running.Slot) {
			a.guard.slot = slot
			m.applyChunks(tasks)
			a.guard.slot = nil
		})
	}
	clear(tasks)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.spare = tasks[:0]
	a.scheduled = len(a.queue) > 0
	return a.scheduled
}

func (m *member) applyChunks(tasks []applyTask) {
	a := &m.applyState
	for from := 0; from < len(tasks); from += applyChunk {
		chunk := tasks[from:min(from+applyChunk, len(tasks))]
		index, leading := a.state.Index, a.leading
		if err := m.applyTasks(chunk); err != nil {
			m.drop(tasks[from:]) // other members may apply them
			m.stopApplying()
			m.loop.call(func() { m.fail(err) })
			return
		}
		m.applyState.watched.Load().Applied()
		if a.state.Index != index || a.leading != leading {
			m.tellErrands()
		}
		m.loop.applied(m, a.state.Index)
		a.answerAwaited()
		m.snapshotWhenDue()
	}
}

// applyTasks applies tasks while it holds the machine's lock. If it returns an error, the member has failed. A panic of
// the machine becomes an error.
func (m *member) applyTasks(tasks []applyTask) (err error) {
	a := &m.applyState
	defer func() {
		if p := recover(); p != nil {
			halted := a.guard.panicked(p)
			m.host.log.Error("a machine panicked", "group", m.spec.Name, "index", a.state.Index+1, "panic", p, "stack", halted.Stack)
			if err = halted; a.task != nil {
				for i, done := range a.task.waiters {
					if a.task.waiters[i] = nil; done != nil {
						done(nil, fmt.Errorf("group %q: %w: %w", m.spec.Name, ErrEntryPanicked, err))
					}
				}
			}
		}
	}()
	a.guard.slot.Wait()
	defer a.guard.slot.Wait()
	a.machineMu.Lock()
	defer a.machineMu.Unlock()
	complete := false
	defer func() {
		if !complete {
			a.state.Drop() // no query may see a command that is half applied
		}
	}()
	for i := range tasks {
		t := &tasks[i]
		switch {
		case t.do != nil:
			t.do()
		case t.restore:
			if err := m.restore(); err != nil {
				return err
			}
		default:
			if err := m.applyEntry(t); err != nil {
				return a.guard.explain(err)
			}
		}
	}
	complete = true
	return nil
}

// awaited is a caller that waits until an index is applied here.
type awaited struct {
	index uint64
	done  func(error)
}

// maxAwaited is how many callers may wait for indexes of one member.
const maxAwaited = 4096

func (m *member) awaitApplied(ctx context.Context, index uint64) error {
	if err := m.busy(); err != nil {
		return err
	}
	_, err := await(ctx, m.host.exec, func(answer func(uint64, error)) {
		done := func(err error) { answer(index, err) }
		m.enqueueTask(applyTask{do: func() {
			a := &m.applyState
			switch failed := m.info.Load().Failed; {
			case index <= a.state.Index:
				done(nil)
			case failed != nil:
				done(failed)
			case len(a.awaited) >= maxAwaited:
				done(group.ErrOverloaded)
			default:
				a.awaited = append(a.awaited, awaited{index, done})
			}
		}, dropped: func() { done(m.endedError()) }})
	})
	return err
}

func (a *applyState) answerAwaited() {
	if len(a.awaited) == 0 {
		return
	}
	kept := a.awaited[:0]
	for _, w := range a.awaited {
		if w.index <= a.state.Index {
			w.done(nil)
		} else {
			kept = append(kept, w)
		}
	}
	clear(a.awaited[len(kept):])
	a.awaited = kept
}

// await calls start, and waits until done is called with the answer. Only the first call of done counts.
func await[T any](ctx context.Context, x exec.Exec, start func(done func(T, error))) (T, error) {
	type answer struct {
		value T
		err   error
	}
	c := make(chan answer, 1)
	start(func(value T, err error) {
		select {
		case c <- answer{value, err}:
		default:
		}
	})
	a, err := exec.Await(ctx, x, c)
	if err != nil {
		return a.value, err
	}
	return a.value, a.err
}

// betweenEntries runs f on the apply worker after the entries that were committed before, and returns its answer.
func betweenEntries[T any](ctx context.Context, m *member, f func() (T, error)) (T, error) {
	return await(ctx, m.host.exec, func(done func(T, error)) {
		m.enqueueTask(applyTask{
			do: func() { done(f()) },
			dropped: func() {
				var none T
				done(none, m.endedError())
			},
		})
	})
}
