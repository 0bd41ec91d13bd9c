package sim

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// heal ends all faults. Then every group must soon have a leader, all calls must be
// answered, and all members must be where they should be, with equal states and nothing
// left over.
func (w *world) heal() {
	w.runDegraded()
	if w.failure != nil {
		return
	}
	w.endFaults()
	w.electing = true
	for _, g := range w.groups {
		if !g.removed {
			g.replaceLost()
		}
	}
	if !w.runUntil(w.now+int64(40*time.Second), w.allUp) {
		w.unhealed("not all nodes are up: %s", w.describeNodes())
		return
	}
	timeout := 2 * w.plan.longestTimeout()
	if !w.runUntil(w.now+int64(5*timeout)+int64(time.Second), w.allLed) {
		w.unhealed("no leader within five election timeouts: %s", w.describeGroups())
		return
	}
	w.electing = false
	if !w.runUntil(w.now+int64(60*time.Second), w.allWell) {
		w.unhealed("%s:%s%s", w.problemOf(), w.describeCalls(), w.describeGroups())
		return
	}
	w.exercise()
	if w.failure == nil && !w.runUntil(w.now+int64(60*time.Second), w.allWell) {
		w.unhealed("%s:%s%s", w.problemOf(), w.describeCalls(), w.describeGroups())
		return
	}
	if w.failure == nil && !w.runUntil(w.now+int64(15*time.Second), w.allAnswered) {
		w.unhealed("some calls were never answered: %s", w.describeNodes())
		return
	}
	w.checkLeftovers()
	w.checkBounds()
}

// checkBounds asks every member what it still holds when nothing is in progress. Whatever
// is left has leaked.
func (w *world) checkBounds() {
	asked, answered := 0, 0
	for _, n := range w.nodes {
		for _, g := range w.groups {
			if _, ok := n.host.Directory.Info(g.id); !ok {
				continue
			}
			asked++
			n.process.Go(func() {
				s, err := n.host.Directory.Status(noContext, g.id)
				answered++
				c := &s.Core
				switch {
				case err != nil:
					w.unhealed("node %d, group %d: it does not say how it is: %v", n.id, g.id, err)
				case c.UncommittedBytes != 0 && c.Commit == c.Last:
					w.violate(Bounded, "node %d, group %d: all is committed and %d bytes are not", n.id, g.id, c.UncommittedBytes)
				case c.PendingReads != 0 && c.Role != consensus.Leader:
					w.violate(Bounded, "node %d, group %d: %d reads wait on a member that does not lead", n.id, g.id, c.PendingReads)
				}
				for _, m := range c.Members {
					if m.Match == c.Last && (m.Inflight != 0 || m.InflightBytes != 0) && c.Commit == c.Last {
						w.violate(Bounded, "node %d, group %d: member %d has all and %d messages of %d bytes are on their way to it", n.id, g.id, m.ID, m.Inflight, m.InflightBytes)
					}
				}
			})
		}
		stats := n.log.Stats()
		if stats.QueuedBytes > 2*w.plan.queued+1<<20 {
			w.violate(Bounded, "node %d: %d bytes wait for the log", n.id, stats.QueuedBytes)
		}
		if stats.Segments > 64 {
			w.violate(Bounded, "node %d: the log has %d segments for %d live bytes", n.id, stats.Segments, stats.LiveBytes)
		}
	}
	if !w.runUntil(w.now+int64(5*time.Second), func() bool { return answered == asked }) && asked > 0 {
		w.unhealed("%d of %d members say how they are", answered, asked)
	}
}

// endFaults ends all faults of network, clocks and disks.
func (w *world) endFaults() {
	w.healing = true
	w.plan.pace = 100 * time.Millisecond
	w.net.cut = make(map[[2]ident.NodeID]int)
	clear(w.net.slow)
	clear(w.net.last) // delayed messages must not delay new ones
	w.net.loss, w.net.delay, w.idleUntil = 0, 0, 0
	for _, n := range w.nodes {
		d := n.disk
		d.ops, d.failIn, d.stallFor, d.slowBy, d.powerLost = -1, -1, 0, 0, false
		d.hasRoom()
		n.clock.drift(w.now, trueRate)
		n.clock.shift += epoch + w.set + w.now - n.clock.wall(w.now)
		n.start()
	}
}

func (w *world) unhealed(format string, args ...any) { w.violate(Heals, format, args...) }

func (w *world) allUp() bool {
	for _, n := range w.nodes {
		if n.away {
			continue
		}
		if !n.up || n.inTurn || n.pausedUntil+int64(tick) > w.now || n.log.Err() != nil {
			return false
		}
		for _, g := range w.groups {
			if info, ok := n.host.Directory.Info(g.id); ok && info.Failed != nil {
				return false
			}
		}
	}
	return true
}

func (w *world) allLed() bool {
	for _, g := range w.groups {
		if !g.removed && g.leader() == nil {
			g.callUnloaded()
			return false
		}
	}
	return true
}

// callUnloaded has a voter elect a leader if the group is unloaded: without a call, nobody would notice that it has none.
func (g *groupModel) callUnloaded() {
	if g.w.now < g.called+int64(time.Second) {
		return
	}
	g.called = g.w.now
	for _, n := range g.w.nodes {
		if !n.up || n.disk.dying || n.host == nil {
			continue
		}
		if info, ok := n.host.Directory.Info(g.id); ok && info.Asleep && info.Leader == 0 && !g.configs[len(g.configs)-1].config.IsLearner(consensus.MemberID(info.Member)) {
			n.host.Lifecycle.Campaign(g.id)
			n.busy()
			return
		}
	}
}

func (w *world) allWell() bool {
	if w.result.Steps%64 != 0 {
		return false // the check is expensive
	}
	return w.problemOf() == ""
}

// replaceLost replaces members whose disks are lost.
func (g *groupModel) replaceLost() {
	lost := false
	for _, s := range g.replicas {
		if s.wanted && s.node.gone {
			s.wanted, lost = false, true
		}
	}
	if lost {
		g.replicaFor(g.w.anyNode(), true)
	}
	g.needVoter()
}

func (w *world) problemOf() string {
	for _, c := range w.clients {
		if c.open != 0 {
			return fmt.Sprintf("%d calls of group %s are not answered", c.open, c.name)
		}
	}
	for _, g := range w.groups {
		if wrong := g.wrong(); wrong != "" {
			return fmt.Sprintf("group %d: %s", g.id, wrong)
		}
	}
	return ""
}

func (g *groupModel) wrong() string {
	g.pollApplied()
	if !g.removed && !g.settled() {
		return "its members are not those that it should have"
	}
	if wrong := g.misplaced(); wrong != "" || g.removed {
		return wrong
	}
	return g.history.unfinished()
}

// memberOn returns the member of the group that a node should have; 0: none.
func (g *groupModel) memberOn(n *node) ident.MemberID {
	if f := g.w.fleet; f != nil && !g.id.IsCatalog() {
		return f.memberOn(n, g)
	} else if f != nil && g.id != f.catalog.id {
		return 0 // another catalog has replaced it
	} else if f != nil {
		known, _ := f.catalog.machine.Node(n.id) // not g.replicas: a record that was lost with a set-back was never deleted
		if known.Subscribes {
			return 0
		}
		return known.Member
	}
	for _, s := range g.replicas {
		if s.node == n && !s.removed {
			return s.member
		}
	}
	return 0
}

// misplaced describes the first difference between the members that nodes have and those
// that they should have. An empty string means that there is none, and that all have
// applied everything.
func (g *groupModel) misplaced() string {
	for _, n := range g.w.nodes {
		if n.host == nil {
			g.w.unhealed("node %d has stopped after the faults have ended", n.id)
			return "a node is down"
		}
		want := g.memberOn(n)
		for m := range n.disk.durable {
			if m.Group == uint64(g.id) && m.ID != uint64(want) {
				return fmt.Sprintf("node %d has the log of member %d left over", n.id, m.ID)
			}
		}
		info, ok := n.host.Directory.Info(g.id)
		switch {
		case want == 0 && !ok:
			continue
		case want == 0:
			return fmt.Sprintf("node %d has member %d left over", n.id, info.Member)
		case !ok || info.Member != want:
			return fmt.Sprintf("node %d has no member %d", n.id, want)
		case info.Failed != nil:
			return fmt.Sprintf("node %d: member %d failed: %v", n.id, want, info.Failed)
		case (info.Sealed != 0) != g.w.isArchive(g.id) || info.Fenced != 0:
			return fmt.Sprintf("node %d: member %d is closed for removal %d, fenced for recovery %d", n.id, want, info.Sealed, info.Fenced)
		}
		if index, _, err := n.host.Calls.Applied(g.id); err != nil || index < g.committed {
			return fmt.Sprintf("node %d has applied %d of %d entries: %v", n.id, index, g.committed, err)
		}
	}
	return ""
}

// checkLeftovers checks disks and commands when everything is well.
func (w *world) checkLeftovers() {
	for _, n := range w.nodes {
		records, err := store.Members(n.disk.store.Store)
		if err != nil {
			w.violate(Heals, "node %d: %v", n.id, err)
		}
		for _, r := range records {
			if g := w.groupOf(r.Key.Group); g == nil || g.memberOn(n) != r.Key.Member {
				w.violate(Heals, "node %d has a record of member %d of group %d left over", n.id, r.Key.Member, r.Key.Group)
			}
		}
	}
	for op, c := range w.commands {
		if c.state == acknowledged && c.position == 0 {
			w.violate(Kept, "command %d for %s was acknowledged and never applied", op, c.name)
		}
	}
}

func (w *world) describeNodes() string {
	s := ""
	for _, n := range w.nodes {
		s += fmt.Sprintf(" %d:up=%v,boot=%d,owes=%d", n.id, n.up, n.boot, n.owed)
	}
	return s
}

func (w *world) describeCalls() string {
	s := ""
	for _, c := range w.commands {
		if c.state == calling {
			s += fmt.Sprintf(" command %d (%v) for %s, last error %v", c.op, c.id, c.name, c.err)
		}
	}
	return s
}

func (w *world) describeGroups() string {
	s := ""
	for _, g := range w.groups {
		if !g.removed {
			s += "\n  " + g.describe()
		}
	}
	return s
}

// describe lists the members of the group and what they have applied.
func (g *groupModel) describe() string {
	s := fmt.Sprintf("group %d: committed %d; on disks:%s", g.id, g.committed, g.onDisks())
	for _, n := range g.w.nodes {
		if want := g.memberOn(n); want != 0 {
			s += fmt.Sprintf("\n    node %d should have member %d", n.id, want)
		}
		if n.host == nil {
			continue
		}
		if info, ok := n.host.Directory.Info(g.id); ok {
			index, _, _ := n.host.Calls.Applied(g.id)
			s += fmt.Sprintf("\n    node %d: member %d, %v of term %d, leader %d, applied %d, asleep=%v, failed=%v", n.id, info.Member, info.Role, info.Term, info.Leader, index, info.Asleep, info.Failed)
		}
	}
	return s
}
