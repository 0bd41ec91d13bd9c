package testbed

import (
	"bytes"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
)

func IsFlawless(b *view.Backup) bool { return len(b.Missing)+len(b.Unconfirmed) == 0 && !b.Disturbed }

func BackUp(t *testing.T, n *fleet.Node, o view.BackupOptions) ([]byte, view.Backup) {
	t.Helper()
	var file bytes.Buffer
	made, err := n.Backup(t.Context(), &file, o)
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes(), made
}

func Restored(t *testing.T, n *fleet.Node, o view.RestoreOptions, files ...[]byte) view.Restored {
	t.Helper()
	done, err := n.Restore(t.Context(), bytes.NewReader(slices.Concat(files...)), o)
	if err != nil {
		t.Fatal(err)
	}
	return done
}

func AwaitRewind(t *testing.T, n *fleet.Node) (r view.Rewind) {
	t.Helper()
	Eventually(t, "the rewind is over", func() bool {
		var err error
		r, err = Undoer(n).Status(t.Context())
		return err == nil && r.Stage == view.RewindOver
	})
	return r
}

func Rewind(t *testing.T, n *fleet.Node, o view.RewindOptions) view.Rewind {
	t.Helper()
	if _, err := Undoer(n).Begin(t.Context(), o, "ann"); err != nil {
		t.Fatal(err)
	}
	return AwaitRewind(t, n)
}
