package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

const (
	// drainLimit is how long a stop may take while nothing hinders it. It is below the purge time, the cooldown of a move,
	// and the time for which a restarted node is distrusted, so a leave that waits for any of them fails.
	drainLimit = 25 * time.Second
	// faultShadow is how long after a fault calls may still fail.
	faultShadow = 10 * time.Second
)

// checkMachines checks what must hold at all times.
func (r *platformRun) checkMachines() {
	if r.faulty() {
		r.faultAt = r.now
	}
	if r.hindered() {
		r.hinderedAt = r.now
	}
	for _, in := range r.instances {
		switch {
		case in.stop == nil || !r.driver.Leaves:
		case in.succeeded():
			r.checkUnlisted(in)
		case in.node.up && r.now-max(in.stop.began, r.hinderedAt) > int64(drainLimit):
			r.violate(Drains, "node %d has had room for %s, and has not left%s%s",
				in.node.id, drainLimit, r.describeMachines(), r.describeNeed(in.node))
		}
	}
}

// faulty reports whether a disk is full, or a machine that may have replicas is down and may return.
func (r *platformRun) faulty() bool {
	return slices.ContainsFunc(r.instances, func(in *instance) bool {
		n := in.node
		return !n.gone && (n.disk.full || !n.up && !(in.succeeded() && r.voting(n) == nil))
	})
}

// hindered reports whether a drain may have to wait. A machine that is lost for good is no excuse once it has a
// successor.
func (r *platformRun) hindered() bool {
	staying := 0
	for _, in := range r.instances {
		if in.spec.Stays() {
			staying++
		}
	}
	return staying < r.driver.Min || r.faultAt == r.now
}

// checkExit checks the result of Shutdown.
func (r *platformRun) checkExit(in *instance, timedOut bool) {
	r.result.Checked++
	n, err := in.node, in.stop.err
	switch {
	case !r.driver.Leaves:
		r.checkQuorums(in, timedOut)
	case err == nil:
		if r.now-in.stop.began > int64(12*time.Second) { // longer than an ordinary stop waits
			r.result.Counts["leaves that took over 12 s"]++
		}
		r.checkUnlisted(in)
		if r.voting(n) != nil {
			r.violate(Released, "node %d reports that it has left%s", n.id, r.describeNeed(n))
		}
	case n.disk.full && !errors.Is(err, fleet.ErrStillNeeded):
		r.result.Counts["errors of Close on a full disk"]++
	case !timedOut || !errors.Is(err, fleet.ErrStillNeeded):
		r.violate(Drains, "node %d gives up its leave, timed out=%v: %v", n.id, timedOut, err)
	default:
		r.result.Counts["leaves that timed out"]++
	}
}

func (r *platformRun) checkUnlisted(in *instance) {
	if n, listed := r.catalog.machine.Node(in.node.id); listed {
		r.violate(Released, "node %d has reported that it has left, and is listed as %v", n.ID, n.State)
	}
}

// checkQuorums checks the stop of a node without LeaveOnShutdown. Such a node does not wait for room, so it must have
// had room all the time.
func (r *platformRun) checkQuorums(in *instance, timedOut bool) {
	g := r.dependent(in.node, func(other *node) bool { return other.up })
	switch {
	case g == nil:
	case r.hindered(), // a node without room may exit before the next periodic look
		r.hinderedAt >= in.stop.began || timedOut && r.now-in.stop.began < int64(drainLimit):
		r.result.Counts["quorums lost for lack of time or room"]++ // the platform limits the attempts for each machine
	default:
		r.violate(Drains, "node %d stops, and takes the quorum of %s%s\n%s",
			in.node.id, g.name, r.describeMachines(), g.describe())
	}
}

// voterSets returns the sets of voters of which the group needs a majority: by its committed configuration, and by
// later ones on any disk.
func (g *groupModel) voterSets() [][]consensus.Member {
	committed := &g.configs[len(g.configs)-1]
	sets := [][]consensus.Member{committed.config.Voters, committed.config.Outgoing}
	for _, l := range g.logs {
		for i := range l.configs {
			if c := &l.configs[i]; c.index > g.committed && !l.lost {
				sets = append(sets, c.config.Voters, c.config.Outgoing)
			}
		}
	}
	return sets
}

// dependent returns a group in which n votes, and whose other voters on nodes that count are no majority. It returns
// nil if there is none.
func (r *platformRun) dependent(n *node, counts func(*node) bool) *groupModel {
	for _, g := range r.groups {
		if g.removed {
			continue
		}
		for _, voters := range g.voterSets() {
			votes, others := false, 0
			for _, m := range voters {
				if on := r.byID[ident.NodeID(m.Node)]; on == n {
					votes = true
				} else if counts(on) {
					others++
				}
			}
			if votes && 2*others <= len(voters) {
				return g
			}
		}
	}
	return nil
}

// voting returns a group in which n votes, or nil. The catalog is a group too.
func (r *platformRun) voting(n *node) *groupModel {
	return r.dependent(n, func(*node) bool { return false })
}

func (r *platformRun) describeNeed(n *node) string {
	g := r.voting(n)
	if g == nil {
		return ""
	}
	s := "\nit votes in " + g.name
	if known, ok := r.catalog.machine.GroupByID(g.id); ok {
		s += fmt.Sprintf(", which goes from %v to %v (%+v)", known.Configured(), known.Target, known.Cause)
	}
	return s + "\n" + g.describe()
}

// unrepaired returns a discarded node whose replicas have not all been replaced, or nil.
func (r *platformRun) unrepaired() *node {
	for _, in := range r.instances {
		if n := in.node; n.gone && (r.catalog.machine.NumHosted(n.id) > 0 || r.voting(n) != nil) {
			return n
		}
	}
	return nil
}

// awaitRepairs checks that the fleet replaces the replicas of lost machines without an operator.
func (r *platformRun) awaitRepairs() {
	for end := r.now + int64(r.plan.purgeAfter+time.Minute); r.failure == nil &&
		r.unrepaired() != nil; r.wait(time.Second) {
		if n := r.unrepaired(); r.now > end {
			r.violate(Replaced, "the replicas of the lost node %d are not replaced%s%s",
				n.id, r.describeMachines(), r.describeNeed(n))
		}
	}
}

// probe sends one command after another through ready nodes, as a load balancer would. Only a fault may make one fail.
func (r *platformRun) probe() {
	if r.healing {
		return
	}
	next := func() { r.after(r.pause(), r.probe) }
	in, name, began := r.instanceOf(pick(r.random, r.driver.Machines()...)), pick(r.random, r.busyNames()...), r.now
	if !in.spec.Stays() || !r.Ready(in.spec) || name.group == 0 || r.now < r.idleUntil {
		next()
		return
	}
	c, answered := r.newCommand(name.text, name.history, next), false
	r.act(in.machine, func(_ context.Context, api *fleet.Node) {
		b, err := api.Command(context.Background(), c.name, c.body)
		answered = true
		if in.stop == nil && (r.faultAt == 0 || began-r.faultAt > int64(faultShadow)) {
			r.result.Counts["calls that had to succeed"]++
			if _, err := r.answerOf(c, b, err); err != nil {
				r.violate(Serves, "a command of %s through node %d: %v%s\n%s",
					c.name, in.node.id, err, r.describeMachines(), r.groupOf(name.group).describe())
			}
		}
		r.answered(c, 0, b, err)
	}, func() {
		if !answered {
			r.outcomeUnknown(c, 0)
		}
	})
}
