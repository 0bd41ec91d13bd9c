package sim

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	pastmodel "github.com/raftfleet/raftfleet/internal/testing/model/past"
)

// Past returns the target that runs the cases of package past on simulated fleets. It is like Deploys, and its disks can be full.
func Past(log io.Writer) pastmodel.Target { return CountingPast(log, func(map[string]int64) {}) }

// CountingPast is Past, and passes the Result.Counts of each case to count.
func CountingPast(log io.Writer, count func(map[string]int64)) pastmodel.Target {
	return func(seed uint64, types func(node int) []group.Type, names []string, traffic pastmodel.Traffic, use func(pastmodel.Fleet)) error {
		p := modelPlan(seed)
		p.Log, p.Faults, p.trueClocks = log, p.Faults|Full, seed%4 != 0
		p.setTraffic(traffic.Bursts, traffic.Release5)
		return runDeployed(p, types, names, func(s deployed) {
			use(&remembering{deployed: s, groupNames: names})
			count(s.result.Counts)
		})
	}
}

// remembering is a fleet as a past.Fleet.
type remembering struct {
	deployed
	groupNames []string
	skew       time.Duration
}

func (s *remembering) Start(jobs ...pastmodel.Job) (wait func()) {
	var all []func(context.Context, *fleet.Node)
	for _, job := range jobs {
		all = append(all, func(ctx context.Context, api *fleet.Node) {
			if i := slices.IndexFunc(s.machines, func(m *machine) bool { return m.api == api }); i >= 0 {
				job(ctx, pastmodel.Node{Node: api, Number: i, Scanner: s.machines[i].scanner, Undoer: s.machines[i].undoer})
			}
		})
	}
	return s.launch(all...)
}

func (s *remembering) Move(name string, seed uint64) { s.Disturb(model.Move, name, seed) }
func (s *remembering) Fail(seed uint64)              { s.Disturb(model.Fault, "", seed) }

func (s *remembering) FillDisks() {
	s.Disturb(model.FillDisks, "", 0)
	nodes := s.nodes
	s.after(25*time.Second, func() { // the fault itself may last for minutes
		for _, n := range nodes {
			n.disk.hasRoom()
		}
	})
}

func (s *remembering) Pause(node int, d time.Duration) {
	if n := s.machines[node].node; n.up {
		n.pausedUntil = max(n.pausedUntil, s.now+int64(d))
	}
}

func (s *remembering) AwaitApplying() {
	s.runUntil(s.now+int64(time.Minute), func() bool { return s.catalog.machine.Rewind().Stage != catalog.Freezing })
}

// Recover gives the group two members and takes one of their nodes away, which the catalog survives.
func (s *remembering) Recover(name string) error {
	s.awaitNodes()
	s.setReplicas(name, 2)
	defer s.setReplicas(name, 3)
	err := errors.New("the group does not have two members")
	g, exists := s.catalog.machine.Group(name)
	if !exists || len(g.Target) != 2 || g.Settled != g.Epoch {
		return err
	}
	lost := s.byID[pick(s.random, g.Target...).Node]
	if lost.away = true; lost.up {
		lost.crash()
	}
	for tries := 0; err != nil && tries < 4; tries++ { // until gossip has given up the node
		s.Wait(8 * time.Second)
		s.operate(func(ctx context.Context, api *fleet.Node) { err = api.Recover(ctx, name, name) })
	}
	lost.away = false
	lost.start()
	s.awaitNodes()
	return err
}

func (s *remembering) Replace() {
	if s.Skew(); s.failure != nil {
		return
	}
	w := newWorld(s.plan)
	s.destroy()
	// No clock of the new fleet shows a time that the old one has answered for.
	w.random, w.lastID, w.set = s.random, s.lastID, s.set+s.now+int64(2*s.skew+5*time.Second)
	s.begin(w, s.program, s.groupNames)
}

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
