package calls_test

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// A client's call can reach a node of the old build, which is also the one that tries it if the object does not exist yet.
func TestAFunctionCallsANewCommandOfANewObjectDuringACanary(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, canary, unreleased, ctx := newTills(), newTills(), newTills(), patiently(t)
		set := func(s *tillState, cents int) (int, error) { s.Cents = cents; return cents, nil }
		added, unknown := group.Command(canary.Definition, "set", set), group.Command(unreleased.Definition, "reset", set)
		runs := func(ts *tills) fleet.Config { return fleet.Config{Types: []group.Type{ts.Definition}} }
		n := fleettest.StartWith(t, runs(old), runs(old), runs(canary)).Node(0)
		time.Sleep(5 * time.Second) // the nodes hear of each other's builds
		for _, name := range []string{"a", "b", "c"} {
			cents, err := group.Atomically(ctx, n, func(tx group.Caller) (int, error) { return added.Call(ctx, tx, name, 7) })
			if cents != 7 || err != nil {
				t.Fatalf("%s: it returns %d, %v", name, cents, err)
			}
		}
		_, err := group.Atomically(ctx, n, func(tx group.Caller) (int, error) { return unknown.Call(ctx, tx, "d", 7) })
		if !errors.Is(err, group.ErrUnknownOperation) {
			t.Fatalf("a command that no build has returns %v", err)
		}
	})
}
