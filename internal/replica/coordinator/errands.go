package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

const (
	// settlePause is how long a group's chores gather. Nobody waits for them, so they share an entry.
	settlePause = time.Second
	// forgetPause is that for decisions, which hold up nothing. Most are forgotten earlier, with the next decision.
	forgetPause = 5 * time.Second
	// hurry is the number of messages or chores that do not wait for settlePause.
	hurry = 1000
	// inquireAfter is how long a participant waits for the decision before it asks.
	inquireAfter = time.Second
	// window and windowBytes limit the messages that are under way to one receiver.
	window      = 256
	windowBytes = 1 << 20
	// mostRunning limits the deliveries of one group that run at a time. Those that are tried again have half as many, so they hold up no others.
	mostRunning = 256
	// An errand that has failed waits for firstPause, and each time twice as long, up to longestPause.
	firstPause   = 100 * time.Millisecond
	longestPause = 5 * time.Second
	// undeliverableAfter is how long a delivery fails before its sender may be unloaded between the attempts.
	undeliverableAfter = 3 * time.Second
	// Each such attempt may load its sender. So it waits at least pausePerAgent for each group with errands, which limits
	// them to 500 per second.
	pausePerAgent = 2 * time.Millisecond
	// agentBytes is about the memory of an agent with a failing errand.
	agentBytes = 800
)

// errandKey names an errand by a stream or transaction, and by the other group. That is empty for the lock of the group itself.
type errandKey struct {
	id    protocol.ID
	other string
}

type errand struct {
	running, done bool
	direct        bool            // Courier.runDirect takes care of this decision, which the ledger may not have yet
	queued        <-chan struct{} // of a direct transaction, see awaitQueued
	foundAt       int64           // monotonic, like the next two
	retryAt       int64
	failedAt      int64 // 0 if the last attempt has succeeded
	failures      int
	trouble       Trouble
	delivery      Delivery // all so far
	look          uint64   // the last one that found the errand in the ledger
}

// An agent runs the errands of one group. All that it knows beyond the ledger is how far they have come. If that is lost, they are repeated.
type agent struct {
	courier *Courier
	id      ident.GroupID
	self    Address

	// Guarded by Courier.mu.
	looking, again   bool
	soon             bool // lookSoonLocked was called during the look
	lookedSinceRound bool // see beginRound
	due              int64
	directs          int // transactions between beginDirect and endDirect

	wasUrgent atomic.Bool // at the last look. The entry that ends that can have a decision

	// As of the last look, so that the group need not be loaded for them.
	undeliverable, hasClosings atomic.Bool // undeliverable is false while the group has part in a transaction
	messages                   atomic.Int64

	mu             sync.Mutex
	errands        map[errandKey]*errand
	looks          uint64
	now, next      int64 // of the look: its time, and when the next one is due
	running, retry int   // deliveries, and those of them that have failed before
	closedStreams  []protocol.ID
	resolved       []protocol.ID // see noteResolved
	settleAt       int64         // 0 if there are no chores
	settling       bool
}

// look begins the errands that are due. It returns whether the group has any, and when to look again.
func (a *agent) look(s *rsm.State) (needed bool, due int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.looks++
	summary := s.Summary()
	a.wasUrgent.Store(summary.Urgent)
	a.now = a.courier.Exec.Monotonic()
	a.next = a.now + int64(closePause)
	settles := a.settleAt != 0 && a.settleAt <= a.now && !a.settling
	var known []protocol.ID
	transacts := s.Ledger.Holder() != protocol.ID{}
	for id := range transaction.Decisions(&s.Ledger) {
		if a.lookAtDecision(s, id) {
			known = append(known, id)
		} else {
			transacts = true
		}
	}
	a.lookAtLock(s, known[:min(len(known), mostChores)])
	a.lookAtLife(s)
	var chores []protocol.Request
	for i := 0; settles && i < len(known); i++ {
		chores = append(chores, protocol.Forget{Transaction: known[i]}.Request())
	}
	var retries []retry
	undeliverable := false
	for pair := range messages.Pairs(&s.Ledger) {
		e := a.errand(errandKey{id: pair.ID, other: pair.To}, 0)
		undeliverable = undeliverable || e.failedAt != 0 && a.now-e.failedAt >= int64(undeliverableAfter)
		if e.failures > 0 {
			e.trouble.Waiting = pair.Count
			for next := range messages.Messages(&s.Ledger, pair.To, e.delivery.Number) {
				e.trouble.Number, e.trouble.Operation = next.Number, typedef.Operation(next.Command)
				break
			}
		}
		switch {
		case !a.isDue(e) || e.delivery.Horizon >= pair.Stamp:
		case e.failures > 0:
			retries = append(retries, retry{e, pair})
		default:
			a.deliver(s, e, pair)
		}
		if settles {
			d := e.delivery
			for first := range messages.Messages(&s.Ledger, pair.To, 0) {
				if d.Number < first.Number {
					d.Number = 0 // that is acknowledged already
				}
				break
			}
			chores = append(chores, d.Chores(pair)...)
		}
	}
	a.undeliverable.Store(undeliverable && !transacts)
	a.hasClosings.Store(s.Ledger.Count(ledger.RecordClosing) > 0)
	a.messages.Store(int64(s.Ledger.Counts().Messages))
	slices.SortStableFunc(retries, func(x, y retry) int { return cmp.Compare(x.retryAt, y.retryAt) }) // so that each gets its turn
	for _, r := range retries {
		a.deliver(s, r.errand, r.pair)
	}
	maps.DeleteFunc(a.errands, func(_ errandKey, e *errand) bool { return e.look != a.looks && !e.direct })
	if settles {
		a.settle(chores)
	} else if a.settleAt != 0 && !a.settling {
		a.next = min(a.next, a.settleAt)
	}
	return summary.Errands, a.next
}

// errand returns an errand that the ledger has. A new one begins after a pause.
func (a *agent) errand(key errandKey, pause time.Duration) *errand {
	e := a.errands[key]
	if e == nil {
		e = &errand{
			foundAt: a.now, retryAt: a.now + int64(pause),
			trouble: Trouble{Group: a.address().Name, Type: a.self.Type, Other: key.other},
		}
		a.errands[key] = e
	}
	e.look = a.looks
	return e
}

func (a *agent) isDue(e *errand) bool {
	if e.running || e.done {
		return false
	}
	if e.retryAt > a.now {
		a.next = min(a.next, e.retryAt)
	}
	return e.retryAt <= a.now
}

// start makes an attempt. then gets its error while a.mu is held.
func (a *agent) start(e *errand, attempt func(context.Context) error, then func(error)) {
	x := a.courier.Exec
	e.running = x.Background(func(ctx context.Context) {
		scheduler.GrowStack()
		ctx, end := a.courier.begin(ctx, a)
		err := attempt(ctx)
		end()
		a.mu.Lock()
		if now := x.Monotonic(); err == nil {
			e.failedAt, e.failures = 0, 0
		} else {
			if e.failedAt == 0 {
				e.failedAt = now
			}
			e.retryAt, e.failures, e.trouble.Error = now+int64(min(firstPause<<min(e.failures, 10), longestPause)), e.failures+1, err.Error()
		}
		e.running = false
		then(err)
		a.mu.Unlock()
		a.courier.wake(a)
	})
}

func (a *agent) lookAtLock(s *rsm.State, known []protocol.ID) {
	holder, pause := s.Ledger.Holder(), time.Duration(0)
	if holder == (protocol.ID{}) {
		return
	}
	// Reads also wait for a coordinator that confirms facts.
	if s.Summary().ReadsWait && !transaction.Coordinates(&s.Ledger) {
		pause = inquireAfter
	} else if holder.IsHold() {
		pause = typedef.HoldTime
	}
	e := a.errand(errandKey{id: holder}, pause)
	if !a.isDue(e) {
		return
	}
	l, _ := transaction.LockOf(&s.Ledger, holder)
	if !holder.IsHold() { // a hold waits for no other group
		e.trouble.Other = l.Coordinator
	}
	a.start(e, func(ctx context.Context) error {
		if l.Coordinator != "" {
			return Inquire(ctx, a.courier.Poster, a.self.Name, l)
		}
		if traces := a.courier.Traces; traces != nil {
			ctx = tracing.WithParent(ctx, traces.Take(l.ID))
		}
		return Coordinate(ctx, a.courier.Poster, a.courier.Exec.Each, a.self.Name, l, known)
	}, func(err error) {
		if err == nil && holder.IsHold() {
			a.courier.expiredHolds.Add(1)
		}
		// Not done: a late prepare can lock a participant again before the next look.
		if now := a.courier.Exec.Monotonic(); err == nil || e.retryAt > now+int64(inquireAfter) {
			e.retryAt = now + int64(inquireAfter) // others wait for the lock
		}
	})
}

// lookAtDecision reports whether all participants know a decision.
func (a *agent) lookAtDecision(s *rsm.State, id protocol.ID) bool {
	all := a.errand(errandKey{id: id, other: a.self.Name}, 0)
	if all.done || all.direct {
		return all.done
	}
	all.done = true
	for _, p := range transaction.Participants(&s.Ledger, id) {
		e := a.errand(errandKey{id: id, other: p.Name}, 0)
		if all.done = all.done && e.done; a.isDue(e) {
			a.start(e, func(ctx context.Context) error { return Resolve(ctx, a.courier.Poster, id, p) }, func(err error) {
				if e.done = err == nil; e.done {
					a.settleIn(forgetPause)
				}
			})
		}
	}
	return all.done
}

// A retry is a delivery that has failed, and is due again.
type retry struct {
	*errand
	pair messages.Pair
}

// deliver begins the next delivery of a stream, unless too many run.
func (a *agent) deliver(s *rsm.State, e *errand, pair messages.Pair) {
	again := min(e.failures, 1)
	if a.running >= mostRunning || again > 0 && a.retry >= mostRunning/2 {
		return
	}
	var batch []messages.Message
	size := 0
	for m := range messages.Messages(&s.Ledger, pair.To, e.delivery.Number) {
		if batch, size = append(batch, m), size+len(m.Command); len(batch) == window || size >= windowBytes || again > 0 {
			break
		}
	}
	if len(batch) == 0 {
		e.failedAt = 0 // the one that failed was canceled
		return
	}
	var d Delivery
	a.running, a.retry = a.running+1, a.retry+again
	a.start(e, func(ctx context.Context) error {
		d = Deliver(ctx, a.courier.Poster, a.address(), pair, batch)
		return d.Err
	}, func(error) {
		a.running, a.retry = a.running-1, a.retry-again
		e.delivery = Delivery{Number: max(e.delivery.Number, d.Number), Horizon: d.Horizon}
		if d.Horizon != 0 || d.Number != 0 && (pair.Count >= hurry || pair.Bytes >= windowBytes) {
			a.settleIn(0)
		} else if d.Number != 0 {
			a.settleIn(settlePause)
		}
	})
}

// closed notes that the receiver of a stream has closed it.
func (a *agent) closed(stream protocol.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closedStreams = append(a.closedStreams, stream)
	a.settleIn(settlePause)
}

func (a *agent) settleIn(d time.Duration) {
	if at := a.courier.Exec.Monotonic() + int64(d); a.settleAt == 0 || at < a.settleAt {
		a.settleAt = at
	}
}

// settle has the group do its chores. Those that are left are found again by a later look.
func (a *agent) settle(chores []protocol.Request) {
	for _, stream := range a.closedStreams {
		chores = append(chores, protocol.StreamClosed{Stream: stream}.Request())
	}
	if a.closedStreams, a.settleAt = nil, 0; len(chores) == 0 {
		return
	}
	a.settling = true
	a.start(new(errand), func(ctx context.Context) error {
		for from := 0; from < len(chores); from += mostChores {
			some := chores[from:min(from+mostChores, len(chores))]
			if err := Settle(ctx, a.courier.Poster, a.address().Name, some); err != nil {
				return err
			}
		}
		return nil
	}, func(err error) {
		if a.settling = false; err != nil {
			a.settleIn(settlePause)
		}
	})
}

func (a *agent) appendTroubles(all []Trouble, now int64) []Trouble {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, e := range a.errands {
		if t := e.trouble; e.failedAt != 0 {
			t.Since = time.Duration(now - e.failedAt)
			all = append(all, t)
		}
	}
	return all
}
