package storage_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// The node recognizes its own backups by their fleet, rotates them, and reports those of a name that the fleet does not have.
func TestRegularBackupsRotateAndNameFormerNodes(t *testing.T) {
	dir := t.TempDir()
	former := filepath.Join(dir, "19990101T000000Z-former.backup")
	if err := os.WriteFile(former, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	fleettest.Synctest(t, func(t *testing.T) {
		n := fleettest.StartOn(t, fleettest.Memory, fleet.Config{
			Types: []group.Type{counterType}, Logger: slog.New(slog.DiscardHandler), Backups: fleet.Backups{Dir: dir, Every: time.Minute, Keep: 1},
		}).Node(0)
		if err := n.AddConsensusGroup(t.Context(), "g", 1, counterType); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3*time.Minute + 30*time.Second)
		awaitReported(t, n, "backup_orphaned", true)
		os.Remove(former)
		time.Sleep(time.Minute)
		awaitReported(t, n, "backup_orphaned", false)
		awaitReported(t, n, "backup_failed", false)
		if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
			t.Errorf("%v, %v", files, err)
		}
	})
}
