package control

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

func TestHazard488_APlantedGroupWaitsUnlessTheCatalogLetsItGo(t *testing.T) {
	const g = ident.Catalog + 1
	c := catalog.New()
	if !AwaitsRestore(nil, g, true) || AwaitsRestore(nil, g, false) {
		t.Error("without a catalog, exactly the groups that began with a state must wait")
	}
	load := &catalog.LoadGroups{Groups: []catalog.AddGroup{
		{Name: "g", Type: "t", Replicas: 1, Members: []ident.NodeID{1}, Load: true, Recovered: catalog.RestoredFrom("b")},
	}}
	restore := catalog.Restore{Backup: "b", PlantsFrom: g}
	for i, step := range []struct {
		command catalog.Command
		waits   bool
	}{
		{&catalog.RegisterNode{ID: 1, Name: "n", Zone: "z", Weight: 1}, true}, // the copy is older than the group
		{load, true},
		{&catalog.SetSettings{Settings: map[string]string{restore.Key(): restore.Value()}}, true},
		{&catalog.ServeGroups{Serve: []ident.GroupID{g}}, true},
		{&catalog.SetSettings{Settings: map[string]string{restore.Key(): ""}}, false},
		{&catalog.RemoveGroup{Name: "g"}, true},
	} {
		b, err := catalog.Encode(step.command)
		if err == nil {
			_, err = c.Apply(uint64(i+1), 1, b)
		}
		if got := AwaitsRestore(c, g, true); err != nil || got != step.waits {
			t.Errorf("after step %d, %T, the group waits: %v, %v", i, step.command, got, err)
		}
	}
}
