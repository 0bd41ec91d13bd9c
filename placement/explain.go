package placement

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Verdict is why a node should hold a member of a group, or should not.
type Verdict uint8

// Verdicts.
const (
	Keeps        Verdict = iota + 1 // it keeps its member
	Gets                            // it gets a member
	Loses                           // it loses its member
	NotActive                       // nodes in its state get no members
	ZoneFull                        // its zone has as many members of the group as it should
	NotEmptier                      // it is not emptier than the nodes that it could replace
	RanksLower                      // rendezvous hashing prefers a node that gets a member
	Possible                        // it could have a member, but no node is so far from its quota that members move
	InCooldown                      // it could have a member, but the group moved a short while ago
	NoQuorumLeft                    // the group has no quorum, so none of its members moves
	LacksLabels                     // it lacks labels that the group needs, or its type
	KeepsForNow                     // it lacks such labels, and keeps its member until a node that has them can take it
	LacksRoom                       // its disk has too little room for a member
	TooManyBytes                    // with a member it would be above its quota of bytes
	NotPartner                      // with a member, it or another member's node would have too many partners
)

// Explanation says why a group is where it is, and where it should move.
type Explanation struct {
	Target     *Target     // the new target, nil if nothing should change
	Candidates []Candidate // all nodes, the first choice of rendezvous hashing first
}

// Candidate is a node as a place for a member of a group. The numbers are those after all
// planned changes.
type Candidate struct {
	Node
	Rank    int  // by rendezvous hashing, from 1
	InZone  int  // members of the group on other nodes of its zone
	Members Load // of all groups
	Holds   bool // it has a member in the current target
	Chosen  bool // it has a member in the new target
	Leads   bool // it is the preferred leader in the new target
	Verdict Verdict
	Usage   Usage // of all groups
}

// Explain says for every node why it should have a member of a group or not. It returns false if
// there is no such group.
func (in Input) Explain(id ident.GroupID) (Explanation, bool) {
	m := newModel(in)
	at := slices.IndexFunc(m.groups, func(g *group) bool { return g.ID == id })
	if at < 0 {
		return Explanation{}, false
	}
	m.plan()
	g := m.groups[at]
	var x Explanation
	if t, changed := m.target(g); changed {
		x.Target = &t
	}
	ranked := slices.SortedFunc(slices.Values(m.nodes), func(a, b *node) int {
		switch {
		case a == b:
			return 0
		case libraryPrefers(g, a, b):
			return -1
		}
		return 1
	})
	for i, n := range ranked {
		c := Candidate{Node: n.Node, Rank: i + 1, InZone: g.inZone(n.zone), Members: n.members.Load, Usage: n.usage(),
			Holds: slices.Contains(g.Members, n.ID), Chosen: g.has(n), Leads: g.leader == n}
		if c.Chosen {
			c.InZone--
		}
		c.Verdict = m.verdict(g, n, &c)
		x.Candidates = append(x.Candidates, c)
	}
	return x, true
}

func (m *model) verdict(g *group, n *node, c *Candidate) Verdict {
	switch {
	case g.noQuorum && !c.Chosen:
		return NoQuorumLeft
	case c.Chosen && c.Holds && !g.noQuorum && !g.class.has(n):
		return KeepsForNow
	case c.Chosen && c.Holds:
		return Keeps
	case c.Chosen:
		return Gets
	case c.Holds:
		return Loses
	case !g.class.has(n):
		return LacksLabels
	case !n.getsMembers():
		return NotActive
	case n.levelFor(g) > ample:
		return LacksRoom
	case n.overload(g, bytes) > 0:
		return TooManyBytes
	}
	verdict := ZoneFull
	for _, member := range g.members {
		if !m.mayMove(g, member, n) {
			continue
		}
		switch isNew := !slices.Contains(g.Members, member.ID); {
		case g.strain(member, n).cost > 0:
			if verdict == ZoneFull {
				verdict = NotPartner
			}
		case isNew && libraryPrefers(g, member, n):
			return RanksLower
		case gains(&member.members, &n.members):
			verdict = Possible
		case verdict == ZoneFull && member.zone != n.zone:
			verdict = NotEmptier
		}
	}
	if verdict == Possible && g.InCooldown {
		return InCooldown
	}
	return verdict
}
