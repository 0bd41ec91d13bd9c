package catalog

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// SetRole makes a node a subscriber, or a holder with a new member of the catalog's group. Only the node itself
// proposes it, and only when all nodes know feature.Subscribers. Repeating it changes nothing.
//
// Errors: group.ErrInvalidArgument, ErrNoNode, and ErrStateMoved if a condition does not hold.
type SetRole struct {
	ID         ident.NodeID
	Subscribes bool
	IfMember   ident.MemberID
	IfStart    ident.Start
	IfOthers   int // at least so many other nodes in service must be holders
}

func (s *SetRole) fields(c *coder) {
	id(c, &s.ID)
	c.bool(&s.Subscribes)
	id(c, &s.IfMember)
	start(c, &s.IfStart)
	c.int(&s.IfOthers)
}

func (s *SetRole) check() error { return cmp.Or(checkID("node", s.ID), checkID("member", s.IfMember)) }

func (s *SetRole) apply(m *Machine, _ moment) (func(*coder), error) {
	known, err := m.node(s.ID)
	switch {
	case err != nil:
		return nil, err
	case known.Subscribes == s.Subscribes:
		return nothing, nil
	case known.Member != s.IfMember || known.Start != s.IfStart:
		return nil, refuse(ErrStateMoved, "node %s has registered again since then: look again", s.ID)
	}
	others := 0
	for _, n := range m.nodes {
		if n.ID != s.ID && n.HoldsTable() && n.InService() {
			others++
		}
	}
	if others < s.IfOthers {
		return nil, refuse(ErrStateMoved, "only %d other nodes have a copy of the catalog: look again", others)
	}
	next := *known
	next.Subscribes = s.Subscribes
	if !s.Subscribes { // its former member was deleted, and must not begin again without its votes
		next.Member = ident.MemberID(m.nextMember)
		m.nextMember++
	}
	m.inRows = true
	m.putNode(&next)
	return nothing, nil
}

// HoldsTable reports whether the node has a member of the catalog's group, or is about to get one.
func (n *Node) HoldsTable() bool { return n.Member != 0 && !n.Subscribes }

// InService reports whether the node neither drains nor has been given up.
func (n *Node) InService() bool {
	return n.State == placement.Active || n.State == placement.Suspect || n.State == placement.Joining
}

// Holders returns the nodes that hold the table, ordered by identifier.
func (m *Machine) Holders() (nodes []ident.NodeID) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for id, n := range m.nodes {
		if n.HoldsTable() {
			nodes = append(nodes, id)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// HasSubscribers reports whether some node has no copy of the table.
func (m *Machine) HasSubscribers() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.hasSubscribers()
}

func (m *Machine) hasSubscribers() bool {
	for _, n := range m.nodes {
		if n.Subscribes {
			return true
		}
	}
	return false
}

// asSubscriber marks the state of a subscriber. So the record of a holder has the bytes that release 6 reads.
const asSubscriber = 1 << 6

func markedState(c *coder, n *Node) {
	marked := n.State
	if n.Subscribes {
		marked |= asSubscriber
	}
	enum(c, &marked)
	if c.dec != nil {
		n.State, n.Subscribes = marked&^asSubscriber, marked&asSubscriber != 0
	}
}
