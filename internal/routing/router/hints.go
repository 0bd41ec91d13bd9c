package router

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A lookup costs more than a query. So a subscriber that has many at a time asks for their routes in batches.
// A name that gets no hint is then looked up as usual.

const (
	// singleLookups is how many lookups run at a time without waiting for a batch.
	singleLookups = 4
	// If the table has at most cachedWhole groups, all their routes fit into a cache. Each hint then comes with those
	// of the next readAhead names.
	cachedWhole, readAhead = 100_000, 32
)

type misses struct {
	running atomic.Int32
	rounds  catchUps

	mu    sync.Mutex
	names []string // for the next round
}

// A Hint is the route to a group's preferred leader, by a copy of the table that may be stale.
type Hint struct {
	_msgpack   struct{} `msgpack:",as_array"` //lint:ignore U1000 package msgpack reads the tag
	Name, Type string
	Group      uint64
	Leader     uint64
}

// fetchHint reports whether a holder has answered a batch. The name's route is then in the cache, if it has one.
func (r *Router) fetchHint(ctx context.Context, name string) bool {
	if r.lacksCatalogLeader() { // the copies may be far behind
		return false
	}
	m := &r.misses
	m.mu.Lock()
	if len(m.names) < maxLookups {
		m.names = append(m.names, name)
	}
	m.mu.Unlock()
	round, err := m.rounds.join(r.Exec, r.fetchHints)
	if err == nil {
		_, err = scheduler.Await(ctx, r.Exec, round.done)
	}
	return err == nil && round.err == nil
}

func (r *Router) fetchHints(ctx context.Context) error {
	r.misses.mu.Lock()
	names := r.misses.names
	r.misses.names = nil
	r.misses.mu.Unlock()
	holders := slices.DeleteFunc(r.Holders(), r.isSilent)
	if len(names) == 0 || len(holders) == 0 {
		return nil
	}
	request := rpc.EncodeRequest(rpc.OpRoutes, names)
	holder := holders[uint64(r.ID)%uint64(len(holders))] // the leader alone would limit the whole fleet
	hints, err := rpc.Decoded[[]Hint](r.AskHolder(ctx, holder, request, rpc.AskTimeout))
	for _, h := range hints {
		r.Table.Put(h.Name, cache.Route{Group: ident.GroupID(h.Group), Type: h.Type, Leader: ident.NodeID(h.Leader)})
	}
	return err
}

// ServeRoutes answers rpc.OpRoutes.
func (r *Router) ServeRoutes(names []string) (hints []Hint) {
	c := r.Catalog.Current()
	if c == nil || r.lacksCatalogLeader() { // this copy may be far behind
		return nil
	}
	add := func(g *catalog.Group) {
		if g.Preferred != 0 && r.Peers.Hears(g.Preferred) {
			hints = append(hints, Hint{Name: g.Name, Type: g.Type, Group: uint64(g.ID), Leader: uint64(g.Preferred)})
		}
	}
	for _, name := range names[:min(len(names), maxLookups)] {
		g, exists := c.Group(name)
		if !exists {
			continue
		}
		add(g)
		if len(hints) < maxLookups && c.NumGroups() <= cachedWhole {
			for _, next := range c.Groups(name, readAhead) {
				add(next)
			}
		}
	}
	return hints
}
