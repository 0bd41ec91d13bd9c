package sim

import (
	"context"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/model/functions"
)

// Functions returns the target that runs the cases of package functions on simulated fleets. log, if not nil, gets a
// line for every event.
func Functions(log io.Writer) functions.Target {
	return func(seed uint64, l functions.Layout, types []group.Type, use func(functions.Fleet)) error {
		p := modelPlan(seed)
		p.Log, p.Size.Nodes, p.zones = log, l.Nodes, l.Nodes
		p.latency, p.sync = l.RoundTrip/2, min(p.sync, l.RoundTrip)
		if l.Steady { // a tenth of each delay is random
			p.Faults, p.trueClocks, p.config = 0, true, group.Config{}
			p.latency, p.sync = l.RoundTrip/20, 50*time.Microsecond
		}
		return runDeployed(p, func(int) []group.Type { return types }, nil, func(s deployed) {
			for _, from := range s.nodes {
				for _, to := range s.nodes {
					s.net.slow[[2]ident.NodeID{from.id, to.id}] = l.RoundTrip/2 - p.latency
				}
			}
			use(contended{s})
		})
	}
}

// contended is a fleet as a functions.Fleet.
type contended struct{ deployed }

func (s contended) Fail(seed uint64) { s.Disturb(model.Fault, "", seed) }

func (s contended) Elections() int64 { return s.result.Counts["changes of leader"] }

// Err does not limit the number of groups, since each round creates its own.
func (s contended) Err() error {
	if s.failure == nil {
		return nil
	}
	return s.failure
}

func (s contended) Start(jobs ...func(functions.Node)) (wait func()) {
	left := len(jobs)
	for _, job := range jobs {
		s.anywhere(func(_ context.Context, p *process, api *fleet.Node) { job(functions.Node{Node: api, Exec: p}) }, func() {
			left--
		})
	}
	return func() {
		if left > 0 && !s.runUntil(s.now+int64(20*time.Minute), func() bool { return left == 0 }) {
			s.unhealed("%d callers do not return", left)
		}
	}
}
