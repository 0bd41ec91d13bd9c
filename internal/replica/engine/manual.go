package engine

import (
	"fmt"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
)

// A Manual host starts no goroutines. Its owner, a simulator in which everything follows from a seed, decides what runs when.
// It calls all methods of the host one at a time:
//
//   - Tick at the interval HostConfig.Tick, and SendHeartbeats every 200 ms, by its own clock;
//   - StepLoop, StepApply and StepSnapshots at any time. Each does a part of the work that waits, and returns false if
//     there was none.
//
// Methods that wait need an Exec that can Park.

// Loops returns the number of event loops.
func (h *Host) Loops() int { return len(h.loops) }

// Tick advances the groups' timeouts by HostConfig.Tick. An event loop that is late loses ticks.
func (h *Host) Tick() {
	now := h.exec.Monotonic()
	if last := h.Clock.agreed.Tick(now); last != 0 {
		h.Health.speed.Paused(now - last - int64(h.tick))
	}
	for _, l := range h.loops {
		_ = l.post(0, func(in *inbox) { in.tick = true }) // at most one: an election timeout must never pass faster than real time
	}
}

// StepLoop runs one iteration of an event loop.
func (h *Host) StepLoop(i int) bool {
	l := h.loops[i]
	select {
	case <-l.wake:
		l.iterate()
		return true
	default:
		return false
	}
}

// StepApply lets one member apply committed entries, or loads one.
func (h *Host) StepApply() bool { return h.applyWorkers.Step() || h.StepLoad() }

// StepLoad loads one member.
func (h *Host) StepLoad() bool { return h.loader.loadWorkers.Step() }

// StepSnapshots saves or installs one snapshot.
func (h *Host) StepSnapshots() bool { return h.snapshotWorkers.Step() }

// Core returns the core of a group's running member for inspection, or nil.
func (h *Host) Core(g ident.GroupID) *consensus.Core {
	if m := h.member(g); m != nil && m.running() {
		return m.core
	}
	return nil
}

// CheckQueues returns an error if the inbox of an event loop is beyond its bound, or if its size or the memory of the members is counted
// wrongly.
func (h *Host) CheckQueues() error {
	for _, l := range h.loops {
		bytes := int64(len(l.inbox.reads) * logentry.ItemOverhead)
		for i := range l.inbox.proposals {
			bytes += int64(len(l.inbox.proposals[i].Item.Body) + logentry.ItemOverhead)
		}
		for i := range l.inbox.messages {
			bytes += int64(len(l.inbox.messages[i].body))
		}
		if queued := int64(l.queued); queued != bytes || bytes > maxQueuedBytes {
			return fmt.Errorf("group: %d bytes wait for event loop %d, which counted %d; the bound is %d", bytes, l.index, queued, maxQueuedBytes)
		}
		var members int64
		for i := range scheduleOf(l).Len() {
			m := scheduleOf(l).At(i)
			if members += m.stay.bytes; !scheduleOf(l).Holds(i, &m.place) {
				return fmt.Errorf("group %q: its member is out of place in the queue of event loop %d", m.spec.Name, l.index)
			}
		}
		if counted := l.bytes.Load(); counted != members {
			return fmt.Errorf("group: the members of event loop %d need %d bytes of memory, and it counted %d", l.index, members, counted)
		}
	}
	return nil
}

// Infos lists all members of this node, by GroupID. There may be a million.
func (h *Directory) Infos() []Info {
	return h.infosIf(func(*residency.Common) bool { return true }, func(*Info) bool { return true })
}
