package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// checkWell checks what only shows when everything is well: what is left on disks and in
// memory, that every node can call every group, and what the nodes report.
func (f *fleetRun) checkWell() {
	f.checkLeftovers()
	f.checkBounds()
	f.checkIdle()
	checks := []func() error{f.watchersAreCurrent, f.callEverything, f.recoverNothing, f.askWhenWell, f.awaitNoProblems}
	if f.rooms != nil {
		checks = append(checks, f.rooms.watchersAreCurrent, f.rooms.visitAll)
	}
	if f.tellers != nil {
		checks = append(checks, f.tellers.close)
	}
	for _, check := range checks {
		if err := check(); err != nil {
			f.unhealed("all is well, and %v", err)
		}
	}
}

// through does something through each of some nodes at the same time, and returns the first
// error.
func (f *fleetRun) through(machines []*machine, do func(context.Context, *machine, *fleet.Node) error) (first error) {
	left := len(machines)
	for _, m := range machines {
		f.act(m, func(ctx context.Context, api *fleet.Node) {
			if err := do(ctx, m, api); err != nil && first == nil {
				first = fmt.Errorf("node %d: %w", m.node.id, err)
			}
		}, func() { left-- })
		m.node.busy()
	}
	if !f.runUntil(f.now+int64(actTime+2*overtime), func() bool { return left == 0 }) && left > 0 {
		return fmt.Errorf("%d nodes do not answer", left)
	}
	return first
}

// callEverything sends every group a command and a query through each node.
func (f *fleetRun) callEverything() error {
	for _, g := range f.catalog.machine.Groups("", 0) {
		n := f.nameOf(g.Name)
		if n == nil || n.history == nil { // nil: a recovered catalog gave the group another name
			continue
		}
		if err := f.through(f.machines, func(ctx context.Context, _ *machine, api *fleet.Node) error {
			c := f.newCommand(n.text, n.history, func() {})
			b, err := api.Command(ctx, n.text, c.body)
			f.answered(c, 0, b, err)
			if c.state == acknowledged {
				_, err = api.Query(ctx, n.text, f.lookQuery())
			}
			return err
		}); err != nil {
			return fmt.Errorf("a call of %s fails: %w; %s", n.text, err, f.groupOf(n.group).describe())
		}
	}
	return nil
}

// recoverNothing tries to recover groups that have a quorum, which must be refused.
func (f *fleetRun) recoverNothing() error {
	m := f.machines[f.random.IntN(len(f.machines))]
	return f.through([]*machine{m}, func(ctx context.Context, _ *machine, api *fleet.Node) error {
		for _, g := range f.catalog.machine.Groups("", 0) {
			confirm := g.Name
			if f.chance(20) {
				confirm = "something else"
			}
			if err := api.Recover(ctx, g.Name, confirm); !errors.Is(err, fleet.ErrRefused) {
				return fmt.Errorf("group %s, which has a quorum, is recovered: %v", g.Name, err)
			}
		}
		return nil
	})
}

// awaitNoProblems waits until no node reports a problem, other than that the fleet has too
// few nodes or zones.
func (f *fleetRun) awaitNoProblems() (err error) {
	onProbation := false // when the nodes were last asked; it can end during the second that follows
	for range 40 {       // a full disk is reported for 30 s after a write found no room
		onProbation = f.networkProbation() > 0
		if err = f.through(f.machines, f.reportsNoProblem); err == nil || f.failure != nil {
			return nil
		}
		f.runUntil(f.now+int64(time.Second), never)
	}
	// After lost or delayed packets, a node whose links were the worst is kept from leading for longer than that. The cause must have ended by
	// now, and the node gets exactly the time that it announces, once.
	if left := f.networkProbation(); (left > 0 || onProbation) && f.plan.Faults&(Drop|Delay) != 0 {
		f.result.Counts["waits for a node that the network made slow"]++
		f.runUntil(f.now+int64(left+left/100+time.Second), never) // clocks drift
		return f.through(f.machines, f.reportsNoProblem)
	}
	return err
}

// networkProbation returns how much longer any node is kept from leading because of links that work again.
// A node names only the last cause, which is its CPU if it was paused while its links were bad.
func (f *fleetRun) networkProbation() (left time.Duration) {
	for _, n := range f.nodes {
		if n.host == nil {
			continue
		}
		s := n.host.Health.Slowness()
		if s.Cause == liveness.SlowNetwork || s.Cause == liveness.SlowCPU && n.pausedUntil != 0 {
			left = max(left, s.WellIn)
		}
	}
	return left
}

func (f *fleetRun) reportsNoProblem(ctx context.Context, _ *machine, api *fleet.Node) error {
	s, err := api.Status(ctx)
	switch {
	case err != nil:
		return err
	case s.MovesInFlight != 0 || s.GroupsWithoutLeader != 0 || len(s.Nodes) != len(f.machines):
		return fmt.Errorf("it reports %d nodes, %d moves, %d groups without a leader", len(s.Nodes), s.MovesInFlight, s.GroupsWithoutLeader)
	}
	for _, p := range s.Problems {
		switch {
		case p.Kind == "identity" && f.plan.Faults&Copy != 0: // somebody did start a copy
		case p.Kind == "join_list_outdated" && f.joinListLeadsNowhere(p.Thing):
			// The listed machines have moved or were replaced.
		case p.Kind == "catalog_recovered_twice" && f.plan.recovers: // shown for an hour
		case p.Kind == "fields_unknown" && f.plan.objects(): // a node was rolled back
		case p.Kind == "fields_dropped" && f.plan.objects() && f.restoredBlank(p.Thing):
		case p.Kind == "infeasible", p.Kind == "too_few_members" && len(f.machines) < mostReplicas:
		default:
			return fmt.Errorf("it reports the problem %s %s: %s", p.Kind, p.Thing, p.Reason)
		}
	}
	return nil
}

// joinListLeadsNowhere reports whether no machine has an address on the join list of the named one.
func (f *fleetRun) joinListLeadsNowhere(name string) bool {
	return slices.ContainsFunc(f.machines, func(m *machine) bool {
		return m.name == name && !slices.ContainsFunc(m.gossip.joinAddrs(), func(addr string) bool {
			return f.machineAt(addr) != nil
		})
	})
}

// restoredBlank reports whether a group was restored from a state on which no command had run. That is no object yet, but what the constructor of
// some build gave. A build with fewer fields cannot tell it from the state of a state machine, and rightly reports what it drops.
func (f *fleetRun) restoredBlank(name string) bool {
	known, ok := f.catalog.machine.Group(name)
	return ok && f.groupOf(known.ID).restored && f.groupOf(known.ID).began == 0
}

// checkIdle looks for work that waits in processes when there is nothing to do.
func (f *fleetRun) checkIdle() {
	const most = 200 // far more pieces of work than an idle node has
	for _, m := range f.machines {
		if waits := len(m.node.process.parked); waits > most {
			f.violate(Bounded, "node %d: %d pieces of work wait when there is nothing to do", m.node.id, waits)
		}
		if m.wire.open > len(f.machines)*4 {
			f.violate(Bounded, "node %d has %d open calls when there is nothing to do", m.node.id, m.wire.open)
		}
	}
}
