package catalog

import (
	"iter"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog/packed"
)

// The types in this file hide the generic containers of the catalog. Go compiles a generic type again in every package
// that can reach it through fields or method signatures, and dozens of packages can reach a Machine. Each container is
// therefore kept in an any. An interface with methods would hide it too, but its arguments would escape to the heap.

// degree of the trees. Their nodes have up to 63 items.
const degree = 32

// A groupTree is a B-tree of groups.
type groupTree struct{ tree any }

func newGroupTree(less func(a, b *Group) bool) groupTree { return groupTree{btree.NewG(degree, less)} }

func groupsIn(t groupTree) *btree.BTreeG[*Group] { return t.tree.(*btree.BTreeG[*Group]) }

func (t groupTree) Len() int                       { return groupsIn(t).Len() }
func (t groupTree) Get(g *Group) (*Group, bool)    { return groupsIn(t).Get(g) }
func (t groupTree) Ascend(yield func(*Group) bool) { groupsIn(t).Ascend(yield) }
func (t groupTree) ReplaceOrInsert(g *Group)       { groupsIn(t).ReplaceOrInsert(g) }
func (t groupTree) Delete(g *Group)                { groupsIn(t).Delete(g) }
func (t groupTree) Clone() groupTree               { return groupTree{groupsIn(t).Clone()} }

// AscendFrom yields the groups that do not come before first.
func (t groupTree) AscendFrom(first *Group, yield func(*Group) bool) {
	groupsIn(t).AscendGreaterOrEqual(first, yield)
}

// An endedTree is a B-tree of ended groups, in the order of compareEnded.
type endedTree struct{ tree any }

func newEndedTree() endedTree {
	return endedTree{btree.NewG(degree, func(a, b *Ended) bool { return compareEnded(a, b) < 0 })}
}

func endedIn(t endedTree) *btree.BTreeG[*Ended] { return t.tree.(*btree.BTreeG[*Ended]) }

func (t endedTree) Len() int                        { return endedIn(t).Len() }
func (t endedTree) Min() (*Ended, bool)             { return endedIn(t).Min() }
func (t endedTree) Ascend(yield func(*Ended) bool)  { endedIn(t).Ascend(yield) }
func (t endedTree) Descend(yield func(*Ended) bool) { endedIn(t).Descend(yield) }
func (t endedTree) ReplaceOrInsert(e *Ended)        { endedIn(t).ReplaceOrInsert(e) }
func (t endedTree) Delete(e *Ended)                 { endedIn(t).Delete(e) }
func (t endedTree) Clone() endedTree                { return endedTree{endedIn(t).Clone()} }

type (
	packedRow  = packed.Row[common]
	rowContent = packed.Content[common]
)

// A rowList is a packed.List.
type rowList struct{ list any }

func listIn(l rowList) *packed.List[common] { return l.list.(*packed.List[common]) }

func (l rowList) Len() int                               { return listIn(l).Len() }
func (l rowList) Has(name string) bool                   { return listIn(l).Has(name) }
func (l rowList) Get(name string) (packedRow, bool)      { return listIn(l).Get(name) }
func (l rowList) After(name string) iter.Seq[*packedRow] { return listIn(l).After(name) }
func (l rowList) Clone() rowList                         { return rowList{new(listIn(l).Clone())} }

// A rowTable is a packed.Table.
type rowTable struct {
	rowList
	table any
}

func newRowTable() rowTable {
	table := packed.New[common]()
	return rowTable{rowList{&table.List}, table}
}

func tableIn(t rowTable) *packed.Table[common] { return t.table.(*packed.Table[common]) }

func (t rowTable) HasID(id ident.GroupID) bool                     { return tableIn(t).HasID(id) }
func (t rowTable) WithID(id ident.GroupID) (packedRow, bool)       { return tableIn(t).WithID(id) }
func (t rowTable) Put(name string, c rowContent) (packedRow, bool) { return tableIn(t).Put(name, c) }
func (t rowTable) AddNames(names []string, shared common)          { tableIn(t).AddNames(names, shared) }
func (t rowTable) Delete(name string) (packedRow, bool)            { return tableIn(t).Delete(name) }
func (t rowTable) Fill(rows iter.Seq2[string, rowContent])         { tableIn(t).Fill(rows) }
