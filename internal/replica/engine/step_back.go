package engine

import (
	"maps"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/cpu"
	"github.com/raftfleet/raftfleet/internal/replica/engine/handover"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// maxTransfers is how many leaderships are transferred at a time. Each transfer costs an election.
const maxTransfers = 100

// SetMayLead tells the host which nodes the fleet lets lead. A slow node hands its leaderships only to those. f must not block.
func (h *Lifecycle) SetMayLead(f func(ident.NodeID) bool) { atomics.Store(&h.mayLead, &f) }

// stepBack transfers leaderships to other nodes while this one has a full disk or is slow.
func (h *Lifecycle) stepBack() {
	full := h.wal.Full()
	if !full && !h.health.Slow(h.node) {
		return
	}
	able := h.successors(full)
	if len(able) == 0 {
		return
	}
	each, leave := h.eachMember, func(m *member) bool { return handover.ToBestOf(m.core, able) }
	if !full { // a group that sleeps loses nothing, and its next call wakes it
		each = h.eachAwakeLeader
		leave = func(m *member) bool { return m.handover.LeaveSlowNode(m.core, able, m.builds(), h.exec.Monotonic()) }
	}
	h.transferSome(each, leave)
}

// transferSome calls leave for the leaders that each visits, until maxTransfers are in progress. leave reports whether it has started one.
func (h *Lifecycle) transferSome(each func(func(*member)), leave func(*member) bool) {
	var transfers atomic.Int32
	each(func(m *member) {
		switch {
		case transfers.Load() >= maxTransfers || m.fenced != 0 || m.core.Role() != consensus.Leader:
		case m.core.TransferTarget() != 0:
			transfers.Add(1)
		case leave(m):
			transfers.Add(1)
			m.loop.touch(m)
		}
	})
}

// successors returns the nodes that may take leaderships from this one. If its disk is full, any node with room is better.
func (h *Lifecycle) successors(full bool) map[ident.NodeID]bool {
	able := make(map[ident.NodeID]bool)
	h.health.peers.Each(func(n ident.NodeID, p liveness.Peer) {
		if fast := p.HasVitals && !p.Slow; !p.Stopping && !p.Down && !p.Full && (full || fast) {
			able[n] = true
		}
	})
	if mayLead := atomics.Load(&h.mayLead); !full && mayLead != nil {
		maps.DeleteFunc(able, func(n ident.NodeID, _ bool) bool { return !(*mayLead)(n) })
	}
	return able
}

// eachAwakeLeader is like eachMember. Its work does not depend on the number of members that sleep.
func (h *Lifecycle) eachAwakeLeader(f func(*member)) {
	for _, info := range h.directory.LeadingIf(func(i *Info) bool { return !i.Asleep && !i.OnlyVoter }) {
		if m := h.member(info.Group); m != nil {
			m.whileRunning(func() { f(m) })
		}
	}
}

// judgeSpeed measures this node, compares it with the peers that are up, and returns what the heartbeat says of that.
func (h *Health) judgeSpeed(now int64, peers []liveness.Vitals) (liveness.SlowCause, liveness.Vitals) {
	log := h.wal.Stats()
	sums := liveness.Totals{At: now, Syncs: log.Rounds, Written: log.Bytes, Syncing: log.Busy}
	if !h.config.Manual {
		sums.CPU = cpu.Used()
	}
	if at := h.clock.agreed.LastTick(); at != 0 {
		h.speed.Paused(now - at - int64(h.tick)) // after a pause, the heartbeat may run before the tick
	}
	was := h.Slowness().Cause
	is, own := h.speed.Judge(sums, peers, h.networkSlowness())
	switch {
	case was == liveness.NotSlow && is.Cause != liveness.NotSlow:
		h.log.Warn("this node is much slower than its peers, and hands over its leaderships", "cause", is.Cause.String(), "delay", is.Own, "peers", is.Peers)
	case was != liveness.NotSlow && is.Cause == liveness.NotSlow:
		h.log.Info("this node is no longer slow, and takes leaderships again")
	case is.Cause == liveness.SlowDisk && log.QueuedBytes == 0 && !h.wal.Full():
		h.probeDisk()
	}
	return is.Cause, own
}

// probeDisk writes the state of the catalog's member again, so that a node that has nothing else to write learns whether its disk is still
// slow. The log syncs such a write within a second.
func (h *Health) probeDisk() {
	m := h.catalog()
	if m == nil {
		return
	}
	m.whileRunning(func() {
		if m.fenced == 0 && !m.loop.blocked && !m.core.HasOutput() && !m.core.Installing() {
			m.log.commitMoved = true
			m.loop.writeCommit(m)
		}
	})
}

// Slowness says whether this node is much slower than its peers, and why.
func (h *Health) Slowness() liveness.Slowness { return h.speed.Slowness() }

// Slow reports whether a node is much slower than its peers, as far as this node knows.
func (h *Health) Slow(node ident.NodeID) bool {
	if node == h.node {
		return h.Slowness().Cause != liveness.NotSlow
	}
	return h.peers.Of(node).Slow
}

// AnnounceTransfers sets whether heartbeats say that groups here wait for transfers to their preferred leaders.
func (h *Health) AnnounceTransfers(pending bool) { h.transfers.Store(pending) }

// MayHaveTransfers is false if the heartbeats of another node arrive, and announce no transfers.
func (h *Health) MayHaveTransfers(node ident.NodeID) bool {
	p := h.peers.Of(node)
	return p.Down || !p.NoTransfers
}
