package fleet

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// If the files of a running node are removed, it reports that while its members can still move to other nodes.
func TestRemovedFilesOfARunningNodeAreAProblem(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n, err := Activate(t.Context(), "z", Config{DataDir: dir, Name: "n", Types: []group.Type{tallyType}, Local: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	told := func() bool {
		return slices.ContainsFunc(n.inspector.OwnProblems(), func(p view.Problem) bool { return p.Kind == "data_removed" })
	}
	if told() {
		t.Fatal("told although nothing was removed")
	}
	segments, err := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
	if err != nil || len(segments) == 0 {
		t.Fatal(segments, err)
	}
	for _, s := range segments {
		if err := os.Remove(s); err != nil {
			t.Fatal(err)
		}
	}
	if !told() {
		t.Fatal("not told")
	}
	ctx := unhurried(t)
	for err := n.Ready(); err == nil || !strings.Contains(err.Error(), "were deleted"); err = n.Ready() {
		if !n.exec.Sleep(ctx, 10*time.Millisecond) { // there is no event for it
			t.Fatalf("ready: %v", err)
		}
	}
}
