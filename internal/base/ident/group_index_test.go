package ident

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestGroupIndexIsLikeAMapAndFreesItsPages(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var index GroupIndex
	model := make(map[GroupID]uint32)
	some := func() GroupID { return GroupID(random.Uint64N(100) + random.Uint64N(2)<<40) }
	for range 10_000 {
		g, number := some(), random.Uint32N(3)
		index.Set(g, number)
		model[g] = number
		if g = some(); index.Get(g) != model[g] {
			t.Fatalf("group %s has %d, want %d", g, index.Get(g), model[g])
		}
	}
	maps.DeleteFunc(model, func(_ GroupID, number uint32) bool { return number == 0 })
	var order []GroupID
	for g := range index.All() {
		order = append(order, g)
	}
	if !slices.IsSorted(order) || !maps.Equal(maps.Collect(index.All()), model) {
		t.Fatalf("All yields %v, want %v in order", order, model)
	}
	for g := range model {
		index.Set(g, 0)
	}
	if len(index.later) > 0 || slices.ContainsFunc(index.first, func(p *indexPage) bool { return p != nil }) {
		t.Fatalf("pages are left: %v", index)
	}
}
