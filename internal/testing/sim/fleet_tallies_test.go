package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
)

var (
	tallies    = group.DefineObject("tally", func() *int { return new(int) })
	raiseTally = group.Command0(tallies, "raise", func(n *int) (int, error) { *n++; return *n, nil })
)

// newTallies returns a fleet without faults that has the type tallies. The first older nodes know only the rules of
// release 8.
func newTallies(t *testing.T, nodes, older int) *weighed {
	p := modelPlan(1)
	p.Faults, p.Size.Nodes, p.zones, p.settle = 0, nodes, 1, time.Hour
	p.release5, p.formerRules = older, feature.Release8
	w := &weighed{modeled: modeled{fleetRun: newWorld(p).newFleet()}, t: t}
	t.Cleanup(w.destroy)
	w.program = func(*node) []group.Type { return []group.Type{tallies} }
	w.startNodes()
	return w
}

// raise calls a tally, and returns the model of its group.
func (w *weighed) raise(name string) *groupModel {
	w.t.Helper()
	w.must(func(ctx context.Context, api *fleet.Node) error {
		_, err := raiseTally.Call(ctx, api, name)
		return err
	})
	return w.groups[slices.IndexFunc(w.groups, func(g *groupModel) bool { return g.name == name })]
}

// addTally adds a tally, and calls it.
func (w *weighed) addTally(name string, replicas int) *groupModel {
	w.t.Helper()
	w.balancing.groups = append(w.balancing.groups, membersSetting(name, replicas))
	w.must(func(ctx context.Context, api *fleet.Node) error {
		return api.AddConsensusGroup(ctx, name, replicas, tallies)
	})
	return w.raise(name)
}
