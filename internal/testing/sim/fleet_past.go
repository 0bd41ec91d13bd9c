package sim

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	pastmodel "github.com/raftfleet/raftfleet/internal/testing/model/past"
)

// Past returns the target that runs the cases of package past on simulated fleets. It is like Deploys, and its disks can be full.
func Past(log io.Writer) pastmodel.Target {
	return func(seed uint64, types func(node int) []group.Type, names []string, use func(pastmodel.Fleet)) error {
		p := modelPlan(seed)
		p.Log, p.Faults, p.trueClocks = log, p.Faults|Full, seed%4 != 0
		return runDeployed(p, types, names, func(s deployed) { use(&remembering{deployed: s}) })
	}
}

// remembering is a fleet as a past.Fleet.
type remembering struct {
	deployed
	skew time.Duration
}

func (s *remembering) Start(jobs ...pastmodel.Job) (wait func()) {
	var all []func(context.Context, *fleet.Node)
	for _, job := range jobs {
		all = append(all, func(ctx context.Context, api *fleet.Node) {
			if i := slices.IndexFunc(s.machines, func(m *machine) bool { return m.api == api }); i >= 0 {
				job(ctx, pastmodel.Node{Node: api, Scanner: s.machines[i].scanner, Undoer: s.machines[i].undoer})
			}
		})
	}
	return s.launch(all...)
}

func (s *remembering) Move(name string, seed uint64) { s.Disturb(model.Move, name, seed) }
func (s *remembering) Fail(seed uint64)              { s.Disturb(model.Fault, "", seed) }
func (s *remembering) FillDisks()                    { s.Disturb(model.FillDisks, "", 0) }

func (s *remembering) SetClock(node int, by time.Duration) {
	s.Skew()
	c := &s.machines[node].node.clock
	c.shift += s.Now().Add(by).UnixNano() - c.wall(s.now)
}

func (s *remembering) Skew() time.Duration {
	for _, n := range s.nodes {
		s.skew = max(s.skew, time.Duration(n.clock.wall(s.now)-s.Now().UnixNano()).Abs())
	}
	return s.skew
}
