package storage_test

import (
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// The state of a type in two releases. Site encodes itself, so the fleet does not compare the states: all nodes of the test run
// the same program, although they have different types.
type (
	crewV1 struct {
		Names []string
		Site  url.URL
	}
	crew struct {
		Aboard map[string]bool
		Site   url.URL
	}
)

// The nodes of a fleet are upgraded one by one to a type with another state. Snapshots and archives of the old type are migrated.
func TestAnUpgradeMigratesStates(t *testing.T) {
	t.Parallel()
	oldCrews := group.Define("crew", func() *crewV1 { return new(crewV1) })
	oldBoard := group.Command(oldCrews, "board", func(c *crewV1, name string) (int, error) {
		c.Names = append(c.Names, name)
		return len(c.Names), nil
	})
	var migrated atomic.Int64
	crews := group.Migrate(group.Define("crew", func() *crew { return &crew{Aboard: map[string]bool{}} }), 1, func(old *crewV1) (*crew, error) {
		migrated.Add(1)
		c := &crew{Aboard: map[string]bool{}, Site: old.Site}
		for _, name := range old.Names {
			c.Aboard[name] = true
		}
		return c, nil
	})
	board := group.Command(crews, "board", func(c *crew, name string) (int, error) {
		c.Aboard[name] = true
		return len(c.Aboard), nil
	})
	aboard := group.Query0(crews, "aboard", func(c *crew) (int, error) { return len(c.Aboard), nil })

	types := make([][]group.Type, 3)
	configs := make([]fleet.Config, 3)
	for i := range types {
		types[i] = []group.Type{oldCrews}
		configs[i].Types = types[i]
	}
	f, ctx := fleettest.StartWith(t, configs...), withTime(t)
	upgrade := func(i int) {
		f.Stop(i)
		types[i][0] = crews
		f.Start(i)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const many = 100
	for _, name := range []string{"g", "kept"} {
		must(f.Node(0).AddConsensusGroup(ctx, name, 3, oldCrews))
		for i := range many { // enough for a snapshot
			_, err := oldBoard.Call(ctx, f.Node(0), name, fmt.Sprint(i, strings.Repeat(" ", 1000)))
			must(err)
		}
	}
	must(f.Node(0).RemoveConsensusGroup(ctx, "kept", fleet.Keep()))

	upgrade(0)
	upgrade(1)
	if migrated.Load() == 0 {
		t.Error("the nodes have restored no old snapshot")
	}
	if n, err := board.Call(ctx, f.Node(0), "g", "eve"); err != nil || n != many+1 {
		t.Errorf("%d are aboard, %v; want %d", n, err, many+1)
	}

	// The member with the old type stops when it gets a state of the new one.
	state, err := crews.EncodeState(&crew{Aboard: map[string]bool{"ana": true}})
	must(err)
	must(f.Node(0).AddConsensusGroup(ctx, "new", 3, crews, fleet.WithInitialState(state)))
	eventually(t, "the old node says that it cannot read the new state", func() bool {
		s, _ := f.Node(0).GroupStatus(ctx, "new")
		for _, m := range s.Members {
			if m.Node == f.Node(2).Name() && strings.Contains(m.Failed, "the state has version 2, in this program it has 1") {
				return true
			}
		}
		return false
	})

	upgrade(2)
	must(f.Node(2).AddConsensusGroup(ctx, "kept", 3, crews, fleet.Restore()))
	for name, want := range map[string]int{"g": many + 1, "new": 1, "kept": many} {
		for _, n := range f.Nodes() {
			eventually(t, fmt.Sprintf("node %s has all %d of %s", n.Name(), want, name), func() bool {
				got, err := aboard.Call(ctx, n, name, group.Local())
				return err == nil && got == want
			})
		}
	}
}
