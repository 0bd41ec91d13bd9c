package rows

import (
	"bytes"
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/google/btree"
)

// Overhead is about how many bytes of memory a row needs beside its key and value.
const Overhead = 72

// Memory is a Store of copy-on-write B-trees. The zero value is empty.
type Memory struct {
	spaces map[string]*keySpace
	total  Size
}

// None has no rows.
var None Reader = new(Memory)

type keySpace struct {
	tree *btree.BTreeG[row]
	size Size
}

// A row is one allocation without pointers, so the garbage collector does not look inside.
type row struct {
	head uint64 // the first bytes of the key. To follow the pointer of each key would miss the cache
	key  []byte // its spare capacity is the value
}

func rowAt(key []byte) row {
	var head [8]byte
	copy(head[:], key)
	return row{binary.BigEndian.Uint64(head[:]), key}
}

func (r row) less(o row) bool {
	return r.head < o.head || r.head == o.head && bytes.Compare(r.key, o.key) < 0
}

func (r row) value() []byte { return r.key[len(r.key):cap(r.key)] }

// noFreeList saves each tree its own.
var noFreeList = btree.NewFreeListG[row](0)

// Get implements Reader.
func (m *Memory) Get(space string, key []byte) []byte {
	s := m.spaces[space]
	if s == nil {
		return nil
	}
	found, _ := s.tree.Get(rowAt(key))
	return found.value()
}

// Scan implements Reader.
func (m *Memory) Scan(space string, r Range) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		low, high := rowAt(r.Low), rowAt(r.High)
		visit := func(at row) bool {
			if r.High != nil && !at.less(high) {
				return r.Reverse
			}
			return !at.less(low) && yield(slices.Clip(at.key), at.value())
		}
		switch s := m.spaces[space]; {
		case s == nil:
		case !r.Reverse:
			s.tree.AscendGreaterOrEqual(low, visit)
		case r.High == nil:
			s.tree.Descend(visit)
		default:
			s.tree.DescendLessOrEqual(high, visit)
		}
	}
}

// Spaces implements Reader.
func (m *Memory) Spaces() []string { return slices.Sorted(maps.Keys(m.spaces)) }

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
	s := m.spaces[space]
	if s == nil {
		if s = (&keySpace{tree: btree.NewWithFreeListG(32, row.less, noFreeList)}); m.spaces == nil {
			m.spaces = make(map[string]*keySpace)
		}
		m.spaces[space] = s
	}
	var old row
	if value == nil {
		old, _ = s.tree.Delete(rowAt(key))
	} else {
		both := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
		old, _ = s.tree.ReplaceOrInsert(rowAt(both[:len(key)]))
	}
	change := sizeOf(space, key, value).minus(sizeOf(space, key, old.value()))
	if s.size, m.total = s.size.plus(change), m.total.plus(change); s.size.Rows == 0 {
		delete(m.spaces, space)
	}
	return old.value()
}

// Drop implements Store.
func (m *Memory) Drop(space string) (undo func()) {
	s := m.spaces[space]
	if s == nil {
		return func() {}
	}
	delete(m.spaces, space)
	m.total = m.total.minus(s.size)
	return func() { m.spaces[space], m.total = s, m.total.plus(s.size) }
}

// Version implements Store.
func (m *Memory) Version() Reader {
	v := &Memory{spaces: make(map[string]*keySpace, len(m.spaces)), total: m.total}
	for name, s := range m.spaces {
		v.spaces[name] = &keySpace{s.tree.Clone(), s.size}
	}
	return v
}
