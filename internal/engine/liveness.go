package engine

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/ident"
)

// liveness knows which nodes are alive. Two nodes exchange one heartbeat, however many quiet and sleeping groups they share.
//
// When a node is silent or has restarted, the sleeping groups that it led have no leader. When a node is silent, neither has a sleeping group
// that is led from here if it has no quorum without that node. There may be very many of them, so they sleep on until somebody calls them or
// a timer is due, see loseLeader.
type liveness struct {
	mu      sync.Mutex
	peers   map[ident.NodeID]*peerState
	checked int64          // monotonic time of the last look for silent nodes
	down    []ident.NodeID // at that time

	stalled   atomic.Bool  // diskStalled at that time, so that calls need not read the clock
	heardFull atomic.Int64 // monotonic time of the last heartbeat from a full disk, see anyDiskFull
}

type peerState struct {
	members int    // how many members here have a peer on that node
	last    int64  // monotonic time of the last message
	boot    uint64 // identifies the node's process
	down    bool
	clock   int64 // the node's clock relative to the monotonic one here, 0 if unknown
	clockAt int64 // monotonic time of the heartbeat that showed the clock
	full    bool  // its disk is full
	rules   uint8 // the newest rules that its program knows, 0 if unknown

	hasVitals bool // its heartbeats have them; those of release 3 do not
	slow      bool
	vitals    vitals
}

const (
	heartbeatInterval = 200 * time.Millisecond
	// nodeTimeout is how long a node may be silent before it counts as down.
	nodeTimeout = time.Second
	// diskStall is how long one sync may take before this node stops its heartbeats, so that its leaders are replaced.
	diskStall = time.Second
)

func (h *Host) diskStalled() bool { return h.wal.SyncAge() > diskStall }

// DiskHangs reports whether a write to the log has been running for more than a second. A full disk does not hang.
func (h *Host) DiskHangs() bool { return h.diskStalled() }

// mayBeHeard returns false if others must take this node for dead, so that its leaders are replaced.
func (h *Host) mayBeHeard() bool { return !h.diskStalled() && !h.failed.Load() }

// LeavesToOthers reports whether this node refuses the calls of a group because its disk hangs. That concerns sleeping members that lead or
// know no leader. They could not answer, and the callers would wait for their timeout before they ask members that can elect another leader.
func (h *Host) LeavesToOthers(g ident.GroupID) bool {
	if !h.liveness.stalled.Load() || !h.diskStalled() {
		return false
	}
	info, _ := h.Info(g)
	return info.Asleep && !info.OnlyVoter && (info.Leader == 0 || info.Leader == h.node)
}

// countPeers updates how many members here have a peer on each node.
func (h *Host) countPeers(now, before []ident.NodeID) {
	l := &h.liveness
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range now {
		p := l.peers[n]
		if p == nil {
			p = &peerState{last: h.exec.Monotonic()}
			l.peers[n] = p
		}
		p.members++
	}
	for _, n := range before {
		if p := l.peers[n]; p != nil {
			if p.members--; p.members == 0 {
				delete(l.peers, n)
			}
		}
	}
}

// heard records that a leader on another node has sent a message. The node no longer counts as down: otherwise its next silence would wake
// no group. A group can begin and be unloaded before the first heartbeat, and must know by then which process leads it. Other messages do
// not count: a node whose disk hangs sends them too, and must lose its sleeping groups.
func (h *Host) heard(node ident.NodeID, boot uint64) {
	l := &h.liveness
	returned := false
	l.mu.Lock()
	if p := l.peers[node]; p != nil {
		if p.boot == 0 {
			p.boot = boot
		}
		returned = p.down
		p.last, p.down = h.exec.Monotonic(), false
	}
	l.mu.Unlock()
	if returned {
		h.behind.lookAgain()
	}
}

// A heartbeat contains the node's clock in ns since 1970, how far its log is synced, whether its disk is full, and the newest
// rules that its program knows:
//
//	clock(8) synced(8) full(1) rules(1) [cut(8) [vitals]]
//
// cut is the newest backup that the node has heard of, see Host.Cut. Release 2 ignores it, and release 3 the vitals, see vitalsBytes.
const heartbeatBytes = 18

func appendHeartbeat(b []byte, wall int64, full bool, synced uint64, rules uint8) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(wall))
	b = binary.LittleEndian.AppendUint64(b, synced)
	if full {
		return append(b, 1, rules)
	}
	return append(b, 0, rules)
}

// Heartbeat receives another node's heartbeat.
func (h *Host) Heartbeat(from ident.NodeID, boot uint64, payload []byte) {
	if len(payload) >= heartbeatBytes && h.onSynced != nil {
		h.onSynced(from, boot, binary.LittleEndian.Uint64(payload[8:]))
	}
	if len(payload) >= heartbeatBytes+8 {
		h.RaiseCut(binary.LittleEndian.Uint64(payload[heartbeatBytes:]))
	}
	l := &h.liveness
	l.mu.Lock()
	p, restarted, returned := l.peers[from], false, false
	if p != nil {
		returned = p.down
		p.last, p.down = h.exec.Monotonic(), false
		if p.boot != boot {
			p.rules = 0 // it may run another program now
			p.hasVitals, p.slow = false, false
		}
		if len(payload) >= heartbeatBytes {
			p.clock, p.clockAt = int64(binary.LittleEndian.Uint64(payload))-p.last, p.last
			if p.full = payload[16] != 0; p.full {
				l.heardFull.Store(p.last)
			}
			p.rules = payload[17]
			var cause SlowCause
			cause, p.vitals, p.hasVitals = readVitals(payload[min(len(payload), heartbeatBytes+8):])
			p.slow = cause != NotSlow
		}
		restarted = p.boot != 0 && p.boot != boot
		p.boot = boot
	}
	l.mu.Unlock()
	if p == nil && len(payload) > 0 && h.mayBeHeard() {
		// A member there knows this node, but none here knows that one: it was just added, for example. An empty heartbeat is not answered.
		h.transport.SendHeartbeat(from, nil)
	}
	if returned || restarted {
		h.behind.lookAgain()
	}
	if restarted {
		// The leader's process is gone, although its node was hardly silent.
		h.suspect(0, func(m *member) bool { return m.info.Load().Leader == from })
	}
}

// Connected records which process of a node this node is connected to.
func (h *Host) Connected(node ident.NodeID, boot uint64) { h.Heartbeat(node, boot, nil) }

// bootOf returns what identifies the process of a node, 0 if that is not known.
func (h *Host) bootOf(node ident.NodeID) uint64 {
	h.liveness.mu.Lock()
	defer h.liveness.mu.Unlock()
	if p := h.liveness.peers[node]; p != nil {
		return p.boot
	}
	return 0
}

// runs reports whether a process of another node is alive, as far as this node knows.
func (h *Host) runs(node ident.NodeID, boot uint64) bool {
	h.liveness.mu.Lock()
	defer h.liveness.mu.Unlock()
	p := h.liveness.peers[node]
	return p != nil && !p.down && p.boot == boot
}

// SendHeartbeats sends a heartbeat to all peers, and notices which sleeping groups have lost their leaders, see liveness.
func (h *Host) SendHeartbeats() {
	now := h.exec.Monotonic()
	l := &h.liveness
	l.mu.Lock()
	to := make([]ident.NodeID, 0, len(l.peers))
	silent := make(map[ident.NodeID]bool)
	var clocks []int64
	var down []ident.NodeID
	var others []vitals
	// While this process was paused, it heard nobody, and what the others have sent still waits to be read. So that time does not count.
	paused := max(0, now-l.checked-2*int64(heartbeatInterval))
	l.checked = now
	for n, p := range l.peers {
		to = append(to, n)
		p.last = min(now, p.last+paused)
		if !p.down && now-p.last > int64(nodeTimeout) {
			p.down = true
			silent[n] = true
		}
		if !p.down && p.hasVitals {
			others = append(others, p.vitals)
		}
		switch {
		case p.down:
			down = append(down, n)
		case p.clock == 0:
		case now-p.clockAt <= int64(nodeTimeout):
			clocks = append(clocks, p.clock)
		case h.clock.certain():
			// The node is back, or this one was paused. Its clock may have been corrected since, and what it showed must not make
			// a majority with one that is wrong now. Until its next heartbeat, it counts for the time as it is.
			clocks = append(clocks, h.clock.ahead.Load())
		}
	}
	slices.Sort(down)
	if !slices.Equal(down, l.down) {
		l.down = down
		h.tellDown(down)
	}
	l.mu.Unlock()
	wall := h.exec.Now().UnixNano()
	h.clock.follow(now, wall, clocks, len(to))
	slices.Sort(to)
	l.stalled.Store(h.diskStalled())
	cause, own := h.judgeSpeed(now, others)
	if h.mayBeHeard() {
		heartbeat := appendHeartbeat(nil, wall, h.wal.Full(), h.wal.Synced(), h.rules)
		heartbeat = appendVitals(binary.LittleEndian.AppendUint64(heartbeat, h.Cut()), cause, own)
		for _, n := range to {
			h.transport.SendHeartbeat(n, heartbeat)
		}
	}
	h.relieveDisk()
	h.stepBack()
	if len(silent) > 0 {
		h.behind.lookAgain()
	}
	h.wakeBehind()
	h.keepAppointments()
	h.noteShortage()
	h.writeBackSome()
	if !h.manual {
		h.watchHeap()
	}
	if len(silent) > 0 {
		h.suspect(nodeTimeout, func(m *member) bool {
			leader := m.info.Load().Leader
			return silent[leader] || leader == h.node && h.lacksQuorum(m.core.Configuration())
		})
	}
}

// lacksQuorum reports whether the nodes that are alive, as far as this node knows, hold no majority of a group's voters.
func (h *Host) lacksQuorum(c *consensus.Configuration) bool {
	h.liveness.mu.Lock()
	defer h.liveness.mu.Unlock()
	lacks := func(voters []consensus.Member) bool {
		up := 0
		for _, v := range voters {
			if h.liveness.up(h.node, ident.NodeID(v.Node)) {
				up++
			}
		}
		return len(voters) > 0 && up <= len(voters)/2
	}
	return lacks(c.Voters) || lacks(c.Outgoing)
}

// up reports whether a node is alive, as far as this node knows. The caller holds l.mu.
func (l *liveness) up(here, node ident.NodeID) bool {
	p := l.peers[node]
	return node == here || p != nil && !p.down
}

// isGone reports whether a node is down. A node of which this node knows nothing may be alive.
func (h *Host) isGone(node uint64) bool {
	h.liveness.mu.Lock()
	defer h.liveness.mu.Unlock()
	p := h.liveness.peers[ident.NodeID(node)]
	return p != nil && p.down
}

// loseLeader makes a sleeping member elect another leader, if the group has something to do now. Many groups may, so each of them waits for
// its turn, see visit. The others sleep on without a leader, and the next call elects it, see elects.
func (m *member) loseLeader() {
	switch {
	case m.spec.Group.IsCatalog():
		m.core.Wake()
	case m.hooks != nil || m.applyState.sealed.Load() != 0 || !m.idleUntilDue():
		m.loop.setPace(m, leaderless)
	default:
		m.core.ForgetLeader()
	}
}
