package coordinator

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

const (
	// tick is how often the courier looks for errands that are due. It sleeps while no group has any.
	tick = 100 * time.Millisecond
	// lookPause is how long a look can wait if a group has nothing urgent. So a busy group's locks and decisions mostly end without one.
	lookPause = 300 * time.Millisecond
	// closePause is the time between two rounds in which streams are closed. Each receiver gets one request in a round. A stream is at least as old
	// then, so that the receiver's horizon stays behind the stamps of new streams.
	closePause = 5 * time.Second
	// closesAtOnce is how many receivers are told at a time, and mostChores limits a request.
	closesAtOnce = 256
	mostChores   = 4096
)

// Courier runs the errands of the groups that a node leads. Set its exported fields before the first call.
type Courier struct {
	Exec   *scheduler.Scope
	Poster Poster
	Now    func() time.Time // the fleet's time
	// Read calls a function with the state of a group, and may wait for its load. Its error is NotLeading if the group
	// has no errands here.
	Read       func(ident.GroupID, func(*rsm.State)) error
	NotLeading error
	// ReportLife tells the catalog the life of a group, see ledger.Ledger.Life and rsm.State.KeepsOnlyRejections.
	ReportLife func(ctx context.Context, g ident.GroupID, life uint64, onlyRejections bool) error
	// NameOf returns the name under which a group is reached, given the one that it knows. It may be nil.
	NameOf func(g ident.GroupID, own string) string
	// IsRetired reports whether a group must never act again, see CancelRetired. It may be nil, and must not block.
	IsRetired func(ident.GroupID) bool
	// Stamp gives a request that is not posted the newest number of a backup, as the Poster does.
	Stamp func(*protocol.Request)
	// Traces holds the traces of the transactions that have begun here. It is nil if calls are not traced.
	Traces *tracing.Transactions

	expiredHolds atomic.Int64
	attempts     attempts
	agentCount   atomic.Int64 // len(agents)

	mu      sync.Mutex
	agents  map[ident.GroupID]*agent
	ticking bool
	closing bool
}

// Changed is called after each entry of a group with errands, and when this node has begun to lead one. It does not wait.
// urgent is rsm.Summary.Urgent.
func (c *Courier) Changed(id ident.GroupID, name, typeName string, urgent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a, isNew := c.agentLocked(id, Address{Name: name, Type: typeName}); urgent || isNew || a.wasUrgent.Load() {
		c.wakeLocked(a)
	} else {
		c.lookSoonLocked(a)
	}
}

// reachedAt returns the address at which replies and chores reach a group.
func (c *Courier) reachedAt(id ident.GroupID, own Address) Address {
	if c.NameOf != nil {
		own.Name = c.NameOf(id, own.Name)
	}
	return own
}

func (a *agent) address() Address { return a.courier.reachedAt(a.id, a.self) }

func (c *Courier) lookSoonLocked(a *agent) {
	at := c.Exec.Monotonic() + int64(lookPause)
	a.due, a.soon = min(a.due, at), a.looking
}

func (c *Courier) agentLocked(id ident.GroupID, self Address) (a *agent, isNew bool) {
	a = c.agents[id]
	if isNew = a == nil; isNew {
		if c.agents == nil {
			c.agents = make(map[ident.GroupID]*agent)
		}
		a = &agent{courier: c, id: id, self: self, due: math.MaxInt64, errands: make(map[errandKey]*errand)}
		c.agents[id] = a
		c.agentCount.Store(int64(len(c.agents)))
	}
	if !c.ticking {
		c.ticking = c.Exec.Background(c.run)
	}
	return a, isNew
}

func (c *Courier) wake(a *agent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.agents[a.id] == a {
		c.wakeLocked(a)
	}
}

// wakeLocked has an agent look at its group, once more if it is doing that now.
func (c *Courier) wakeLocked(a *agent) {
	if a.again = true; a.looking {
		return
	}
	a.looking = true
	c.Exec.Background(func(ctx context.Context) {
		for needed, due := true, int64(0); c.goesOn(a, needed, due) && ctx.Err() == nil; {
			err := c.Read(a.id, func(s *rsm.State) { needed, due = a.look(s) })
			if err != nil {
				needed, due = !errors.Is(err, c.NotLeading), 0
			}
		}
	})
}

// goesOn takes the result of a look, and reports whether another one must follow.
func (c *Courier) goesOn(a *agent, needed bool, due int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.again {
		a.again = false
		return true
	}
	if a.lookedSinceRound = true; a.undeliverable.Load() {
		due = max(due, c.Exec.Monotonic()+int64(len(c.agents))*int64(pausePerAgent))
	}
	if a.looking, a.due = false, due; a.soon { // the look may have missed a change
		c.lookSoonLocked(a)
	} else if !needed && a.directs == 0 {
		delete(c.agents, a.id)
		c.agentCount.Store(int64(len(c.agents)))
	}
	return false
}

// run wakes the agents that are due, until there are none.
func (c *Courier) run(ctx context.Context) {
	closeAt := c.Exec.Monotonic() + int64(closePause)
	for c.Exec.Sleep(ctx, tick) {
		now := c.Exec.Monotonic()
		c.mu.Lock()
		if c.ticking = len(c.agents) > 0; !c.ticking {
			c.mu.Unlock()
			return
		}
		for _, a := range c.agentsLocked(func(a *agent) bool { return !a.looking && a.due <= now }) {
			c.wakeLocked(a)
		}
		if now >= closeAt && !c.closing {
			closeAt, c.closing = now+int64(closePause), c.Exec.Background(c.closeStreams)
		}
		c.mu.Unlock()
	}
}

// agentsLocked returns some agents, in the same order in each run of the simulator.
func (c *Courier) agentsLocked(wanted func(*agent) bool) (some []*agent) {
	for _, a := range c.agents {
		if wanted(a) {
			some = append(some, a)
		}
	}
	slices.SortFunc(some, func(a, b *agent) int { return cmp.Compare(a.id, b.id) })
	return some
}

func (c *Courier) all() []*agent {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agentsLocked(func(*agent) bool { return true })
}

// closeStreams is one round, see closePause.
func (c *Courier) closeStreams(ctx context.Context) {
	type parcel struct {
		streams []messages.Closing
		senders []*agent
	}
	parcels, before := make(map[string]*parcel), uint64(c.Now().Add(-closePause).UnixNano())
	for _, a := range c.beginRound() {
		_ = c.Read(a.id, func(s *rsm.State) { // else in the next round
			for stream := range messages.Closings(&s.Ledger) {
				if stream.Stamp > before {
					continue
				}
				p := parcels[stream.To]
				if p == nil {
					p = new(parcel)
					parcels[stream.To] = p
				}
				p.streams, p.senders = append(p.streams, stream), append(p.senders, a)
			}
		})
	}
	receivers := slices.Sorted(maps.Keys(parcels))
	_ = c.Exec.Each(len(receivers), closesAtOnce, func(i int) error {
		p := parcels[receivers[i]]
		ctx, end := c.begin(ctx, p.senders...)
		defer end()
		for from := 0; from < len(p.streams); from += mostChores {
			to := min(from+mostChores, len(p.streams))
			if err := Close(ctx, c.Poster, receivers[i], p.streams[from:to]); err != nil {
				return err
			}
			for k := from; k < to; k++ {
				p.senders[k].closed(p.streams[k].ID)
			}
		}
		return nil
	})
	now := c.Exec.Monotonic()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closing = false
	for _, a := range c.agents {
		if !a.undeliverable.Load() { // else its next attempt is soon enough, see pausePerAgent
			a.due = min(a.due, now)
		}
	}
}

// beginRound returns the agents whose groups closeStreams reads. A sender with an undeliverable message may have to be
// loaded for that. So it takes part only if it has streams to close, and only once after each attempt.
func (c *Courier) beginRound() []*agent {
	c.mu.Lock()
	defer c.mu.Unlock()
	agents := c.agentsLocked(func(a *agent) bool {
		return !a.undeliverable.Load() || a.hasClosings.Load() && a.lookedSinceRound
	})
	for _, a := range agents {
		a.lookedSinceRound = false
	}
	return agents
}

// MayUnload reports whether a group has a message that has kept failing. Its leader may then be unloaded, since Read
// loads it for each attempt. It does not wait.
func (c *Courier) MayUnload(g ident.GroupID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.agents[g]
	return a != nil && a.undeliverable.Load()
}

// Bytes returns about how much memory the courier needs. It takes no lock.
func (c *Courier) Bytes() int64 { return c.agentCount.Load() * agentBytes }

// Messages returns how many messages some of the groups had when the courier last looked at them.
func (c *Courier) Messages(of func(ident.GroupID) bool) (count int64) {
	for _, a := range c.all() {
		if of(a.id) {
			count += a.messages.Load()
		}
	}
	return count
}

// A Trouble is an errand that has failed, and is tried again.
type Trouble struct {
	Group, Type string // that has the errand
	Other       string // the group that does not do its part
	Since       time.Duration
	Error       string
	// Of messages. Otherwise the errand is one of a transaction.
	Waiting   int
	Number    uint64 // of the first one
	Operation string
}

// Troubles returns those of the groups that are led here, the oldest first.
func (c *Courier) Troubles() (all []Trouble) {
	now := c.Exec.Monotonic()
	for _, a := range c.all() {
		all = a.appendTroubles(all, now)
	}
	slices.SortFunc(all, func(a, b Trouble) int {
		return cmp.Or(cmp.Compare(b.Since, a.Since), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Other, b.Other))
	})
	return all
}
