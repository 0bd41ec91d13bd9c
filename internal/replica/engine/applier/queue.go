package applier

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
)

// task is an entry to apply, or work that must happen between two entries.
type task struct {
	entry           consensus.Entry
	*inflight.Batch               // nil unless this member has proposed the entry
	leads           bool          // this member was the leader when it learned that the entry is committed
	followed        bool          // a load replays further commands before anybody sees the state
	restore         func() error  // loads the newest snapshot, or a new machine
	do              func(*Worker) // called by the apply worker
	dropped         func()        // called instead of do if the member ends first, and after a panic of do
}

// applyChunk is how many entries of one group are applied before other groups get their turn.
const applyChunk = 256

// Commit adds entries to the queue, together with the calls that wait for them. Unless it returns nil, the caller must push the result to Node.Workers.
// So they can hear of many members at once. leads says that this member is the leader.
//
// more says that a follower has further entries, which will be committed soon. If nobody waits for the present ones, they may then stay in the
// queue until the next Commit or Resume. To apply several entries at once saves most of the cost of each.
func (a *Applier) Commit(entries []consensus.Entry, proposed *inflight.Queue, leads, more bool) (run func()) {
	a.mu.Lock()
	for i := range entries {
		t := task{entry: entries[i], leads: leads}
		if proposed.Len() > 0 {
			t.Batch = proposed.Take(t.entry.Index, t.entry.Term, ErrLeadershipLost)
		}
		if t.Batch != nil {
			t.Committed = a.node.now()
		}
		a.queue, more = append(a.queue, t), more && t.Batch == nil && len(t.entry.Data) <= maxPutOffBytes
	}
	if !a.scheduled && !(more && len(a.queue) < maxPutOff && a.isUnobserved()) {
		a.scheduled, run = true, a.run
	}
	a.mu.Unlock()
	return run
}

// A follower puts off fewer than maxPutOff entries, of at most maxPutOffBytes each.
const maxPutOff, maxPutOffBytes = 16, 128 << 10

// isUnobserved reports whether nothing waits for the entries of an object.
func (a *Applier) isUnobserved() bool {
	return a.hooks == nil && !a.isAwaited && atomics.Load(&a.Queries.watched) == nil && a.IsObject()
}

// Resume applies the entries that Commit has put off. The result is like that of Commit.
func (a *Applier) Resume() (run func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.scheduled || len(a.queue) == 0 {
		return nil
	}
	a.scheduled = true
	return a.run
}

// enqueue makes the apply worker run a task after all entries that were committed before.
func (a *Applier) enqueue(t task) {
	a.mu.Lock()
	if a.stopped {
		a.mu.Unlock()
		if t.dropped != nil {
			t.dropped()
		}
		return
	}
	a.queue = append(a.queue, t)
	a.scheduleLocked()
}

func (a *Applier) scheduleLocked() {
	schedule := !a.scheduled
	a.scheduled = true
	a.mu.Unlock()
	if schedule {
		a.node.Workers.Push(a.run)
	}
}

// Stop makes the apply worker drop the queue and everything that is added later.
func (a *Applier) Stop() {
	a.node.keyQueue.release(a)
	a.mu.Lock()
	a.stopped = true
	// The worker runs once more and drops the queue. Only then can no entry add to the changed keys.
	a.queue = append(a.queue, task{do: func(*Worker) {}, dropped: func() { a.node.ChangedKeys.Forget(a.spec.Group) }})
	a.scheduleLocked()
}

// drop answers the callers that wait for tasks or for later indexes, which this member will not reach. It runs on the
// apply worker.
func (a *Applier) drop(tasks []task) {
	for _, w := range a.awaited {
		w.done(a.Ended())
	}
	for _, done := range a.Snapshots.wanted {
		done(a.Ended())
	}
	a.awaited, a.Snapshots.wanted = nil, nil
	for i := range tasks {
		tasks[i].Fail(fmt.Errorf("group %q: %w: %w", a.spec.Name, ErrLeadershipLost, ErrStopped))
		if dropped := tasks[i].dropped; dropped != nil {
			dropped()
		}
	}
}

// Shrink frees the memory of an empty queue.
func (a *Applier) Shrink() {
	a.mu.Lock()
	if !a.scheduled && len(a.queue) == 0 {
		a.inline = [1]task{}
		a.queue, a.spare = a.inline[:0], nil
	}
	a.mu.Unlock()
}

// applySome applies what is in the queue. If more was added meanwhile, other groups go first.
func (a *Applier) applySome() {
	a.mu.Lock()
	tasks := a.queue
	a.queue, a.spare = a.spare[:0], nil
	stopped := a.stopped
	a.mu.Unlock()

	if stopped {
		a.drop(tasks)
	} else {
		a.node.Calls.Run(a.spec.Group, a.spec.Name, (*applyOwner)(a), func(slot *watchdog.Slot) {
			if a.guard.slot = slot; a.state.Object.RowsOnDisk() != nil && !a.node.Manual {
				a.node.Workers.Leave() // no other group waits for its reads
				defer a.node.Workers.Return()
			}
			a.applyChunks(tasks)
			a.guard.slot = nil
		})
	}
	clear(tasks)
	a.mu.Lock()
	a.isAwaited = len(a.awaited) > 0
	again := len(a.queue) > 0
	if a.spare, a.scheduled = tasks[:0], again; !again {
		a.queue, a.spare = a.spare, a.queue // so one call at a time needs only one half
	}
	a.mu.Unlock()
	if again {
		a.node.Workers.Push(a.run)
	}
}

// chunkLength returns how many tasks run before the next chance to take a snapshot. A small entry that derives its history can add 64 MiB of rows,
// so a replica that catches up must be able to move these to its disk before it applies the next such entry.
func chunkLength(tasks []task) int {
	tasks = tasks[:min(len(tasks), applyChunk)]
	for i := range tasks {
		if e := &tasks[i].entry; e.Kind == consensus.EntryCommand && logentry.Derives(e.Data) {
			return i + 1
		}
	}
	return len(tasks)
}

func (a *Applier) applyChunks(tasks []task) {
	for from, n := 0, 0; from < len(tasks); from += n {
		n = chunkLength(tasks[from:])
		chunk := tasks[from : from+n]
		index, leading := a.state.Index, a.leading
		if err := a.applyTasks(chunk); err != nil {
			a.drop(tasks[from:]) // other members may apply them
			a.Stop()
			a.events.Failed(err)
			return
		}
		atomics.Load(&a.Queries.watched).Applied()
		if a.state.Index != index || a.leading != leading {
			a.Leadership.tellErrands()
		}
		a.events.Applied(a.state.Index)
		a.answerAwaited()
		a.Snapshots.snapshotWhenDue()
	}
}

// applyTasks applies tasks while it holds the machine's lock. If it returns an error, the member has failed. A panic of
// the machine becomes an error.
func (a *Applier) applyTasks(tasks []task) (err error) {
	defer func() {
		if p := recover(); p != nil {
			halted := a.guard.panicked(p)
			a.node.Log.Error("a machine panicked", "group", a.spec.Name, "index", a.state.Index+1, "panic", p, "stack", halted.Stack)
			if err = halted; a.current != nil {
				a.current.Fail(fmt.Errorf("group %q: %w: %w", a.spec.Name, ErrEntryPanicked, err))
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
			t.do((*Worker)(a))
			t.dropped = nil // its caller has an answer, even if a later task fails
		case t.restore != nil:
			err = t.restore()
		default:
			err = a.guard.explain(a.applyEntry(t))
		}
		if err != nil {
			return err
		}
	}
	if err := a.state.Object.RowsErr(); err != nil && !rowsAreGone(err) {
		return err
	}
	complete = true
	return nil
}

// awaited is a caller that waits until an index is applied here.
type awaited struct {
	index uint64
	done  func(error)
}

// MaxAwaited is how many callers may wait for indexes of one member.
const MaxAwaited = 4096

// HasApplied reports whether the state that queries see includes an index. It does not wait, and returns false while a command runs.
func (a *Applier) HasApplied(index uint64) bool {
	if !a.machineMu.TryRLock() {
		return false
	}
	defer a.machineMu.RUnlock()
	return index > 0 && a.state.Ready() && index <= a.state.Index
}

// AwaitApplied returns once an index is applied.
func (a *Applier) AwaitApplied(ctx context.Context, index uint64) error {
	if err := a.Busy(); err != nil {
		return err
	}
	_, err := workers.Await(ctx, a.node.Exec, func(answer func(uint64, error)) {
		done := func(err error) { answer(index, err) }
		a.enqueue(task{do: func(*Worker) {
			switch failed := a.events.Failure(); {
			case index <= a.state.Index:
				done(nil)
			case failed != nil:
				done(failed)
			case len(a.awaited) >= MaxAwaited:
				done(group.ErrOverloaded)
			default:
				a.awaited = append(a.awaited, awaited{index, done})
			}
		}, dropped: func() { done(a.Ended()) }})
	})
	return err
}

func (a *Applier) answerAwaited() {
	if len(a.awaited) == 0 {
		return
	}
	a.awaited = slices.DeleteFunc(a.awaited, func(w awaited) bool {
		if w.index <= a.state.Index {
			w.done(nil)
		}
		return w.index <= a.state.Index
	})
}

// StopIdle gives up the machine and takes no more tasks. It returns false, and does nothing, if somebody uses the
// machine, or if a leader's effects do not all wait for at least some time. Otherwise they wait for as long as it
// returns, which is 0 if none runs here.
func (a *Applier) StopIdle(least time.Duration) (effectsWait time.Duration, ok bool) {
	if !a.machineMu.TryLock() {
		return 0, false
	}
	defer a.machineMu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.scheduled || len(a.queue)+len(a.awaited)+len(a.Snapshots.wanted) > 0 || a.Snapshots.snapshotting.Load() {
		return 0, false
	}
	if a.state.CutIsVolatile() || !a.Queries.Watched().IsIdle() {
		return 0, false
	}
	if ld := &a.Leadership; ld.effects.Runs() > 0 {
		if !a.state.IsObject() || a.state.Object.RowsOnDisk() != nil { // lags must not wait for the disk
			return 0, false
		}
		if effectsWait, ok = ld.effects.Suspend((*actor)(ld), least, a.lags()...); !ok {
			return 0, false
		}
	}
	a.unloaded.Store(true) // first, so that everybody learns why the machine is gone
	a.stopped = true
	a.state.Drop()
	a.node.keyQueue.release(a)
	return effectsWait, true
}

// lags returns the consumers that are behind.
func (a *Applier) lags() (lags []effects.Lag) {
	for _, t := range a.state.Tables() {
		for _, c := range t.Consumers {
			if c.Lag > 0 {
				lags = append(lags, effects.Lag{Consumer: c.Name, Items: c.Lag, Since: c.Since})
			}
		}
	}
	return lags
}

// Abandon answers the callers that wait for later indexes or for snapshots, because the member has failed.
func (a *Applier) Abandon() { a.Do(func(*Worker) { a.drop(nil) }) }
