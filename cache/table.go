package cache

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// maxNames is how many names a Table can have. They take about 100 bytes each.
const maxNames = 200_000

// Route names the leader of a group. Leader is 0 if it is not known, for example during an election in Term.
type Route struct {
	Group  ident.GroupID
	Type   string // of the group; it never changes
	Leader ident.NodeID
	Term   uint64
}

// newer reports whether r replaces old.
func (r Route) newer(old Route) bool {
	switch {
	case r.Group != old.Group:
		return r.Group > old.Group
	case r.Term != old.Term:
		return r.Term > old.Term
	}
	return old.Leader == 0 && r.Leader != 0
}

// Table maps names to routes. Its methods are safe for concurrent use.
type Table struct {
	// There are two generations of routes. A route that is new or used is in the recent one. When that one is full, it
	// becomes the older one, and the routes that are only in the previous older one are forgotten.
	generations atomic.Pointer[generations]

	mu    sync.Mutex // held by writers
	limit int        // names in one generation
}

type generations struct{ recent, older *generation }

// New returns an empty table.
func New() *Table { return NewLimited(maxNames) }

// NewLimited returns an empty table that holds at most limit names, or two if limit is less.
func NewLimited(limit int) *Table {
	t := &Table{limit: max(limit/2, 1)}
	t.Clear()
	return t
}

// Clear removes all routes.
func (t *Table) Clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.generations.Store(&generations{newGeneration(0), newGeneration(0)})
}

// Get returns the route of a name.
func (t *Table) Get(name string) (Route, bool) {
	g, hash := t.generations.Load(), hashOf(name)
	e := g.recent.find(name, hash)
	if e == nil {
		if e = g.older.find(name, hash); e.has() {
			t.renew(e)
		}
	}
	if !e.has() {
		return Route{}, false
	}
	return e.route, true
}

// renew adds an entry of the older generation to the recent one, unless it has changed meanwhile.
func (t *Table) renew(e *entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.find(e.name, e.hash) == e {
		t.store(e)
	}
}

// Put adds a route, unless the table has a newer one.
func (t *Table) Put(name string, r Route) {
	hash := hashOf(name)
	// Most routes are known already, since every answer contains one.
	if known := t.generations.Load().recent.find(name, hash); known.has() && !r.newer(known.route) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch known := t.find(name, hash); {
	case known == nil:
		t.store(&entry{name: strings.Clone(name), hash: hash, route: r}) // the name may be part of a large message
	case known.dropped || r.newer(known.route):
		t.store(&entry{name: known.name, hash: hash, route: r})
	default:
		t.store(known)
	}
}

// Drop removes the route of a name if it is still r. Call it when r was wrong.
func (t *Table) Drop(name string, r Route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.find(name, hashOf(name))
	if !known.has() || known.route != r {
		return
	}
	g, dropped := t.generations.Load(), &entry{name: known.name, hash: known.hash, dropped: true}
	g.older.replace(dropped)
	g.recent.replace(dropped)
}

// find returns the entry of a name that counts, or nil.
func (t *Table) find(name string, hash uint32) *entry {
	g := t.generations.Load()
	if e := g.recent.find(name, hash); e != nil {
		return e
	}
	return g.older.find(name, hash)
}

// store puts an entry into the recent generation. The caller holds the lock.
func (t *Table) store(e *entry) {
	g := t.generations.Load()
	switch {
	case g.recent.replace(e):
		return
	case g.recent.count == t.limit:
		g = &generations{recent: newGeneration(t.limit), older: g.recent}
		t.generations.Store(g)
	case g.recent.full():
		g = &generations{recent: g.recent.grown(), older: g.older}
		t.generations.Store(g)
	}
	g.recent.add(e)
}
