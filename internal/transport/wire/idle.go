package wire

import (
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// This file decides when a link pings, rests or closes its connection. See "Idle connections" in DESIGN.md.

// quietProtocol is the first version that has kindRest and kindReceipt.
const quietProtocol = 3

// These times are numbers of keep-alive intervals.
const (
	restAfter      = 2
	renewRestEvery = 60 // this also keeps the connection in the tables of firewalls
	longestRest    = 4 * renewRestEvery
	closeAfter     = 180 // longer than between two scrapes of metrics
)

// maxReceiptBytes is how much a receipt may confirm. With more traffic, receipts and pings could wait in full buffers.
const maxReceiptBytes = 1 << 10

// errIdle ends a connection that nobody uses.
var errIdle = errors.New("the connection is not in use")

// activity is the recent use of an outgoing connection. The mutex of its outbox guards it.
type activity struct {
	quiet     bool      // the connection has at least quietProtocol
	idleTicks int       // since anything was sent, or a call was waiting
	beatTicks int       // for how many more ticks heartbeats count as flowing
	wrote     bool      // a block was written since the last tick
	resting   bool      // neither side expects to hear the other
	wokeAt    time.Time // when the last rest ended
	heardAt   time.Time // when the other side last answered
}

// use records that something other than a ping is sent.
func (a *activity) use() {
	a.idleTicks = 0
	if a.resting {
		a.resting, a.wokeAt = false, time.Now()
	}
}

// tick runs on the writer's goroutine, once in each keep-alive interval. So no call can be written to a connection
// after tick has found it idle.
func (l *link) tick() error {
	partnered := l.t.existingLink(l.to, Consensus).carriesHeartbeats()
	// A node that only calls has no heartbeats to tell it that another one has died.
	mayRest := l.t.sendsHeartbeats.Load()
	o, interval := &l.out, l.t.cfg.keepAlive
	o.mu.Lock()
	defer o.mu.Unlock()
	a := &o.activity
	a.idleTicks++
	a.beatTicks = max(a.beatTicks-1, 0)
	flowing := a.beatTicks > 0 || a.wrote && l.class == Calls
	a.wrote = false
	if l.calls.active > 0 || o.hasWork() {
		a.use()
	}
	switch silent := time.Since(a.heardAt); {
	case a.idleTicks >= closeAfter && !partnered:
		return errIdle
	case a.resting:
		o.rest = a.idleTicks%renewRestEvery == 0
	case mayRest && a.quiet && a.idleTicks >= restAfter && silent <= interval: // a rest must not hide a silence
		a.resting, o.rest = true, true
	case !flowing || silent > interval*3/2:
		o.ping = true
	}
	return nil
}

// carriesHeartbeats is false for a nil link.
func (l *link) carriesHeartbeats() bool {
	if l == nil {
		return false
	}
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	return l.out.activity.beatTicks > 0
}

// readDeadline returns the time at which the other side will have been silent for too long.
func (l *link) readDeadline() time.Time {
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	a := &l.out.activity
	since := a.heardAt
	if a.resting {
		since = time.Now()
	} else if a.wokeAt.After(since) {
		since = a.wokeAt
	}
	return since.Add(l.t.silence())
}

// hear records that a process has answered, if the link is connected to that process.
func (l *link) hear(boot uint64, now time.Time) {
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	if l.boot == boot {
		l.out.activity.heardAt = now
	}
}

// awaitWork waits until something is queued, the link is canceled, or its node is no longer known.
func (l *link) awaitWork() {
	for known := true; known; _, known = l.t.cfg.Resolve(l.to) {
		l.out.mu.Lock()
		work := l.out.hasWork()
		l.out.parked = !work
		l.out.mu.Unlock()
		if work {
			return
		}
		select {
		case <-l.out.wake:
		case <-time.After(closeAfter * l.t.cfg.keepAlive):
		case <-l.ctx.Done():
			return
		}
	}
}

// redialRestingCalls replaces the connection for calls to a node, if it rests. It is called when the connection for
// heartbeats fails, so that calls to a dead node fail at once, as not sent.
func (t *Transport) redialRestingCalls(to ident.NodeID) {
	l := t.existingLink(to, Calls)
	if l == nil {
		return
	}
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	if l.conn != nil && l.out.activity.resting {
		l.conn.Close()
	}
}

// queueReceipt adds a receipt to the next heartbeat for a process. It returns false if no heartbeat is likely to leave
// soon. The caller must then send a pong.
func (t *Transport) queueReceipt(to process) bool {
	l := t.existingLink(to.node, Consensus)
	if l == nil {
		return false
	}
	o := &l.out
	o.mu.Lock()
	defer o.mu.Unlock()
	if l.boot != to.boot || !o.activity.quiet || o.activity.beatTicks == 0 || o.receipt {
		return false
	}
	o.receipt = true
	return true
}

// allowRest lets an accepted connection be silent for a long time if its last frame has announced a rest.
func (t *Transport) allowRest(r *timeoutReader, frames *frameReader) {
	r.deadline = func() time.Time {
		if frames.kind != kindRest {
			return time.Time{}
		}
		return r.heardAt.Add(longestRest * t.cfg.keepAlive)
	}
}

// untilTick returns the time until the next tick. All connections tick together, so an idle process wakes up only once.
func (t *Transport) untilTick() time.Duration {
	return t.cfg.keepAlive - time.Duration(t.clock())%t.cfg.keepAlive
}
