package sim

import (
	"context"
	"io"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/deploys"
)

// Deploys returns the target that runs the cases of package deploys on simulated fleets. In most seeds, even small tables are on disk. log, if not nil,
// gets a line for every event.
func Deploys(log io.Writer) deploys.Target {
	return func(seed uint64, types func(node int) []group.Type, names []string, use func(deploys.Fleet)) error {
		p := modelPlan(seed)
		p.Log = log
		return runDeployed(p, types, names, func(s deployed) { use(s) })
	}
}

// runDeployed starts a fleet whose nodes ask for their types whenever they start, calls use, and ends the fleet.
func runDeployed(p Plan, types func(node int) []group.Type, names []string, use func(deployed)) error {
	p.rowsOnDisk = p.Seed%7 < 5
	s := deployed{new(modeled)}
	defer s.destroy()
	if s.begin(newWorld(p), func(n *node) []group.Type { return types(n.place) }, names); s.Err() != nil {
		return s.Err()
	}
	use(s)
	return nil
}

// begin starts the nodes of a world, and waits until all are active.
func (s deployed) begin(w *world, program func(*node) []group.Type, names []string) {
	f := w.newFleet()
	s.fleetRun, f.program, f.twoBuilds = f, program, true
	for _, text := range names {
		f.names = append(f.names, &name{text: text})
	}
	s.startNodes()
	f.restoring = &restoring{begun: true, complete: true, runs: true} // the case restores groups, and checks them itself
}

// deployed is a fleet as a deploys.Fleet.
type deployed struct{ *modeled }

func (s deployed) Operate(do func(context.Context, *fleet.Node)) { s.operate(do) }

func (s deployed) Restart(nodes ...int) {
	for _, place := range nodes {
		if m := s.machines[place]; m.serves() && s.chance(50) {
			m.close()
		} else if m.node.up {
			m.node.crash()
		}
	}
	s.awaitNodes()
}

func (s deployed) Lead(name string, node int) {
	to := s.machines[node].node.id.String()
	s.operate(func(ctx context.Context, api *fleet.Node) { _ = api.TransferLeader(ctx, name, to) }) // there may be no such group
}
