package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// noContext is for calls without a time limit. They end with the process.
var noContext = context.Background()

// At the level of groups, the run itself acts as catalog and reconciler: it decides which
// groups exist and who their members are, and notifies the nodes after a while.

// addGroup adds a group with members on some nodes.
func (w *world) addGroup(name string) {
	h := w.newHistory(name)
	var first []engine.Peer
	for i, n := range w.someNodes(w.plan.members) {
		first = append(first, engine.Peer{Member: ident.MemberID(i + 1), Node: n.id})
	}
	g := w.newGroup(ident.GroupID(w.newID()), name, first)
	g.history, h.group = h, g
	for _, p := range first {
		g.replicaFor(w.byID[p.Node], true)
	}
	for _, s := range g.replicas {
		w.notify(s.node)
	}
	w.moveMembers(g)
}

func (w *world) someNodes(count int) []*node {
	some := slices.Clone(w.nodes)
	w.random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some[:min(count, len(some))]
}

func (g *groupModel) replicaFor(n *node, voter bool) *replica {
	for _, s := range g.replicas {
		if s.node == n && !s.removed {
			s.wanted, s.voter = true, voter
			return s
		}
	}
	g.anotherOn(n)
	g.nextID++
	s := &replica{member: g.nextID, node: n, voter: voter, wanted: true}
	g.replicas = append(g.replicas, s)
	return s
}

// anotherOn notes that a node may get a second member of the group.
func (g *groupModel) anotherOn(n *node) {
	g.w.readded = g.w.readded || slices.ContainsFunc(g.replicas, func(s *replica) bool { return s.node == n })
}

// notify has a node reconcile its members soon.
func (w *world) notify(n *node) {
	w.queue.push(w.now+w.about(50*time.Millisecond), event{kind: eventDo, node: n, do: n.reconcile})
}

// reconcile starts the members that the node should have, and deletes the others.
func (n *node) reconcile() {
	w := n.w
	for _, g := range w.groups {
		var have ident.MemberID
		if info, ok := n.host.Directory.Info(g.id); ok {
			have = info.Member
		}
		var want *replica
		for _, s := range g.replicas {
			if s.node == n && !s.removed {
				want = s
			}
		}
		if have != 0 && (want == nil || want.member != have) {
			if err := n.host.Lifecycle.Destroy(g.id); err != nil {
				w.after(300*time.Millisecond, func() { w.notify(n) })
				continue
			}
			have = 0
		}
		if want != nil && have == 0 {
			spec := engine.Spec{
				Group: g.id, Member: want.member, Name: g.name, Type: typeName(g.history.ordinal),
				Config: rsm.EncodeConfig(w.plan.config), InitialVoters: g.first, Created: epoch,
			}
			if err := n.host.Lifecycle.Start(spec); err != nil {
				w.after(300*time.Millisecond, func() { w.notify(n) })
			}
		}
		if n.disk.dying {
			return
		}
	}
	n.busy()
}

// gaveUp reports whether a member was removed.
func (g *groupModel) gaveUp(id ident.MemberID) bool {
	for _, s := range g.replicas {
		if s.member == id {
			return s.removed
		}
	}
	return false
}

// changed is called by the engine when a member changes.
func (n *node) changed(i engine.Info) {
	if i.Role == consensus.Leader && i.Failed == nil && !n.disk.dying {
		if g := n.w.groupOf(i.Group); g != nil {
			g.leads(n, i.Member, i.Term)
		}
	}
	if i.Failed != nil && !n.disk.excusesMember(i.Failed) {
		n.w.violate(Starts, "node %d: member %d of group %d failed: %v", n.id, i.Member, i.Group, i.Failed)
	}
}

// restartFailed restarts nodes with failed members, as an operator does when the cause is
// gone.
func (w *world) restartFailed() {
	for _, n := range w.nodes {
		if !n.up || n.disk.dying {
			continue
		}
		for _, g := range w.groups {
			info, ok := n.host.Directory.Info(g.id)
			if !ok || info.Failed == nil {
				continue
			}
			if !n.disk.excusesMember(info.Failed) {
				w.violate(Starts, "node %d: member %d of group %d failed: %v", n.id, info.Member, g.id, info.Failed)
			}
			n.crash()
			break
		}
	}
	w.after(500*time.Millisecond, w.restartFailed)
}

// leader returns the node that leads the group; nil if there is none.
func (g *groupModel) leader() *node {
	var leader *node
	term := uint64(0)
	for _, n := range g.w.nodes {
		if !n.up || n.host == nil || n.disk.dying || n.pausedUntil > g.w.now {
			continue
		}
		if info, ok := n.host.Directory.Info(g.id); ok && info.Role == consensus.Leader && info.Term > term {
			leader, term = n, info.Term
		}
	}
	return leader
}

// moveMembers changes a group step by step, until it has the members that it should have.
func (w *world) moveMembers(g *groupModel) {
	w.after(30*time.Millisecond+time.Duration(w.about(150*time.Millisecond)), func() {
		if g.removed {
			return
		}
		w.moveMembers(g)
		g.pollApplied()
		if g.moving && w.chance(90) || w.degraded {
			return
		}
		if n := g.leader(); n != nil && !g.settled() {
			g.ask(n)
		}
	})
}

// ask has a leader take a step.
func (g *groupModel) ask(n *node) {
	g.moving = true
	n.process.Go(func() {
		s, err := n.host.Directory.Status(noContext, g.id)
		g.moving = false
		if err == nil {
			g.move(n, &s.Core)
		}
	})
}

// pollApplied asks all members what they have applied. Nothing else shows what a group with
// a single member has committed.
func (g *groupModel) pollApplied() {
	for _, n := range g.w.nodes {
		if n.up && !n.disk.dying {
			if index, _, err := n.host.Calls.Applied(g.id); err == nil {
				g.commitTo(index, n)
			}
		}
	}
}

// settled reports whether the group has the members that it should have.
func (g *groupModel) settled() bool {
	c := &g.configs[len(g.configs)-1].config
	if c.Joint() {
		return false
	}
	for _, s := range g.replicas {
		id := consensus.MemberID(s.member)
		switch {
		case s.removed:
		case !s.wanted, s.voter != c.IsVoter(id), !s.voter && !c.IsLearner(id):
			return false
		}
	}
	return true
}

// move takes one step.
func (g *groupModel) move(n *node, s *consensus.Status) {
	if s.Role != consensus.Leader || g.removed || g.w.degraded || s.ChangePending && !g.w.chance(20) {
		return
	}
	// Replicas that the committed configuration does not contain may be deleted.
	for _, replica := range g.replicas {
		if !s.ChangePending && s.Config.Equal(&g.configs[len(g.configs)-1].config) && !replica.wanted && !replica.removed && !s.Config.Contains(consensus.MemberID(replica.member)) {
			replica.removed = true
			g.w.notify(replica.node)
			if g.w.has(Change) && !replica.node.gone && g.w.chance(30) {
				g.replicaFor(replica.node, true) // at once, while messages of the last one are still in transit
			}
		}
	}
	var change consensus.Change
	wantVoters := 0
	for _, replica := range g.replicas {
		if id := consensus.MemberID(replica.member); replica.wanted && !replica.removed {
			if replica.voter {
				wantVoters++
			}
			if !s.Config.Contains(id) && replica.node.isOlderThan(n) {
				g.placeElsewhere(replica)
				return
			}
			if !s.Config.Contains(id) {
				change.AddLearners = append(change.AddLearners, consensus.Member{ID: id, Node: uint64(replica.node.id)})
			}
		}
	}
	if wantVoters == 0 {
		return
	}
	if len(change.AddLearners) == 0 {
		for _, replica := range g.replicas {
			id := consensus.MemberID(replica.member)
			switch {
			case !s.Config.Contains(id):
			case !replica.wanted:
				change.Remove = append(change.Remove, id)
			case replica.voter && s.Config.IsLearner(id):
				if !caughtUp(s, id) {
					return
				}
				change.Promote = append(change.Promote, id)
			case !replica.voter && s.Config.IsVoter(id):
				change.Demote = append(change.Demote, id)
			}
		}
	}
	if len(change.AddLearners)+len(change.Remove)+len(change.Promote)+len(change.Demote) == 0 {
		return
	}
	g.w.result.Counts["changes"]++
	g.changed = g.w.now
	n.host.Lifecycle.Change(g.id, change, s.ConfigIndex, func(error) {})
	n.busy()
}

// isOlderThan reports whether an upgrade has reached the other node, but not this one.
func (n *node) isOlderThan(other *node) bool { return n.rules != 0 && other.rules == 0 }

// placeElsewhere gives up a replica whose node may not know the rules of the group, and chooses a node again. A fleet
// raises no group's rules until all its nodes know them. Without a catalog, a group only waits for its own members.
func (g *groupModel) placeElsewhere(r *replica) {
	r.wanted = false
	g.replicaFor(g.w.anyNode(), true)
	g.needVoter()
	g.w.result.Counts["replicas kept from older nodes"]++
}

func caughtUp(s *consensus.Status, id consensus.MemberID) bool {
	if s.Asleep {
		return true // a group sleeps only when all its members have everything
	}
	for i := range s.Members {
		if m := &s.Members[i]; m.ID == id {
			return m.RecentlyActive && m.Match+250 >= s.Commit
		}
	}
	return false
}

// removeGroup removes a group. Its name can be used again.
func (w *world) removeGroup(g *groupModel) {
	g.removed = true
	for _, s := range g.replicas {
		s.removed = true
		w.notify(s.node)
	}
	w.result.Counts["recreate"]++
}

func groupName(i int) string { return fmt.Sprintf("g%d", i) }
