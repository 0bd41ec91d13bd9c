package nodes_test

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
)

// A node that has just restarted must not call itself ready on the strength of its old copy of the catalog. A rolling restart would go on too early.
func TestARestartedNodeIsLateUntilItHasEntered(t *testing.T) {
	t.Parallel()
	config := fleet.Config{Name: "a", DataDir: t.TempDir(), Local: true}
	node, err := fleet.Activate(t.Context(), "z", config)
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Close(); err != nil {
		t.Fatal(err)
	}
	if node, err = fleet.Open(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	eventually(t, "the node finds itself in its catalog", func() bool { // Open does not wait until the log is replayed
		d, err := node.NodeDetail(t.Context(), "a")
		if errors.Is(err, fleet.ErrNoNode) {
			return false
		}
		if err != nil || d.Late == 0 {
			t.Errorf("before Activate: %+v, %v", d, err)
		}
		return true
	})
	if err := node.Activate(t.Context(), "z"); err != nil {
		t.Fatal(err)
	}
	if d, err := node.NodeDetail(t.Context(), "a"); err != nil || d.Late != 0 {
		t.Errorf("after Activate: %+v, %v", d, err)
	}
}
