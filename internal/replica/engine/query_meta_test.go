package engine

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A query gets the Meta of the last entry in the state that it sees, also between the commands of one entry.
func TestQueriesKnowTheLastEntry(t *testing.T) { inBubble(t, testQueriesKnowTheLastEntry) }

func testQueriesKnowTheLastEntry(t *testing.T) {
	type page struct{}
	type position struct {
		Index uint64
		Time  time.Time
	}
	where := func(m group.Meta, _ *page) (position, error) { return position{m.Index, m.Time}, nil }
	d := group.Define("page", func() *page { return &page{} })
	turn, last := group.Command0WithMeta(d, "turn", where), group.Query0WithMeta(d, "last", where)

	var c *cluster
	seen, elected := make(chan position, 1), make(chan struct{})
	c = newCluster(t, 1, group.WithHooks(d, group.Hooks{
		OnElected: func(string, uint64) { close(elected) },
		OnCommand: func(string, group.Meta, []byte, []byte, error) {
			p, err := last.Call(t.Context(), localCaller{c}, "g1")
			if err != nil {
				t.Error(err)
			}
			seen <- p
		},
	}))
	c.add(1, "page", quick, 1)
	<-elected // before that, commands are not told
	ctx, call := t.Context(), caller{c}
	applied := must[position](t)(turn.Call(ctx, call, "g1"))
	if p := <-seen; p != applied {
		t.Errorf("just after the command, a query is at %v; want %v", p, applied)
	}
	if p := must[position](t)(last.Call(ctx, call, "g1")); p.Index < applied.Index || p.Time.Before(applied.Time) {
		t.Errorf("later, a query is at %v; want at least %v", p, applied)
	}
}
