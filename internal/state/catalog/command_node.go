package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// RegisterNode adds a node, or updates what a node says about itself. A new node is joining,
// and gets the next MemberID of the catalog's group. A known node keeps its state and its
// member, with two exceptions: a node that was dead, inactive or draining is joining again, and
// a node that lost its member because it was dead or forgotten gets the one that it still Has,
// or a new one. A node that registers again was away or has restarted; Returned has that time.
// A node that an operator has drained does not join: it is draining or inactive, see SetDrain.
// A known node keeps its role, and a new one subscribes if any other does, see SetRole.
//
// Start is changed by compare-and-set. If the registered start is neither Start nor After,
// nothing changes, and the result is the node as it is. If the registered start is an earlier
// one of the caller's node, the caller can try again with that as After. Otherwise another
// process has the same identity.
//
// Errors: group.ErrInvalidArgument and ErrLimit.
type RegisterNode struct {
	ID                  ident.NodeID
	Name, Zone          string // Zone may be empty
	Weight              int
	Wire, Admin, Gossip string
	Labels              placement.Labels // without the zone
	InMemory            bool
	// Has is the node's undamaged member of the catalog's own group, 0 if there is none. The
	// node can keep it: it may still be a voter there, even the only one.
	Has ident.MemberID
	// Start is this start of the node, and After an earlier one, 0 if it knows none.
	Start, After ident.Start
	// Restored is the label that an operator sets after the data folders of all nodes were
	// restored from backups, else empty. When a label arrives for the first time, all
	// registered starts are forgotten.
	Restored string
}

func (r *RegisterNode) fields(c *coder) {
	id(c, &r.ID)
	c.string(&r.Name, MaxName)
	c.string(&r.Zone, MaxName)
	c.int(&r.Weight)
	c.string(&r.Wire, MaxAddress)
	c.string(&r.Admin, MaxAddress)
	c.string(&r.Gossip, MaxAddress)
	labels(c, &r.Labels)
	c.bool(&r.InMemory)
	id(c, &r.Has)
	start(c, &r.Start)
	start(c, &r.After)
	c.string(&r.Restored, MaxSetting)
}

func (r *RegisterNode) check() error {
	if r.Start.Number > maxNumber {
		return refuse(group.ErrInvalidArgument, "the start is number %d: no node starts so often", r.Start.Number)
	}
	return cmp.Or(checkID("node", r.ID), checkText("restored", r.Restored, MaxSetting), checkName("name", r.Name), checkText("zone", r.Zone, MaxName),
		checkWeight(r.Weight), checkAddresses(r.Wire, r.Admin, r.Gossip), checkNodeLabels(r.Labels))
}

func (r *RegisterNode) apply(m *Machine, at moment) (func(*coder), error) {
	m.setDefaults(r, at)
	m.forgetStarts(r.Restored)
	next := Node{ID: r.ID, State: placement.Joining, Since: at.time, DrainedAt: m.drainedAt(r.ID)}
	if known, ok := m.nodes[r.ID]; ok {
		if s := known.Start; s.Number != 0 && s != r.Start && (s != r.After || s.Number > r.Start.Number) {
			return nodeResult(known), nil
		}
		next = *known
	} else if len(m.nodes) >= MaxNodes {
		return nil, refuse(ErrLimit, "%d nodes are registered: forget those that will not return", len(m.nodes))
	} else {
		next.Subscribes = m.hasSubscribers() && !m.isFree(r.Has)
		if m.lostTable() && !m.collecting() {
			m.noteTold(allTold)
		}
	}
	switch {
	case next.State == placement.Inactive:
		next.Returned = 0 // it was drained, and begins like a new node
	case next.State != placement.Joining || next.Returned != 0:
		next.Returned = at.time
	}
	switch leaves := next.State == placement.Inactive || next.State == placement.Draining; {
	case next.Drained():
		if !leaves {
			next.State, next.Since, next.Reason, next.Forgotten = placement.Draining, at.time, ReasonDrained, false
		} else if next.Departure() != Unhurried && feature.Departures.In(feature.Version(at.rules)) {
			next.Reason = ReasonDrained // the departure was that of an earlier process
		}
	case leaves, next.State == placement.Dead:
		// The node registers, so it is alive and wants to take part.
		next.State, next.Since, next.Reason, next.Forgotten = placement.Joining, at.time, "", false
	}
	if next.Member == 0 && m.isFree(r.Has) {
		next.Member = r.Has
	}
	if next.Member == 0 {
		next.Member = ident.MemberID(m.nextMember)
		m.nextMember++
	}
	next.Name, next.Zone, next.Weight, next.Wire, next.Admin = r.Name, r.Zone, r.Weight, r.Wire, r.Admin
	next.Gossip, next.Labels, next.InMemory, next.Start = r.Gossip, r.Labels, r.InMemory, r.Start
	m.putNode(&next)
	return nodeResult(&next), nil
}

// restoredKey is the setting with the last value of RegisterNode.Restored.
const restoredKey = "restored"

// forgetStarts forgets all registered starts, once for each new label.
func (m *Machine) forgetStarts(restored string) {
	if restored == "" || m.settings[restoredKey] == restored {
		return
	}
	m.settings = maps.Clone(m.settings)
	m.settings[restoredKey] = restored
	for _, known := range m.nodes {
		next := *known
		next.Start = ident.Start{}
		m.putNode(&next)
	}
}

// isFree reports whether a member identifier was assigned before and no node has it now.
func (m *Machine) isFree(id ident.MemberID) bool {
	if id == 0 || uint64(id) >= m.nextMember {
		return false
	}
	for _, n := range m.nodes {
		if n.Member == id {
			return false
		}
	}
	return true
}

// Result is the node as it is now.
func (r *RegisterNode) Result(result []byte) (*Node, error) { return decodeNode(result) }

// SetNodeState changes the state of a node, if that is one of IfState now; an empty IfState
// allows any. If the node already has the new state, only the reason changes. A dead node
// loses its member of the catalog's own group, which gets a replacement.
//
// Errors: group.ErrInvalidArgument, ErrNoNode and ErrStateMoved.
type SetNodeState struct {
	ID      ident.NodeID
	To      placement.State
	Reason  string
	IfState []placement.State
	Now     int64 // see SetTargets.Now
}

func (s *SetNodeState) fields(c *coder) {
	id(c, &s.ID)
	enum(c, &s.To)
	c.string(&s.Reason, MaxReason)
	list(c, &s.IfState, 256, enum)
	c.int64(&s.Now)
}

func (s *SetNodeState) check() error {
	for _, expected := range s.IfState {
		if err := checkState("expected state", expected); err != nil {
			return err
		}
	}
	return cmp.Or(checkID("node", s.ID), checkState("state", s.To), checkText("reason", s.Reason, MaxReason))
}

func (s *SetNodeState) apply(m *Machine, at moment) (func(*coder), error) {
	known, err := m.node(s.ID)
	if err != nil {
		return nil, err
	}
	if len(s.IfState) > 0 && !slices.Contains(s.IfState, known.State) {
		return nil, refuse(ErrStateMoved, "node %s is %s since then: look again", s.ID, known.State)
	}
	if known.Drained() && s.To != placement.Draining && s.To != placement.Inactive && s.To != placement.Dead {
		return nil, refuse(ErrStateMoved, "an operator has drained node %s: undrain it", s.ID)
	}
	m.time = max(at.time, s.Now)
	next := *known
	if next.State != s.To {
		next.State, next.Since, next.Forgotten = s.To, m.time, false
	}
	if s.To == placement.Dead {
		next.Member = 0 // the catalog's own group replaces this member; a node that returns gets a new one
	}
	next.Reason = s.Reason
	m.putNode(&next)
	return nodeResult(&next), nil
}

// Result is the node as it is now.
func (s *SetNodeState) Result(result []byte) (*Node, error) { return decodeNode(result) }

// SetNodeAddr changes the addresses of a node. Errors: group.ErrInvalidArgument and ErrNoNode.
type SetNodeAddr struct {
	ID                  ident.NodeID
	Wire, Admin, Gossip string
}

func (s *SetNodeAddr) fields(c *coder) {
	id(c, &s.ID)
	c.string(&s.Wire, MaxAddress)
	c.string(&s.Admin, MaxAddress)
	c.string(&s.Gossip, MaxAddress)
}

func (s *SetNodeAddr) check() error {
	return cmp.Or(checkID("node", s.ID), checkAddresses(s.Wire, s.Admin, s.Gossip))
}

func checkAddresses(wire, admin, gossip string) error {
	return cmp.Or(checkText("wire address", wire, MaxAddress), checkText("admin address", admin, MaxAddress),
		checkText("gossip address", gossip, MaxAddress))
}

func (s *SetNodeAddr) apply(m *Machine, _ moment) (func(*coder), error) {
	known, err := m.node(s.ID)
	if err != nil {
		return nil, err
	}
	next := *known
	next.Wire, next.Admin, next.Gossip = s.Wire, s.Admin, s.Gossip
	m.putNode(&next)
	return nodeResult(&next), nil
}

// Result is the node as it is now.
func (s *SetNodeAddr) Result(result []byte) (*Node, error) { return decodeNode(result) }

// ForgetNode records an operator's decision that a node will not return. It makes the node
// dead, so that its members are replaced. The node is removed when it has no member left, or at
// once with Force. A recovered catalog then does not wait for it any more, see Machine.Told.
// Repeating the command changes nothing.
//
// With IfSince, it is the fleet's own decision about a node without members that has been gone for long. Nothing changes if the
// node has members, or another state than at that time.
//
// Errors: group.ErrInvalidArgument, ErrNoNode and ErrStateMoved.
type ForgetNode struct {
	ID      ident.NodeID
	Force   bool
	IfSince int64 // Node.Since; 0: always
}

func (f *ForgetNode) fields(c *coder) {
	id(c, &f.ID)
	c.bool(&f.Force)
	c.int64(&f.IfSince)
}

func (f *ForgetNode) check() error { return checkID("node", f.ID) }

func (f *ForgetNode) apply(m *Machine, at moment) (func(*coder), error) {
	known, err := m.node(f.ID)
	if err != nil {
		return nil, err
	}
	if f.IfSince != 0 && (f.IfSince != known.Since || m.hosted[f.ID] > 0) {
		return nil, refuse(ErrStateMoved, "node %s is %s since then, or has members: look again", f.ID, known.State)
	}
	next := *known
	if next.State != placement.Dead {
		next.State, next.Since = placement.Dead, at.time
	}
	next.Member, next.Forgotten, next.Reason = 0, true, "forgotten by an operator"
	m.putNode(&next)
	if f.Force {
		m.noteTold(f.ID)
	}
	if f.Force || m.hosted[f.ID] == 0 {
		m.dropNode(f.ID)
	}
	return nodeResult(&next), nil
}

// dropNode removes a node that was forgotten.
func (m *Machine) dropNode(id ident.NodeID) {
	delete(m.nodes, id)
	atomics.Store(&m.head, nil)
	atomics.Store(m.names, nil)
	m.buildsChanged()
	m.ring.node(id)
	m.dropLost()
}

// Result is the node as the command left it, even if the command removed it.
func (f *ForgetNode) Result(result []byte) (*Node, error) { return decodeNode(result) }
