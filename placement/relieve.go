package placement

import (
	"cmp"
	"math"
	"slices"
)

// relief takes members or leaderships from the nodes that have too much of a resource. After each of its steps, all nodes that got
// something have a lower ratio than the relieved node had. So it ends.
type relief struct {
	*model
	resource resource
	far      bool     // a leadership may go to a node without a member, and takes its member along
	undo     []func() // of the moves since a swap began
}

const (
	// A node gives groups away when it is overTolerances times the tolerance above its quota.
	overTolerances = 1.5
	// swapTries is how many groups of a node a swap tries, and how many nodes for each.
	swapTries = 4
)

// relieve evens out a resource, and reports whether anything moved.
func (m *model) relieve(r resource) (moved bool) {
	if !m.demands[r].uneven {
		return false
	}
	m.setShares(r)
	f := relief{model: m, resource: r}
	for range maxRounds {
		helped := false
		for _, n := range slices.SortedStableFunc(slices.Values(m.nodes), func(a, b *node) int { return cmp.Compare(f.ratio(b), f.ratio(a)) }) {
			for n.getsMembers() && f.ratio(n) > f.bound(n) && f.help(n) {
				helped, moved = true, true
			}
		}
		if !helped {
			break
		}
	}
	return moved
}

// help takes the cheapest step that relieves a node.
func (f *relief) help(n *node) bool {
	tolerance := f.policy.tolerance()
	better := f.ratio(n) / (1 + tolerance)
	if f.giveHeavy(n, 1+tolerance) || f.giveHeavy(n, better) {
		return true
	}
	if heavy := f.heavyOn(n); len(heavy) > 1 && !slices.ContainsFunc(heavy[1:], func(g *group) bool { return !g.InCooldown }) {
		return false // one of them may be enough when its cooldown ends
	}
	if f.giveLight(n, 1+tolerance) || f.giveLight(n, better) || f.swap(n, better) {
		return true
	}
	f.far = f.resource == calls
	defer func() { f.far = false }()
	return f.far && (f.giveHeavy(n, better) || f.swap(n, better))
}

func (f *relief) ratio(n *node) float64 { return n.shares[f.resource].ratioWith(0) }

// bound returns the ratio above which a node gives groups away. It is higher beside a group that exceeds the quota of every node.
func (f *relief) bound(n *node) float64 {
	return max(1, f.largest(n)/f.demands[f.resource].maxQuota) * (1 + overTolerances*f.policy.tolerance())
}

func (f *relief) groupsOn(n *node) []*group {
	if f.resource == bytes {
		return n.hosted
	}
	return n.leads
}

func (f *relief) largest(n *node) (need float64) {
	for _, g := range f.groupsOn(n) {
		need = max(need, g.Usage.of(f.resource))
	}
	return need
}

// heavyOn returns the heavy groups of a node, the heaviest first.
func (f *relief) heavyOn(n *node) (heavy []*group) {
	for _, g := range f.groupsOn(n) {
		if g.heavy(f.resource) {
			heavy = append(heavy, g)
		}
	}
	slices.SortFunc(heavy, func(a, b *group) int {
		return cmp.Or(cmp.Compare(b.Usage.of(f.resource), a.Usage.of(f.resource)), compareGroups(a, b))
	})
	return heavy
}

// takers returns the nodes that may take a group from another one.
func (f *relief) takers(g *group, from *node) []*node {
	if g.InCooldown {
		return nil
	}
	if f.resource == calls && !f.far {
		return slices.DeleteFunc(slices.Clone(g.members), func(to *node) bool { return to == from || !to.getsMembers() || !g.mayLead(to) })
	}
	if g.cause != 0 && g.cause.order() < Size.order() && g.storedOn(from) {
		return nil // an urgent change must not wait for another copy
	}
	return slices.DeleteFunc(slices.Clone(f.nodes), func(to *node) bool {
		return !to.getsMembers() || !f.mayMove(g, from, to) || f.far && (!g.mayLead(to) || to.overload(g, bytes) > 0)
	})
}

// give moves a group to the node that has the lowest ratio with it, if that is at most ceiling. With copysets, the
// lowest strain comes before that.
func (f *relief) give(g *group, from *node, ceiling float64) bool {
	var best *node
	lowest, least := 0., 0
	for _, to := range f.takers(g, from) {
		ratio := to.shares[f.resource].ratioWith(to.need(g, f.resource))
		if ratio > ceiling {
			continue
		}
		cost := g.strain(from, to).cost
		order := cmp.Or(cost-least, cmp.Compare(ratio, lowest))
		if best == nil || order < 0 || order == 0 && f.prefers(g, to, best) {
			best, lowest, least = to, ratio, cost
		}
	}
	if best != nil {
		f.move(g, from, best)
	}
	return best != nil
}

func (f *relief) move(g *group, from, to *node) {
	cause, forLoad, member := g.cause, g.forLoad, !g.has(to)
	shift := func(from, to *node) {
		if member {
			g.remove(from)
			g.add(to)
			g.because([resources]Kind{Size, Traffic}[f.resource])
		}
		if f.resource == calls {
			g.lead(to)
			g.forLoad = true
		}
	}
	shift(from, to)
	f.undo = append(f.undo, func() {
		shift(to, from)
		g.cause, g.forLoad = cause, forLoad
	})
}

// giveHeavy gives away the heavy group that brings a node closest to its quota.
func (f *relief) giveHeavy(n *node, ceiling float64) bool {
	s, heavy := &n.shares[f.resource], f.heavyOn(n)
	off := func(g *group) float64 { return math.Abs(s.ratioWith(-n.need(g, f.resource)) - 1) }
	slices.SortStableFunc(heavy, func(a, b *group) int { return cmp.Compare(off(a), off(b)) })
	return slices.ContainsFunc(heavy, func(g *group) bool { return f.give(g, n, ceiling) })
}

// giveLight gives away light groups until a node is within its bound, first those for which it ranks lowest.
func (f *relief) giveLight(n *node, ceiling float64) (gave bool) {
	if !f.demands[f.resource].lightMove {
		return false
	}
	bound := f.bound(n)
	for _, g := range slices.SortedFunc(slices.Values(f.groupsOn(n)), func(a, b *group) int { return cmp.Compare(a.score(n), b.score(n)) }) {
		if f.ratio(n) > bound && !g.heavy(f.resource) && f.give(g, n, min(ceiling, f.ratio(n)/(1+f.policy.tolerance()/2))) {
			gave = true
		}
	}
	return gave
}

// swap moves a group that fits nowhere to a node that gives smaller ones away for it, and then has a ratio of at most ceiling.
func (f *relief) swap(n *node, ceiling float64) bool {
	heavy, tolerance, far := f.heavyOn(n), f.policy.tolerance(), f.far
	for _, g := range slices.Backward(heavy[:min(len(heavy), swapTries)]) {
		takers := f.takers(g, n)
		least := make(map[*node]float64, len(takers))
		for _, to := range takers {
			least[to] = (f.largest(to) + to.need(g, f.resource)) / max(to.shares[f.resource].quota, smallest)
		}
		slices.SortFunc(takers, func(a, b *node) int {
			return cmp.Or(cmp.Compare(least[a], least[b]), cmp.Compare(g.score(b), g.score(a)))
		})
		for _, to := range takers[:min(len(takers), swapTries)] {
			f.undo, f.far = f.undo[:0], false
			f.move(g, n, to)
			for f.ratio(to) > f.bound(to) && (f.giveHeavy(to, 1+tolerance) || f.giveLight(to, 1+tolerance)) {
			}
			if f.far = far; f.ratio(to) <= ceiling {
				return true
			}
			for _, undo := range slices.Backward(f.undo) {
				undo()
			}
		}
	}
	return false
}
