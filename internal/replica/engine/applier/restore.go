package applier

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Restore has the apply worker load the newest snapshot, or a new machine.
func (a *Applier) Restore() { a.enqueue(task{restore: func() error { return a.restore(nil, true) }}) }

// Load restores a member that nobody else knows yet, on the caller's goroutine, and applies its log up to last. It leaves out the log of an
// object if onlyMachines is true. small, which may be nil, is the snapshot with which Begin was called.
func (a *Applier) Load(owner watchdog.Owner, small *durable.SmallSnapshot, last uint64, onlyMachines bool) error {
	return a.load(owner, func() error { return a.restore(small, true) }, last, onlyMachines)
}

func (a *Applier) load(owner watchdog.Owner, restore func() error, last uint64, onlyMachines bool) (err error) {
	a.node.Calls.Run(a.spec.Group, a.spec.Name, owner, func(slot *watchdog.Slot) {
		a.guard.slot = slot
		err = a.applyTasks([]task{{restore: restore}})
		if err == nil && !(onlyMachines && a.state.IsObject()) {
			err = a.replay(last)
		}
		a.guard.slot = nil
	})
	return err
}

// LoadCopy is Load for an applier that only answers queries, while the member itself may be loaded too. It fails if the
// rows are on disk, since they belong to the member.
func (a *Applier) LoadCopy(small *durable.SmallSnapshot, last uint64) error {
	return a.load(OnStuck(nil), func() error { return a.restore(small, false) }, last, false)
}

// LoadBare is LoadCopy for the queries that a bare state can answer, see rsm.State.AppendBare.
func (a *Applier) LoadBare(bare []byte) error {
	return a.load(OnStuck(nil), func() error {
		a.guard.slot.Set(watchdog.Restore, nil, 0)
		a.state.RestoreBare(bare)
		a.publishSettings(&a.state)
		return nil
	}, 0, false)
}

// replay applies the log behind the snapshot again, up to an index that was applied before the member was unloaded.
func (a *Applier) replay(last uint64) error {
	for a.state.Index < last {
		entries, err := a.disk.Entries(a.state.Index+1, last+1, 256<<10)
		if err != nil {
			return err
		}
		tasks := make([]task, len(entries))
		for i, e := range entries {
			next := entries[min(i+1, len(entries)-1)]
			tasks[i] = task{entry: e, followed: next.Index > e.Index && next.Kind == consensus.EntryCommand}
		}
		if err := a.applyTasks(tasks); err != nil {
			return err
		}
	}
	return nil
}

// restore loads the member's newest snapshot. Before the first one, the machine is new. It runs while machineMu is held.
func (a *Applier) restore(small *durable.SmallSnapshot, ownsRows bool) (err error) {
	loading := small != nil // then Begin has had the same snapshot, and the caller of Load adopts the settings
	s, found := store.Snapshot{}, true
	if loading {
		s = small.Snapshot
		a.guard.slot.Set(watchdog.Restore, nil, 0)
		var open rows.Opener
		if ownsRows {
			open = a.node.Disk.Rows.Opener(a.spec.Key(), s, false)
		}
		if err := a.state.RestoreStored(&small.Body, s.Index, open); err != nil {
			return fmt.Errorf("snapshot at %d: %w", s.Index, err)
		}
	} else {
		s, found, err = a.Snapshots.readSnapshot(&a.state, a.guard.slot, a.node.Workers)
	}
	if err != nil || !a.state.Ready() { // then the state comes later, see WriteFirstState
		return err
	}
	a.noteRestore()
	if found {
		if !loading {
			if a.membership, err = consensus.DecodeConfiguration(s.Config); err != nil {
				return fmt.Errorf("snapshot at %d: %w", s.Index, err)
			}
		}
		a.memberIndex, a.term, a.restored = s.ConfigIndex, s.Term, s.Index
		a.Snapshots.logBytes.Store(0)
		a.Snapshots.savedAt.Store(s.Index)
		a.reportUnknownFields()
		a.Snapshots.snapshotSize.Store(s.Size)
		a.Snapshots.keptBytes.Store(0)
		a.Leadership.effects.Replace(a.state.Effects.Clone())
	}
	a.removeAfter.Store(int64(a.state.Build.RemoveAfter()))
	a.publishSettings(&a.state)
	a.reconfigured.Store(false)
	a.publish(&a.state)
	a.Snapshots.measure.savedDroppable.Store(a.droppable.Load())
	a.beginCommands()
	a.Snapshots.measure.calls = 0
	a.Snapshots.measureState()
	if (found || a.disk.ChangedLease() != nil) && !loading {
		a.events.SettingsChanged()
	}
	return nil
}

// readSnapshot gives a state the member's newest snapshot, or else the machine of a new group. The caller runs on a worker of pool, if that
// is not nil.
func (sn *Snapshots) readSnapshot(state *rsm.State, slot *watchdog.Slot, pool *workers.Pool) (s store.Snapshot, found bool, err error) {
	s, body, err := sn.a.node.Disk.Store.OpenSnapshot(sn.a.spec.Key())
	if errors.Is(err, store.ErrNotFound) && sn.a.spec.Loaded && state.Index == 0 {
		return s, false, nil
	}
	if errors.Is(err, store.ErrNotFound) && state.Index == 1 {
		slot.Set(watchdog.Restore, nil, 0)
		state.Begin()
		return s, false, nil
	}
	if err != nil {
		return s, false, fmt.Errorf("open the snapshot: %w", err)
	}
	defer body.Close()
	defer func() {
		if p := recover(); p != nil { // a machine may panic on bytes that it did not write
			if err = durable.ExplainByDamage(nil, body); err == nil {
				panic(p)
			}
		} else if err != nil {
			err = durable.ExplainByDamage(err, body)
		}
	}()
	if s.Size > durable.LongSnapshot && pool != nil {
		defer pool.StandIn()()
	}
	in := &snapshotReader{Reader: bufio.NewReaderSize(body, int(min(s.Size, 64<<10))), left: s.Size, slot: slot}
	if err := state.RestoreStored(in, s.Index, sn.a.node.Disk.Rows.Opener(sn.a.spec.Key(), s, state != &sn.a.state)); errors.Is(err, rowstore.ErrReplaced) {
		return sn.readSnapshot(state, slot, nil)
	} else if err != nil {
		return s, false, fmt.Errorf("snapshot at %d: %w", s.Index, err)
	}
	return s, true, nil
}

// snapshotReader knows how many bytes are left, so that a machine can allocate its memory at once.
type snapshotReader struct {
	io.Reader
	left int64
	slot *watchdog.Slot // a machine that reads on is not stuck
}

func (r *snapshotReader) Len() int { return int(r.left) }

func (r *snapshotReader) Read(b []byte) (int, error) {
	r.slot.Wait()
	n, err := r.Reader.Read(b)
	r.slot.Set(watchdog.Restore, nil, 0)
	r.left -= int64(n)
	return n, err
}

// stateMeasure is what measureState has found.
type stateMeasure struct {
	bytes atomic.Int64 // 0 if only the program knows
	log   int64        // Snapshots.logBytes at that time
	rows  atomic.Int64 // the part of bytes that rows take
	calls uint32

	savedDroppable atomic.Int32 // rsm.State.DroppableBytes of the last snapshot
}

// isDue reports whether the member is new, has its turn, or has logged much since the last measure.
func (m *stateMeasure) isDue(log int64) bool {
	return m.calls <= 4 || m.calls%64 == 0 || log-m.log > max(m.bytes.Load()/8, 16<<10)
}

// measureState finds out how much memory the state needs: often while the member is new, and then now and then. It runs on the apply worker.
func (sn *Snapshots) measureState() {
	log := sn.logBytes.Load()
	sn.measure.calls++
	hasRows := sn.a.state.Build.Schema() != nil || sn.a.state.Object.RowsOnDisk() != nil
	if !hasRows && !sn.measure.isDue(log) {
		return
	}
	sample := 8
	if sn.a.node.Manual {
		sample = 1 << 20 // a sample of a map is random
	}
	sn.measure.log = log
	top, frozen := sn.a.state.Object.BufferedRows()
	sn.measure.rows.Store(top + frozen)
	if bytes := sn.a.state.Footprint(sample); sn.a.state.Build.Schema() != nil { // deleted rows must count at once
		sn.measure.bytes.Store(bytes + 1 + min(sn.snapshotSize.Load(), durable.LongSnapshot))
	} else if bytes > 0 {
		sn.measure.bytes.Store(max(bytes, sn.snapshotSize.Load())) // that has the sessions too
	}
}
