package client

import (
	"strconv"
	"testing"

	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

func TestLearnedRoutesReplaceNothingAndStayWithinTheLimit(t *testing.T) {
	g := newGroups(2)
	g.setClock(1 << 48)
	g.learn([]callstream.Route{{Name: "a", Group: 1, Leader: 7, Session: 100}})
	e, _ := g.use("a")
	var first, second callstream.Request
	g.begin(e, &first)
	g.learn([]callstream.Route{{Name: "a", Group: 1, Leader: 8, Session: 100}, {Name: "b", Leader: 9}, {Name: "c"}})
	g.begin(e, &second)
	if first.Verb != callstream.SessionCommand || first.Sequence%maxSlots == second.Sequence%maxSlots {
		t.Errorf("two commands in flight need a slot each: %+v and %+v", first, second)
	}
	if b := g.hints.get("b"); e.leader != 7 || len(g.hints.byHash) != 2 || b != (hint{leader: 9}) {
		t.Errorf("the cache has %d names, with a: %+v, and b: %+v", len(g.hints.byHash), e, b)
	}
}

func TestADroppedEntryLeavesAHint(t *testing.T) {
	for _, c := range []struct {
		name              string
		registered, spent bool
		wantVerb          callstream.Verb
	}{
		{name: "implicit", wantVerb: callstream.SessionCommand},
		{name: "registered", registered: true, wantVerb: callstream.Open},
		{name: "spent", spent: true, wantVerb: callstream.Open},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := newGroups(10)
			g.limit = 1
			g.setClock(1 << 48)
			var first, second callstream.Request
			e, _ := g.use("a")
			g.begin(e, &first)
			g.opened(e, callstream.Session{Group: 1, ID: 100, Registered: c.registered}, nil)
			e.count = 1 << 50 // far ahead of the clock
			s, _, _, _ := g.begin(e, &first)
			s.spent = c.spent
			g.leave(e, 7)
			other, _ := g.use("b")
			g.leave(other, 8)

			again, leader := g.use("a")
			g.begin(again, &second)
			if again == e || leader != 7 || second.Verb != c.wantVerb {
				t.Fatalf("the next command goes to node %d as %+v, want node 7 and verb %d", leader, second, c.wantVerb)
			}
			sameSession := second.Session == first.Session
			if c.wantVerb == callstream.SessionCommand && (!sameSession || second.Sequence <= first.Sequence) {
				t.Errorf("%+v does not follow %+v in its session", second, first)
			}
		})
	}
}

func TestHintsStayWithinTheirLimit(t *testing.T) {
	h := newHints(3)
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		h.put(name, hint{leader: 1})
		if h.get(name).leader != 1 || len(h.byHash) > 3 {
			t.Fatalf("after %s was added, it has %+v, and there are %d hints", name, h.get(name), len(h.byHash))
		}
	}
}

func TestPagesBecomeRareInALargeFleet(t *testing.T) {
	g := newGroups(2 * manyRoutes)
	for i := range manyRoutes {
		if g.missesForPage() != 1 {
			t.Fatalf("with %d routes, a page needs %d misses", i, g.missesForPage())
		}
		g.learn([]callstream.Route{{Name: strconv.Itoa(i), Leader: 1}})
	}
	if g.missesForPage() != missesPerPage {
		t.Errorf("a page needs %d misses, want %d", g.missesForPage(), missesPerPage)
	}
}
