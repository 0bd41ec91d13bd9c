package client

import (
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
	if b := g.byName["b"]; e.leader != 7 || len(g.byName) != 2 || b.leader != 9 || b.session != nil {
		t.Errorf("the cache has %d names, with a: %+v, and b: %+v", len(g.byName), e, b)
	}
}
