package rows

import (
	"bytes"
	"iter"
	"slices"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// Overhead is about how many bytes of memory a row needs beside its key and value.
const Overhead = 72

// Memory is a Store of copy-on-write B-trees, which may lie on top of a Disk. The zero value is empty.
type Memory struct {
	spaces map[string]*keySpace // all that have rows, in whichever layer
	total  Size
	below  *Frozen // nil without a disk
	tried  bool    // OpenJournal has got it since the last Freeze
	notes  *Notes  // see NoteIn
}

// None has no rows.
var None Reader = noRows

var noRows = new(Memory) // never changed

type keySpace struct {
	tree     any   // see treeOf
	size     Size  // of all layers
	buffered int64 // memory of the tree
	inherits bool  // the rows of the layers below count, so the tree also has tombstones
	gaps     atomics.Pointer[[]Range]
}

// treeOf returns the tree of a space. If a field or a method named its type, every package that can reach a Memory
// would compile the B-tree again.
func treeOf(s *keySpace) *btree.BTreeG[row] { return s.tree.(*btree.BTreeG[row]) }

// A row is one allocation without pointers, so the garbage collector does not look inside.
type row struct {
	head uint64 // the abbreviated key, and tombstone in the lowest bit. To follow the pointer of each key would miss the cache
	key  []byte // its spare capacity is the value
}

const tombstone = 1

func rowAt(key []byte) row { return row{abbreviate(key) &^ tombstone, key} }

func (r row) less(o row) bool {
	return r.head>>1 < o.head>>1 || r.head>>1 == o.head>>1 && bytes.Compare(r.key, o.key) < 0
}

func (r row) value() []byte {
	if r.head&tombstone != 0 {
		return nil
	}
	return r.key[len(r.key):cap(r.key)]
}

// noFreeList saves each tree its own.
var noFreeList = btree.NewFreeListG[row](0)

func newSpace(size Size, inherits bool) *keySpace {
	return &keySpace{tree: btree.NewWithFreeListG(16, row.less, noFreeList), size: size, inherits: inherits}
}

func (s *keySpace) clone() *keySpace {
	c := &keySpace{tree: treeOf(s).Clone(), size: s.size, buffered: s.buffered, inherits: s.inherits}
	atomics.Store(&c.gaps, atomics.Load(&s.gaps))
	return c
}

func (s *keySpace) each(r Range, yield func(row) bool) {
	low, high := rowAt(r.Low), rowAt(r.High)
	visit := func(at row) bool {
		if r.High != nil && !at.less(high) {
			return r.Reverse
		}
		return !at.less(low) && yield(at)
	}
	switch {
	case !r.Reverse:
		treeOf(s).AscendGreaterOrEqual(low, visit)
	case r.High == nil:
		treeOf(s).Descend(visit)
	default:
		treeOf(s).DescendLessOrEqual(high, visit)
	}
}

// scan yields what the tree has.
func (s *keySpace) scan(r Range) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		s.each(r, func(at row) bool { return yield(slices.Clip(at.key), at.value()) })
	}
}

// set changes the tree, and not the size.
func (s *keySpace) set(key, value []byte) (old row, had bool) {
	if value == nil && !s.inherits {
		old, had = treeOf(s).Delete(rowAt(key))
	} else {
		both := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
		at := rowAt(both[:len(key)])
		if value == nil {
			at.head |= tombstone
		} else {
			s.endGapsAt(at.key)
		}
		old, had = treeOf(s).ReplaceOrInsert(at)
		s.buffered += int64(len(both)) + Overhead
	}
	if had {
		s.buffered -= int64(cap(old.key)) + Overhead
	}
	return old, had
}

// Get implements Reader.
func (m *Memory) Get(space string, key []byte) []byte {
	s := m.spaces[space]
	if s == nil {
		return nil
	}
	found, has := treeOf(s).Get(rowAt(key))
	if !has && s.inherits {
		return m.below.source().Get(space, key)
	}
	return found.value()
}

// Scan implements Reader.
func (m *Memory) Scan(space string, r Range) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		switch s := m.spaces[space]; {
		case s == nil:
		case s.inherits:
			s.merge(m.below.source(), space, r, yield)
		default:
			s.scan(r)(yield)
		}
	}
}

// Spaces implements Reader.
func (m *Memory) Spaces() []string {
	if len(m.spaces) == 0 {
		return nil
	}
	names := make([]string, 0, len(m.spaces))
	for name := range m.spaces {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Size implements Reader.
func (m *Memory) Size(space string) Size {
	if s := m.spaces[space]; s != nil {
		return s.size
	}
	return Size{}
}

// Total implements Reader.
func (m *Memory) Total() Size { return m.total }

// Set implements Store.
func (m *Memory) Set(space string, key, value []byte) []byte {
	old, _ := m.swap(space, key, value)
	return old
}

// former is what a space had before a change.
type former struct {
	in       *keySpace
	size     Size
	buffered int64
	row      row // only its key unless had
	had      bool
	unseen   bool // the tree has not changed
}

// open returns a space, and adds it if it has no rows.
func (m *Memory) open(space string) *keySpace {
	if s := m.spaces[space]; s != nil {
		return s
	}
	return m.add(space, false)
}

func (m *Memory) swap(space string, key, value []byte) (old []byte, was former) {
	m.notes.set(space, key)
	s := m.open(space)
	was = former{in: s, size: s.size, buffered: s.buffered}
	if was.row, was.had = s.set(key, value); was.had {
		old = was.row.value()
	} else if was.row = rowAt(key); s.inherits {
		old = m.below.source().Get(space, key)
	}
	m.grow(space, s, sizeOf(space, key, value).minus(sizeOf(space, key, old)))
	return old, was
}

// putBack undoes the last swap. To set the old value would make a row from disk count as changed.
func (m *Memory) putBack(space string, was former) {
	s := was.in
	if was.had {
		treeOf(s).ReplaceOrInsert(was.row)
	} else if !was.unseen {
		treeOf(s).Delete(was.row)
	}
	s.endGapsAt(was.row.key)
	m.spaces[space], s.buffered = s, was.buffered
	m.grow(space, s, was.size.minus(s.size))
}

func (m *Memory) add(space string, inherits bool) *keySpace {
	if m.spaces == nil {
		m.spaces = make(map[string]*keySpace)
	}
	m.spaces[space] = newSpace(Size{}, inherits)
	return m.spaces[space]
}

func (m *Memory) grow(space string, s *keySpace, change Size) {
	if s.size, m.total = s.size.plus(change), m.total.plus(change); s.size.Rows == 0 {
		delete(m.spaces, space)
	}
}

// Drop implements Store.
func (m *Memory) Drop(space string) (undo func()) {
	s := m.spaces[space]
	if s == nil {
		return func() {}
	}
	m.notes.drop(space)
	delete(m.spaces, space)
	m.total = m.total.minus(s.size)
	return func() { m.spaces[space], m.total = s, m.total.plus(s.size) }
}

// Version implements Store. It is valid until the next Freeze.
func (m *Memory) Version() Reader { return m.clone() }

func (m *Memory) clone() *Memory {
	v := &Memory{spaces: make(map[string]*keySpace, len(m.spaces)), total: m.total, below: m.below}
	for name, s := range m.spaces {
		v.spaces[name] = s.clone()
	}
	return v
}
