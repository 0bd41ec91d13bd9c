package engine

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// When a node is silent or has restarted, the sleeping groups that it led have no leader. When a node is silent, neither has a sleeping group
// that is led from here if it has no quorum without that node. There may be very many of them, so they sleep on until somebody calls them or
// a timer is due, see loseLeader.

// diskStall is how long one sync may take before this node stops its heartbeats, so that its leaders are replaced.
const diskStall = time.Second

// DiskHangs reports whether a write to the log has been running for more than a second. A full disk does not hang.
func (h *Health) DiskHangs() bool { return h.wal.SyncAge() > diskStall }

// mayBeHeard returns false if others must take this node for dead, so that its leaders are replaced.
func (h *Health) mayBeHeard() bool { return !h.DiskHangs() && !h.failed.Load() }

// LeavesToOthers reports whether this node refuses the calls of a group because its disk hangs. That concerns sleeping members that lead or
// know no leader. They could not answer, and the callers would wait for their timeout before they ask members that can elect another leader.
func (h *Directory) LeavesToOthers(g ident.GroupID) bool {
	if !h.health.stalled.Load() || !h.health.DiskHangs() {
		return false
	}
	info, _ := h.Info(g)
	return info.Asleep && !info.OnlyVoter && (info.Leader == 0 || info.Leader == h.node)
}

// Heartbeat receives another node's heartbeat.
func (h *Health) Heartbeat(from ident.NodeID, boot uint64, payload []byte) {
	beat, whole := liveness.ReadHeartbeat(payload)
	beat.ReadTail(links.AfterReport(liveness.AboutLinks(payload)))
	if whole && h.config.OnSynced != nil {
		h.config.OnSynced(from, boot, beat.Synced)
	}
	if beat.Retired != 0 && beat.Retired != h.config.Retired.Digest() && h.config.OnOtherRetired != nil {
		h.config.OnOtherRetired(from)
	}
	h.clock.RaiseCut(beat.Cut)
	wasDeaf := beat.Unheard && h.peers.Of(from).Deaf
	now := h.exec.Monotonic()
	if p := h.peers.Of(from); p.Stopping && p.Boot != boot {
		h.noteRestart()
	}
	if beat.Asks && h.mesh.FewLinks() {
		h.peers.Answer(from, now)
	}
	known, returned, restarted := h.peers.Receive(from, boot, &beat, whole, now)
	h.links.Receive(from, boot, liveness.AboutLinks(payload), now)
	if !known && len(payload) > 0 && h.mayBeHeard() {
		// A member there knows this node, but none here knows that one: it was just added, for example. An empty heartbeat is not answered.
		h.config.Transport.SendHeartbeat(from, nil)
	}
	if beat.Stopped {
		h.Disconnected(from)
	}
	if returned || restarted {
		h.behind.LookAgain()
	}
	if restarted {
		// The leader's process is gone, although its node was hardly silent.
		h.loseLeadersOn(from)
	}
	if beat.Unheard && !wasDeaf && h.peers.Of(from).Deaf && h.mayBeHeard() {
		// A leader that can send and not receive may have lost its quorum. Then neither a call nor a timer wakes it.
		h.loseLeadersOn(from)
	}
}

// loseLeadersOn tells the members and records that a node's process no longer leads them.
func (h *Health) loseLeadersOn(node ident.NodeID) {
	h.suspect(0, func(m *member) bool { return m.published().Leader == node })
	h.members.LookAtOverdue()
}

// Connected records which process of a node this node is connected to.
//
// It also tells that node, and all peers that have not been heard yet, that this process runs. Otherwise a node that
// has restarted could be ready before its first heartbeat, while they still count it as down.
func (h *Health) Connected(node ident.NodeID, boot uint64) {
	h.Heartbeat(node, boot, nil)
	if !h.mayBeHeard() {
		return
	}
	for _, n := range h.peers.Nodes() {
		if n == node || h.peers.Of(n).Boot == 0 {
			h.config.Transport.SendHeartbeat(n, nil)
		}
	}
}

// SendHeartbeats sends a heartbeat to all peers, and notices which sleeping groups have lost their leaders.
func (h *Host) SendHeartbeats() {
	if err := h.wal.Err(); err != nil {
		h.diskFailed(err) // an idle node would otherwise count as healthy until its next write
	}
	h.Health.updateMesh()
	wall, now := h.exec.Now().UnixNano(), h.exec.Monotonic() // together: a pause between them would shift the groups' time
	round := h.Health.peers.Check(now, &h.Clock.agreed)
	h.Health.checkLinks(now, &round)
	silent := round.Silent
	if round.DownChanged {
		for _, l := range h.loops {
			l.call(func() { l.down = round.Down })
		}
	}
	agreed := h.Clock.agreed.FollowRound(now, wall, &round, &h.Health.mesh)
	h.Health.stalled.Store(h.Health.DiskHangs())
	cause, own := h.Health.judgeSpeed(now, round.Vitals)
	h.Health.watchDoubtful(now, own)
	if cause == liveness.SlowDisk && h.catalog() == nil {
		h.Maintenance.ProbeDisk() // in place of Health.probeDisk
	}
	if h.Health.mayBeHeard() {
		heartbeat := h.heartbeat(wall, cause, own)
		heartbeat.Agreed = agreed
		for _, n := range round.All {
			heartbeat.Unheard = slices.Contains(round.Down, n)
			heartbeat.Asks = !slices.Contains(round.Answered, n)
			payload := h.Health.links.AppendReport(heartbeat.Encode(), n, now)
			h.config.Transport.SendHeartbeat(n, heartbeat.AppendTail(payload))
		}
	}
	h.Maintenance.relieveDisk()
	h.Maintenance.shortenCatalogLog(now)
	h.Lifecycle.stepBack()
	h.Lifecycle.leaveBrokenLinks()
	if len(silent) > 0 {
		h.Health.behind.LookAgain()
		h.members.LookAtOverdue()
	}
	h.Health.adaptBudget()
	h.loader.catchUp.Tick()
	h.loader.openRestored()
	h.loader.keepAppointments()
	h.Effects.CallUnloaded()
	h.memory.NoteShortage()
	h.loader.records.Sweep()
	if !h.config.Manual {
		h.memory.WatchHeap(h.disk.Rows.Borrowed())
	}
	h.memory.TrimStates(h.disk.Rows.Borrowed())
	h.loader.lendMemory()
	if len(silent) > 0 {
		h.Health.suspect(liveness.NodeTimeout, func(m *member) bool {
			leader := m.published().Leader
			return silent[leader] || leader == h.node && h.Health.peers.LacksQuorum(m.core.Configuration())
		})
	}
}

// heartbeat returns what this node tells all peers.
func (h *Host) heartbeat(wall int64, cause liveness.SlowCause, own liveness.Vitals) liveness.Heartbeat {
	return liveness.Heartbeat{
		Clock: wall, Synced: h.wal.Synced(), Full: h.wal.Full(), Short: h.memory.RowsDoNotFit(), Tight: h.disk.Rows.Tight(),
		RefusesLoads: h.Health.RefusesLoads(h.node),
		Rules:        h.config.Rules, Cut: h.Clock.Cut(), Cause: cause, Vitals: own, Stopping: h.Health.stopping.Load(),
		NoTransfers: !h.Health.transfers.Load(), Retired: h.config.Retired.Digest(),
	}
}

// loseLeader makes a sleeping member elect another leader, if the group has something to do now. Many groups may, so each of them waits for
// its turn, see visit. The others sleep on without a leader, and the next call elects it, see elects.
func (m *member) loseLeader() {
	switch {
	case m.spec.Group.IsCatalog():
		m.core.Wake()
	case m.applier.HasHooks() || m.applier.Sealed() != 0 || !m.isUnused() || m.needsLeader():
		m.loop.setPace(m, liveness.Leaderless)
	default:
		m.core.ForgetLeader()
	}
}

// needsLeader reports whether effects, messages or watchers wait for the member.
func (m *member) needsLeader() bool {
	ld := &m.applier.Leadership
	return ld.HasEffects() || ld.Effects().Runs() > 0 || m.applier.IsWatched()
}

// Now returns the time of the groups on this node, which does not depend on this node's clock alone. It may go back a little.
func (h *Clock) Now() time.Time {
	if ahead := h.agreed.Ahead(); ahead != 0 {
		return time.Unix(0, h.exec.Monotonic()+ahead)
	}
	return h.exec.Now()
}

// RoughNow is Now at the last tick, in ns since 1970. It reads no clock.
func (h *Clock) RoughNow() int64 {
	if at, ahead := h.agreed.LastTick(), h.agreed.Ahead(); at != 0 && ahead != 0 {
		return at + ahead
	}
	return h.Now().UnixNano()
}

// ClockAhead returns by how much this node's clock is ahead of most others. It is negative if the clock is behind, and
// 0 if the difference is at most 2 s or has lasted for less than 5 s.
func (h *Clock) ClockAhead() time.Duration { return h.agreed.Wrong() }

// isTooUnsure reports whether a leader must not serve yet, because the group's last time is long ago and this node cannot set it: what a command
// begins by such a time, for example a lease, would be over as soon as the leader hears other clocks.
func (h *Clock) isTooUnsure(leader *Info, a *applier.Applier) bool {
	if h.agreed.Certain() || leader.OnlyVoter && !h.isAwaited(leader.Group) {
		return false
	}
	last := a.Time()
	return last != 0 && h.Now().UnixNano()-last > int64(liveness.ClockTolerance)
}

// isAwaited reports whether a group's only voter should wait until its node knows the time, which takes a heartbeat after the start. Its commands would
// get the time at which the node stopped. It waits for at most one second, since the other nodes may be down.
func (h *Clock) isAwaited(g ident.GroupID) bool {
	return h.agreed.Ahead() == 0 && !g.IsCatalog() && h.exec.Monotonic()-h.started < int64(time.Second)
}

// stamp returns the time for the batches that the leader proposes now.
func (m *member) stamp() int64 {
	return m.stamper.Stamp(&m.host.Clock.agreed, m.core, m.applier.Time(), m.loop.now(), m.host.exec.Now)
}
