package fleettest

import (
	"io"
	"log/slog"
	"runtime/debug"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func TestABackupWaitsForTheMemoryToLoadAnObject(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // each collection would correct the size of the heap
	Synctest(t, func(t *testing.T) {
		d := group.DefineObject("tally", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		step := group.Command0(d, "step", func(n *int) (int, error) { *n++; return *n, nil })
		f := StartWith(t, fleet.Config{Types: []group.Type{d}, MemberMemory: 4 << 10, Logger: slog.New(slog.DiscardHandler)})
		node, reports := f.Node(0), &f.nodes[0].host.Reports
		kept := fleet.WithConfig(group.Config{UnloadAfter: -1})
		if err := node.AddConsensusGroup(t.Context(), "kept", 1, d, kept); err != nil {
			t.Fatal(err)
		}
		for calls := 0; reports.MemberCounts().Tails == 0; calls++ { // an object without a current snapshot
			if _, err := step.Call(t.Context(), node, "idle"); err != nil || calls == 20 {
				t.Fatalf("after %d calls: %v", calls, err)
			}
			time.Sleep(2 * time.Second)
		}

		loads := reports.MemberCounts().Loads
		reports.Memory().FollowHeap(950<<20, 1000<<20)
		done := make(chan error)
		go func() {
			backup, err := node.Backup(t.Context(), io.Discard, view.BackupOptions{})
			if len(backup.Missing) > 0 {
				t.Errorf("the backup lacks %+v", backup.Missing)
			}
			done <- err
		}()
		time.Sleep(30 * time.Second)
		if reports.MemberCounts().Loads > loads {
			t.Error("the backup has loaded the object")
		}
		reports.Memory().FollowHeap(100<<20, 1000<<20)
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
