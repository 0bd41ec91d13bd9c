package storage_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func TestATypeCanRefuseQueriesOfThePast(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		define := func() *group.Definition[int] {
			return group.DefineObject("safe", func() *int { return new(int) }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
		}
		operations := func(d *group.Definition[int]) (*group.Operation[int, int, int], *group.Operation0[int, int]) {
			return group.Command(d, "set", func(n *int, to int) (int, error) { *n = to; return to, nil }),
				group.Query0(d, "get", func(n *int) (int, error) { return *n, nil })
		}
		open, closed := define(), define().RefuseAsOf()
		operations(open)
		set, get := operations(closed)
		ctx, f := t.Context(), fleettest.Start(t, 1, closed)
		for _, c := range []group.Caller{f.Node(0), grouptest.NewFleet(t, closed)} {
			if _, err := set.Call(ctx, c, "a", 1); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			for _, name := range []string{"a", "absent"} {
				if _, err := get.Call(ctx, c, name, group.AsOf(time.Now().Add(-time.Millisecond))); !errors.Is(err, group.ErrNoHistory) || group.IsTemporary(err) {
					t.Errorf("the past of %s through %T: %v", name, c, err)
				}
			}
			if n, err := get.Call(ctx, c, "a"); n != 1 || err != nil {
				t.Errorf("the present through %T: %d, %v", c, n, err)
			}
		}

		before := time.Now()
		then, untyped := group.AsOf(before), []byte("\x03get\x80") // only the replica can refuse a query that names no type
		if _, err := f.Node(0).Query(ctx, "a", untyped, then); !errors.Is(err, group.ErrNoHistory) {
			t.Errorf("a query without a type: %v", err)
		}
		time.Sleep(time.Second)
		if _, err := set.Call(ctx, f.Node(0), "a", 2); err != nil {
			t.Fatal(err)
		}
		past := relation.Scan{Parts: []relation.Part{partOf(t, f.Node(0), "safe", "value")}, AsOf: before}
		if lines, err := scanWith(ctx, f.Node(0), past, nil); len(lines) != 1 || !strings.HasSuffix(lines[0], "1") {
			t.Errorf("an operator's scan of the past: %q, %v", lines, err)
		}
		f.Deploy(0, open)
		if n, err := get.Call(ctx, f.Node(0), "a", then); n != 1 {
			t.Errorf("the history was not kept: %d, %v", n, err)
		}
		if _, err := f.Node(0).Query(ctx, "a", untyped, then); err != nil {
			t.Errorf("a query without a type, once it is allowed: %v", err)
		}
	})
}
