package placement

import (
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Part is the beginning of a plan.
type Part struct {
	Result
	// Omitted counts, by cause, the groups that should change too and are not among the targets. For Balance and Lead it is an estimate.
	Omitted map[Kind]int
	// AwaitsCooldown reports that a node has too many partners (see [Policy.Partners]), and that a partnership could
	// not end because one of its groups is in cooldown.
	AwaitsCooldown bool
}

// PlanPart is like [Input.Plan], but keeps at most twice limit groups in memory, and those with a Usage. With no more than limit groups, it returns the whole plan. With
// more, it returns the limit most urgent changes, and balances the nodes by a sample of the other groups. Commit the targets and plan again until
// nothing is omitted. A limit below 1 counts as 1.
// With Policy.Partners, it may keep another limit groups.
//
// groups is read several times, and must yield the same groups in the order of their names each time. waits reports whether a change cannot begin
// now. Such changes are omitted first, so that they never hide others.
func PlanPart(nodes []Node, groups iter.Seq[Group], policy Policy, limit int, waits func(ident.GroupID, Kind) bool) Part {
	return PlanSubset(nodes, groups, nil, policy, limit, waits)
}

// PlanSubset is [PlanPart] for only some of a fleet's groups. It takes the partners of the nodes from all, which counts
// the whole fleet, and moves no group just to reduce their number. If all is nil, it is the same as PlanPart.
func PlanSubset(
	nodes []Node, groups iter.Seq[Group], all *Sharing, policy Policy, limit int, waits func(ident.GroupID, Kind) bool,
) Part {
	in := Input{Nodes: nodes, Policy: policy}
	limit = max(limit, 1)
	total := 0
	for g := range groups {
		if total++; total > limit {
			break
		}
		in.Groups = append(in.Groups, g)
	}
	if total <= limit {
		m := newModel(in)
		m.enterSharing(all)
		m.plan()
		return Part{Result: Result{Targets: m.targets(), Problems: m.problems()}, AwaitsCooldown: m.awaitsCooldown}
	}
	in.Groups = nil
	tried := make(map[[2]ident.NodeID]bool)
	for read := 0; ; {
		s := selection{model: newModel(in), limit: limit, waits: waits, omitted: make(map[Kind]int)}
		s.enterSharing(all)
		read += s.count(groups)
		s.setQuotas()
		more := s.chooseSurplus(tried)
		var g group
		for current := range groups {
			s.change(&g, current)
			s.sort(&g)
		}
		// If none of the chosen partnerships could end, the others get their turn.
		part := s.finish()
		if len(part.Targets) > 0 || !more || read > surplusEffort {
			return part
		}
	}
}

// surplusEffort is how many groups a plan may read before it stops looking for partnerships that can end.
const surplusEffort = 1 << 20

// selection chooses the groups of a model from a stream. All others count only in the loads of the nodes.
type selection struct {
	*model
	limit int
	waits func(ident.GroupID, Kind) bool

	changed [ranks][]*group // by rank
	kept    int             // groups in changed
	omitted map[Kind]int
	pressed bool // a change is omitted that could begin now, and is more urgent than balance

	surplus map[[2]*node]bool // partnerships that the plan should try to end

	heavy  []*group // all of them join the sample, and so do the groups of surplus partnerships
	sample []*group
	every  uint64 // one of so many groups is in the sample
	salt   node   // decides which. It depends on the loads, so the plan after some moves has another sample
}

// A change has a rank: first whether it waits, then its urgency, then its kind.
const (
	kinds      = len(byUrgency)
	ranksReady = (int(others) + 1) * kinds
	ranks      = 2 * ranksReady
)

// count enters the current targets of all groups into the loads, and returns the number of groups.
func (s *selection) count(groups iter.Seq[Group]) (total int) {
	var g group
	for current := range groups {
		g = s.newGroup(current, g.members[:0])
		s.enter(&g)
		g.unlist()
		total++
		if g.leader != nil {
			s.salt.hash += g.leader.hash
		}
	}
	for _, n := range s.nodes {
		s.salt.hash = s.salt.hash*31 + uint64(n.members.Have)
	}
	s.every = uint64((total + s.limit - 1) / s.limit)
	return total
}

// chooseSurplus chooses the partnerships that the plan should try to end. It needs all their groups in memory, so they
// may have at most limit groups together. It skips those in tried, adds its choice to them, and reports whether any
// are left for another attempt.
func (s *selection) chooseSurplus(tried map[[2]ident.NodeID]bool) (more bool) {
	if !s.copysets || s.partial {
		return false
	}
	s.surplus = make(map[[2]*node]bool)
	left := s.limit
	for _, n := range slices.SortedStableFunc(slices.Values(s.nodes), func(a, b *node) int {
		return b.partners.excess() - a.partners.excess()
	}) {
		if n.partners.excess() == 0 {
			break
		}
		for _, p := range n.weakest(n.partners.excess() + separationTries - 1) {
			pair := pairOf(n.ID, p.ID)
			switch {
			case tried[pair] || p.groups > s.limit:
			case p.groups > left:
				more = true
			default:
				tried[pair], s.surplus[[2]*node{n, p.node}] = true, true
				left -= p.groups
			}
		}
	}
	return more
}

func (s *selection) inSurplus(g *group) bool {
	return len(s.surplus) > 0 && slices.ContainsFunc(g.members, func(a *node) bool {
		return slices.ContainsFunc(g.members, func(b *node) bool { return s.surplus[[2]*node{a, b}] })
	})
}

// unlist empties the lists of groups that the nodes of g's members have. They had no other group.
func (g *group) unlist() {
	for _, n := range g.members {
		n.hosted = n.hosted[:0]
	}
}

// change makes g a group with the changes that do not depend on other groups, except by the loads.
func (s *selection) change(g *group, current Group) {
	*g = s.newGroup(current, g.members[:0])
	s.addCurrent(g)
	for i, n := range g.members {
		n.members.Have-- // it was counted before
		n.countPartners(g.members[:i], -1)
		n.countHome(g, -1)
		n.charge(g, bytes, -1)
	}
	s.repair(g)
	s.attract(g)
	for s.spreadOne(g) {
	}
	g.unlist()
	g.chooseLeaders()
}

// sort keeps a copy of a group among the changed ones or in the sample, or leaves it out.
func (s *selection) sort(g *group) {
	rank, changes := s.rank(g)
	switch {
	case !changes && !g.noQuorum && (g.Usage != Usage{} || s.inSurplus(g)):
		s.heavy = append(s.heavy, g.clone())
		return
	case !changes && !g.noQuorum && len(s.sample) < s.limit && g.score(&s.salt)>>8%s.every == 0:
		s.sample = append(s.sample, g.clone())
		return
	case !changes:
		s.leaveOut(g)
		return
	case s.kept == s.limit:
		last := ranks - 1
		for len(s.changed[last]) == 0 {
			last--
		}
		if last <= rank {
			s.omit(g, rank)
			return
		}
		end := len(s.changed[last]) - 1
		s.omit(s.changed[last][end], last)
		s.changed[last] = slices.Delete(s.changed[last], end, end+1)
		s.kept--
	}
	s.changed[rank] = append(s.changed[rank], g.clone())
	s.kept++
}

func (g *group) clone() *group {
	c := *g
	c.members = slices.Clone(g.members)
	return &c
}

// rank returns whether a group changes, and the rank of that.
func (s *selection) rank(g *group) (rank int, changes bool) {
	kind, urgency := Lead, others
	switch {
	case g.noQuorum:
		return 0, false
	case g.moved():
		t := Target{Members: identifiers(g.members), Cause: Cause{Kind: g.cause}}
		kind, urgency = g.cause, s.urgencyOf(g, &t)
	case g.keepsLeader() || g.Leader == 0 && s.nextLeader(g) == nil:
		return 0, false
	}
	rank = int(urgency)*kinds + kind.order()
	if s.waits(g.ID, kind) {
		rank += ranksReady
	}
	return rank, true
}

func (s *selection) omit(g *group, rank int) {
	kind := byUrgency[rank%kinds]
	s.omitted[kind]++
	s.pressed = s.pressed || rank < ranksReady && kind < Balance
	s.leaveOut(g)
}

// leaveOut counts the leader and the problems of a group that the model does not keep.
func (s *selection) leaveOut(g *group) {
	if !g.noQuorum && g.keepsLeader() {
		s.leftOut.add(s.model, g, 1)
		g.leader.leaders.Have++
		g.leader.charge(g, calls, 1)
	}
	if g.noQuorum && len(s.lost) == s.limit {
		s.lost[s.limit-1].Groups++
		return
	}
	s.noteProblems(g)
}

// finish balances the nodes by the groups that were kept, and chooses their leaders.
func (s *selection) finish() Part {
	s.sample = append(s.sample, s.heavy...)
	if s.pressed {
		for _, g := range s.sample {
			s.leaveOut(g)
		}
		s.sample = nil
	}
	s.groups = append(slices.Concat(s.changed[:]...), s.sample...)
	slices.SortFunc(s.groups, compareGroups)
	for _, g := range s.groups {
		for _, n := range g.members {
			n.hosted = append(n.hosted, g)
		}
	}
	if !s.pressed {
		s.spreadAndBalance()
	}
	s.assignLeaders()
	p := Part{Result{Targets: s.targets(), Problems: s.problems()}, s.omitted, s.awaitsCooldown}
	if len(p.Targets) == 0 {
		return p
	}
	// Groups that were left out may solve these problems.
	p.Problems = slices.DeleteFunc(p.Problems, func(p Problem) bool {
		return p.Kind == NodeUnbalanced || p.Kind == LeadersUnbalanced || p.Kind == FillsUp
	})
	for kind, of := range map[Kind]func(*node) *load{Balance: (*node).memberLoad, Lead: (*node).leaderLoad} {
		if outside := s.outside(of); outside > 0 && slices.ContainsFunc(p.Targets, func(t Target) bool { return t.Cause.Kind == kind }) {
			p.Omitted[kind] += outside
		}
	}
	return p
}

// outside returns how many members or leaders must move at least until all nodes are within their bounds.
func (m *model) outside(of func(*node) *load) int {
	above, below := 0, 0
	for _, n := range m.nodes {
		if l := of(n); n.getsMembers() {
			above, below = above+max(0, l.Have-l.max), below+max(0, l.min-l.Have)
		}
	}
	return max(above, below)
}
