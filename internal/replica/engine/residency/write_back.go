package residency

import (
	"sync/atomic"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A small snapshot costs the store several pages, unless its neighbors are written in the same transaction. So a member that leaves the memory early does not
// wait for its snapshot. Only the bytes stay, and are written later, usually within a minute, in the order of the groups.
//
// Nothing relies on such a snapshot before it is durable: the member's former snapshot and its log have the same. A load or a start reads these.

const (
	// Only snapshots of at most MaxDeferredBytes share pages.
	MaxDeferredBytes = 4 << 10
	// deferredOverhead is about how much memory one needs beside its body, with the index of its log.
	deferredOverhead = 1 << 10
	// With each heartbeat, one of writeBackShare is written, and at least leastWriteBack.
	writeBackShare = 64
	leastWriteBack = 64
	// maxDeferred limits how many wait. A start after a crash must load their members.
	maxDeferred = 32 << 10
)

// Deferred is the last snapshot of an unloaded member, before the store has it.
type Deferred struct {
	Key     store.Key
	Writer  store.SnapshotWriter
	Header  store.Snapshot
	writing bool // the store is at it
}

type deferredEntry struct {
	group ident.GroupID
	*Deferred
}

// writeBack has the deferred snapshots of a node. Table.mu guards the first three fields.
type writeBack struct {
	waiting any           // see waitingIn
	next    ident.GroupID // where the next batch begins
	writing int           // how many of waiting are
	bytes   atomic.Int64  // of memory

}

func newWriteBackTree() *btree.BTreeG[deferredEntry] {
	return btree.NewG(16, func(a, b deferredEntry) bool { return a.group < b.group })
}

// waitingIn returns the tree of the snapshots that wait. If a field or a method named its type, every package that can
// reach a Table would compile the B-tree again.
func waitingIn(w *writeBack) *btree.BTreeG[deferredEntry] {
	return w.waiting.(*btree.BTreeG[deferredEntry])
}

func (w *writeBack) add(d *Deferred) {
	waitingIn(w).ReplaceOrInsert(deferredEntry{d.Key.Group, d})
	w.bytes.Add(deferredOverhead + d.Header.Size)
}

func (w *writeBack) remove(d *Deferred) {
	waitingIn(w).Delete(deferredEntry{group: d.Key.Group})
	w.bytes.Add(-deferredOverhead - d.Header.Size)
}

// cancel discards the snapshot of a member that is about to be loaded. It returns false if that is being written. Then the load must wait, see WroteBack.
func (w *writeBack) cancel(g ident.GroupID) bool {
	d, found := waitingIn(w).Get(deferredEntry{group: g})
	if found && !d.writing {
		w.remove(d.Deferred)
		d.Writer.Abort()
	}
	return !found || !d.writing
}

// take returns the next ones to write. After the last group it begins with the first one.
func (w *writeBack) take(count int) (batch []*Deferred) {
	from := deferredEntry{group: w.next}
	visit := func(d deferredEntry) bool {
		if len(batch) < count && !d.writing {
			d.writing, w.next, batch = true, d.group+1, append(batch, d.Deferred)
		}
		return len(batch) < count
	}
	waitingIn(w).AscendGreaterOrEqual(from, visit)
	waitingIn(w).AscendLessThan(from, visit)
	w.writing += len(batch)
	return batch
}

// mostDeferred returns how many snapshots may wait.
func (b *Memory) mostDeferred() int {
	return int(min(max(b.capacity()/2, leastWriteBack), maxDeferred))
}

// MayDefer reports whether another snapshot may wait.
func (t *Table) MayDefer(b *Memory) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return waitingIn(&t.writeBack).Len() < b.mostDeferred()
}

// HasDeferred reports whether the snapshot of a group waits.
func (v View) HasDeferred(g ident.GroupID) bool {
	return waitingIn(&v.t.writeBack).Has(deferredEntry{group: g})
}

// DeferredBytes returns how much memory they need. It takes no lock.
func (t *Table) DeferredBytes() int64 { return t.writeBack.bytes.Load() }

// TakeSome returns the snapshots to write with a heartbeat, unless the store still has the last ones. Call WroteBack for each.
func (t *Table) TakeSome(b *Memory) []*Deferred {
	t.mu.Lock()
	defer t.mu.Unlock()
	if w := &t.writeBack; w.writing == 0 && !t.closed() {
		return w.take(max(leastWriteBack, waitingIn(w).Len()/writeBackShare, waitingIn(w).Len()-b.mostDeferred()*3/4))
	}
	return nil
}

// TakeOne is like TakeSome for the snapshot of a group. If that waits, it passes it to write while the table is locked.
func (t *Table) TakeOne(g ident.GroupID, write func(*Deferred)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d, found := waitingIn(&t.writeBack).Get(deferredEntry{group: g}); found && !d.writing && !t.closed() {
		d.writing = true
		t.writeBack.writing++
		write(d.Deferred)
	}
}

// TakeAll returns the snapshots that a closed node has left.
func (t *Table) TakeAll() []*Deferred {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.writeBack.take(waitingIn(&t.writeBack).Len())
}

// WroteBack says whether a snapshot is durable, and whether the log is deleted. Unless it returns nil, the caller begins the load that has waited.
func (t *Table) WroteBack(d *Deferred, saved, unlogged bool) *Unloaded {
	t.mu.Lock()
	defer t.mu.Unlock()
	g := d.Key.Group
	t.writeBack.remove(d)
	t.writeBack.writing--
	if row := t.unloaded.row(g); saved {
		row.Size = d.Header.Size
		t.unloaded.change(row, func(c *Common) { c.Unlogged = unlogged })
	} else if row != nil {
		t.unloaded.change(row, func(c *Common) { c.Follows = false }) // the disk lacks its idle mark
	}
	if t.loading[g] == nil {
		return nil
	}
	return t.unloaded.get(g)
}
