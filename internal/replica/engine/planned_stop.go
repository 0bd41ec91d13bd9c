package engine

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// A node tells its peers of a planned stop twice. After the first heartbeat, they give it no leaderships. After the
// second one, they count it as down without waiting for its silence, so the groups that it still led elect a leader
// without a timeout. Only liveness depends on either message.

// AnnounceStop tells the peers that this host will be closed soon. It cannot be undone.
func (h *Host) AnnounceStop() {
	h.Health.stopping.Store(true)
	h.tellOfStop(false)
}

func (h *Host) tellOfStop(stopped bool) {
	if !h.Health.stopping.Load() || !h.Health.mayBeHeard() {
		return
	}
	beat := h.heartbeat(h.exec.Now().UnixNano(), h.Health.Slowness().Cause, liveness.Vitals{})
	beat.Stopped = stopped
	for _, n := range h.Health.peers.Nodes() {
		h.config.Transport.SendHeartbeat(n, h.Health.links.AppendReport(beat.Encode(), n, h.exec.Monotonic()))
	}
}

// Stopping reports whether the last known process of a node has announced its stop.
func (h *Health) Stopping(node ident.NodeID) bool {
	if node == h.node {
		return h.stopping.Load()
	}
	return h.peers.Of(node).Stopping
}

// SlowOrStopping reports whether a node would hand over the leadership of a new group at once.
func (h *Health) SlowOrStopping(node ident.NodeID) bool { return h.Slow(node) || h.Stopping(node) }

// Disconnected records that the connection to a node has ended. If the node was stopping, that stands for its last
// heartbeat, which may be lost.
func (h *Health) Disconnected(node ident.NodeID) {
	if h.peers.ConfirmStop(node) {
		h.noteRestart()
		h.behind.LookAgain()
		h.replaceStopped(node, firstTakeoverPause)
	}
}

// firstTakeoverPause is the first pause of replaceStopped. It doubles until ordinary timeouts take over.
const firstTakeoverPause = 20 * time.Millisecond

// replaceStopped ends all waiting for a node that has stopped. It repeats that a few times, because other voters may
// get the news later, and the node's last messages may still be on their way.
func (h *Health) replaceStopped(node ident.NodeID, pause time.Duration) {
	if h.closed.Load() {
		return
	}
	h.eachMember(func(m *member) {
		if m.fenced == 0 && m.turnAt == 0 && m.waitsFor(node) && h.peers.Of(node).Stopped {
			m.stopWaiting()
		}
		m.hurryElection()
	})
	if pause < liveness.NodeTimeout/2 {
		h.exec.AfterFunc(pause, func() { h.replaceStopped(node, 2*pause) })
	}
}

// waitsFor reports whether a node leads the member's group, or was about to.
func (m *member) waitsFor(node ident.NodeID) bool {
	switch leader := m.core.Leader(); leader {
	case m.core.ID():
		target := m.core.TransferTarget()
		return target != 0 && m.routes.NodeOf(m.core, target) == node
	case 0:
		vote := m.core.HardState().Vote
		return !m.core.Asleep() && vote != 0 && m.routes.NodeOf(m.core, vote) == node
	default:
		return m.routes.NodeOf(m.core, leader) == node
	}
}

func (m *member) stopWaiting() {
	m.tellTime()
	switch {
	case m.core.Role() == consensus.Leader:
		_ = m.core.TransferLeader(m.core.ID()) // aborts the transfer, which cannot fail on a leader
	case m.core.Asleep():
		m.loseLeader()
	case !m.host.Health.peers.LacksQuorum(m.core.Configuration()):
		m.core.Campaign()
	}
	m.loop.touch(m)
}

const (
	// restartWindow is how long elections are hurried after the planned stop of a peer, and after its return.
	restartWindow = time.Minute
	maxHurried    = 5
	patientTurns  = 2
)

func (h *Health) noteRestart() { h.restartUntil.Store(h.exec.Monotonic() + int64(restartWindow)) }

// hurryElection makes a member campaign soon if it is awake without a leader around a planned restart. The restart
// leaves sleeping groups without leaders. Such a group may be woken by something other than a call, or by a candidate
// that cannot win because it has just returned. Calls would then wait for an election timeout. The voters take turns,
// and none interrupts an election in a new term, unless it has not voted there and has had no leader for patientTurns.
func (m *member) hurryElection() {
	h := &m.host.Health
	if m.core.Leader() != 0 || m.core.Asleep() {
		if m.rare != nil {
			m.rare.hurried = 0
		}
		return
	}
	if until := h.restartUntil.Load(); until == 0 || m.loop.now() > until || m.turnAt > m.loop.now() {
		return
	}
	if news := h.restartUntil.Load() - int64(restartWindow); m.core.Role() == consensus.PreCandidate &&
		m.loop.now() > news+int64(liveness.NodeTimeout) {
		return // all voters have the news by now, so its requests only wait for their answers
	}
	r, voters := m.openRare(), h.peers.Tally(m.core.Configuration().Voters)
	if r.hurrying || r.hurried >= maxHurried || !voters.Quorum() {
		return
	}
	pause := firstTakeoverPause * time.Duration(1<<r.hurried+voters.Before)
	r.hurrying, r.hurried = true, r.hurried+1
	h.exec.AfterFunc(pause, func() {
		m.whileRunning(func() {
			r.hurrying = false
			if m.core.Leader() != 0 || m.core.Asleep() || m.fenced != 0 || h.wal.Full() || !h.mayBeHeard() {
				return
			}
			// A candidate with a short log can depose a leader, and then get no votes.
			isStuck := m.core.HardState().Vote == 0 && r.hurried > patientTurns
			if m.core.Status().DurableTerm == m.core.Term() || isStuck {
				m.core.Campaign()
				m.loop.touch(m)
			}
			m.hurryElection()
		})
	})
}

// SleepingLeaders returns the sleeping members that should hand over their leadership before a stop. Unloaded members
// may be very many, and the next call of each elects a leader at once. So they are only listed if their group uses
// leases, which delay an election.
func (h *Directory) SleepingLeaders() []Info {
	all := h.infosIf(func(c *residency.Common) bool { return c.Leads() && c.Leases },
		func(info *Info) bool { return info.Asleep && info.Role == consensus.Leader && !info.OnlyVoter })
	return slices.DeleteFunc(all, func(info Info) bool { return h.StopsAsLeader(info.Group) })
}

// busyRate is the number of calls per second from which on a small object is handed over before a stop.
const busyRate = 1

// StopsAsLeader reports whether a member in memory is one of very many small objects that are seldom called. To hand
// all of them over would overload the fleet, and few of them are called before this node is back.
func (h *Directory) StopsAsLeader(g ident.GroupID) bool {
	v := h.members.View()
	m, counts := asMember(v.Member(g)), v.Counts()
	v.Close()
	if m == nil || counts.InMemory+counts.Unloaded <= manyMembers {
		return false
	}
	a := &m.applier
	commands, queries := m.traffic.Rates(h.exec.Monotonic())
	isSmall := a.IsObject() && a.Snapshots.SnapshotSize() <= durable.LongSnapshot
	needsLeader := a.HasHooks() || a.Leadership.HasEffects() || a.IsWatched()
	return isSmall && !needsLeader && a.Config().LeaseDrift == 0 && commands+queries < busyRate
}

// sleepBeforeClose puts the quiet members to sleep. They then log their marks, so the next start leaves them on disk.
func (l *eventLoop) sleepBeforeClose() {
	for _, m := range l.inOrder() {
		if m.pace() == liveness.Quiet && m.fenced == 0 && m.core.SleepAlone() {
			l.touch(m)
		}
	}
	l.flush()
}
