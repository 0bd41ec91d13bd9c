package catalog

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// twoLives returns a recovered catalog that has the first group of a name, and lacks the second one.
func twoLives(t *testing.T) (r *fixture, first *Group, second *AdoptGroup) {
	f := newFixture(t, 3)
	first = f.add("g", 1, 2, 3)
	left := copyOf(t, f.m)
	f.must(&RemoveGroup{Name: "g"})
	second = adopt(f.add("g", 1, 2, 3))
	return recoveredFrom(t, left, ident.Catalog.NextCatalog(0), 1), first, second
}

func expectOwner(t *testing.T, m *Machine, want ident.GroupID) {
	t.Helper()
	var got ident.GroupID
	if g, taken := m.Group("g"); taken {
		got = g.ID
	}
	if got != want {
		t.Errorf("the name belongs to group %s, want %s", got, want)
	}
}

func TestARestoredGroupGetsItsNameOnlyByAClaim(t *testing.T) {
	r, first, second := twoLives(t)
	second.Loaded = true
	r.must(second)
	expectOwner(t, r.m, first.ID)
	for range 2 {
		r.must(&ClaimName{Group: second.Group, Name: "g"})
		r.must(&ClaimName{Group: first.ID, Name: "g"})
		expectOwner(t, r.m, second.Group)
	}
	if g, kept := r.m.Group("g." + first.ID.String()); !kept || g.ID != first.ID {
		t.Errorf("the earlier group is %+v", g)
	}
}

func TestAClaimTakesNoNameFromALaterGroup(t *testing.T) {
	r, _, second := twoLives(t)
	r.must(&RemoveGroup{Name: "g"})
	third := r.add("g", 1, 2, 3)
	second.Loaded = true
	r.must(second)
	r.must(&ClaimName{Group: second.Group, Name: "g"})
	expectOwner(t, r.m, third.ID)
}

func TestAGroupThatThisCatalogMayHaveOpenedClaimsNothing(t *testing.T) {
	r, first, second := twoLives(t)
	second.Loaded = true
	r.must(second)
	r.must(&Report{Group: second.Group, Index: second.Index, Members: second.Members, Confirmed: true})
	r.must(&ClaimName{Group: second.Group, Name: "g"})
	expectOwner(t, r.m, first.ID)
}

func TestAnEndedLifeTakesTheNameFromAnEarlierOne(t *testing.T) {
	for _, rules := range []int{feature.Release7, feature.Newest} {
		r, first, second := twoLives(t)
		r.rules, second.Ended = rules, true
		r.must(second)
		expectOwner(t, r.m, map[int]ident.GroupID{feature.Release7: first.ID}[rules])
	}
}

func TestALifeUnderARecoveredCatalogOutranksOneFromBefore(t *testing.T) {
	for _, rules := range []int{feature.Release7, feature.Newest} {
		r, first, _ := twoLives(t)
		left := copyOf(t, r.m)
		r.must(&RemoveGroup{Name: "g"})
		third := r.add("g", 1, 2, 3)
		again := recoveredFrom(t, left, r.m.ID().NextCatalog(0), 1)
		again.rules = rules
		again.must(adopt(third))
		expectOwner(t, again.m, map[int]ident.GroupID{feature.Release7: first.ID, feature.Newest: third.ID}[rules])
	}
}
