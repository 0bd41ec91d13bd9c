package engine

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/engine/durable"
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/store"
	"github.com/raftfleet/raftfleet/internal/wal"
)

// A small snapshot costs the store several pages, unless its neighbors are written in the same transaction. So a member that leaves the memory early does not
// wait for its snapshot. Only the bytes stay, and are written later, usually within a minute, in the order of the groups.
//
// Nothing relies on such a snapshot before it is durable: the member's former snapshot and its log have the same. A load or a start reads these.

const (
	// Only snapshots of at most maxDeferredBytes share pages.
	maxDeferredBytes = 4 << 10
	// deferredOverhead is about how much memory one needs beside its body, with the index of its log.
	deferredOverhead = 1 << 10
	// With each heartbeat, one of writeBackShare is written, and at least leastWriteBack.
	writeBackShare = 64
	leastWriteBack = 64
	// maxDeferred limits how many wait. A start after a crash must load their members.
	maxDeferred = 32 << 10
)

// deferredSnapshot is the last snapshot of an unloaded member, before the store has it.
type deferredSnapshot struct {
	key     store.Key
	writer  store.SnapshotWriter
	header  store.Snapshot
	writing bool // the store is at it
}

func (d *deferredSnapshot) walKey() wal.Member {
	return wal.Member{Group: uint64(d.key.Group), ID: uint64(d.key.Member)}
}

type deferredEntry struct {
	group ident.GroupID
	*deferredSnapshot
}

// writeBack has the deferred snapshots of a node. Host.mu guards the first three fields.
type writeBack struct {
	waiting *btree.BTreeG[deferredEntry]
	next    ident.GroupID // where the next batch begins
	writing int           // how many of waiting are
	bytes   atomic.Int64  // of memory
	commits sync.WaitGroup
}

func newWriteBackTree() *btree.BTreeG[deferredEntry] {
	return btree.NewG(16, func(a, b deferredEntry) bool { return a.group < b.group })
}

func (w *writeBack) add(d *deferredSnapshot) {
	w.waiting.ReplaceOrInsert(deferredEntry{d.key.Group, d})
	w.bytes.Add(deferredOverhead + d.header.Size)
}

func (w *writeBack) remove(d *deferredSnapshot) {
	w.waiting.Delete(deferredEntry{group: d.key.Group})
	w.bytes.Add(-deferredOverhead - d.header.Size)
}

func (w *writeBack) has(g ident.GroupID) bool { return w.waiting.Has(deferredEntry{group: g}) }

// cancel discards the snapshot of a member that is about to be loaded. It returns false if that is being written. Then the load must wait, see wroteBack.
func (w *writeBack) cancel(g ident.GroupID) bool {
	d, found := w.waiting.Get(deferredEntry{group: g})
	if found && !d.writing {
		w.remove(d.deferredSnapshot)
		d.writer.Abort()
	}
	return !found || !d.writing
}

// take returns the next ones to write. After the last group it begins with the first one.
func (w *writeBack) take(count int) (batch []*deferredSnapshot) {
	from := deferredEntry{group: w.next}
	visit := func(d deferredEntry) bool {
		if len(batch) < count && !d.writing {
			d.writing, w.next, batch = true, d.group+1, append(batch, d.deferredSnapshot)
		}
		return len(batch) < count
	}
	w.waiting.AscendGreaterOrEqual(from, visit)
	w.waiting.AscendLessThan(from, visit)
	w.writing += len(batch)
	return batch
}

// mostDeferred returns how many snapshots may wait.
func (h *Host) mostDeferred() int { return int(min(max(h.capacity()/2, leastWriteBack), maxDeferred)) }

// leaveBefore unloads a member that waits for a snapshot which is written and not durable yet, and defers that snapshot. It returns false, and does nothing, if
// the member must stay. It runs on the event loop.
func (m *member) leaveBefore(s durable.Written, meta consensus.SnapshotMeta, voted durable.Vote) bool {
	if m.pace() != liveness.Leaving {
		return false
	}
	h := m.host
	saved, _ := m.core.SnapshotIndex()
	isLast := meta.Index == m.core.LastIndex() && voted == durable.VoteOf(m.core.HardState())
	replays := m.replaysQuickly() && meta.Index-saved <= longLog && s.LogBytes <= durable.LongSnapshot && !m.disk.Damaged() && !m.applier.Reconfigured()
	h.mu.RLock()
	room := h.writeBack.waiting.Len() < h.mostDeferred()
	h.mu.RUnlock()
	if !isLast || !replays || !room || m.used.Load() || !m.idle() {
		return false
	}
	rested, ok := m.core.Rest()
	if !ok || !m.applier.StopIdle(true) {
		return false
	}
	m.loop.leave(m, rested, &deferredSnapshot{key: m.key(), writer: s.Writer, header: s.Header(meta, voted)})
	return true
}

// writeBackSome has a snapshot worker write the next deferred snapshots, unless the store still has the last ones. It runs with each heartbeat.
func (h *Host) writeBackSome() {
	if h.writeBack.bytes.Load() == 0 {
		return
	}
	h.snapshotWorkers.Push(func() bool {
		var batch []*deferredSnapshot
		h.mu.Lock()
		if w := &h.writeBack; w.writing == 0 && !h.closed {
			batch = w.take(max(leastWriteBack, w.waiting.Len()/writeBackShare, w.waiting.Len()-h.mostDeferred()*3/4))
		}
		h.mu.Unlock()
		h.writeBackAll(batch)
		return false
	})
}

// writeBackNow has the deferred snapshot of a group written before the member is loaded, if there is one.
func (h *Host) writeBackNow(g ident.GroupID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if d, found := h.writeBack.waiting.Get(deferredEntry{group: g}); found && !d.writing && !h.closed {
		d.writing = true
		h.writeBack.writing++
		h.loadWorkers.Push(func() bool { h.writeBackAll([]*deferredSnapshot{d.deferredSnapshot}); return false })
	}
}

func (h *Host) writeBackAll(batch []*deferredSnapshot) {
	for i, d := range batch {
		d.header.Patient = i < len(batch)-1 // loads may wait
		h.commitDeferred(d, func(err error) { h.loopOf(d.key.Group).call(func() { h.wroteBack(d, err) }) })
	}
}

// commitDeferred makes a snapshot durable. done must not block. Close waits for it.
func (h *Host) commitDeferred(d *deferredSnapshot, done func(error)) {
	h.writeBack.commits.Add(1)
	ended := func(err error) {
		defer h.writeBack.commits.Done()
		if err != nil {
			d.writer.Abort()
		}
		done(err)
	}
	if w, queues := d.writer.(store.QueuingWriter); queues && !h.manual {
		w.CommitThen(d.header, ended)
	} else {
		ended(d.writer.Commit(d.header))
	}
}

// saveDeferred writes all deferred snapshots of a host whose event loops have ended, and deletes the logs that they replace.
func (s *lastSnapshots) saveDeferred() {
	h := s.host
	h.mu.Lock()
	all := h.writeBack.take(h.writeBack.waiting.Len())
	h.mu.Unlock()
	saved := make([]atomic.Bool, len(all))
	for i, d := range all {
		if s.begin(cap(s.done)) {
			h.commitDeferred(d, func(err error) {
				saved[i].Store(err == nil)
				s.done <- err
			})
		}
	}
	if s.wait(0); len(all) == 0 || s.ended != "" {
		return
	}
	b := h.wal.NewBatch()
	for i, d := range all {
		if saved[i].Load() {
			b.Delete(d.walKey())
		}
	}
	if h.submit(b, false, nil) != nil { // then each log stays until its member is unloaded again
		b.Discard()
	}
}

// wroteBack deletes the log that a snapshot has made needless, and begins the load that has waited for it. It runs on the event loop of the group. After
// an error the log stays until the member is unloaded again.
func (h *Host) wroteBack(d *deferredSnapshot, err error) {
	g, l := d.key.Group, h.loopOf(d.key.Group)
	if err != nil {
		h.background(func(context.Context) { // the program's logger may block
			h.limited.Log(slog.LevelError, "write back", "snapshots of unloaded members could not be saved; their logs are kept", "error", h.disk.Note(err))
		})
	}
	h.mu.Lock()
	h.writeBack.remove(d)
	h.writeBack.writing--
	needless := err == nil && !h.wal.Full()
	if err == nil {
		h.unloaded.saved(h.unloaded.row(g), d.header.Size, needless)
	}
	if h.loading[g] != nil {
		u := h.unloaded.get(g)
		h.loadWorkers.Push(func() bool { h.reload(g, u); return false })
	}
	h.mu.Unlock()
	if needless {
		l.openBatch()
		l.batch.Delete(d.walKey())
	}
}
