package router

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A recovered catalog may lack that a group has begun, and has acknowledged commands. So nobody is told that it is unused, or does not
// exist, before the catalog knows the groups that the nodes host.
func TestHazard69_ARecoveredCatalogDoesNotForgetWhatAGroupHas(t *testing.T) {
	machine := catalog.New()
	b, err := catalog.Encode(&catalog.AddGroups{Names: []string{"seems unused"}, Type: "t", Replicas: 1})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := machine.Apply(1, 1, b); err != nil {
		t.Fatal(err)
	}
	r := &Router{Catalog: new(catalog.Local), Groups: awaitsANode{}}
	for _, name := range []string{"seems unused", "seems not to exist"} {
		if err := r.checkNames(machine, []string{name}); !errors.Is(err, rpc.ErrNoAnswer) || !Retriable(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

type awaitsANode struct{ Groups }

func (awaitsANode) Awaited(catalog.View) []ident.NodeID { return []ident.NodeID{1} }
