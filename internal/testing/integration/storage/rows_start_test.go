package storage_test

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
	// flushMore writes rows until the tables have grown, and stops the node. Snapshots flush rows, and they run in the background.
	flushMore := func(from, to int) {
		for _, before := s.files(0, "*.sst"); ; s.Start(0) {
			s.Must(errors.Join(s.write("g", from, to, "other"), s.write("g", from, to, "g")))
			s.Stop(0)
			if _, size := s.files(0, "*.sst"); size > before+1<<20 {
				return
			}
		}
	}
	flushMore(0, 100)
	earlier := t.TempDir()
	s.Must(os.CopyFS(earlier, os.DirFS(filepath.Join(dirs[0], "rows"))))
	s.Start(0)
	flushMore(100, 220)
	tables, _ := s.files(0, "*.sst")
	manifests, _ := s.files(0, "MANIFEST-*")
	name := slices.Max(manifests)
	whole, err := os.ReadFile(name)
	s.Must(err)

	// The manifest loses its last records. Tables that were compacted since then come back, or the start would fail for their sake.
	copyFile := func(from, to string) {
		content, err := os.ReadFile(from)
		s.Must(errors.Join(err, os.WriteFile(to, content, 0o600)))
	}
	manifests, _ = filepath.Glob(filepath.Join(earlier, "MANIFEST-*"))
	copyFile(slices.Max(manifests), name)
	earlierTables, _ := filepath.Glob(filepath.Join(earlier, "*.sst"))
	for _, table := range earlierTables {
		copyFile(table, filepath.Join(dirs[0], "rows", filepath.Base(table)))
	}
	_, size := s.files(0, "*.sst")
	for range 2 {
		node, err := fleet.Activate(withTime(t), "z", fleet.Config{DataDir: dirs[0], Name: "n0", Local: true, Types: []group.Type{scans}})
		if err == nil {
			err = node.Close()
		}
		if _, left := s.files(0, "*.sst"); left != size || err == nil || !strings.Contains(err.Error(), "lacks rows") {
			t.Fatalf("%d of %d bytes are left: %v", left, size, err)
		}
	}
	s.Must(os.WriteFile(name, whole, 0o600))
	copyFile(tables[0], filepath.Join(dirs[0], "rows/009999.sst"))
	s.Start(0)
	s.awaitRows(0, "g", "g", 220)
}

func TestARowStoreWithoutItsMarkerIsQuarantinedAndRebuilt(t *testing.T) {
	expectRebuilt(t, func(s scanning) {
		s.Stop(1)
		tables, _ := s.files(1, "*.sst")
		markers, _ := s.files(1, "marker.manifest.*")
		s.Must(os.Remove(markers[0]))
		s.Start(1)
		s.Stop(1)
		s.Start(1)
		if kept, _ := s.files(1, "../rows.damaged/*/*.sst"); len(kept) != len(tables) || len(kept) == 0 {
			t.Errorf("%d of %d tables are kept", len(kept), len(tables))
		}
	})
}
