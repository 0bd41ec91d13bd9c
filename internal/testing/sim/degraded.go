package sim

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// runDegraded ends all faults but one: as many nodes stay down as every group can spare,
// most often with a leader among them. The others must elect leaders. Nodes that come back
// must not disturb these.
func (w *world) runDegraded() {
	down := w.spared()
	if len(down) == 0 {
		return
	}
	w.degraded = true
	defer func() { w.degraded = false }()
	for _, n := range down {
		n.away = true
		if n.up {
			n.crash()
		}
	}
	w.endFaults()
	w.result.Counts["degraded runs"]++
	if !w.runUntil(w.now+int64(40*time.Second), w.allUp) {
		w.unhealed("not all nodes that are to be up are: %s", w.describeNodes())
		return
	}
	// Sleeping groups notice after a second that a node is gone.
	patience := int64(10*w.plan.longestTimeout()) + int64(2*time.Second)
	if !w.runUntil(w.now+patience, w.allLed) && w.canDoWithout(down) { // a configuration may have been on its way
		w.unhealed("a majority is up and finds no leader within five election timeouts: %s", w.describeGroups())
		return
	}
	rest := int64(4 * w.plan.longestTimeout())
	w.runUntil(w.now+rest, never) // the verdict on a link that broke just before the healing comes with a later heartbeat
	if !w.trustLinks() {
		if !w.runUntil(w.now+int64(linksRecoverWithin), w.trustLinks) {
			w.unhealed("a link still counts as broken %v after the faults have ended", linksRecoverWithin)
			return
		}
		w.runUntil(w.now+rest, never)
	}
	leads := make(map[*groupModel]leadership)
	for _, g := range w.groups {
		if n := g.leader(); n != nil && !g.removed && !g.sleepsWithoutLeader() && !w.stepsBack(n) {
			info, _ := n.host.Directory.Info(g.id)
			leads[g] = leadership{n, info.Member, n.boot, info.Term}
		}
	}
	for _, n := range down {
		n.away = false
		n.start()
		w.noteTerms(n)
	}
	if w.failure == nil {
		w.runUntil(w.now+rest, never)
	}
	for _, g := range w.groups {
		if r, ok := leads[g]; ok && w.failure == nil && w.prompt() && !r.goesOn(g, down) {
			w.violate(Heals, "group %d: node %d led term %d, and does no more when others are back: %s", g.id, r.by.id, r.term, w.describeGroups())
		}
	}
}

// linksRecoverWithin is a little longer than a node avoids a link that works again.
const linksRecoverWithin = 9 * time.Minute

// trustLinks reports whether the nodes have stopped blaming their links for the faults. Until then, a leader rightly hands over to a node that comes back.
func (w *world) trustLinks() bool {
	return !slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.host != nil && (n.host.Health.Slowness().Cause == liveness.SlowNetwork ||
			slices.ContainsFunc(n.host.Health.Links().All(), func(l links.Link) bool { return l.Lossy || l.Avoided }))
	})
}

// sleepsWithoutLeader reports whether a sleeping member has forgotten its leader, whose node was silent for a while. Nothing tells it better before
// the group wakes, and it votes for whoever asks: that costs one election, where to ask would wake every group of that node.
func (g *groupModel) sleepsWithoutLeader() bool {
	return slices.ContainsFunc(g.w.nodes, func(n *node) bool {
		if !n.up || n.host == nil {
			return false
		}
		info, ok := n.host.Directory.Info(g.id)
		return ok && info.Asleep && info.Leader == 0
	})
}

// stepsBack reports whether pauses or stalls have made a node slow, so that it hands over its leaderships by itself. Its verdict comes some seconds
// after these faults, and lasts for longer. Without them, no node has that excuse. An attack on a lease may pause the leader too.
func (w *world) stepsBack(n *node) bool {
	return w.plan.Faults&(Pause|Stall|Lease) != 0 && n.host.Health.Slow(n.id)
}

func never() bool { return false }

// noteTerms records the terms on the disk of a node that comes back.
func (w *world) noteTerms(n *node) {
	for _, l := range n.disk.durable {
		l.came = l.state.Term
	}
}

// leadership is a leader that should stay.
type leadership struct {
	by     *node
	member ident.MemberID
	boot   uint64
	term   uint64
}

// goesOn reports whether the leader stayed, or had a good reason not to: its process
// restarted or is slow, a returning node had a newer term, or a configuration change removed its vote.
func (r leadership) goesOn(g *groupModel, back []*node) bool {
	if !r.by.up || r.by.boot != r.boot || g.w.stepsBack(r.by) {
		return true
	}
	for _, n := range back {
		for _, l := range g.logs {
			if l.n == n && !l.lost && l.came > r.term {
				return true
			}
		}
	}
	if !g.configs[len(g.configs)-1].config.IsVoter(consensus.MemberID(r.member)) {
		return true
	}
	core := r.by.host.Core(g.id)
	return core == nil || core.Role() == consensus.Leader && core.Term() == r.term
}

// spared chooses nodes that every group can do without, whichever of its configurations is
// in use.
func (w *world) spared() []*node {
	order := w.someNodes(len(w.nodes))
	if n := w.anyGroup().leader(); n != nil && w.chance(80) {
		order = append([]*node{n}, order...)
	}
	var down []*node
	for _, n := range order {
		if !slices.Contains(down, n) && !w.chance(20) && w.canDoWithout(append(down, n)) {
			down = append(down, n)
		}
	}
	return down
}

func (w *world) canDoWithout(down []*node) bool {
	for _, g := range w.groups {
		if g.removed {
			continue
		}
		for _, c := range g.mayCount() {
			if !w.majorityUp(c.Voters, down) || len(c.Outgoing) > 0 && !w.majorityUp(c.Outgoing, down) {
				return false
			}
		}
	}
	return true
}

// mayCount returns all configurations that members may use: the committed one first, then
// those on disks and in memory.
func (g *groupModel) mayCount() []*consensus.Configuration {
	configs := []*consensus.Configuration{&g.configs[len(g.configs)-1].config}
	for _, l := range g.logs {
		for i := range l.configs {
			configs = append(configs, &l.configs[i].config)
		}
	}
	for _, n := range g.w.nodes {
		if n.host != nil {
			if core := n.host.Core(g.id); core != nil {
				configs = append(configs, core.Configuration())
			}
		} else if c := n.left[g.id]; c != nil {
			configs = append(configs, c)
		}
	}
	return configs
}

func (w *world) majorityUp(half []consensus.Member, down []*node) bool {
	up := 0
	for i := range half {
		if n := w.byID[ident.NodeID(half[i].Node)]; !n.gone && !n.disk.unsound() && !slices.Contains(down, n) {
			up++
		}
	}
	return up > len(half)/2
}
