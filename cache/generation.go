package cache

import (
	"hash/maphash"
	"math/bits"
	"slices"
	"sync/atomic"
)

// entry is the route of a name. It never changes, and fills one cache line.
type entry struct {
	name    string
	route   Route
	hash    uint32
	dropped bool // the name has no route
}

// has reports whether there is a route. e may be nil.
func (e *entry) has() bool { return e != nil && !e.dropped }

var hashSeed = maphash.MakeSeed()

func hashOf(name string) uint32 { return uint32(maphash.String(hashSeed, name)) }

// generation is a hash table with linear probing, for many readers and one writer. A name never loses its slot, and at most half of
// the slots are used. So a reader needs no lock, and seldom looks at more than two entries.
type generation struct {
	slots []atomic.Pointer[entry] // a power of two
	count int                     // of the used ones
}

func newGeneration(names int) *generation {
	return &generation{slots: make([]atomic.Pointer[entry], 1<<bits.Len(uint(2*names+1)))}
}

// slot returns the slot of a name and its entry, or else the free slot for the name and nil.
func (g *generation) slot(name string, hash uint32) (*atomic.Pointer[entry], *entry) {
	for i := hash; ; i++ {
		slot := &g.slots[i&uint32(len(g.slots)-1)]
		if e := slot.Load(); e == nil || e.hash == hash && e.name == name {
			return slot, e
		}
	}
}

func (g *generation) find(name string, hash uint32) *entry {
	_, e := g.slot(name, hash)
	return e
}

// replace stores an entry if its name has one already.
func (g *generation) replace(e *entry) bool {
	slot, old := g.slot(e.name, e.hash)
	if old != nil {
		slot.Store(e)
	}
	return old != nil
}

// add stores the entry of a new name. The generation must not be full.
func (g *generation) add(e *entry) {
	slot, _ := g.slot(e.name, e.hash)
	slot.Store(e)
	g.count++
}

func (g *generation) full() bool { return 2*g.count >= len(g.slots) }

// grown returns a copy with room for about as many routes again. It leaves out the names that have none, so groups that come and go do not add up.
func (g *generation) grown() *generation {
	routes := slices.DeleteFunc(slices.Collect(g.all), func(e *entry) bool { return e.dropped })
	next := newGeneration(len(routes) + len(routes)/2)
	for _, e := range routes {
		next.add(e)
	}
	return next
}

func (g *generation) all(yield func(*entry) bool) {
	for i := range g.slots {
		if e := g.slots[i].Load(); e != nil && !yield(e) {
			return
		}
	}
}
