package nodes_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestHazard291_NodesOfOldReleasesAreRefused(t *testing.T) {
	t.Parallel()
	for _, release := range []int{feature.Release3, feature.Release7} {
		t.Run(fmt.Sprint("release ", release), func(t *testing.T) { testRefusal(t, release) })
	}
}

func testRefusal(t *testing.T, release int) {
	fleettest.Synctest(t, func(t *testing.T) {
		f, runsOld := newOldFleet(t, 3, release), fmt.Sprint("runs release ", release)

		// One node is upgraded by mistake, and goes back.
		f.Start(2, current)
		if err := f.Activate(2); err == nil || !strings.Contains(err.Error(), runsOld) ||
			!strings.Contains(err.Error(), "release 8 first") {
			t.Fatalf("Activate among old nodes: %v", err)
		}
		if !f.Reports(2, "releases_differ", "n0", runsOld) {
			t.Error("the status does not name the old node")
		}
		f.ExpectNoAdviceToGiveUp(2)
		if f.Reports(0, "identity", "n2", "") {
			t.Error("an old node takes the refusal for a copied data directory")
		}
		// The old nodes still serve, so they must not be taken for lost.
		if err := f.Nodes[2].RecoverCatalog(f.Ctx, "catalog", false); !errors.Is(err, fleet.ErrRefused) {
			t.Fatalf("RecoverCatalog beside old nodes: %v", err)
		}
		f.Add(0)
		f.Start(2, release)
		noErrors(t, f.Activate(2))
		f.Add(2)

		// The upgraded majority works, and the node that was left out counts as down.
		f.Upgrade(1, 2)
		f.Add(1)
		if !f.Reports(1, "node_unreachable", "n0", "refused") {
			t.Error("the old node does not count as down")
		}
		f.ExpectNoAdviceToGiveUp(1)
		f.ExpectVersion(1, release)
		if err := f.Nodes[1].Forget(f.Ctx, "n0", false); err == nil || !strings.Contains(err.Error(), "is alive") {
			t.Errorf("Forget of a refused node that runs: %v", err)
		}

		// It is accepted as soon as it runs the new program, and then the cluster version rises.
		f.Upgrade(0)
		f.Add(0)
		if f.Reports(1, "releases_differ", "n0", "") || f.Reports(1, "node_unreachable", "n0", "") {
			t.Error("the upgraded node is still refused")
		}
		f.ExpectVersion(1, feature.Newest)
	})
}

// The old node sends no heartbeats to a node that it has never heard of.
func TestARefusedNodeIsReplacedByOneThatJoinsLater(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := newOldFleet(t, 3, feature.Release7)
		f.Upgrade(1, 2)
		f.Start(3, current)
		noErrors(t, f.Activate(3))
		if !f.Reports(3, "releases_differ", "n0", "runs release 7") {
			t.Error("the new node does not report the old one")
		}
		if d, err := f.Nodes[3].NodeDetail(f.Ctx, "n0"); err != nil || d.Alive ||
			!strings.Contains(d.Reason, "runs release 7") {
			t.Errorf("the new node describes the old one as %+v, %v", d.Node, err)
		}
		time.Sleep(70 * time.Second)
		for range 30 { // it must not get back in through the new node
			for i := 1; i <= 3; i++ {
				if d, err := f.Nodes[i].NodeDetail(f.Ctx, "n0"); err != nil || d.State != "dead" || d.Alive || d.Members != 0 {
					t.Fatalf("node %d does not show the old node as dead and replaced: %+v, %v", i, d.Node, err)
				}
			}
			time.Sleep(time.Second)
		}
		f.ExpectVersion(1, feature.Newest)
		f.ExpectNoAdviceToGiveUp(3)
		f.Add(3)

		// The refusal ends on every node when the old one is upgraded.
		f.Upgrade(0)
		f.Add(0)
		for i := 1; i <= 3; i++ {
			if d, err := f.Nodes[i].NodeDetail(f.Ctx, "n0"); err != nil || !d.Alive || f.Reports(i, "releases_differ", "n0", "") {
				t.Errorf("node %d still refuses the upgraded node: %+v, %v", i, d.Node, err)
			}
		}
	})
}

// Release 4 could not read the group IDs of a restored fleet, and an upgrade can be taken back until the cluster version has risen.
func TestARestoreWaitsForTheEndOfAnUpgrade(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		other, f := newOldFleet(t, 1, current), newOldFleet(t, 3, feature.Release4)
		noErrors(t, other.Nodes[0].AddConsensusGroup(other.Ctx, "b", 1, other.Jars))
		var file bytes.Buffer
		_, err := other.Nodes[0].Backup(other.Ctx, &file, view.BackupOptions{Selection: view.Selection{Names: []string{"b"}}})
		noErrors(t, err)
		restore := func() error {
			_, err := f.Nodes[1].Restore(f.Ctx, bytes.NewReader(file.Bytes()), view.RestoreOptions{})
			return err
		}
		f.Upgrade(1, 2)
		if err := restore(); err == nil || !strings.Contains(err.Error(), "finish the upgrade") {
			t.Errorf("a restore while an old node is refused: %v", err)
		}
		f.Upgrade(0)
		noErrors(t, restore())
	})
}

func TestADrainedNodeThatHoldsBackTheClusterVersionIsReported(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := newOldFleet(t, 4, current)
		f.Next = feature.Newest + 1 // no release that is accepted has an older cluster version
		noErrors(t, f.Nodes[3].Deactivate(f.Ctx, nil))
		f.Upgrade(0, 1)
		if f.Reports(0, "releases_differ", "n3", "") {
			t.Error("the drained node is reported while an active one holds back the cluster version too")
		}
		f.Upgrade(2)
		f.ExpectVersion(0, feature.Newest)
		if !f.Reports(0, "releases_differ", "n3", "still runs the old program") {
			t.Errorf("the drained node that runs is not reported: %+v", f.Status(0).Problems)
		}
		if f.Reports(0, "releases_differ", "n3", "stopped") {
			t.Error("a drained node that runs is reported as stopped")
		}
		noErrors(t, f.Nodes[3].Close())
		time.Sleep(15 * time.Second)
		f.ExpectVersion(0, feature.Newest)
		if !f.Reports(0, "releases_differ", "n3", fmt.Sprint("stays at ", feature.Newest)) {
			t.Errorf("the drained node is not reported: %+v", f.Status(0).Problems)
		}
		noErrors(t, f.Nodes[0].Forget(f.Ctx, "n3", false))
		time.Sleep(15 * time.Second)
		f.ExpectVersion(0, f.Next)
		if problems := f.Status(0).Problems; len(problems) > 0 {
			t.Errorf("problems remain: %+v", problems)
		}
	})
}
