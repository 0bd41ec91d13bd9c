package reconcile

import (
	"bytes"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// After a restart, each read decodes a record anew. If that counted as a change, the group could not move.
func TestARecordIsCurrentUntilItChanges(t *testing.T) {
	c := catalog.New()
	apply := func(command catalog.Command) {
		b, _ := catalog.Encode(command) // Apply then fails too
		if _, err := c.Apply(1, 1, b); err != nil {
			t.Fatal(err)
		}
	}
	apply(&catalog.RegisterNode{ID: 1, Name: "n", Weight: 1})
	apply(&catalog.AddGroup{Name: "a", Type: "t", Replicas: 1, Members: []ident.NodeID{1}, Recovered: "from a backup"})
	var snapshot bytes.Buffer
	if err := errors.Join(c.Snapshot()(&snapshot), c.Restore(&snapshot)); err != nil {
		t.Fatal(err)
	}
	var r Reconciler
	r.Catalog = new(catalog.Local)
	r.Catalog.Swap(c)
	g, _ := c.Group("a")
	l := &ledGroup{id: g.ID, of: c.ID(), record: g}
	if !r.isCurrent(l) {
		t.Error("an unchanged record is not current")
	}
	apply(&catalog.ChangeGroups{Names: []string{"a"}, Replicas: 3})
	if r.isCurrent(l) {
		t.Error("a changed record is current")
	}
}
