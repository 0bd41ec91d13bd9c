package residency

import (
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/duequeue"
)

// unloadedTable has the unloaded members of a node. Its rows, names and index contain no pointers: to follow those of a million members would be much of
// the work of the garbage collector. Memory of members that have left is used for others, and freed with the last one. The zero value is empty.
type unloadedTable struct {
	places  ident.GroupIndex // one more than those of the rows
	count   int
	pages   []*[rowsInPage]unloadedRow
	free    []uint32 // places
	names   nameArena
	commons interned[Common]
	nodes   interned[Nodes]
	origins interned[Origin]
}

const rowsInPage = 256

// unloadedRow is an Unloaded as the table keeps it.
type unloadedRow struct {
	Numbers
	group         ident.GroupID
	name          nameRef
	common, nodes uint32
	ticket        duequeue.Ticket // in the agenda, if something is due
	origin        uint16          // one more than its number, 0 for none
	stage         Stage
	waited        bool // for another member to campaign
}

// row returns the row of a group, or nil. When it is removed, it gets another group or 0.
func (t *unloadedTable) row(g ident.GroupID) *unloadedRow {
	if place := t.places.Get(g); place != 0 {
		return t.at(place - 1)
	}
	return nil
}

func (t *unloadedTable) at(place uint32) *unloadedRow {
	return &t.pages[place/rowsInPage][place%rowsInPage]
}

// get returns a copy of the member of a group, or nil.
func (t *unloadedTable) get(g ident.GroupID) *Unloaded {
	if r := t.row(g); r != nil {
		return new(t.member(r))
	}
	return nil
}

func (t *unloadedTable) member(r *unloadedRow) Unloaded {
	u := Unloaded{Numbers: r.Numbers, Name: t.names.get(r.name), Nodes: *valueOf(&t.nodes, r.nodes), Common: t.commonOf(r)}
	if r.origin != 0 {
		u.Origin = valueOf(&t.origins, uint32(r.origin-1))
	}
	return u
}

func (t *unloadedTable) commonOf(r *unloadedRow) *Common { return valueOf(&t.commons, r.common) }

// add adds the member of a group that has none.
func (t *unloadedTable) add(g ident.GroupID, u *Unloaded) *unloadedRow {
	place, reused := pop(&t.free)
	if !reused {
		if place = uint32(t.count); place%rowsInPage == 0 {
			t.pages = append(t.pages, new([rowsInPage]unloadedRow))
		}
	}
	t.places.Set(g, place+1)
	t.count++
	r := t.at(place)
	*r = unloadedRow{
		Numbers: u.Numbers, group: g, name: t.names.add(u.Name),
		common: intern(&t.commons, *u.Common), nodes: intern(&t.nodes, u.Nodes),
	}
	if u.Origin != nil && len(t.origins.numbers) < maxOrigins {
		r.origin = uint16(1 + intern(&t.origins, *u.Origin))
	}
	return r
}

// change changes the part of a row that it shares with others.
func (t *unloadedTable) change(r *unloadedRow, change func(*Common)) {
	common, former := *t.commonOf(r), r.common
	change(&common)
	r.common = intern(&t.commons, common)
	release(&t.commons, former)
}

func (t *unloadedTable) remove(r *unloadedRow) {
	t.free = append(t.free, t.places.Get(r.group)-1)
	t.places.Set(r.group, 0)
	t.count--
	t.names.remove(r.name)
	release(&t.commons, r.common)
	release(&t.nodes, r.nodes)
	if r.origin != 0 {
		release(&t.origins, uint32(r.origin-1))
	}
	if *r = (unloadedRow{}); t.count == 0 && len(t.pages) > 1 {
		*t = unloadedTable{}
	}
}

func pop(places *[]uint32) (last uint32, ok bool) {
	if n := len(*places) - 1; n >= 0 {
		last, *places = (*places)[n], (*places)[:n]
		return last, true
	}
	return 0, false
}

// nameArena keeps strings in one piece of memory, each in a whole number of cells.
type nameArena struct {
	bytes []byte
	free  map[int][]uint32 // first cells, by the number of cells
}

const cellBytes = 8

type nameRef struct{ cell, length uint32 }

func (r nameRef) cells() int { return int(r.length+cellBytes-1) / cellBytes }

func (a *nameArena) add(name string) nameRef {
	r := nameRef{length: uint32(len(name))}
	if free := a.free[r.cells()]; len(free) > 0 {
		r.cell, _ = pop(&free)
		a.free[r.cells()] = free
	} else {
		r.cell = uint32(len(a.bytes) / cellBytes)
		if size := len(a.bytes) + r.cells()*cellBytes; size > cap(a.bytes) { // append would copy a large arena five times over
			a.bytes = append(make([]byte, 0, 2*size), a.bytes...)
		}
		a.bytes = append(a.bytes, make([]byte, r.cells()*cellBytes)...)
	}
	copy(a.bytes[int(r.cell)*cellBytes:], name)
	return r
}

func (a *nameArena) get(r nameRef) string { return string(a.bytes[int(r.cell)*cellBytes:][:r.length]) }

func (a *nameArena) remove(r nameRef) {
	if a.free == nil {
		a.free = make(map[int][]uint32)
	}
	a.free[r.cells()] = append(a.free[r.cells()], r.cell)
}

// interned keeps equal values once, under a number, for as long as somebody has that.
// Like duequeue.Queue, it has functions in place of methods.
type interned[T comparable] struct {
	numbers map[T]uint32
	values  []internedValue[T]
	free    []uint32
	last    uint32 // what intern has returned last. To compare a value is cheaper than to hash it
}

type internedValue[T comparable] struct {
	value *T // never changed
	users int
}

func intern[T comparable](in *interned[T], value T) uint32 {
	n := in.last
	known := int(n) < len(in.values) && in.values[n].value != nil && *in.values[n].value == value
	if !known {
		n, known = in.numbers[value]
	}
	if !known {
		if in.numbers == nil {
			in.numbers = make(map[T]uint32)
		}
		if n, known = pop(&in.free); !known {
			n, in.values = uint32(len(in.values)), append(in.values, internedValue[T]{})
		}
		in.numbers[value], in.values[n].value = n, new(value)
	}
	in.values[n].users++
	in.last = n
	return n
}

func valueOf[T comparable](in *interned[T], n uint32) *T { return in.values[n].value }

func release[T comparable](in *interned[T], n uint32) {
	v := &in.values[n]
	if v.users--; v.users == 0 {
		delete(in.numbers, *v.value)
		v.value, in.free = nil, append(in.free, n)
	}
}
