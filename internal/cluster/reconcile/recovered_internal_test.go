package reconcile

import (
	"bytes"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// The catalog was recovered from an old copy. This node keeps a group that the copy lacks, and does not bring back a member that it may
// have deleted.
func TestHazard64_ANodeBelievesNotAllThatARecoveredCatalogSays(t *testing.T) {
	const here ident.NodeID = 1
	apply := func(c *catalog.Machine, commands ...catalog.Command) {
		t.Helper()
		for _, command := range commands {
			b, err := catalog.Encode(command)
			if err == nil {
				_, err = c.Apply(c.Index()+1, 1, b)
			}
			if err != nil {
				t.Fatal(err)
			}
			c.AppliedUpTo(c.Index() + 1)
		}
	}
	old := catalog.New()
	apply(old, &catalog.RegisterNode{ID: here, Name: "n", Weight: 1}, &catalog.AddGroup{Name: "g", Type: "t", Replicas: 1, Members: []ident.NodeID{here}})
	var state bytes.Buffer
	if err := old.Snapshot()(&state); err != nil {
		t.Fatal(err)
	}
	lost := old.NextGroup()
	c := catalog.NewRecovered()
	apply(c, &catalog.LoadPart{Part: state.Bytes()}, &catalog.RecoverCatalog{ID: ident.Catalog.NextCatalog(0), Size: uint64(state.Len()), From: catalog.Position{Catalog: ident.Catalog, Index: old.Index()}, Node: here})
	host := hostedModel{lost: engine.Info{Group: lost, Name: "lost", Member: 1}}
	for _, lacks := range []bool{false, true} {
		d := differences{node: here, host: host, lacks: lacks}
		do := d.look(c, time.Unix(1, 0))
		if len(do.remove) > 0 || len(do.adopt) != 1 || do.adopt[0].Group != lost {
			t.Errorf("a group that the copy lacks: remove %v, adopt %v", do.remove, do.adopt)
		}
		if started := len(do.start)+len(do.setBack) == 1; started == lacks {
			t.Errorf("the copy may lack removals: %t; the member of the listed group starts: %t", lacks, started)
		}
	}
	// Another removal does not make up for those that the copy lacks.
	removed := removals{last: catalog.Position{Catalog: ident.Catalog, Index: old.Index() + 1}}
	if removed = removed.at(c, c.Seen()); !removed.lackedBy(c) || !removed.at(c, c.Seen()).lackedBy(c) {
		t.Error("after a removal by the new catalog, the copy is believed to have all earlier ones")
	}
	g, _ := c.Group("g")
	apply(c, &catalog.Report{Group: g.ID, Index: 2, Members: g.First(), Confirmed: true})
	d := differences{node: here, host: host, lacks: true}
	if do := d.look(c, time.Unix(1, 0)); len(do.start) != 0 || len(do.setBack) != 1 {
		t.Errorf("a confirmed member may have been deleted: start %v, set back %v", do.start, do.setBack)
	}
}
