package fleet_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

func TestALoneNodeStartsOnlyIfItsSnapshotsNeedNoUnlistedTable(t *testing.T) {
	dirs := threeFolders(t)[:1]
	s := startScanning(t, dirs, "g")
	manifest := func() (name string, content []byte) {
		names, _ := s.files(0, "MANIFEST-*")
		content, err := os.ReadFile(slices.Max(names))
		s.must(err)
		return slices.Max(names), content
	}
	s.must(s.write("g", 0, 100, "g"))
	eventually(t, "the first snapshot opens the row store", func() bool {
		names, _ := s.files(0, "MANIFEST-*")
		return len(names) > 0
	})
	s.Stop(0)
	_, earlier := manifest()
	s.Start(0)
	s.must(s.write("g", 100, 220, "g"))
	for flushed := []string(nil); len(flushed) == 0; flushed, _ = s.files(0, "*.sst") { // only a second snapshot flushes rows, and a slow one covers more writes
		s.must(errors.Join(s.write("g", 100, 220, "other"), s.write("g", 100, 220, "g")))
	}
	s.Stop(0)
	tables, size := s.files(0, "*.sst")
	name, whole := manifest()
	s.must(os.WriteFile(name, earlier, 0o600)) // as if it had lost its last records
	for range 2 {
		node, err := fleet.Activate(withTime(t), "z", fleet.Config{DataDir: dirs[0], Name: "n0", Local: true, Types: []group.Type{scans}})
		if err == nil {
			err = node.Close()
		}
		if _, left := s.files(0, "*.sst"); left != size || err == nil || !strings.Contains(err.Error(), "lacks rows") {
			t.Fatalf("%d of %d bytes are left: %v", left, size, err)
		}
	}
	s.must(os.WriteFile(name, whole, 0o600))
	orphan, err := os.ReadFile(tables[0])
	s.must(errors.Join(err, os.WriteFile(filepath.Join(dirs[0], "rows/009999.sst"), orphan, 0o600)))
	s.Start(0)
	s.awaitRows(0, "g", "g", 220)
}

func TestARowStoreWithoutItsMarkerIsQuarantinedAndRebuilt(t *testing.T) {
	expectRebuilt(t, func(s scanning) {
		s.Stop(1)
		tables, _ := s.files(1, "*.sst")
		markers, _ := s.files(1, "marker.manifest.*")
		s.must(os.Remove(markers[0]))
		s.Start(1)
		s.Stop(1)
		s.Start(1)
		if kept, _ := s.files(1, "../rows.damaged/*/*.sst"); len(kept) != len(tables) || len(kept) == 0 {
			t.Errorf("%d of %d tables are kept", len(kept), len(tables))
		}
	})
}
