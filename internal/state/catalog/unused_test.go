package catalog

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

func (f *fixture) addUnused(names ...string) {
	f.t.Helper()
	f.must(&AddGroups{Names: names, Type: "counter", Replicas: 3, Config: []byte("config")})
}

func begin(name string, nodes ...ident.NodeID) *BeginGroups {
	return &BeginGroups{Groups: []Begin{{Name: name, Members: nodes, Preferred: nodes[0]}}}
}

// Two nodes use a group for the first time at once, and chose other members. Only one choice counts.
func TestHazard69_AGroupBeginsOnce(t *testing.T) {
	f := newFixture(t, 5)
	f.addUnused("a", "b")
	if g, ok := f.m.Find("a"); !ok || !g.Unused() || g.Replicas != 3 || len(f.m.HostedBy(1)) != 0 || len(f.m.AllGroups()) != 0 {
		t.Fatalf("%+v", g)
	}
	f.must(begin("a", 1, 2, 3))
	first, ok := f.m.Group("a")
	if !ok || first.Unused() || first.Preferred != 1 || !slices.Equal(first.TargetNodes(), []ident.NodeID{1, 2, 3}) || first.FirstConfig != "config" {
		t.Fatalf("%+v", first)
	}
	f.must(begin("a", 3, 4, 5))
	if now, _ := f.m.Group("a"); !sameRecord(now, first) {
		t.Errorf("it began again as %+v", now)
	}
	f.refused(begin("b", 1, 9), ErrNoNode)
	f.must(&ChangeGroups{Names: []string{"b"}, SetLabels: true, Labels: Labels{Require: placement.LabelsOf(map[string]string{"disk": "ssd"})}})
	f.refused(begin("b", 1), ErrNoNode)
	if n := f.m.NumUnused(); n != 1 {
		t.Errorf("%d groups are unused", n)
	}
}

// Two commands begin the same groups. Each group tells only one of them, whose node may use the group's first session.
func TestHazard91_AGroupBeginsByOneCommand(t *testing.T) {
	f := newFixture(t, 3)
	f.addUnused("a", "b", "c")
	both := &BeginGroups{Groups: append(begin("a", 1).Groups, begin("b", 2).Groups...)}
	for i, c := range []struct {
		command *BeginGroups
		begins  string
	}{{begin("a", 1), "a"}, {both, "b"}, {both, ""}, {begin("none", 1), ""}} {
		begun, err := c.command.Result(f.must(c.command))
		names := ""
		for _, id := range begun {
			g, _ := f.m.GroupByID(id)
			names += g.Name
		}
		if err != nil || names != c.begins {
			t.Errorf("command %d has begun %q, want %q: %v", i, names, c.begins, err)
		}
	}
}

// Commands on two nodes create groups at the same time, many with one command of the catalog.
func TestHazard36_GroupsAreCreatedTogetherOnce(t *testing.T) {
	f := newFixture(t, 3)
	create := func(limit int, names ...string) *BeginGroups {
		c := &BeginGroups{Type: "counter", Replicas: 2, Config: []byte("config"), MaxOfType: limit}
		for _, name := range names {
			c.Groups = append(c.Groups, Begin{Name: name, Members: []ident.NodeID{1, 3}, Preferred: 3})
		}
		return c
	}
	f.addUnused("unused")
	f.must(create(3, "a", "unused"))
	a, _ := f.m.Group("a")
	if a.Replicas != 2 || a.FirstConfig != "config" || !slices.Equal(a.First(), []Member{{2, 1}, {1, 3}}) {
		t.Errorf("%+v, and the preferred node must have the member that leads first", a)
	}
	f.must(create(3, "a", "b"))
	if again, _ := f.m.Group("a"); !sameRecord(again, a) || f.m.NumUnused() != 0 {
		t.Errorf("it was created again as %+v", again)
	}
	f.refused(create(3, "b", "c"), group.ErrTooManyGroups)
	f.must(&RemoveGroup{Name: "a", Keep: true})
	f.refused(create(9, "c", "a"), ErrArchived)
	if _, ok := f.m.Find("c"); ok {
		t.Error("a refused command has created a group")
	}
}

// A node begins a group that was removed meanwhile.
func TestHazard69_ARemovedGroupDoesNotBegin(t *testing.T) {
	f := newFixture(t, 3)
	f.addUnused("a")
	f.must(&RemoveGroup{Name: "a", Unused: true})
	f.must(begin("a", 1, 2, 3))
	if g, ok := f.m.Find("a"); ok {
		t.Errorf("%+v", g)
	}
	f.addUnused("a")
	f.must(begin("a", 1, 2, 3))
	f.refused(&RemoveGroup{Name: "a", Unused: true}, ErrPhaseMoved)
}

// A recovered catalog lacks that a group has begun. The group that its nodes host takes the place.
func TestHazard69_ARecoveredCatalogFindsTheGroupThatHadBegun(t *testing.T) {
	f := newFixture(t, 3)
	f.addUnused("a", "b")
	left := copyOf(t, f.m)
	f.must(begin("a", 1, 2))
	began, _ := f.m.Group("a")
	r := recoveredFrom(t, left, ident.Catalog.NextCatalog(1), 3)
	r.must(&AdoptGroup{Group: began.ID, Name: "a", Type: "counter", First: began.First(), Members: began.First(), Index: 4})
	if g, _ := r.m.Find("a"); g.ID != began.ID || r.m.NumUnused() != 1 {
		t.Errorf("%+v, and %d are unused", g, r.m.NumUnused())
	}
}

func TestAddGroupsIsSafeToRepeat(t *testing.T) {
	f := newFixture(t, 1)
	f.add("used", 1)
	f.must(&AddGroups{Names: []string{"other"}, Type: "kv", Replicas: 3})
	add := &AddGroups{Names: []string{"b", "used", "a", "other", "b"}, Type: "counter", Replicas: 3}
	for _, want := range []int{2, 0} {
		added, others, err := add.Result(f.must(add))
		if err != nil || added != want || !slices.Equal(others, []string{"other"}) {
			t.Errorf("%d are added, %q are of other types, %v", added, others, err)
		}
	}
	f.refused(&AddGroup{Name: "a", Type: "counter", Replicas: 1, Members: []ident.NodeID{1}}, ErrGroupExists)
}

func TestUnusedGroupsCountForTheLimitOfTheirType(t *testing.T) {
	f := newFixture(t, 1)
	f.addUnused("a", "b")
	create := &AddGroup{Name: "c", Type: "counter", Replicas: 1, Members: []ident.NodeID{1}, MaxOfType: 2}
	f.refused(create, group.ErrTooManyGroups)
	f.must(&RemoveGroup{Name: "a", Unused: true})
	f.must(create)
	f.must(begin("b", 1)) // it was there already
	add := &AddGroups{Names: []string{"c", "d"}, Type: "counter", Replicas: 1, MaxOfType: 2}
	f.refused(add, group.ErrTooManyGroups)
	add.MaxOfType = 3
	f.must(add)
	add.MaxOfType = 2
	f.must(add) // it is repeated after the limit was lowered, and adds nothing
}

func TestChangeGroupsThatNobodyHasUsed(t *testing.T) {
	f := newFixture(t, 1)
	f.addUnused("a", "b", "c")
	l := Labels{Require: placement.LabelsOf(map[string]string{"disk": "ssd"})}
	f.must(&ChangeGroups{Names: []string{"a", "b"}, Replicas: 5, SetLabels: true, Labels: l})
	for name, want := range map[string]int{"a": 5, "b": 5, "c": 3} {
		if g, _ := f.m.Find(name); g.Replicas != want || (g.Labels == l) != (want == 5) {
			t.Errorf("%+v", g)
		}
	}
}

// A list has both kinds in the order of their names, and pages neither repeat nor skip any.
func TestListAllGroups(t *testing.T) {
	f := newFixture(t, 1)
	f.addUnused("a", "c", "d", "f")
	f.add("b", 1)
	f.add("e", 1)
	for limit := 1; limit <= 7; limit++ {
		var all []string
		for page := f.m.List("", limit, true); len(page) > 0; page = f.m.List(page[len(page)-1].Name, limit, true) {
			for _, one := range page {
				if g := one.Group(); g.Name != one.Name || g.Type != one.Type || g.Unused() != !strings.Contains("be", g.Name) {
					t.Errorf("%+v is %+v", one, g)
				}
				all = append(all, one.Name)
			}
		}
		if got := strings.Join(all, ""); got != "abcdef" {
			t.Errorf("pages of %d: %s", limit, got)
		}
	}
	if page := f.m.List("a", 9, false); len(page) != 2 || page[0].Name != "b" {
		t.Errorf("used ones: %v", page)
	}
}

// Unused groups are what a fleet has most of.
func TestUnusedGroupsAreSmall(t *testing.T) {
	f := newFixture(t, 1)
	const n = 40_000
	before := heap()
	for i := 0; i < n; i += MaxAdded {
		names := make([]string, MaxAdded)
		for j := range names {
			names[j] = fmt.Sprintf("tenant/%09d", i+j)
		}
		f.addUnused(names...)
	}
	if each := (heap() - before) / n; each > 120 {
		t.Errorf("each takes %d bytes", each)
	}
	runtime.KeepAlive(f)
}

func TestLimitsOfUnusedGroups(t *testing.T) {
	for _, c := range []Command{
		&AddGroups{Type: "t", Replicas: 1}, &AddGroups{Names: []string{""}, Type: "t", Replicas: 1}, &AddGroups{Names: make([]string, MaxAdded+1), Type: "t", Replicas: 1},
		&AddGroups{Names: []string{"a"}, Replicas: 1}, &AddGroups{Names: []string{"a"}, Type: "t"},
		&BeginGroups{}, begin("", 1), begin("a", 1, 1),
	} {
		if _, err := Encode(c); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
