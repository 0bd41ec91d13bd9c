// Package packed keeps tens of millions of short rows in memory, ordered by name. It is a B+ tree whose leaves hold
// their rows in one byte slice. A row therefore costs little more than its bytes, and the garbage collector has no
// pointer to follow for it. Leaves never change, so a copy of the whole table takes constant time.
//
// A Table needs a lock for its writes, and Clone counts as one. Any number of goroutines may read a clone.
package packed

import (
	"encoding/binary"
	"iter"
	"slices"
	"sort"
	"strings"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A leaf with more than mostRows is split, and one with fewer than leastRows joins its neighbor.
const mostRows, leastRows = 64, 12

// A List is the part of a Table that finds rows by name.
type List[S comparable] struct {
	tree  *btree.BTreeG[branch[S]]
	count int
}

// A branch leads to the leaf for the names that begin at from. The first branch begins at "".
type branch[S comparable] struct {
	from   start
	number uint32
	*leaf[S]
}

// A start is the first name of a branch. It repeats its first bytes as numbers, so most comparisons read no other
// memory.
type start struct {
	head [2]uint64
	name string
}

func startAt(name string) start {
	var b [16]byte
	copy(b[:], name)
	return start{[2]uint64{binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])}, name}
}

func (s *start) before(other *start) bool {
	switch {
	case s.head[0] != other.head[0]:
		return s.head[0] < other.head[0]
	case s.head[1] != other.head[1]:
		return s.head[1] < other.head[1]
	}
	return s.name < other.name
}

// A Table finds rows by name and by ID. S is the type of the values that many rows have in common.
type Table[S comparable] struct {
	List[S]
	leaves []*leaf[S] // by number, from 1
	free   []uint32   // numbers
	leafOf ident.GroupIndex
}

// New returns an empty table.
func New[S comparable]() *Table[S] {
	t := &Table[S]{leaves: []*leaf[S]{nil}}
	t.tree = btree.NewG(32, func(a, b branch[S]) bool { return a.from.before(&b.from) })
	t.store(t.newBranch(""), nil)
	return t
}

// Len returns the number of rows.
func (s List[S]) Len() int { return s.count }

// Clone returns a list that later writes do not change.
func (s List[S]) Clone() List[S] { return List[S]{s.tree.Clone(), s.count} }

func (s List[S]) branchOf(name string) (found branch[S]) {
	s.tree.DescendLessOrEqual(branch[S]{from: startAt(name)}, func(b branch[S]) bool {
		found = b
		return false
	})
	return found
}

// Get returns the row with a name.
func (s List[S]) Get(name string) (row Row[S], found bool) {
	l := s.branchOf(name).leaf
	from, to := l.search(name)
	if from < to {
		l.read(from, &row)
	}
	return row, from < to
}

// Has reports whether a name has a row.
func (s List[S]) Has(name string) bool {
	from, to := s.branchOf(name).search(name)
	return from < to
}

// After yields the rows whose names come after the given one. It uses the same Row for all of them.
func (s List[S]) After(name string) iter.Seq[*Row[S]] {
	return func(yield func(*Row[S]) bool) {
		var row Row[S]
		first := s.branchOf(name)
		_, at := first.search(name)
		s.tree.AscendGreaterOrEqual(first, func(b branch[S]) bool {
			for at < len(b.data) {
				at = b.read(at, &row)
				if !yield(&row) {
					return false
				}
			}
			at = 0
			return true
		})
	}
}

// HasID reports whether a row has an ID.
func (t *Table[S]) HasID(id ident.GroupID) bool { return t.leafOf.Get(id) != 0 }

// WithID returns the row with an ID.
func (t *Table[S]) WithID(id ident.GroupID) (row Row[S], found bool) {
	l := t.leaves[t.leafOf.Get(id)]
	if l != nil {
		l.read(l.searchID(id), &row)
	}
	return row, l != nil
}

// Put adds a row, and returns the one with the same name that it replaces. No other row may have its ID.
func (t *Table[S]) Put(name string, c Content[S]) (old Row[S], replaced bool) {
	b := t.branchOf(name)
	from, to := b.search(name)
	replaced = from < to
	if replaced {
		b.read(from, &old)
	} else {
		t.count++
	}
	if old.ID != c.ID {
		t.point(old.ID, 0)
		t.point(c.ID, b.number)
	}
	fits := replaced && old.Shared == c.Shared || !replaced && b.rows < mostRows
	if fits && strings.HasPrefix(name, b.prefix) && slices.Contains(b.shared, c.Shared) {
		t.setLeaf(b, b.with(from, to, name, c))
	} else {
		t.store(b, slices.Concat(b.unpack(0, from), []entry[S]{{name, c}}, b.unpack(to, len(b.data))))
	}
	return old, replaced
}

// AddNames adds rows that have neither an ID nor a value. The names must ascend, and must be new. It is faster than
// Put if many of them are neighbors.
func (t *Table[S]) AddNames(names []string, shared S) {
	c := Content[S]{Shared: shared}
	for len(names) > 0 {
		b := t.branchOf(names[0])
		isBeyond := func(i int) bool { return t.branchOf(names[i]).number != b.number }
		if len(names) <= leastRows || isBeyond(leastRows) {
			t.Put(names[0], c)
			names = names[1:]
			continue
		}
		n := sort.Search(len(names), isBeyond)
		old, rows := b.unpack(0, len(b.data)), make([]entry[S], 0, b.rows+n)
		for _, name := range names[:n] {
			for len(old) > 0 && old[0].name < name {
				rows, old = append(rows, old[0]), old[1:]
			}
			rows = append(rows, entry[S]{name, c})
		}
		t.store(b, append(rows, old...))
		t.count, names = t.count+n, names[n:]
	}
}

// Delete removes the row with a name, and returns it.
func (t *Table[S]) Delete(name string) (old Row[S], found bool) {
	b := t.branchOf(name)
	from, to := b.search(name)
	if from == to {
		return old, false
	}
	b.read(from, &old)
	t.point(old.ID, 0)
	t.count--
	if b.rows > leastRows && len(b.shared) == 1 {
		t.setLeaf(b, b.without(from, to))
		return old, true
	}
	left := slices.Concat(b.unpack(0, from), b.unpack(to, len(b.data)))
	if len(left) < leastRows && b.from.name != "" {
		t.tree.Delete(b)
		t.leaves[b.number], t.free = nil, append(t.free, b.number)
		b = t.branchOf(name)
		t.pointAll(left, b.number)
		left = append(b.unpack(0, len(b.data)), left...)
	}
	t.store(b, left)
	return old, true
}

// Fill adds rows to an empty table, much faster than Put. Their names must ascend. While rows runs, HasID already knows
// the rows before, and no other method may be called.
func (t *Table[S]) Fill(rows iter.Seq2[string, Content[S]]) {
	b, batch := t.branchOf(""), make([]entry[S], 0, mostRows*7/8)
	for name, c := range rows {
		if len(batch) == cap(batch) {
			t.store(b, batch)
			b, batch = t.newBranch(name), batch[:0]
		}
		t.point(c.ID, b.number)
		t.count++
		batch = batch[:len(batch)+1]
		last := &batch[len(batch)-1]
		c.Value = append(last.Value[:0], c.Value...)
		*last = entry[S]{name, c}
	}
	t.store(b, batch)
}

// store gives a branch a new leaf, and splits it if necessary.
func (t *Table[S]) store(b branch[S], rows []entry[S]) {
	for len(rows) > mostRows {
		half := len(rows) / 2
		next := t.newBranch(rows[half].name)
		t.pointAll(rows[half:], next.number)
		t.store(next, rows[half:])
		rows = rows[:half]
	}
	t.setLeaf(b, newLeaf(rows))
}

func (t *Table[S]) setLeaf(b branch[S], l *leaf[S]) {
	b.leaf, t.leaves[b.number] = l, l
	t.tree.ReplaceOrInsert(b)
}

func (t *Table[S]) newBranch(from string) branch[S] {
	b := branch[S]{from: startAt(strings.Clone(from)), number: uint32(len(t.leaves))}
	if last := len(t.free) - 1; last >= 0 {
		b.number, t.free = t.free[last], t.free[:last]
	} else {
		t.leaves = append(t.leaves, nil)
	}
	return b
}

func (t *Table[S]) point(id ident.GroupID, leaf uint32) {
	if id != 0 {
		t.leafOf.Set(id, leaf)
	}
}

func (t *Table[S]) pointAll(rows []entry[S], leaf uint32) {
	for i := range rows {
		t.point(rows[i].ID, leaf)
	}
}
