package fleettest

import (
	"io"
	"log/slog"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func TestABackupWaitsForTheMemoryToLoadAGroup(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // each collection would correct the size of the heap
	Synctest(t, func(t *testing.T) {
		d := group.Define("text", func() *string { return new(string) }).OnDemand(group.OnDemand{})
		write := group.Command(d, "write", func(s *string, bytes int) (group.None, error) {
			*s += strings.Repeat("t", bytes)
			return group.None{}, nil
		})
		f := StartWith(t, fleet.Config{Types: []group.Type{d}, MemberMemory: 4 << 10, Logger: slog.New(slog.DiscardHandler)})
		node, reports := f.Node(0), &f.nodes[0].host.Reports
		kept := fleet.WithConfig(group.Config{UnloadAfter: -1})
		if err := node.AddConsensusGroup(t.Context(), "kept", 1, d, kept); err != nil {
			t.Fatal(err)
		}
		// A large state machine is unloaded without a snapshot if its log is short. Only a load can apply that log.
		for _, bytes := range []int{200 << 10, 1} {
			if _, err := write.Call(t.Context(), node, "idle", bytes); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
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
		select {
		case err := <-done:
			t.Fatalf("the backup has not waited: %v", err)
		default:
		}
		if reports.MemberCounts().Loads > loads {
			t.Error("the backup has loaded the group")
		}
		reports.Memory().FollowHeap(100<<20, 1000<<20)
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
