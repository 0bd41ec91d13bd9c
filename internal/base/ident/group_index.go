package ident

import (
	"iter"
	"maps"
	"slices"
)

// GroupIndex has a number for each of very many groups, and 0 for all others. GroupIDs are given one after the other,
// so it keeps them in pages. It needs 5 bytes for each GroupID between its groups and at most 300 for a group, plus up
// to 2 MiB for the list of pages. The zero value is empty.
type GroupIndex struct {
	first []*indexPage // the pages of the first listedPages * idsInPage GroupIDs, which are all that most fleets give
	later map[GroupID]*indexPage
}

const (
	idsInPage   = 64
	listedPages = 1 << 18
)

type indexPage [idsInPage]uint32

func (x *GroupIndex) page(n GroupID) *indexPage {
	if n < GroupID(len(x.first)) {
		return x.first[n]
	}
	return x.later[n]
}

func (x *GroupIndex) setPage(n GroupID, page *indexPage) {
	switch {
	case n < listedPages:
		x.first = append(x.first, make([]*indexPage, max(0, int(n)+1-len(x.first)))...)
		x.first[n] = page
	case page == nil:
		delete(x.later, n)
	case x.later == nil:
		x.later = map[GroupID]*indexPage{n: page}
	default:
		x.later[n] = page
	}
}

// Get returns the number of a group.
func (x *GroupIndex) Get(g GroupID) uint32 {
	if page := x.page(g / idsInPage); page != nil {
		return page[g%idsInPage]
	}
	return 0
}

// Set gives a group a number, or removes it with 0.
func (x *GroupIndex) Set(g GroupID, number uint32) {
	page := x.page(g / idsInPage)
	if page == nil {
		page = new(indexPage)
		x.setPage(g/idsInPage, page)
	}
	if page[g%idsInPage] = number; number == 0 && *page == (indexPage{}) {
		x.setPage(g/idsInPage, nil)
	}
}

// All yields the groups that have a number, in ascending order. The index must not change meanwhile.
func (x *GroupIndex) All() iter.Seq2[GroupID, uint32] {
	return func(yield func(GroupID, uint32) bool) {
		for n, page := range x.first {
			if !page.each(GroupID(n), yield) {
				return
			}
		}
		for _, n := range slices.Sorted(maps.Keys(x.later)) {
			if !x.later[n].each(n, yield) {
				return
			}
		}
	}
}

// each yields the groups of page n, which may be nil, and reports whether to go on.
func (p *indexPage) each(n GroupID, yield func(GroupID, uint32) bool) bool {
	for i := 0; p != nil && i < len(p); i++ {
		if p[i] != 0 && !yield(n*idsInPage+GroupID(i), p[i]) {
			return false
		}
	}
	return true
}
