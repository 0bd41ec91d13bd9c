package ident

// GroupIndex has a number for each of very many groups, 0 for all others. GroupIDs are given one after the other, so it keeps them in small pages. That
// takes a third of the memory of a map. The zero value is empty.
type GroupIndex struct {
	pages map[GroupID]indexPage
}

const idsInPage = 8

type indexPage [idsInPage]uint32

// Get returns the number of a group.
func (x *GroupIndex) Get(g GroupID) uint32 { return x.pages[g/idsInPage][g%idsInPage] }

// Set gives a group a number, or removes it with 0.
func (x *GroupIndex) Set(g GroupID, number uint32) {
	page := x.pages[g/idsInPage]
	if page[g%idsInPage] = number; page == (indexPage{}) {
		delete(x.pages, g/idsInPage)
		return
	}
	if x.pages == nil {
		x.pages = make(map[GroupID]indexPage)
	}
	x.pages[g/idsInPage] = page
}
