package router

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/sessionclient"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// A command normally belongs to this process's implicit session with its group. That needs no registration, and the router keeps nothing
// for a group while none of its commands is under way or may be repeated. The router registers a session only
//
//   - with the catalog, and with all groups while some node does not know implicit sessions;
//   - with a group that has refused the implicit session, because clocks have jumped;
//   - if commands come faster than the clock counts.
const (
	sessionShards = 64
	// maxLead is how far the count of commands may be ahead of the clock: about 4 s. With far more, the end of this process's session
	// would keep others from opening theirs.
	maxLead = 1 << 20
	// maxSpare is how many groupCalls a shard keeps for reuse.
	maxSpare = 32
)

// sessions is the client side of all sessions of a process. The zero value is ready for use.
type sessions struct {
	token  atomic.Uint64 // of the implicit sessions; 0 until they can be used
	owner  atomic.Uint32 // of the same, see protocol.Item.Owner; 0 until all nodes can read one
	shards [sessionShards]sessionShard
}

type sessionShard struct {
	mu     sync.Mutex
	count  uint64 // of the last command of an implicit session. It never goes back, so no id is given twice
	groups map[ident.GroupID]*groupCalls
	spare  []*groupCalls
	_      [16]byte // fills the cache line
}

// groupCalls is what the router keeps for a group.
type groupCalls struct {
	implicit   sessionclient.Client
	registered *sessionclient.Client // nil if none was needed
	since      int64                 // when ForgetUnused first saw it after its last command (monotonic), or 0
}

// lock returns the shard of a group, locked.
func (s *sessions) lock(g ident.GroupID) *sessionShard {
	shard := &s.shards[g%sessionShards]
	shard.mu.Lock()
	return shard
}

func (s *sessionShard) callsOf(g ident.GroupID) *groupCalls {
	c := s.groups[g]
	if c != nil {
		return c
	}
	if n := len(s.spare); n > 0 {
		c, s.spare = s.spare[n-1], s.spare[:n-1]
	} else {
		c = new(groupCalls)
	}
	if s.groups == nil {
		s.groups = make(map[ident.GroupID]*groupCalls)
	}
	s.groups[g] = c
	return c
}

// clientOf returns the client that may have given a command its id, or nil. c may be nil.
func (c *groupCalls) clientOf(id group.CommandID) *sessionclient.Client {
	switch {
	case c == nil:
		return nil
	case session.IsImplicit(id):
		return &c.implicit
	}
	return c.registered
}

// countsImplicitly reports whether commands for a group can use the implicit session.
func (r *Router) countsImplicitly(g ident.GroupID) bool {
	token := &r.sessions.token
	if token.Load() == 0 && r.Versions.KnowsImplicitSessions() {
		const half = session.TokenBits / 2 // an int may have 32 bits
		token.CompareAndSwap(0, uint64(r.Rand(1<<half))<<half|uint64(r.Rand(1<<half)))
	}
	return token.Load() != 0 && !g.IsCatalog()
}

// ownerOf returns the owner of a command whose id this process has given.
func (r *Router) ownerOf(id group.CommandID) uint32 {
	if !session.IsImplicit(id) || !r.sendsOwners() {
		return 0
	}
	return r.sessions.owner.Load()
}

// sendsOwners reports whether all nodes can read a command with an owner.
func (r *Router) sendsOwners() bool {
	owner := &r.sessions.owner
	if owner.Load() == 0 && r.Versions.FleetHas(feature.SessionOwners) {
		owner.CompareAndSwap(0, max(uint32(r.Rand(1<<16))<<16|uint32(r.Rand(1<<16)), 1))
	}
	return owner.Load() != 0
}

// NewID returns the id of a new command for a group, and the number of slots in use. It uses the registered session if there is one, and
// else the implicit one, if that is allowed and possible. Otherwise the error is sessionclient.ErrNoSession.
func (r *Router) NewID(g ident.GroupID, implicit bool) (id group.CommandID, slots int, err error) {
	var clock uint64
	if implicit && r.countsImplicitly(g) {
		clock = session.CountAt(r.Clock.RoughNow())
	}
	return r.sessions.begin(g, clock)
}

// begin is NewID. clock is 0 if the implicit session must not be used.
func (s *sessions) begin(g ident.GroupID, clock uint64) (id group.CommandID, slots int, err error) {
	shard := s.lock(g)
	defer shard.mu.Unlock()
	c := shard.callsOf(g)
	c.since = 0
	if c.registered != nil {
		if id, slots, err = c.registered.Begin(); err != sessionclient.ErrNoSession {
			return id, slots, err
		}
	}
	if clock == 0 || shard.count > clock+maxLead {
		return id, 0, sessionclient.ErrNoSession
	}
	shard.count = max(shard.count+1, clock)
	return c.implicit.BeginImplicit(session.ImplicitSession(s.token.Load(), g), shard.count)
}

// resume is sessionclient.Client.Resume.
func (r *Router) resume(g ident.GroupID, id group.CommandID) bool {
	shard := r.sessions.lock(g)
	defer shard.mu.Unlock()
	client := shard.groups[g].clientOf(id)
	return client != nil && client.Resume(id)
}

// release ends a call. If the outcome is unknown, the command keeps its slot, so that it can be repeated.
func (r *Router) release(g ident.GroupID, id group.CommandID, unknown bool) {
	shard := r.sessions.lock(g)
	defer shard.mu.Unlock()
	c := shard.groups[g]
	switch client := c.clientOf(id); {
	case client == nil:
	case unknown:
		client.Retain(id)
		c.since = 0
	default:
		if client.Done(id) && c.registered == nil {
			delete(shard.groups, g)
			if len(shard.spare) < maxSpare {
				shard.spare = append(shard.spare, c)
			}
		}
	}
}

// Registered returns the client of the session that this node has registered with a group, or will.
func (r *Router) Registered(g ident.GroupID) *sessionclient.Client {
	shard := r.sessions.lock(g)
	defer shard.mu.Unlock()
	c := shard.callsOf(g)
	if c.registered == nil {
		c.registered = new(sessionclient.Client)
	}
	return c.registered
}

// Sessions counts the groups for whose sessions this node keeps anything.
func (r *Router) Sessions() (count int) {
	for g := range ident.GroupID(sessionShards) {
		shard := r.sessions.lock(g)
		count += len(shard.groups)
		shard.mu.Unlock()
	}
	return count
}

// Forget drops what the router knows of a group that was removed.
func (r *Router) Forget(name string, g ident.GroupID) {
	r.ForgetRoute(name, g)
	r.ForgetSessions([]ident.GroupID{g})
}

// ForgetRoute drops the route to a group.
func (r *Router) ForgetRoute(name string, g ident.GroupID) {
	if route, ok := r.Table.Get(name); ok && route.Group == g {
		r.Table.Drop(name, route)
	}
}

// ForgetSessions drops the sessions with groups that were removed.
func (r *Router) ForgetSessions(gone []ident.GroupID) {
	for _, g := range gone {
		shard := r.sessions.lock(g)
		delete(shard.groups, g)
		shard.mu.Unlock()
		r.fresh.Delete(g)
	}
}

const (
	// sessionUnused is how long a node keeps its session with a group that it does not call. A group with the default
	// SessionTTL keeps it equally long.
	sessionUnused = time.Hour
	// idleSessions is how many sessions a node without the table keeps if they were not used since its last look.
	idleSessions = 200_000
	// freshnessUnused is how long a node keeps a read index for stale queries.
	freshnessUnused = time.Minute
)

// ForgetUnused drops the sessions with groups that were removed, and with groups that were not called for an hour: a
// node without a copy of the catalog does not hear of removals. A call that is under way keeps its id.
func (r *Router) ForgetUnused(c *catalog.Machine) {
	now := r.Exec.Monotonic()
	removed := func(g ident.GroupID) bool {
		if c == nil || g.IsCatalog() || g >= c.NextGroup() {
			return false
		}
		_, exists := c.GroupByID(g)
		_, ended := c.Ended(g)
		return !exists && !ended
	}
	for i := range ident.GroupID(sessionShards) {
		shard := r.sessions.lock(i)
		for g, calls := range shard.groups {
			if calls.since == 0 {
				calls.since = now
			}
			crowded := c == nil && calls.since != now && len(shard.groups) > idleSessions/sessionShards
			if now-calls.since > int64(sessionUnused) || crowded || removed(g) {
				delete(shard.groups, g)
			}
		}
		if len(shard.groups) == 0 {
			shard.groups = nil // a map never shrinks
		}
		shard.mu.Unlock()
	}
	r.searches.forgetNames()
	old := r.Exec.Now().Add(-freshnessUnused)
	for g, f := range r.fresh.Range {
		if f.(freshness).asked.Before(old) {
			r.fresh.Delete(g)
		}
	}
}
