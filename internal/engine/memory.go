package engine

import (
	"fmt"
	"math"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
)

// If the members in memory need more than they may use, those that sleep are unloaded early, and then those that are quiet. If that does not keep up,
// the node loads no more.
//
// If far more groups are in use than fit, most members would be displaced before their next call, and only displace others and busy the garbage collector until
// then. So while the node churns, a member stays only if it came back soon: fewer others have left meanwhile than fit. This is 2Q.

// memoryPressure is what a node knows about its memory, beside what each event loop counts.
type memoryPressure struct {
	cut      atomic.Int64  // bytes of HostConfig.MemberMemory that members may not use, because the heap is near the limit of the process
	critical atomic.Bool   // it is very near
	lagged   atomic.Int64  // monotonic time until which unloading counts as too slow
	left     atomic.Uint32 // counts the members that were unloaded early, and wraps around
	churning atomic.Int64  // monotonic time until which the node churns
	cycle    uint64        // the last garbage collection that watchHeap has seen
}

const (
	// memberOverhead is about how much memory a member needs beside its state and its timers.
	memberOverhead = 7 << 10
	timerOverhead  = 256
	// leastExcess is the least memory beyond the bound at which a node refuses anything.
	leastExcess = 8 << 20
)

// weigh counts the memory that a member needs. Members that are being unloaded do not count, otherwise more than necessary would follow them.
// Neither does the catalog: that of a million groups would leave no room for any of them.
func (l *eventLoop) weigh(m *member) {
	bytes := int64(0)
	if a := &m.applier; m.running() && m.pace() != liveness.Leaving && !m.spec.Group.IsCatalog() {
		state := m.applier.StateBytes()
		if state == 0 {
			state = 2 * a.SnapshotSize()
		}
		bytes = memberOverhead + state + a.LogBytes() + timerOverhead*a.TimerCount() + a.Ledger().Bytes
	}
	if bytes != m.bytes {
		l.bytes.Add(bytes - m.bytes)
		m.bytes = bytes
	}
}

// memberBytes returns about how much memory all members but the catalog's need.
func (h *Host) memberBytes() int64 {
	bytes := h.writeBack.bytes.Load()
	for _, l := range h.loops {
		bytes += l.bytes.Load()
	}
	return bytes
}

// capacity returns how many members fit into the memory at most.
func (h *Host) capacity() int64 { return max(1, h.memberMemory/memberOverhead) }

// churns is true for a minute each time that as many members have left early as fit, however long that took.
func (h *Host) churns() bool {
	until := h.pressure.churning.Load()
	return until != 0 && h.exec.Monotonic() < until
}

func (h *Host) leftEarly() {
	if int64(h.pressure.left.Add(1))%h.capacity() == 0 {
		h.pressure.churning.Store(h.exec.Monotonic() + int64(time.Minute))
	}
}

// excess returns how much more memory the members need than they may use. It is negative if there is room.
func (h *Host) excess() int64 {
	if h.memberMemory <= 0 {
		return math.MinInt64
	}
	return h.memberBytes() - (h.memberMemory - h.pressure.cut.Load())
}

// exceeds reports whether the excess is more than some quarters of the bound.
func (h *Host) exceeds(quarters int64) bool {
	return h.excess() > quarters*max((h.memberMemory-h.pressure.cut.Load())/4, leastExcess)
}

// refusesLoads reports whether memory is too short for another member. Members that cannot be unloaded are no reason, unless the process is in danger:
// they might keep the others on disk for good.
func (h *Host) refusesLoads(quarters int64) bool {
	p := &h.pressure
	if p.critical.Load() && h.excess() > 0 {
		return true
	}
	return h.exceeds(quarters) && h.exec.Monotonic() < p.lagged.Load()
}

func (h *Host) noMemoryFor(u *unloadedMember) error {
	return fmt.Errorf("group %q: node %s has no memory to load it now: %w", u.name, h.node, group.ErrOverloaded)
}

// watchHeap lowers the bound for members while the live heap is more than two thirds of the memory limit of the Go runtime. Only the program knows
// what some machines need, and it may need more itself.
func (h *Host) watchHeap() {
	s := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	if metrics.Read(s); s[0].Value.Uint64() != h.pressure.cycle {
		h.pressure.cycle = s[0].Value.Uint64()
		h.followHeap(int64(s[1].Value.Uint64()), int64(s[2].Value.Uint64()))
	}
}

func (h *Host) followHeap(live, limit int64) {
	allowed := min(h.memberMemory, h.memberBytes()+(limit/3*2-live))
	h.pressure.cut.Store(h.memberMemory - max(allowed, h.memberMemory/16))
	h.pressure.critical.Store(live > limit/8*7)
}

// makeRoom unloads members early while memory is short. Of a few at a time, it takes the one that is missed least. To keep all of them in that order
// would cost each call something.
func (l *eventLoop) makeRoom() {
	const sample, patience, stride = 8, 32, 1_000_003 // a prime, so that the hand reaches all members
	h, tired := l.host, int64(0)                      // bytes of those that can be unloaded at the next tick
	inVain := 0                                       // looks since the last one that found a member. After a start, none may be able to leave for a long time
	for looks := min(l.members.Len(), 2*unloadsPerTick); looks > 0 && inVain < patience && h.excess() > tired*int64(len(h.loops)); looks-- {
		var first *member
		for range min(sample, l.members.Len()) {
			l.hand = (l.hand + stride) % l.members.Len()
			if m := l.members.At(l.hand); (first == nil || m.leavesBefore(first)) && m.mayLeaveEarly() {
				first = m
			}
		}
		switch inVain++; {
		case first == nil:
		case first.pace() != liveness.Asleep:
			if first.tire() {
				tired, inVain = tired+first.bytes, 0
				l.touch(first)
			}
		case !l.mayUnload():
			h.pressure.lagged.Store(l.now() + 4*int64(h.tick))
			return
		default:
			first.early.Store(true)
			l.unload(first)
			inVain = 0
		}
	}
}

func (m *member) leavesBefore(other *member) bool {
	switch {
	case m.pace() != other.pace():
		return m.pace() == liveness.Asleep || m.pace() == liveness.Quiet && other.pace() == liveness.Ticking
	case m.pace() == liveness.Asleep:
		return m.unloadAt < other.unloadAt
	}
	return m.place.UsedAt() < other.place.UsedAt()
}

func (m *member) mayLeaveEarly() bool {
	awake := m.pace() == liveness.Quiet || m.pace() == liveness.Ticking && m.role == consensus.Leader
	return (m.pace() == liveness.Asleep || awake && !m.touched) && m.unloadAfter() > 0 && m.idle()
}

// tire puts a member to sleep that was not called for a moment, and reports whether it sleeps now.
func (m *member) tire() bool {
	l, pause := m.loop, liveness.EarlySleep
	if m.pace() == liveness.Ticking { // it must ask the others
		m.core.SleepEarly(int(pause / l.host.tick))
		return false
	}
	if l.host.exceeds(1) {
		pause = l.host.tick
	}
	return l.now()-m.place.UsedAt() >= int64(pause) && m.core.SleepAlone()
}
