package ident

import (
	"iter"
	"maps"
	"slices"
)

// GroupIndex has a number for each of very many groups, 0 for all others. GroupIDs are given one after the other, so it keeps them in pages, whose list fits
// into the processor's cache. It needs 5 bytes for each GroupID between its groups, and at most 300 for a group. The zero value is empty.
type GroupIndex struct {
	pages map[GroupID]*indexPage
}

const idsInPage = 64

type indexPage [idsInPage]uint32

// Get returns the number of a group.
func (x *GroupIndex) Get(g GroupID) uint32 {
	if page := x.pages[g/idsInPage]; page != nil {
		return page[g%idsInPage]
	}
	return 0
}

// Set gives a group a number, or removes it with 0.
func (x *GroupIndex) Set(g GroupID, number uint32) {
	page := x.pages[g/idsInPage]
	if page == nil {
		if x.pages == nil {
			x.pages = make(map[GroupID]*indexPage)
		}
		page = new(indexPage)
		x.pages[g/idsInPage] = page
	}
	if page[g%idsInPage] = number; number == 0 && *page == (indexPage{}) {
		delete(x.pages, g/idsInPage)
	}
}

// All yields the groups that have a number, in ascending order. The index must not change meanwhile.
func (x *GroupIndex) All() iter.Seq2[GroupID, uint32] {
	return func(yield func(GroupID, uint32) bool) {
		for _, page := range slices.Sorted(maps.Keys(x.pages)) {
			for i, number := range x.pages[page] {
				if number != 0 && !yield(page*idsInPage+GroupID(i), number) {
					return
				}
			}
		}
	}
}
