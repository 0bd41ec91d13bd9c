package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// fleetGossip is the gossip of a node's process: a view of the others that is late and
// sometimes wrong. In each round it learns what reachable nodes report, not always the
// newest. With the fault Lie it also reports living nodes as dead and dead ones as alive,
// returns to old reports, and lists nodes of other fleets.
type fleetGossip struct {
	m      *machine
	config gossip.Config
	self   gossip.Meta
	said   []gossip.Meta // everything that this process reported, oldest first
	seen   map[ident.NodeID]*sight
	sought []string        // addresses to try as well
	list   []gossip.Member // what Members returns; nil when something changed
	closed bool
	began  int64
}

// sight is what a node knows of another.
type sight struct {
	member gossip.Member
	boot   uint64 // the process of the other node
	index  int    // of the report of that process
	missed int    // rounds without contact
	lieEnd int64  // until then it learns nothing true about the node
}

func newFleetGossip(m *machine, c gossip.Config) *fleetGossip {
	g := &fleetGossip{
		m: m, began: m.f.now, config: c, self: c.Meta, said: []gossip.Meta{c.Meta}, seen: make(map[ident.NodeID]*sight),
	}
	g.next(0)
	return g
}

func (g *fleetGossip) next(d time.Duration) {
	f, n := g.m.f, g.m.node
	f.at(f.now+int64(d), n, func() {
		if g.closed {
			return
		}
		g.round()
		g.next(g.m.f.plan.round/2 + time.Duration(f.random.Int64N(int64(f.plan.round))))
	})
}

// round looks at all other nodes once.
func (g *fleetGossip) round() {
	f := g.m.f
	reach := f.reachedFrom(g.m)
	changed := false
	for _, o := range f.all {
		if o == g.m {
			continue
		}
		s := g.seen[o.node.id]
		heard := reach[o] && o.gossip != nil && !o.gossip.closed && !foreign(g.self.Fleet, o.gossip.self.Fleet)
		switch {
		case s != nil && s.lieEnd > f.now && !f.healing:
			continue
		case f.has(Lie) && s != nil && f.random.IntN(60) == 0:
			changed = g.lie(s, o) || changed
		case s != nil && s.member.Alive && f.isRumoredDead(o) && f.chance(20):
			g.lose(s)
			s.lieEnd, changed = f.now+f.about(2*time.Second), true
		case heard && f.chance(70):
			changed = g.hear(o) || changed
		case !heard && s != nil && s.member.Alive:
			if s.missed++; s.missed > 3 && f.chance(30) {
				g.lose(s)
				changed = true
			}
		}
	}
	if changed {
		g.changed()
	}
}

// reachedFrom returns the machines that a machine's gossip reaches, also through others.
// Two machines can connect if one of them knows the current address of the other.
func (f *fleetRun) reachedFrom(m *machine) map[*machine]bool {
	reached := map[*machine]bool{m: true}
	for queue := []*machine{m}; len(queue) > 0; queue = queue[1:] {
		for _, o := range f.machines {
			if !reached[o] && o.node.up && o.gossip != nil && f.linked(queue[0].node, o.node) && (queue[0].gossip.knows(o) || o.gossip.knows(queue[0])) {
				reached[o] = true
				queue = append(queue, o)
			}
		}
	}
	return reached
}

// knows reports whether this node would try a machine's current address.
func (g *fleetGossip) knows(o *machine) bool {
	addr := o.gossipAddr()
	if s := g.seen[o.node.id]; s != nil && s.member.Addr == addr {
		return true
	}
	return slices.Contains(g.joinAddrs(), addr) || slices.Contains(g.sought, addr)
}

// linked reports whether two nodes reach each other in both directions.
func (f *fleetRun) linked(a, b *node) bool {
	return f.net.cut[[2]ident.NodeID{a.id, b.id}] == 0 && f.net.cut[[2]ident.NodeID{b.id, a.id}] == 0 &&
		a.pausedUntil <= f.now && b.pausedUntil <= f.now
}

func foreign(ours, theirs ident.FleetID) bool { return ours != 0 && theirs != 0 && ours != theirs }

// hear takes in the report of a machine, not always the newest.
func (g *fleetGossip) hear(o *machine) bool {
	f, s := g.m.f, g.seen[o.node.id]
	if s == nil {
		s = &sight{}
		g.seen[o.node.id] = s
	}
	index := len(o.gossip.said) - 1
	if f.chance(30) && index > 0 {
		index-- // the newest arrives later
	}
	boot := o.gossip.self.Boot // not that of the node, whose new process may not gossip yet
	if s.boot == boot {
		index = max(index, s.index)
	}
	s.missed = 0
	if s.member.Alive && s.boot == boot && s.index == index {
		return false
	}
	if !s.member.Alive {
		s.member.Since = g.m.node.process.Now()
	}
	s.boot, s.index = boot, index
	s.member.Meta, s.member.Addr = o.gossip.said[index], o.gossipAddr()
	s.member.Alive, s.member.Suspect, s.member.Left = true, false, false
	return true
}

func (g *fleetGossip) lose(s *sight) {
	s.member.Alive, s.member.Suspect, s.member.Since = false, false, g.m.node.process.Now()
	s.member.Left = s.member.State == gossip.StateLeaving
}

// lie makes a node wrong about another one for a while.
func (g *fleetGossip) lie(s *sight, o *machine) bool {
	f := g.m.f
	f.result.Counts["lie"]++
	s.lieEnd = f.now + f.about(4*time.Second)
	switch f.random.IntN(4) {
	case 0: // reported as dead although it lives
		if s.member.Alive {
			g.lose(s)
		}
	case 1: // reported as alive, whatever it is
		s.member.Alive, s.member.Suspect, s.member.Since = true, false, g.m.node.process.Now()
	case 2: // an old report
		if o.gossip != nil && len(o.gossip.said) > 0 {
			s.member.Meta, s.index = o.gossip.said[f.random.IntN(len(o.gossip.said))], -1 // until the next report
		}
	case 3:
		s.member.Suspect = s.member.Alive
		if g.self.Fleet != 0 {
			g.ghost()
		}
	}
	return true
}

// ghost lists a node of another fleet, which gossip should have refused.
func (g *fleetGossip) ghost() {
	f := g.m.f
	id := ident.NodeID(f.draw())
	g.seen[id] = &sight{member: gossip.Member{
		Meta: gossip.Meta{Fleet: g.self.Fleet + 1, Node: id, Boot: f.draw(), Name: "n0", Zone: "z0", Wire: wireAddr(f.random.IntN(200), 0), State: gossip.StateActive},
		Addr: gossipAddr(199, 0), Alive: true, Since: g.m.node.process.Now(),
	}}
	f.at(f.now+f.random.Int64N(int64(10*time.Second)), g.m.node, func() {
		delete(g.seen, id)
		g.changed()
	})
}

func (g *fleetGossip) changed() {
	g.list = nil
	if g.config.OnChange != nil && !g.closed {
		g.config.OnChange()
	}
	g.m.node.busy()
}

// Addr and the others implement peers.Gossip.
func (g *fleetGossip) Addr() string                       { return g.m.gossipAddr() }
func (g *fleetGossip) AddrError() error                   { return nil }
func (g *fleetGossip) WithoutUDP() []ident.NodeID         { return nil }
func (g *fleetGossip) Self() gossip.Meta                  { return g.self }
func (g *fleetGossip) ForeignNodes() []gossip.ForeignNode { return nil }
func (g *fleetGossip) SetKeys([][]byte) error             { return nil }

// Seek implements peers.Gossip.
func (g *fleetGossip) Seek(addrs []string) { g.sought = slices.Clone(addrs) }

// Seeds implements peers.Gossip.
func (g *fleetGossip) Seeds() []gossip.Seed {
	seeds := make([]gossip.Seed, len(g.config.Join))
	for i, addr := range g.joinAddrs() {
		seeds[i].Addr = g.config.Join[i]
		for _, m := range g.Members() {
			if m.Alive && m.Addr == addr {
				seeds[i].Node = m.Node
			}
		}
	}
	return seeds
}

// Members implements peers.Gossip.
func (g *fleetGossip) Members() []gossip.Member {
	if g.list == nil {
		g.list = append(g.list, gossip.Member{Meta: g.self, Addr: g.Addr(), Alive: true})
		for _, s := range g.seen {
			if s.member.Node != 0 {
				g.list = append(g.list, s.member)
			}
		}
		slices.SortFunc(g.list, func(a, b gossip.Member) int { return cmp.Compare(a.Node, b.Node) })
	}
	return g.list
}

// Member implements peers.Gossip.
func (g *fleetGossip) Member(id ident.NodeID) (gossip.Member, bool) {
	i, ok := slices.BinarySearchFunc(g.Members(), id, func(m gossip.Member, id ident.NodeID) int { return cmp.Compare(m.Node, id) })
	if !ok {
		return gossip.Member{}, false
	}
	return g.list[i], true
}

// Processes implements peers.Gossip.
func (g *fleetGossip) Processes(id ident.NodeID) []gossip.Member {
	if m, ok := g.Member(id); ok {
		return []gossip.Member{m}
	}
	return nil
}

// UpdateMeta implements peers.Gossip.
func (g *fleetGossip) UpdateMeta(change func(*gossip.Meta)) error {
	if g.closed {
		return gossip.ErrClosed
	}
	before := g.self.Fleet
	change(&g.self)
	g.said = append(g.said, g.self)
	if g.self.Fleet != before {
		for id, s := range g.seen {
			if foreign(g.self.Fleet, s.member.Fleet) {
				delete(g.seen, id)
			}
		}
	}
	g.changed()
	return nil
}

// Forget implements peers.Gossip.
func (g *fleetGossip) Forget(id ident.NodeID) bool {
	if s := g.seen[id]; s != nil && s.member.Alive {
		return false
	}
	delete(g.seen, id)
	g.changed()
	return true
}

// Leave implements peers.Gossip.
func (g *fleetGossip) Leave(time.Duration) error {
	return g.UpdateMeta(func(m *gossip.Meta) { m.State = gossip.StateLeaving })
}

// Close implements peers.Gossip.
func (g *fleetGossip) Close() error {
	g.closed = true
	return nil
}
