package sim

import (
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// world is one run: nodes with disks and clocks, the network between them, groups, and
// clients. One goroutine does everything, in the order of the queue. All random numbers
// come from one source.
type world struct {
	plan   Plan
	fleet  *fleetRun // nil at the level of groups
	random *rand.Rand
	now    int64 // true time
	queue  queue

	nodes   []*node // by place; a node that loses its disk is replaced by another
	byID    map[ident.NodeID]*node
	lastID  uint64 // of nodes, groups and commands
	groups  []*groupModel
	byGroup map[ident.GroupID]*groupModel
	clients []*client
	net     network

	histories  []*history
	commands   map[uint64]*command
	candidates map[uint64]*candidate // by their hashes

	healing   bool
	degraded  bool  // some nodes are down, and members do not change
	electing  bool  // all groups must soon have leaders, and none is added
	lateTimer bool  // commands set one
	ending    int   // groups that may end themselves, and need a successor
	idleUntil int64 // clients wait until then
	busyUntil int64 // no fault makes them wait before then
	set       int64 // by how much all wall clocks were set forward
	wildClock bool  // a clock is wrong by a year
	wildHeard int64 // when the last heartbeat arrives that shows such a clock
	trace     trace
	result    Result
	failure   *Violation
	readded   bool   // a node has had two members of one group
	bytes     []byte // buffer for messages
	encoding  []byte
}

// event happens at some time: to a node, or to the world.
type event struct {
	kind eventKind
	node *node
	boot uint64 // of the node's process that it is for; 0: any
	from *node
	as   uint64 // boot of from when it was sent
	body []byte
	late bool // a copy of a message that has arrived
	do   func()
}

type eventKind uint8

const (
	eventDo eventKind = iota
	eventTick
	eventProbe
	eventWork
	eventDisk
	eventApply
	eventJobs
	eventMessage
	eventHeartbeat
)

var eventNames = [...]string{"other", "tick", "probe", "work", "disk", "apply", "jobs", "message", "heartbeat"}

func (w *world) chance(percent int) bool { return w.random.IntN(100) < percent }

// about draws a duration, mostly between zero and twice d, and sometimes much more.
func (w *world) about(d time.Duration) int64 {
	x := w.random.Int64N(int64(2*d) + 1)
	if w.random.IntN(64) == 0 {
		x *= 8
	}
	return x
}

func (w *world) has(f Faults) bool { return w.plan.Faults&f != 0 && !w.healing }

// at schedules f. If n is not nil and its process ends first, f is not called.
func (w *world) at(at int64, n *node, f func()) {
	e := event{kind: eventDo, node: n, do: f}
	if n != nil {
		e.boot = n.boot
	}
	w.queue.push(at, e)
}

func (w *world) after(d time.Duration, f func()) {
	w.queue.push(w.now+int64(d), event{kind: eventDo, do: f})
}

// step processes the next event and checks its effects. It returns false if there is none.
func (w *world) step() bool {
	if w.queue.empty() {
		return false
	}
	at, e := w.queue.pop()
	w.now = max(w.now, at)
	n := e.node
	if n != nil {
		if !n.up || e.boot != 0 && e.boot != n.boot {
			return true
		}
		if e.late && w.healing {
			return true // old heartbeats must not keep a dead leader alive forever
		}
		if n.pausedUntil > w.now {
			// A paused process receives everything when it resumes, in the same order.
			if e.kind == eventTick || e.kind == eventProbe {
				n.schedule(e.kind)
			} else {
				w.queue.push(n.pausedUntil, e)
			}
			return true
		}
	}
	w.result.Steps++
	w.trace.event(at, &e)
	if w.plan.Log != nil {
		w.logEvent(&e)
	}
	switch e.kind {
	case eventDo:
		e.do()
	case eventTick:
		if n.host != nil {
			n.host.Tick()
		}
		n.schedule(eventTick)
		n.busy()
	case eventProbe:
		if n.host != nil {
			n.host.SendHeartbeats()
		}
		n.schedule(eventProbe)
		n.busy()
	case eventWork:
		if !n.work() {
			w.result.Steps-- // there was nothing to do, so this was no step
			return true
		}
	case eventDisk:
		if !n.turnDisk() {
			w.result.Steps--
			return true
		}
	case eventApply:
		if !n.apply() {
			w.result.Steps--
			return true
		}
	case eventJobs:
		if !n.jobs() {
			w.result.Steps--
			return true
		}
	case eventMessage:
		if n.host != nil {
			n.receive(&e)
		}
	case eventHeartbeat:
		if n.host != nil {
			n.host.Health.Heartbeat(e.from.id, e.from.known(e.as), e.body)
			n.busy()
		}
	}
	if n != nil && w.net.mute == [2]*node{e.from, n} {
		w.net.heardAt = w.now
	}
	if n != nil {
		n.afterStep()
	}
	return true
}

// runUntil processes events until done returns true, the time limit is reached, or a check
// fails. It reports whether done returned true.
func (w *world) runUntil(limit int64, done func() bool) bool {
	for w.failure == nil && !w.queue.empty() && w.queue.next() <= limit {
		w.step()
		if done() {
			return w.failure == nil
		}
	}
	w.now = max(w.now, limit)
	return false
}

// copyOf copies b into large blocks, because there are very many messages.
func (w *world) copyOf(b []byte) []byte {
	if cap(w.bytes)-len(w.bytes) < len(b) {
		w.bytes = make([]byte, 0, max(64<<10, len(b)))
	}
	n := len(w.bytes)
	w.bytes = append(w.bytes, b...)
	return w.bytes[n:len(w.bytes):len(w.bytes)]
}

func (w *world) newID() uint64 {
	w.lastID++
	return w.lastID
}
