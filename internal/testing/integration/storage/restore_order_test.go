package storage_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// withoutArchives returns a backup with the same ID as file, which lacks its archives.
func withoutArchives(t *testing.T, file []byte) []byte {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r, err := backup.NewReader(bytes.NewReader(file))
	check(err)
	var out bytes.Buffer
	w, err := backup.NewWriter(&out, r.Head)
	check(err)
	for g, err := r.Next(); err != io.EOF; g, err = r.Next() {
		check(err)
		if g.Kept {
			continue
		}
		check(w.Begin(*g))
		_, err = io.Copy(w, r)
		check(err)
		check(w.End())
	}
	_, err = w.Close()
	check(err)
	return out.Bytes()
}

func TestAnArchiveIsRestoredAfterTheGroupThatHasItsName(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		ctx := t.Context()
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		begin := func(n *fleet.Node, value int64) {
			check(n.AddConsensusGroup(ctx, "g", 1, counterType))
			_, err := add.Call(ctx, n, "g", value)
			check(err)
		}
		old := fleettest.Start(t, 1, counterType).Node(0)
		begin(old, 5)
		check(old.RemoveConsensusGroup(ctx, "g", fleet.Keep()))
		begin(old, 7)
		file, _ := backUp(t, old, view.BackupOptions{})

		next := fleettest.Start(t, 1, counterType).Node(0)
		restored(t, next, view.RestoreOptions{}, withoutArchives(t, file))
		if done := restored(t, next, view.RestoreOptions{}, file); done.Groups != 1 || done.Already != 1 {
			t.Errorf("%+v", done)
		}
		counts(t, next, map[string]int64{"g": 7})
		check(next.RemoveConsensusGroup(ctx, "g"))
		check(next.AddConsensusGroup(ctx, "g", 1, counterType, fleet.Restore()))
		counts(t, next, map[string]int64{"g": 5})
	})
}
