package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// heal ends all faults. Then all nodes must become active, all calls must end, every group
// must have the members that the catalog wants, and nothing may be left over.
func (f *fleetRun) heal() {
	f.endFaults()
	f.idleUntil = 0
	for _, m := range f.machines {
		m.inactive, m.node.away = false, false
		if m.node.up && (m.node.disk.failed || m.node.disk.damaged) {
			m.node.crash() // an operator restarts nodes that report a bad disk
		}
		if !m.node.up {
			m.node.start()
		}
	}
	f.scrubRot()
	f.keepActive()
	f.forgetLost()
	if !f.plan.Platform {
		f.removeHopeless()
	}
	f.resumeBalance()
	limit := 60*time.Second + 3*f.plan.purgeAfter + 10*f.plan.settle
	if f.rooms != nil {
		limit += time.Minute + 2*roomUnused // until rooms end, and their members are deleted
	}
	if f.plan.Faults&Erase != 0 {
		limit += 2 * time.Minute // for one that runs and the next, which wait for ended groups
	}
	well := f.runUntil(f.now+int64(limit), f.allWell) || f.awaitEndedAccount()
	if !well && f.failure == nil {
		f.unhealed("%s; %s", f.problemOf(), f.groupOf(f.catalog.id).describe())
		return
	}
	if f.failure == nil {
		f.checkWell()
	}
	if f.failure == nil {
		f.operate(limit)
	}
}

// endedStay is how long an ended group has replicas: the planner keeps them for 61 s, and the nodes then need a moment.
const endedStay = 66 * time.Second

// awaitEndedAccount waits until all is well, or the last account that has ended must be gone. The planner that sees a
// group end does not save how long it has waited, so the next one begins again. That is allowed once.
func (f *fleetRun) awaitEndedAccount() bool {
	if f.runUntil(f.accountGoneBy, f.allWell) {
		return true
	}
	if f.failure != nil || f.accountGoneBy == 0 {
		return false
	}
	began := f.groupOf(f.catalog.id).ledSince
	if began >= f.accountGoneBy || began < f.accountGoneBy-int64(endedStay) {
		return false
	}
	f.result.Counts["ended accounts that outlast a planner"]++
	return f.runUntil(began+int64(endedStay), f.allWell)
}

// keepActive activates every node that is not active, as its program or an operator would.
func (f *fleetRun) keepActive() {
	for _, m := range f.machines {
		if state, ok := f.stateOf(m.node.id); m.serves() && (!ok || state != placement.Active) {
			m.node.process.Go(func() { m.activate(m.node.process, m.api) })
			m.node.busy()
		}
	}
	f.after(10*time.Second, f.keepActive)
}

// forgetLost forgets the nodes whose disks are lost, as an operator would.
func (f *fleetRun) forgetLost() {
	for _, of := range f.all {
		m := f.anyServing()
		if _, known := f.stateOf(of.node.id); of.node.gone && known && m != nil {
			f.forgetMachine(m, of, true)
		}
	}
	f.after(5*time.Second, f.forgetLost)
}

// removeHopeless removes groups that can never start, because they were placed on lost
// nodes.
func (f *fleetRun) removeHopeless() {
	for _, n := range f.allNames() {
		g, m := f.groupOf(n.group), f.anyServing()
		if m != nil && g != nil && (g.neverBegan() || g.wasAlone()) {
			if f.tellers != nil && !f.plan.Platform && slices.Contains(f.tellers.names, n) {
				f.tellers.void = true
			}
			f.act(m, func(ctx context.Context, api *fleet.Node) {
				f.logf("remove %s, which never began: %v", n.text, api.RemoveConsensusGroup(ctx, n.text))
			}, func() {})
		}
	}
	f.after(10*time.Second, f.removeHopeless)
}

// neverBegan reports whether the group has committed nothing, and half of its first members
// are on lost disks, or on one whose set-back was not dealt with yet when they were placed.
func (g *groupModel) neverBegan() bool {
	lost := 0
	for _, p := range g.first {
		if n := g.w.byID[p.Node]; n.gone || n.isSetBack(g.id) {
			lost++
		}
	}
	return g.committed == 1 && 2*lost >= len(g.first)
}

func (n *node) isSetBack(g ident.GroupID) bool {
	if n.host == nil {
		return false
	}
	info, _ := n.host.Directory.Info(g)
	return errors.Is(info.Failed, damage.ErrSetBack)
}

// wasAlone reports whether the only voter of the group is on a lost disk. The group was
// added when nobody knew of the damage.
func (g *groupModel) wasAlone() bool {
	voters := g.configs[len(g.configs)-1].config.Voters
	return len(voters) == 1 && g.w.byID[ident.NodeID(voters[0].Node)].gone
}

func (f *fleetRun) stateOf(id ident.NodeID) (placement.State, bool) {
	n, ok := f.catalog.machine.Node(id)
	return n.State, ok
}

func (f *fleetRun) allWell() bool {
	if f.result.Steps%256 != 0 {
		return false // the check is expensive
	}
	return f.problemOf() == ""
}

// problemOf describes the first thing that is not as it should be.
func (f *fleetRun) problemOf() string {
	for _, m := range f.machines {
		state, known := f.stateOf(m.node.id)
		switch {
		case !m.serves():
			return fmt.Sprintf("node %d does not serve", m.node.id)
		case m.node.inTurn:
			return fmt.Sprintf("the disk of node %d hangs", m.node.id)
		case len(m.node.disk.harm.rotten) > 0:
			return fmt.Sprintf("node %d still has a damaged snapshot: %v", m.node.id, m.node.disk.harm.rotten)
		case m.node.disk.rowsHarmed():
			return fmt.Sprintf("node %d still has damaged rows", m.node.id)
		case !known || state != placement.Active:
			return fmt.Sprintf("node %d is %v, listed=%v", m.node.id, state, known)
		}
		listed, _ := f.catalog.machine.Node(m.node.id)
		if _, ok := m.node.host.Directory.Info(f.catalog.id); !ok && (!listed.Subscribes || listed.Member == 0) {
			return fmt.Sprintf("node %d has no member of the catalog", m.node.id)
		}
	}
	for _, n := range f.catalog.machine.Nodes() {
		if f.byID[n.ID] == nil || f.byID[n.ID].gone {
			return fmt.Sprintf("node %d is listed as %v, it is gone", n.ID, n.State)
		}
	}
	if f.awaitsRestore() {
		return "the restore is not complete"
	}
	if s := f.catalog.machine.Erases(); s.Open() || s.Wanted {
		return "the erase is not complete"
	}
	if held := f.holdOf(); held != "" {
		return held
	}
	if f.open != 0 {
		return fmt.Sprintf("%d calls are not answered:%s", f.open, f.describeCalls())
	}
	for _, g := range f.catalog.machine.AllGroups() {
		if bad := f.groupProblem(g); bad != "" {
			return fmt.Sprintf("%s: %s: %s", g.Name, bad, f.groupOf(g.ID).describe())
		}
	}
	for _, g := range f.groups {
		if bad := g.misplaced(); bad != "" {
			return bad + ": " + g.describe()
		}
	}
	return ""
}

// memberOn returns the member that a node should have according to the catalog.
func (f *fleetRun) memberOn(n *node, g *groupModel) ident.MemberID {
	known, ok := f.catalog.machine.GroupByID(g.id)
	if !ok {
		return 0
	}
	m, _ := known.MemberOn(n.id)
	return m.ID
}

// isArchive reports whether a group was removed and kept. Then it must stay closed.
func (w *world) isArchive(id ident.GroupID) bool {
	if w.fleet == nil {
		return false
	}
	g, ok := w.fleet.catalog.machine.GroupByID(id)
	return ok && g.Phase == catalog.Archived
}

// groupProblem describes how a group differs from what the catalog wants.
func (f *fleetRun) groupProblem(g *catalog.Group) string {
	r := f.groupOf(g.ID)
	want, fits, there := min(g.Replicas, len(f.machines)), 0, 0
	for _, n := range f.catalog.machine.Nodes() {
		if n.Has(g.Labels.Require) {
			fits++
			if _, has := catalog.MemberOn(g.Target, n.ID); has {
				there++
			}
		}
	}
	if fits < want { // it has members on all of them, and keeps others that it had
		want = max(len(g.Target), 1)
	}
	switch {
	case there != min(fits, want):
		return fmt.Sprintf("it has %d members on nodes with %s, of %d such nodes", there, g.Labels.Require, fits)
	case g.Settled != g.Epoch:
		return fmt.Sprintf("its target of epoch %d is not reached, epoch %d is: target %v, configured %v", g.Epoch, g.Settled, g.Target, g.Configured())
	case len(g.Configured()) != want || len(g.Target) != want:
		return fmt.Sprintf("it has %d members and %d targets, %d are wanted", len(g.Configured()), len(g.Target), want)
	case f.awayFromHome(g):
		return fmt.Sprintf("its home is %s, and node %d should lead it", g.Home, g.Preferred)
	case g.Phase != catalog.Serving && g.Phase != catalog.Archived:
		return "its removal or first state is neither done nor canceled"
	case r.leader() == nil:
		r.callUnloaded()
		return "nobody leads it"
	}
	config := &r.configs[len(r.configs)-1].config
	// Nobody else knows what a group with a single member has committed.
	if info, _ := r.leader().host.Directory.Info(g.ID); r.logOf(info.Member) != nil {
		if own := r.logOf(info.Member).configs; len(own) > 0 {
			config = &own[len(own)-1].config
		}
	}
	if config.Joint() || len(config.Voters) != want {
		return fmt.Sprintf("its configuration is %v", config)
	}
	return ""
}
