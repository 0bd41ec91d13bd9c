package engine

import (
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/ident"
)

// judgeSpeed measures this node, compares it with the peers that are up, and returns what the heartbeat says of that.
func (h *Host) judgeSpeed(now int64, peers []liveness.Vitals) (SlowCause, liveness.Vitals) {
	log := h.wal.Stats()
	sums := liveness.Totals{At: now, Syncs: log.Rounds, Written: log.Bytes, Syncing: log.Busy}
	if !h.manual {
		sums.CPU = processCPU()
	}
	if at := h.clock.LastTick(); at != 0 {
		h.speed.Paused(now - at - int64(h.tick)) // after a pause, the heartbeat may run before the tick
	}
	was := h.Slowness().Cause
	is, own := h.speed.Judge(sums, peers)
	switch {
	case was == NotSlow && is.Cause != NotSlow:
		h.log.Warn("this node is much slower than its peers, and hands over its leaderships", "cause", is.Cause.String(), "delay", is.Own, "peers", is.Peers)
	case was != NotSlow && is.Cause == NotSlow:
		h.log.Info("this node is no longer slow, and takes leaderships again")
	case is.Cause == SlowDisk && log.QueuedBytes == 0 && !h.wal.Full():
		h.probeDisk()
	}
	return is.Cause, own
}

// probeDisk writes the state of the catalog's member again, so that a node that has nothing else to write learns whether its disk is still
// slow. The log syncs such a write within a second.
func (h *Host) probeDisk() {
	m := h.member(ident.GroupID(h.newestCatalog.Load()))
	if m == nil {
		return
	}
	m.loop.call(func() {
		if m.running() && m.fenced == 0 && !m.loop.blocked && !m.core.HasOutput() && !m.core.Installing() {
			m.commitMoved = true
			m.loop.writeCommit(m)
		}
	})
}

// Slowness says whether this node is much slower than its peers, and why.
func (h *Host) Slowness() Slowness { return h.speed.Slowness() }

// Slow reports whether a node is much slower than its peers, as far as this node knows.
func (h *Host) Slow(node ident.NodeID) bool {
	if node == h.node {
		return h.Slowness().Cause != NotSlow
	}
	return h.peers.Of(node).Slow
}
