package nodes_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// loseShared backs up and removes the group of addShared.
func (f *subscribingFleet) loseShared() (file []byte) {
	f.addShared()
	r := f.through(0)
	file = r.BacksUp()
	r.Removes("g")
	time.Sleep(time.Second)
	return file
}

var onlyShared = view.RestoreOptions{Selection: view.Selection{Prefix: "g"}}

func TestHazard488_AReplicaThatMissedItsPlantingGetsTheStateWithoutACall(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		file := f.loseShared()
		f.network.Separate(1, 5)
		testbed.Restored(f.T, f.nodes[1], onlyShared, file)
		g, _ := testbed.Catalog(f.nodes[1]).Load().Group("g")
		if len(g.Target) != 3 || g.PhaseEpoch != 3 {
			f.Fatalf("the group was not planted on all subscribers: %v, %+v", g.Target, g.Rare)
		}
		testbed.Eventually(f.T, "the third replica has the state", func() bool {
			info, _ := testbed.Undoer(f.nodes[5]).Router.Directory.Info(g.ID)
			return info.ConfigIndex > 0
		})
	})
}

func TestHazard488_AGroupServesOnlyIfAMajorityHasItsState(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		file := f.loseShared()
		f.network.Separate(1, 4)
		f.network.Separate(1, 5)
		_, err := f.nodes[1].Restore(f.Context(), bytes.NewReader(file), onlyShared)
		if err != nil { // the restore may have chosen a first member that it cannot reach
			testbed.Restored(f.T, f.nodes[0], onlyShared, file)
		}
		f.stop(3)
		f.addsTo(0, "g", 2)
	})
}

func TestHazard488_APlantedGroupSurvivesTheLossOfAllHolders(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		file := f.loseShared()
		testbed.Restored(f.T, f.nodes[0], onlyShared, file)
		time.Sleep(time.Second)
		f.stop(0, 1, 2, 3, 4, 5)
		f.open(3, 4, 5)
		time.Sleep(time.Minute)
		r := f.through(3)
		r.Must(r.Node.RecoverCatalog(r.Ctx, "without-copy", false))
		for _, lost := range f.nodes[:3] {
			r.Must(r.Node.Forget(r.Ctx, lost.Name(), true))
		}
		time.Sleep(2 * time.Minute) // the group has never been called, and must not become an archive
		f.addsTo(4, "g", 2)
	})
}
