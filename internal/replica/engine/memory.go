package engine

import (
	"cmp"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// weigh counts the memory that a member needs. Members that are being unloaded do not count, otherwise more than necessary would follow them.
// Neither does the catalog: that of a million groups would leave no room for any of them.
func (l *eventLoop) weigh(m *member) {
	bytes := int64(0)
	if a := &m.applier; m.running() && m.pace() != liveness.Leaving && !m.spec.Group.IsCatalog() {
		state := m.applier.Snapshots.StateBytes()
		if state == 0 {
			state = 2 * a.Snapshots.SnapshotSize()
		}
		log := a.Snapshots.LogBytes()
		if log > durable.LongSnapshot && a.IsObject() { // that of tables is long, and mostly on disk
			log = int64(m.core.LogBytes())
		}
		bytes = residency.MemberOverhead + state + log + residency.TimerOverhead*a.TimerCount()
		bytes += max(0, a.Ledger().Bytes-3<<10) // it is rounded up to 4 KiB, and most ledgers have only a few records
		bytes += a.Leadership.Effects().Bytes()
		if t := a.TimerTrouble(); t != nil {
			bytes += residency.TimerOverhead * int64(t.Failed.Timers)
		}
	}
	if bytes != m.stay.bytes {
		l.bytes.Add(bytes - m.stay.bytes)
		m.stay.bytes = bytes
	}
}

// memberBytes returns about how much memory all members but the catalog's need.
func (h *shared) memberBytes() int64 {
	bytes := h.members.TailBytes(&h.memory) + h.disk.Rows.Memory() + h.waitingBytes()
	for _, l := range h.loops {
		bytes += l.bytes.Load()
	}
	return bytes
}

// makeRoom unloads members early while memory is short. Of a few at a time, it takes the one that is missed least. To keep all of them in that order
// would cost each call something.
func (l *eventLoop) makeRoom() {
	const patience = 32
	h, tired := l.host, int64(0) // bytes of those that can be unloaded at the next tick
	inVain := 0                  // looks since the last one that found a member. After a start, none may be able to leave for a long time
	l.takeCensus()
	looks := min(scheduleOf(l).Len(), 2*unloadsPerTick)
	for ; looks > 0 && inVain < patience && h.memory.Excess() > tired*int64(len(h.loops)); looks-- {
		first := l.pickToLeave()
		switch inVain++; {
		case first == nil:
		case first.pace() != liveness.Asleep:
			if first.tire() {
				tired, inVain = tired+first.stay.bytes, 0
				l.touch(first)
			}
		case !l.mayUnload():
			h.memory.Lags(l.now() + 4*int64(h.tick))
			return
		default:
			first.stay.early.Store(true)
			l.unloadDespiteTrials(first)
			inVain = 0
		}
	}
}

// makeRoomForStates unloads small objects that sleep while the cache of states is full. Each makes room for many there.
// They do not count as leaving early, because that would keep the node churning.
func (l *eventLoop) makeRoomForStates() {
	for l.host.memory.States.IsFull() {
		m := l.pickToLeave()
		if m == nil || m.pace() != liveness.Asleep || !m.mayAnswerAsRecord() || !l.mayUnload() {
			return
		}
		l.unload(m)
		if m.pace() == liveness.Asleep {
			return // it is still needed
		}
	}
}

// pickToLeave returns the member that is missed least among the next few, or nil if none of them may leave. Leaders
// that transaction functions still need come last.
func (l *eventLoop) pickToLeave() *member {
	const sample, stride = 8, 1_000_003 // a prime, so that the hand reaches all members
	var first, firstNeeded *member
	for range min(sample, scheduleOf(l).Len()) {
		l.hand = (l.hand + stride) % scheduleOf(l).Len()
		m := scheduleOf(l).At(l.hand)
		if first != nil && !m.stay.leavesBefore(m, first) || !m.stay.mayLeaveEarly(m) {
			continue
		}
		switch wait := m.staysForTrials(); {
		case wait == 0:
			first = m
		case l.host.memory.SparesForTrials(m.spec.Group, m.stay.bytes, l.now(), l.now()+int64(wait)):
		case firstNeeded == nil || m.stay.leavesBefore(m, firstNeeded):
			firstNeeded = m
		}
	}
	return cmp.Or(first, firstNeeded)
}

func (r *residence) leavesBefore(m *member, other *member) bool {
	switch {
	case m.pace() != other.pace():
		return m.pace() == liveness.Asleep || m.pace() == liveness.Quiet && other.pace() == liveness.Ticking
	case m.pace() == liveness.Asleep:
		return r.unloadAt < other.stay.unloadAt
	}
	return m.place.UsedAt() < other.place.UsedAt()
}

func (r *residence) mayLeaveEarly(m *member) bool {
	awake := m.pace() == liveness.Quiet || m.pace() == liveness.Ticking && m.role == consensus.Leader
	resting := m.pace() == liveness.Asleep || awake && !m.touched
	return resting && m.applier.UnloadAfter() > 0 && m.idle() && !m.outgrowsNode()
}

// tire puts a member to sleep that was not called for a moment, and reports whether it sleeps now.
func (m *member) tire() bool {
	l, pause := m.loop, liveness.EarlySleep
	if m.pace() == liveness.Ticking { // it must ask the others
		m.core.SleepEarly(int(pause / l.host.tick))
		return false
	}
	if l.host.memory.Exceeds(1) {
		pause = l.host.tick
	}
	return l.now()-m.place.UsedAt() >= int64(pause) && m.core.SleepAlone()
}

// RefusesLoads reports whether a node has no memory for another member, as far as this node knows.
func (h *Health) RefusesLoads(node ident.NodeID) bool {
	if node == h.node {
		return h.memory.RefusesLoads(1)
	}
	return h.peers.Of(node).RefusesLoads
}

// Memory returns the bound on the memory of the members.
func (h *Reports) Memory() *residency.Memory { return &h.memory }
