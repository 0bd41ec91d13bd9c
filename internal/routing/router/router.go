// Package router sends commands and queries from any node to the leaders of their groups.
//
// Each call finds the leader of its group (locate.go) and goes there (ask.go), or through a third node if the network
// between the two fails (relay.go). As long as another attempt can help, the call is tried again after a pause
// (retry.go, backoff.go), unless its leader is only slow (probe.go). A command keeps its id through all attempts, in the session that this node has with the
// group, so it is applied at most once (command.go, sessions.go).
// Package attempts decides its outcome. Changes of the catalog are commands too (catalog.go).
package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/receipt"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// Groups adds the groups that calls need.
type Groups interface {
	// Create creates a group for a command, unless there is one, and reports whether it did.
	Create(ctx context.Context, name, typeName string, o *calloption.OnDemand) (bool, error)
	// Revive is Create for a name whose group lingers.
	Revive(ctx context.Context, name, typeName string, o *calloption.OnDemand) (bool, error)
	// Begin gives a group its members that nobody has used yet. It returns nil if another node was faster, or has removed the group.
	Begin(ctx context.Context, name string) error
	// Awaited returns the nodes that have yet to tell a recovered catalog which groups they host. Until they have, a
	// group that seems to be absent or unused may have acknowledged commands.
	Awaited(catalog.View) []ident.NodeID
}

// Router sends commands and queries to the leaders of groups, and gives the commands their ids.
type Router struct {
	ID        ident.NodeID
	Name      string
	Exec      *scheduler.Scope
	Rand      func(n int) int
	Log       *slog.Logger
	Calls     *engine.Calls
	Directory *engine.Directory
	Health    *engine.Health
	Clock     *engine.Clock
	Versions  *engine.Versions
	Wire      rpc.Wire
	Client    *rpc.Client
	Peers     *peers.Peers
	Catalog   *catalog.Local
	Timeout   time.Duration  // of calls whose context has no deadline
	Tracer    tracing.Tracer // nil: calls are not traced
	Table     *cache.Table
	Retired   *retired.List // no route leads to these groups
	// Histories has the policies that this build declares, by type.
	Histories map[string]history.Policy
	Build     *appversion.Build // of this node
	// Transactions gets the traces of the transactions that begin here. It is needed with a Tracer.
	Transactions *tracing.Transactions
	// OnConflict, unless it is nil, hears of each conflict that a transaction function reports.
	OnConflict func(now time.Time, object string)
	// RunsTwice is set in a fleet for tests, see typedef.TrialAnswer.Twice.
	RunsTwice bool
	// Groups uses the router itself, so it is set afterwards, before the first call.
	Groups Groups
	// Feed and Role are set in the same way.
	Feed Feed
	Role Role

	sessions      sessions
	receipts      receipt.Outbox
	fresh         atomics.Map // ident.GroupID → freshness
	subscriptions subscriptions
	awaited       awaitedGroups
	catchUps      catchUps
	probes        probes
	searches      searches
	misses        misses
	loans         loans
	lastCurrent   atomics.Pointer[catalog.Position]
	lastHolder    atomic.Uint64 // the node that has last answered for the catalog
	followers     atomics.Map   // the catalog that each node was seen to follow, see askFollower
	tickets       atomic.Uint64 // the last number of a forwarded query

	waiters sync.Pool // of *waiter. It is not global, because a channel belongs to its bubble of testing/synctest
}

// checkType refuses an operation of type want on a group of another type. The route may be that of an earlier group
// with the same name, so checkType looks the name up again before it refuses.
func (r *Router) checkType(ctx context.Context, name string, route cache.Route, want string, avoid *backoff) error {
	if want == "" || want == route.Type {
		return nil
	}
	ctx, cancel := avoid.limit(ctx)
	defer cancel()
	r.Table.Drop(name, route)
	now, err := r.LocateNow(ctx, name)
	if err != nil || now.Type == want {
		return cmp.Or(err, errStaleRoute(name))
	}
	if now.Lingers {
		return fmt.Errorf("group %q: %w", name, protocol.ErrDormant)
	}
	return fmt.Errorf("group %q is of type %q and not of type %q: %w", name, now.Type, want, group.ErrWrongType)
}

// errStaleRoute is the error for a route to an earlier group with the same name. It is retriable, and the next attempt
// looks the name up again.
func errStaleRoute(name string) error {
	return fmt.Errorf("group %q: the route led to what had the name before: %w", name, group.ErrNoMember)
}

// Route finds the group of a name, and the node to ask first. It looks in the table, then in this node's copy of the
// catalog. A node without a copy asks another node.
func (r *Router) Route(ctx context.Context, name string) (cache.Route, error) {
	return r.routeAvoiding(ctx, name, nil)
}

// routeAvoiding is like Route for a call that remembers in avoid which node did not answer it. It looks for another
// node to ask. avoid may be nil. If nobody has used the group yet, it begins now.
func (r *Router) routeAvoiding(ctx context.Context, name string, avoid *backoff) (cache.Route, error) {
	route, found, err := r.knownRoute(name, avoid)
	if found && route.Group != 0 {
		return route, nil
	}
	avoid.waits()
	ctx, release := avoid.limit(ctx)
	defer release()
	// To begin a group, nobody needs to confirm first that it is unused: the catalog skips it otherwise.
	if c := r.Catalog.Load(); !found && err == nil && (c == nil || !c.IsUnused(name)) {
		route, err = r.locateRoute(ctx, name, avoid)
	}
	if err != nil || route.Group != 0 {
		return route, err
	}
	limited, cancel := r.WithTimeout(ctx)
	err = r.Groups.Begin(limited, name)
	if cancel(); err != nil {
		return cache.Route{}, err
	}
	if route, ok := r.guess(name, avoid); ok {
		return route, nil
	}
	reply, err := r.Locate(ctx, name)
	if err == nil && reply.Group == 0 {
		err = errStaleRoute(name) // it was removed and added again
	}
	if err != nil {
		return cache.Route{}, err
	}
	if reply.Leader == 0 && len(reply.Members) > 0 {
		reply.Leader = reply.Members[0] // the preferred leader, which campaigns at once
	}
	route, _ = r.choose(reply, avoid)
	return route, nil
}

// findRoute is like routeAvoiding, but begins no group. If nobody has used the group yet, the route has only its type. The
// catalog's leader has then confirmed that during the call, see groupNamed.
func (r *Router) findRoute(ctx context.Context, name string, avoid *backoff) (cache.Route, error) {
	if route, found, err := r.knownRoute(name, avoid); found || err != nil {
		return route, err
	}
	return r.locateRoute(ctx, name, avoid)
}

// knownRoute finds a route without asking another node.
func (r *Router) knownRoute(name string, avoid *backoff) (route cache.Route, found bool, err error) {
	if err := r.Exec.Err(); err != nil {
		return route, false, err
	}
	if route, ok := r.cachedRoute(name); ok && route.Leader != 0 && !avoid.avoids(route) &&
		!r.otherCatalog(name, route.Group) {
		return route, true, nil
	}
	route, found = r.guess(name, avoid)
	return route, found, nil
}

func (r *Router) locateRoute(ctx context.Context, name string, avoid *backoff) (cache.Route, error) {
	ctx, cancel := avoid.limit(ctx)
	defer cancel()
	if avoid.first() && name != catalog.GroupName && r.Catalog.Subscribes() {
		defer r.misses.running.Add(-1)
		if r.misses.running.Add(1) > singleLookups && r.fetchHint(ctx, name) {
			if route, ok := r.cachedRoute(name); ok && route.Leader != 0 {
				return route, nil
			}
		}
	}
	reply, err := r.Locate(ctx, name)
	if err != nil {
		return cache.Route{}, err
	}
	if r.otherCatalog(name, reply.Group) {
		return cache.Route{}, errStaleRoute(name)
	}
	if reply.Group == 0 {
		return cache.Route{Type: reply.Type}, nil
	}
	route, known := r.choose(reply, avoid)
	if known || avoid.first() && len(reply.Members) > 0 && route.Leader == reply.Members[0] && name != catalog.GroupName {
		r.Table.Put(name, route)
	}
	return route, nil
}

// guess finds the route for the first attempt of a call in what this node has in memory, and adds it to the table. Without a member here, it
// leads to the preferred leader, and has no term. If that is wrong, the answer corrects the table.
func (r *Router) guess(name string, avoid *backoff) (cache.Route, bool) {
	c := r.Catalog.CurrentView()
	if c == nil || !avoid.first() || name == catalog.GroupName {
		return cache.Route{}, false
	}
	g, ok := c.Group(name)
	if !ok || r.Retired.Has(g.ID) {
		return cache.Route{}, false
	}
	route := cache.Route{Group: g.ID, Type: g.Type, Leader: g.Preferred}
	info, here := r.Directory.Info(g.ID)
	if here && info.Leader != 0 {
		route.Leader, route.Term = info.Leader, info.Term
	}
	if route.Leader == 0 || !r.Peers.Hears(route.Leader) || route.Leader == r.ID && r.Directory.LeavesToOthers(g.ID) {
		return cache.Route{}, false
	}
	if !info.Unloaded { // among very many groups, this may be the only call for long
		r.Table.Put(name, route)
	}
	return route, true
}

// otherCatalog reports whether a group is a catalog that this node does not follow: a former one, or one that it will follow soon. What
// that one answers, such as the MemberID of a node, means something else in the catalog of this node.
func (r *Router) otherCatalog(name string, id ident.GroupID) bool {
	return name == catalog.GroupName && id != r.Catalog.Group()
}

// choose returns the node to ask first, and whether it is known to lead.
func (r *Router) choose(reply LocateReply, avoid *backoff) (route cache.Route, known bool) {
	route = cache.Route{Group: reply.Group, Type: reply.Type, Leader: reply.Leader, Term: reply.Term}
	if avoid.avoids(route) || route.Leader == r.ID && r.Directory.LeavesToOthers(route.Group) {
		route.Leader, route.Term = 0, 0
	}
	known = route.Leader != 0 && route.Term != 0
	if route.Leader == 0 && len(reply.Members) > 0 {
		members := avoid.others(reply.Members)
		// No leader is known. At first, and then half of the time, ask the first member, which is the preferred leader if gossip hears it.
		// Otherwise ask any member.
		i := 0
		if !avoid.first() && r.Rand(2) == 0 {
			i = r.Rand(len(members))
		}
		if avoid.keepsFailingAt(members[i]) {
			i = (i + 1) % len(members)
		}
		route.Leader = members[i]
	}
	return route, known
}

// learn updates the table after an error: it removes the route if it led nowhere, and adds the leader if the error
// names it.
func (r *Router) learn(name string, asked cache.Route, err error) {
	var nl *engine.NotLeaderError
	switch {
	case errors.As(err, &nl):
		r.Table.Drop(name, asked)
		if nl.Leader != 0 {
			r.Table.Put(name, cache.Route{Group: asked.Group, Type: asked.Type, Leader: nl.Leader, Term: nl.Term})
		}
	case errors.Is(err, rpc.ErrNoAnswer), errors.Is(err, group.ErrNoMember), errors.Is(err, engine.ErrStopped), errors.Is(err, group.ErrMemberFailed),
		errors.Is(err, wire.ErrNotSent), errors.Is(err, wire.ErrLost), errors.Is(err, applier.ErrLeadershipLost),
		errors.Is(err, protocol.ErrRemoved):
		r.Table.Drop(name, asked)
	}
}
