package catalog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestHomesAreStoredInAFormatOfTheirOwn(t *testing.T) {
	f := newFixtureUnder(t, feature.Release6, 3)
	plain := f.add("plain", 1)
	f.must(&SetHomes{Homes: []Home{{Group: plain.ID, Was: "old news", Zone: "z1"}, {Group: 999, Zone: "z1"}}})
	if format := snapshotOf(t, f.m)[0]; format > versionWithoutHomes {
		t.Fatalf("without homes, the snapshot has format %d", format)
	}
	one := []ident.NodeID{1}
	f.must(&AddGroup{Name: "added", Type: "t", Replicas: 1, Members: one, Home: "z2"})
	f.must(&BeginGroups{Type: "t", Replicas: 1, Groups: []Begin{{Name: "homeless", Members: one}, {Name: "begun", Members: one, Home: "z3"}}})
	f.must(&SetHomes{Homes: []Home{{Group: plain.ID, Zone: "z1"}}})
	f.must(&SetLife{Group: plain.ID, Life: 2})

	b, restored := snapshotOf(t, f.m), New()
	err := restored.Restore(bytes.NewReader(b))
	if err != nil || b[0] != versionWithoutSubscribers || !bytes.Equal(snapshotOf(t, restored), b) {
		t.Fatalf("format %d: %v", b[0], err)
	}
	for name, home := range map[string]string{"plain": "z1", "added": "z2", "begun": "z3", "homeless": ""} {
		if g, _ := restored.Group(name); g.Home != home || g.Phase != Serving {
			t.Errorf("%s has home %q in phase %v, want %q", name, g.Home, g.Phase, home)
		}
	}
	if _, err := Encode(&SetHomes{Homes: []Home{{Group: plain.ID, Zone: "a\nb"}}}); !errors.Is(err, group.ErrInvalidArgument) {
		t.Errorf("a zone of two lines: %v", err)
	}
}

func TestTheMostSpecificFollowRuleCounts(t *testing.T) {
	f := newFixture(t, 1)
	rules := []FollowRule{{Type: "cart", On: true}, {Prefix: "eu/"}, {Type: "cart", Prefix: "eu/", On: true}, {Prefix: "eu/test"}}
	for _, r := range rules {
		key, value := r.Setting()
		f.must(&SetSettings{Settings: map[string]string{key: value}})
	}
	restored := New()
	if err := restored.Restore(bytes.NewReader(snapshotOf(t, f.m))); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*Machine{f.m, restored} {
		for i, g := range [][2]string{{"us/1", "cart"}, {"eu/1", "user"}, {"eu/1", "cart"}, {"eu/test1", "cart"}} {
			if got, _ := m.FollowRules().For(g[0], g[1]); got != rules[i] {
				t.Errorf("%v has the rule %+v, want %+v", g, got, rules[i])
			}
		}
		if got, ok := m.FollowRules().For("us/1", "user"); ok {
			t.Errorf("a group that no rule selects has %+v", got)
		}
	}
}
