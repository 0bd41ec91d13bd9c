package fleettest_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// An object that is created while one of three nodes is stopped has only two replicas.
func TestARollingRestartKeepsQuorums(t *testing.T) {
	t.Parallel()
	visits := group.DefineObject("visits", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	visit := group.Command0(visits, "visit", func(n *int) (int, error) { *n++; return *n, nil })
	fleettest.Synctest(t, func(t *testing.T) {
		f, names := fleettest.Start(t, 3, visits), []string{"a", "b", "c"}
		for i := range 3 {
			f.Stop(i)
			for age, name := range names[:i+1] {
				if n, err := visit.Call(t.Context(), f.Nodes()[0], name); err != nil || n != i-age+1 {
					t.Fatalf("without node %d, %s has %d visits: %v", i, name, n, err)
				}
			}
			f.Start(i)
		}
	})
}
