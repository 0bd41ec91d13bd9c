package engine

import (
	"context"
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/store"
)

// relieveDisk shrinks the log before the disk is full.
func (h *Host) relieveDisk() {
	if h.wal.Tight() {
		h.shrinkLog()
	} else {
		h.freeing.clear()
	}
}

// shrinkLog makes the members with the most log, and those that freed space, compact it long before their next snapshot would be due. Those that
// were unloaded with a part of their log are loaded for it, a few at a time.
func (h *Host) shrinkLog() {
	for _, k := range append(h.wal.Heaviest(), h.freeing.unsaved(h.wal)...) {
		g := ident.GroupID(k.Group)
		m, u := h.find(g)
		if m != nil && m.walKey() == k {
			m.shrinkLog()
		} else if u != nil && h.countLoading() < parallelLoads {
			h.load(g, false, 0, func(error) {
				if m := h.member(g); m != nil {
					m.shrinkLog()
				}
			})
		}
	}
}

func (m *member) shrinkLog() {
	m.loop.call(func() {
		if m.running() && m.compactAt != nil && !m.core.Installing() {
			m.compact() // followers that lag get a snapshot
			m.loop.touch(m)
		}
	})
	if !m.applyState.shrink.Swap(true) {
		m.enqueueTask(applyTask{do: func() {}}) // the worker then checks whether a snapshot is due
	}
}

// minShrinkBytes is how much the log must have grown to justify a snapshot of a small state.
const minShrinkBytes = 4 << 10

// worthShrinking reports whether a snapshot frees more of the log than it writes. If the last snapshot is old, it is
// enough that it frees anything. It runs on the apply worker.
func (m *member) worthShrinking() bool {
	a := &m.applyState
	if a.logBytes.Load() < a.snapshotSize.Load()+minShrinkBytes && m.host.exec.Monotonic()-a.snapshotAt < int64(snapshotRetry) {
		return false
	}
	s, found, err := m.host.store.SnapshotInfo(m.key())
	return err == nil && (!found || s.Index < a.state.Index)
}

// DiskFull reports whether the disk of a node is full, as far as this node knows.
func (h *Host) DiskFull(node ident.NodeID) bool {
	if node == h.node {
		return h.wal.Full()
	}
	return h.peers.Of(node).Full
}

// storeRetried is within which time a write to the store that is still needed was tried again.
const storeRetried = 30 * time.Second

// StoreFull reports whether the store lacks room for members and snapshots. The log may still have room then.
func (h *Host) StoreFull() bool {
	at := h.storeFull.Load()
	return at != 0 && h.exec.Monotonic()-at < int64(storeRetried)
}

// noteStore takes the result of a write to the store and returns it. It ends the node if the store has failed for good: without
// it the log cannot shrink, and no member can be added or removed.
func (h *Host) noteStore(err error) error {
	full := int64(0)
	if errors.Is(err, store.ErrFull) {
		full = h.exec.Monotonic()
	}
	h.storeFull.Store(full)
	if errors.Is(err, store.ErrFailed) {
		h.diskFailed(err)
	}
	return err
}

// diskFailed stops all members, and calls HostConfig.OnDiskFailure. Only the first call has an effect.
func (h *Host) diskFailed(err error) {
	if h.failed.Swap(true) {
		return
	}
	h.log.Error("the disk failed: this node stops answering", "error", err)
	h.background(func(context.Context) {
		h.eachMember(func(m *member) { m.fail(err) })
		if h.onDiskFailure != nil {
			h.onDiskFailure(err)
		}
	})
}
