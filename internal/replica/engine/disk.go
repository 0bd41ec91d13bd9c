package engine

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// relieveDisk shrinks the log before the disk is full.
func (h *Maintenance) relieveDisk() {
	if pressed := h.disk.Rows.Measure(); pressed {
		h.makeRoomForRows()
	}
	if h.wal.Tight() {
		h.shrinkLog()
	} else {
		h.health.reserve.ForgetFreeing()
	}
}

// catalogInterval is the time between two calls of applier.Snapshots.ShortenCatalogLog.
const catalogInterval = 2 * time.Minute

func (h *Maintenance) shortenCatalogLog(now int64) {
	if now < h.catalogDue {
		return
	}
	if m := h.catalog(); h.catalogDue != 0 && m != nil {
		m.applier.Snapshots.ShortenCatalogLog()
	}
	h.catalogDue = now + int64(catalogInterval)
}

// shrinkLog makes the members with the most log, and those that freed space, compact it long before their next snapshot would be due. Those that
// were unloaded with a part of their log are loaded for it, a few at a time.
func (h *Maintenance) shrinkLog() {
	for _, k := range append(h.wal.Heaviest(), h.health.reserve.FreeingMembers()...) {
		h.loader.withMember(k, func(m *member) { m.log.shrinkLogUnless(m, func() bool { return false }) })
	}
}

// shrinkLogUnless asks for a snapshot. It also compacts up to the last one, unless keep, which runs on the event loop, returns true.
func (ml *memberLog) shrinkLogUnless(m *member, keep func() bool) {
	m.loop.call(func() {
		if m.running() && ml.compactAt != nil && !m.core.Installing() && !keep() {
			ml.compact(m) // followers that lag get a snapshot
			m.loop.touch(m)
		}
	})
	m.applier.Snapshots.ShrinkLog()
}

// DiskFull reports whether the disk of a node is full, as far as this node knows.
func (h *Health) DiskFull(node ident.NodeID) bool {
	if node == h.node {
		return h.wal.Full()
	}
	return h.peers.Of(node).Full
}

// diskFailed stops all members, and calls HostConfig.OnDiskFailure. Only the first call has an effect.
func (h *shared) diskFailed(err error) {
	if h.failed.Swap(true) {
		return
	}
	h.log.Error("the disk failed: this node stops answering", "error", err)
	h.background(func(context.Context) {
		h.eachMember(func(m *member) { m.fail(err) })
		if h.config.OnDiskFailure != nil {
			h.config.OnDiskFailure(err)
		}
	})
}

// lacksSpace reports whether the log or the store is full, so that no snapshot can be saved.
func (h *Health) lacksSpace() bool { return h.wal.Full() || h.StoreFull() }

// StoreFull reports whether the store lacks room for members and snapshots. The log may still have room then.
func (h *Health) StoreFull() bool { return h.disk.Full() }

// ProbeDisk starts a check of the disk, unless there was one lately, and does not wait for it. The check writes to the log, so that
// DiskHangs notices a hung disk on an idle node, and looks for the files of the log, see FilesRemoved.
func (h *Maintenance) ProbeDisk() {
	if !h.config.Manual && h.probe.Begin(h.exec.Monotonic()) {
		h.background(func(context.Context) { h.probe.Run(&h.disk, h.deleteLogs, h.log) })
	}
}

// FilesRemoved reports whether the last probe found that files of the log were deleted. The node loses its data when it stops.
func (h *Maintenance) FilesRemoved() bool { return h.probe.FilesRemoved() }

// makeRoomForRows frees the space that the log and snapshots take from tables. The log would shrink by itself only when the volume is almost full,
// long after tables have stopped growing.
func (h *Maintenance) makeRoomForRows() {
	level := h.disk.Rows.Level()
	for _, k := range h.disk.LargeLogs() {
		h.loader.withMember(k, func(m *member) {
			m.log.shrinkLogUnless(m, func() bool { return level.KeepsLogFor(m.log.fillsLearner(m)) })
		})
	}
	for _, k := range h.disk.Rows.StoredTwice() {
		h.loader.withMember(wal.Member{Group: uint64(k.Group), ID: uint64(k.Member)}, func(m *member) {
			if m.applier.Snapshots.MaySnapshot(h.exec.Monotonic()) {
				m.applier.Snapshots.WantSnapshot(func(error) {}) // the next round tries again
			}
		})
	}
	for _, k := range h.disk.Rows.Members() {
		h.lookAtRows(k) // fewer deleted rows are worth a snapshot now
	}
}

// withMember calls f with a member. It loads one that is unloaded, unless many are loading already.
func (h *loader) withMember(k wal.Member, f func(*member)) {
	g := ident.GroupID(k.Group)
	m, u := h.find(g)
	if m != nil && m.disk.LogKey() == k {
		f(m)
	} else if u != nil && h.countLoading() < parallelLoads {
		h.load(g, false, 0, func(error) {
			if m := h.member(g); m != nil {
				f(m)
			}
		})
	}
}

// RowSpace describes the volume as tables on disk see it.
type RowSpace struct {
	Free, Reserve int64 // bytes
	Tight         bool  // tables do not grow
	RefusesMoves  bool  // the copy of a planned move was refused recently
}

// RowSpace returns the present figures.
func (h *Reports) RowSpace() RowSpace {
	space, _ := h.wal.Space() // the flags do not depend on it
	return RowSpace{Free: space.Free, Reserve: rowstore.Reserve(space.Total), Tight: h.disk.Rows.Tight(), RefusesMoves: h.disk.Rows.RefusesMoves()}
}
