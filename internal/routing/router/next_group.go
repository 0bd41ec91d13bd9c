package router

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Watchers of a name without a group wait for its next group. There can be many of them, while other groups are created all the
// time. So one goroutine looks for all of them. It does so a moment after a change of the catalog, and only at the groups that have
// changed there.
const (
	lookupPause = 50 * time.Millisecond
	// A node without a copy of the catalog asks another node for many names at a time.
	remotePause = 500 * time.Millisecond
	maxLookups  = 1000
)

// awaitedGroups are the names for whose next group watchers on this node wait.
type awaitedGroups struct {
	mu     sync.Mutex
	byName map[string]*awaitedGroup
	looks  bool // lookForGroups runs
}

type awaitedGroup struct {
	watchers int
	last     ident.GroupID // of that name, as far as the watchers know
	exists   chan struct{} // closed when there is a later one
}

// awaitGroup returns nil when a name has a later group than last, which may be 0. That group may have ended by then.
func (r *Router) awaitGroup(ctx context.Context, name string, last ident.GroupID) error {
	all := &r.awaited
	all.mu.Lock()
	a := all.byName[name]
	if a == nil {
		a = &awaitedGroup{exists: make(chan struct{})}
		if all.byName == nil {
			all.byName = make(map[string]*awaitedGroup)
		}
		all.byName[name] = a
	}
	a.watchers++
	a.last = max(a.last, last)
	if !all.looks {
		all.looks = r.Exec.Background(r.lookForGroups)
	}
	all.mu.Unlock()
	defer func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if a.watchers--; a.watchers == 0 && all.byName[name] == a {
			delete(all.byName, name)
		}
	}()
	// lookForGroups may have looked before this watcher came.
	if c := r.Catalog.Load(); c != nil && newestGroups(c, []string{name})[0] > last {
		return nil
	}
	return r.Exec.Await(ctx, 0, a.exists)
}

// lookForGroups looks for the awaited groups until nobody waits.
func (r *Router) lookForGroups(ctx context.Context) {
	var seen *catalog.Machine // the copy of the catalog that it looked at, up to an index
	var index uint64
	for r.awaited.wanted() {
		changed, pause := r.Catalog.Changed(), lookupPause
		if c := r.Catalog.Load(); c != nil {
			groups, _, now, complete := c.Changes(index) // before the names are read: who comes later looks for itself
			if index = now; c == seen && complete {
				r.awaited.found(servingAmong(c, groups))
			} else {
				names := r.awaited.names()
				r.awaited.found(names, newestGroups(c, names))
			}
			seen = c
			if r.Exec.Await(ctx, 0, changed) != nil {
				return // the node is closed
			}
		} else {
			r.askForGroups(ctx, r.awaited.names())
			pause = remotePause
		}
		if scheduler.Sleep(ctx, r.Exec, pause) != nil {
			return
		}
	}
}

// wanted reports whether anybody waits. If not, lookForGroups has to end.
func (all *awaitedGroups) wanted() bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.looks = len(all.byName) > 0
	return all.looks
}

func (all *awaitedGroups) names() []string {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Collect(maps.Keys(all.byName))
}

// found tells the watchers which groups some names have.
func (all *awaitedGroups) found(names []string, groups []ident.GroupID) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for i, name := range names {
		if a := all.byName[name]; a != nil && i < len(groups) && groups[i] > a.last {
			close(a.exists)
			delete(all.byName, name)
		}
	}
}

// askForGroups asks any node that has a copy of the catalog. The next time it asks another one, since a copy may be old.
func (r *Router) askForGroups(ctx context.Context, names []string) {
	slices.Sort(names) // for the simulator
	for some := range slices.Chunk(names, maxLookups) {
		active := r.Holders()
		if len(active) == 0 {
			return
		}
		request := rpc.EncodeRequest(rpc.OpLocate, LocateRequest{Names: some})
		for _, node := range []ident.NodeID{active[r.Rand(len(active))], active[0]} { // the first may only subscribe
			if reply, err := rpc.Decoded[LocateReply](r.AskHolder(ctx, node, request, rpc.AskTimeout)); err == nil {
				r.awaited.found(some, reply.Groups)
				break
			}
		}
	}
}

// LocateAll answers a node that waits for groups, from this node's copy of the catalog as it is.
func (r *Router) LocateAll(names []string) (LocateReply, error) {
	c := r.Catalog.Load()
	if c == nil {
		return LocateReply{}, rpc.ErrNobodyToAsk
	}
	return LocateReply{Groups: newestGroups(c, names)}, nil
}

// newestGroups returns the groups that have the names in a copy of the catalog, 0 for none.
func newestGroups(c *catalog.Machine, names []string) []ident.GroupID {
	groups := make([]ident.GroupID, len(names))
	for i, name := range names {
		if g, ok := c.Group(name); ok && !g.Lingers() {
			groups[i] = g.ID
		}
	}
	return groups
}

// servingAmong returns those of some groups that callers find, and their names.
func servingAmong(c *catalog.Machine, ids []ident.GroupID) (names []string, groups []ident.GroupID) {
	for _, id := range ids {
		if g, ok := c.GroupByID(id); ok && !g.Lingers() {
			names, groups = append(names, g.Name), append(groups, id)
		}
	}
	return names, groups
}
