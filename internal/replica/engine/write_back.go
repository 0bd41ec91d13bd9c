package engine

import (
	"context"
	"log/slog"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// leaveBefore unloads a member that waits for a snapshot which is written and not durable yet, and defers that snapshot. It returns false, and does nothing, if
// the member must stay. It runs on the event loop.
func (r *residence) leaveBefore(m *member, s durable.Written, meta consensus.SnapshotMeta, voted durable.Vote) bool {
	if m.pace() != liveness.Leaving {
		return false
	}
	saved, _ := m.core.SnapshotIndex()
	isLast := meta.Index == m.core.LastIndex() && voted == durable.VoteOf(m.core.HardState())
	shortLog := meta.Index-saved <= longLog && s.LogBytes <= durable.LongSnapshot
	replays := shortLog && m.applier.ReplaysQuickly(m.core) && !m.disk.Damaged() && !m.applier.Reconfigured()
	if !isLast || !replays || !m.host.members.MayDefer(&m.host.memory) {
		return false
	}
	if r.used.Load() || !m.idle() { // it was called while the snapshot was written
		return false
	}
	rested, ok := m.core.Rest()
	if !ok || !m.applier.StopIdle(true) {
		return false
	}
	m.loop.leave(m, rested, &residency.Deferred{Key: m.spec.Key(), Writer: s.Writer, Header: s.Header(meta, voted)}, false)
	return true
}

// writeBackSome has a snapshot worker write the next deferred snapshots, unless the store still has the last ones. It runs with each heartbeat.
func (h *loader) writeBackSome() {
	if h.members.DeferredBytes() == 0 {
		return
	}
	h.snapshotWorkers.Push(func() {
		h.writeBackAll(h.members.TakeSome(&h.memory))
	})
}

// writeBackNow has the deferred snapshot of a group written before the member is loaded, if there is one.
func (h *loader) writeBackNow(g ident.GroupID) {
	h.members.TakeOne(g, func(d *residency.Deferred) {
		h.loadWorkers.Push(func() { h.writeBackAll([]*residency.Deferred{d}) })
	})
}

func (h *loader) writeBackAll(batch []*residency.Deferred) {
	for i, d := range batch {
		d.Header.Patient = i < len(batch)-1 // loads may wait
		h.saver.CommitDeferred(d, func(err error) { h.loopOf(d.Key.Group).call(func() { h.wroteBack(d, err) }) })
	}
}

// wroteBack deletes the log that a snapshot has made needless, and begins the load that has waited for it. It runs on the event loop of the group. After
// an error the log stays until the member is unloaded again.
func (h *loader) wroteBack(d *residency.Deferred, err error) {
	g, l := d.Key.Group, h.loopOf(d.Key.Group)
	if err != nil {
		h.background(func(context.Context) { // the program's logger may block
			h.limited.Log(slog.LevelError, "write back", "snapshots of unloaded members could not be saved; their logs are kept", "error", h.disk.Note(err))
		})
	}
	needless := err == nil && !h.wal.Full()
	if u := h.members.WroteBack(d, err == nil, needless); u != nil {
		h.loadWorkers.Push(func() { h.reload(g, u) })
	}
	if needless {
		l.openBatch().Delete(durable.LogKey(d.Key))
	}
}
