package placement

import (
	"cmp"
	"slices"
)

// This file balances members with as few new partners as possible. Most groups cannot move to most nodes then, so a
// node may pass members on to a second one, which passes other members on to a third.

// A bundle has groups with the same members and needs, so that all of them can make the same moves.
type bundle []*group

// bundled returns the groups of a node that may move for balance. Large and hot groups are left to model.balance.
func (n *node) bundled() []bundle {
	if n.bundles != nil {
		return n.bundles
	}
	type key struct {
		members, stored uint64
		class           *class
		home            *zone
		cause           Kind
	}
	index := make(map[key]int)
	n.bundles = []bundle{}
	for _, g := range n.hosted {
		if g.InCooldown || g.noQuorum || g.Usage != (Usage{}) {
			continue
		}
		k := key{class: g.class, home: g.home, cause: g.cause}
		for _, member := range g.members {
			k.members += member.hash
			if g.cause == 0 || g.storedOn(member) {
				k.stored += member.hash
			}
		}
		at, known := index[k]
		if !known {
			at, index[k] = len(n.bundles), len(n.bundles)
			n.bundles = append(n.bundles, nil)
		}
		n.bundles[at] = append(n.bundles[at], g)
	}
	return n.bundles
}

// A hop moves members of a bundle from one node to another.
type hop struct {
	groups   bundle
	from, to *node
}

// A route is a chain of hops. It begins at a node that is outside its bounds, and only that node and the one at its
// end get another number of members.
type route struct {
	hops   []hop
	end    *node
	copies int // that each member on the route adds to the plan
	size   int // of the smallest bundle
}

func (r route) then(h hop, end *node) route {
	size := len(h.groups)
	if len(r.hops) > 0 {
		size = min(size, r.size)
	}
	return route{append(slices.Clip(r.hops), h), end, r.copies + h.groups[0].copies(h.from, h.to), size}
}

// copies returns how many more copies of g the plan makes with a move. A member that is only planned moves for free.
func (g *group) copies(from, to *node) int { return oneIf(g.storedOn(from)) - oneIf(g.storedOn(to)) }

// mayReroute is mayEven for moves that spare partners. They never make an urgent change wait for another copy.
func (m *model) mayReroute(g *group, from, to *node) bool {
	return from.getsMembers() && to.getsMembers() && m.mayEven(g, from, to) &&
		(g.cause == 0 || g.cause.order() >= Size.order() || !g.storedOn(from))
}

const (
	// maxHops is the length of the longest route.
	maxHops = 4
	// routeEffort limits the search for routes in one plan. What is left then is balanced without regard to partners.
	routeEffort = 1 << 24
)

// A router brings one node into its bounds.
type router struct {
	*model
	start *node
	over  bool // start has too many members, and not too few
	move  func(g *group, from, to *node)
}

// balanceAmongPartners brings nodes into their bounds as far as routes can, and reports whether anything moved.
func (m *model) balanceAmongPartners() (moved bool) {
	for m.copysets && m.route((*group).move, (*router).cheapest) {
		moved = true
	}
	return moved
}

// route moves members along the routes that find returns, for each node that is outside its bounds. The node that is
// farthest outside comes first, because its moves often help the others too. It reports whether anything moved.
func (m *model) route(move func(g *group, from, to *node), find func(*router) route) (moved bool) {
	nodes := slices.DeleteFunc(slices.Clone(m.nodes), func(n *node) bool { return n.outside() == 0 })
	slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Compare(b.outside(), a.outside()) })
	for _, n := range nodes {
		r := router{model: m, start: n, over: n.members.above(), move: move}
		if r.over && m.demands[bytes].lightMove {
			continue // it has the members that made way elsewhere
		}
		for n.outside() > 0 && m.effort < routeEffort && r.follow(find(&r)) {
			moved = true
		}
	}
	return moved
}

// outside returns how many members a node is outside its bounds.
func (n *node) outside() int {
	if !n.getsMembers() {
		return 0
	}
	return max(0, n.members.Have-n.members.max, n.members.min-n.members.Have)
}

// room returns how many members a node can take from the start, or give to it, and stay within its own bounds.
func (r *router) room(end *node) int {
	switch {
	case !end.getsMembers():
		return 0
	case r.over && gains(&r.start.members, &end.members):
		return end.members.max - end.members.Have
	case !r.over && gains(&end.members, &r.start.members):
		return end.members.Have - end.members.min
	}
	return 0
}

// cheapest returns a route among partners, unless new partners save copies and stay within the limits.
func (r *router) cheapest() route {
	known := r.amongPartners()
	if known.end != nil && known.copies <= 0 {
		return known
	}
	direct, s := r.direct()
	if known.end == nil || direct.end != nil && direct.copies < known.copies && !s.overruns {
		return direct
	}
	return known
}

// amongPartners returns the shortest route that gives no node a new partner. Its end is nil if there is none.
func (r *router) amongPartners() route {
	reached := make([]route, len(r.nodes))
	reached[r.start.index].end = r.start
	layer := []*node{r.start}
	for length := 1; length <= maxHops; length++ {
		var next []*node
		for _, n := range layer {
			before := reached[n.index]
			r.hopsAt(n, func(h hop, end *node) {
				r.effort++
				known := &reached[end.index]
				if known.end != nil && len(known.hops) < length || !r.isAmongPartners(h) {
					return
				}
				if known.end == nil {
					next = append(next, end)
				}
				longer := before.then(h, end)
				if known.end == nil || cmp.Or(longer.copies-known.copies, known.size-longer.size) < 0 {
					*known = longer
				}
			})
		}
		layer = next
		ends := slices.DeleteFunc(slices.Clone(layer), func(n *node) bool { return r.room(n) <= 0 })
		if len(ends) > 0 {
			return reached[slices.MinFunc(ends, func(a, b *node) int {
				return cmp.Or(reached[a.index].copies-reached[b.index].copies, r.room(b)-r.room(a))
			}).index]
		}
	}
	return route{}
}

func (m *model) isAmongPartners(h hop) bool {
	return m.mayReroute(h.groups[0], h.from, h.to) && h.groups[0].strain(h.from, h.to).pairs == 0
}

// besides returns the first member of a group that is not on a node, or nil if it has no other.
func (g *group) besides(n *node) *node {
	for _, other := range g.members {
		if other != n {
			return other
		}
	}
	return nil
}

// hopsAt calls try for the hops that might continue a route from a node without new partners.
func (r *router) hopsAt(n *node, try func(h hop, end *node)) {
	if r.over {
		for _, b := range n.bundled() {
			stays := b[0].besides(n)
			if stays == nil {
				continue
			}
			for _, to := range stays.partners.list {
				try(hop{b, n, to.node}, to.node)
			}
		}
		return
	}
	for _, stays := range n.partners.list {
		for _, b := range stays.bundled() {
			for _, from := range b[0].members {
				if b[0].besides(from) == stays.node { // so that no hop is tried twice
					try(hop{b, from, n}, from)
				}
			}
		}
	}
}

// direct returns the single hop that has the lowest strain for each member that it moves.
func (r *router) direct() (best route, least strain) {
	lowest := 0.
	for _, end := range r.nodes {
		room := min(r.room(end), r.start.outside())
		if room <= 0 {
			continue
		}
		from, to := r.start, end
		if !r.over {
			from, to = end, r.start
		}
		for _, b := range from.bundled() {
			r.effort++
			if !r.mayReroute(b[0], from, to) {
				continue
			}
			s, copies := b[0].strain(from, to), b[0].copies(from, to)
			price := float64(1+s.pairs+s.cost) / float64(min(room, len(b)))
			order := cmp.Or(oneIf(s.overruns)-oneIf(least.overruns), copies-best.copies, cmp.Compare(price, lowest))
			if best.end == nil || order < 0 {
				best, least, lowest = route{}.then(hop{b, from, to}, end), s, price
			}
		}
	}
	return best, least
}

// follow moves members along a route while that helps, and reports whether it moved any.
func (r *router) follow(way route) (moved bool) {
	if way.end == nil {
		return false
	}
	for i, h := range way.hops {
		way.hops[i].groups = slices.SortedFunc(slices.Values(h.groups), func(a, b *group) int {
			return compareMoves(b, a, h.from, h.to)
		})
	}
	used := make(map[*group]bool) // two hops may have the same groups
	for r.start.outside() > 0 && r.room(way.end) > 0 {
		for i := range way.hops {
			h := &way.hops[i]
			at := slices.IndexFunc(h.groups, func(g *group) bool { return !used[g] })
			if at < 0 || !r.mayReroute(h.groups[at], h.from, h.to) {
				return moved
			}
			h.groups = h.groups[at:]
			used[h.groups[0]] = true
		}
		for _, h := range way.hops {
			r.move(h.groups[0], h.from, h.to)
		}
		moved = true
	}
	return moved
}
