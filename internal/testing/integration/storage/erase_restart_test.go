package storage_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// The erase waits for a group that has ended, whose minute must not begin again with each leader of the catalog.
func TestAnEraseCompletesWhileNodesRestartOnceAMinute(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e, ctx := startErasing(t, 3), t.Context()
		e.Add("ended")
		e.Put("ended", "state", marked("secret", 200))
		e.Put("ended", "end", nil)
		first := e.Node(0)
		go func() { _ = first.Erase(ctx) }() // the call ends with its node
		for minute := 0; ; minute++ {
			time.Sleep(55 * time.Second)
			if p, _ := e.Node(0).EraseProgress(ctx); p.Completed == 1 {
				break
			} else if minute == 4 {
				t.Fatalf("after five minutes: %+v", p)
			}
			e.Stop(0, 1, 2)
			e.Start(0, 1, 2)
		}
		e.Expect(e.Dirs)
	})
}

// One of the three nodes leads the catalog, and its successor waits a whole minute for the ended group.
func TestAnEraseIsNotBlockedByANewLeaderOfTheCatalog(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for restarted := range 3 {
		fleettest.Synctest(t, func(t *testing.T) {
			e, ctx := startErasing(t, 3), t.Context()
			e.Add("ended")
			e.Put("ended", "end", nil)
			asked := e.Node((restarted + 1) % 3)
			go func() { _ = asked.Erase(ctx) }() // it fails if it looks while a node is down
			time.Sleep(50 * time.Second)
			e.Stop(restarted)
			e.Start(restarted)
			time.Sleep(10 * time.Second)
			eventually(t, "the erase is complete", func() bool {
				time.Sleep(time.Second)
				p, err := asked.EraseProgress(ctx)
				for _, n := range p.Nodes {
					if n.Blocked != "" {
						t.Fatalf("after a restart of n%d: %+v", restarted, n)
					}
				}
				return err == nil && p.Completed == 1
			})
		})
	}
}

func TestANodeThatHasErasedDoesNotRepeatItAfterARestart(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e, ctx := startErasing(t, 3), t.Context()
		e.Add("a", "b")
		e.Stop(2) // it keeps the erase open
		if err := e.Node(0).Erase(ctx); !errors.Is(err, fleet.ErrEraseIncomplete) {
			t.Fatal(err)
		}
		erasesAfterRestart := func() bool {
			e.Stop(1)
			witness := filepath.Join(e.Dirs[1], "wal/0000000000000000.wal.damaged")
			e.Must(os.WriteFile(witness, nil, 0o600))
			e.Start(1)
			eventually(t, "n1 is done", func() bool { p, _ := e.Node(1).EraseProgress(ctx); return len(p.Nodes) == 3 && p.Nodes[1].Done })
			_, err := os.Stat(witness)
			return err != nil
		}
		if erasesAfterRestart() {
			t.Error("a restart has made it begin again")
		}
		e.Must(e.Node(0).RemoveConsensusGroup(ctx, "b"))
		time.Sleep(5 * time.Second)
		if erasesAfterRestart() {
			t.Error("it begins again because one of its erased members was deleted")
		}
	})
}
