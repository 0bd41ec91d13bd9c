package catalog

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Ended is a group that has ended itself. Its name is free. Its members stay for a while, to answer repeated commands.
type Ended struct {
	ID         ident.GroupID
	Name, Type string
	Nodes      []ident.NodeID // that have a member
	Since      int64          // log time, in ns since 1970
	Effects    bool           // some are still pending, so the members must stay
}

func (e *Ended) fields(c *coder) {
	id(c, &e.ID)
	c.string(&e.Name, MaxName)
	c.string(&e.Type, MaxName)
	list(c, &e.Nodes, 2*MaxMembers, id[ident.NodeID])
	c.int64(&e.Since)
	c.bool(&e.Effects)
}

// compareEnded orders ended groups by time. Those with pending effects are the last.
func compareEnded(a, b *Ended) int {
	if a.Effects != b.Effects {
		if a.Effects {
			return 1
		}
		return -1
	}
	return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.ID, b.ID))
}

// EndGroup records that a group has ended itself, so that its name is free. If Effects says that effects are pending, the
// members stay until another EndGroup says that none is, or until the nodes of most of them are forgotten. Repeating it changes nothing.
//
// Errors: group.ErrInvalidArgument, group.ErrNoGroup, and ErrPhaseMoved while the group is being removed, since the removal
// may have to keep its state.
type EndGroup struct {
	Group   ident.GroupID
	Effects bool
}

func (e *EndGroup) check() error { return checkID("group", e.Group) }

func (e *EndGroup) fields(c *coder) {
	id(c, &e.Group)
	c.bool(&e.Effects)
}

func (e *EndGroup) apply(m *Machine, at moment) (func(*coder), error) {
	if ended := m.endedByID[e.Group]; ended != nil {
		if ended.Effects && !e.Effects {
			m.leaveEnded(ended)
			next := *ended
			next.Since, next.Effects = at.time, false
			m.enterEnded(&next)
			m.ring.ended(&next)
		}
		return nothing, nil
	}
	g, ok := m.groupWithID(e.Group)
	switch {
	case !ok:
		return nil, refuse(group.ErrNoGroup, "group %s is not in the catalog: it was removed", e.Group)
	case g.Phase != Serving && g.Phase != Recovering:
		return nil, refuse(ErrPhaseMoved, "group %q is being removed, or does not serve yet", g.Name)
	}
	m.dropGroup(g)
	if g.OnlyRejections && !e.Effects {
		return nothing, nil // its last call was minutes ago, and as an ended group it would count toward MaxGroups
	}
	m.enterEnded(&Ended{ID: g.ID, Name: g.Name, Type: g.Type, Nodes: g.hosts(), Since: at.time, Effects: e.Effects})
	return nothing, nil
}

func (m *Machine) enterEnded(e *Ended) {
	m.ended.ReplaceOrInsert(e)
	m.endedByID[e.ID] = e
	m.countEnded(e, 1)
}

func (m *Machine) leaveEnded(e *Ended) {
	m.ended.Delete(e)
	delete(m.endedByID, e.ID)
	m.noteGone(e.ID)
	m.countEnded(e, -1)
}

type typedName struct{ typeName, name string }

func (m *Machine) countEnded(e *Ended, by int) {
	add(m.ofType, e.Type, by)
	add(m.endedOfType, e.Type, by)
	add(m.endedNames, typedName{e.Type, e.Name}, by)
}

// maxExcusedEnded limits how far a type can exceed its MaxGroups with ended groups, which still have replicas.
const maxExcusedEnded = 1024

// excusedEnded returns how many ended groups do not count against the limit of a type when some names are created. They
// count against new names, but not against a name that is only used again. Otherwise a transaction function could be
// refused because of the empty objects that its own earlier attempt has created and discarded.
func (m *Machine) excusedEnded(names []string, typeName string) int {
	for _, name := range names {
		if m.endedNames[typedName{typeName, name}] == 0 {
			return 0
		}
	}
	return min(m.endedOfType[typeName], maxExcusedEnded)
}

// DropEnded drops the records of the groups that ended by the given log time and have no effects. Their nodes then delete the
// members.
type DropEnded struct {
	By int64
}

func (d *DropEnded) fields(c *coder) { c.int64(&d.By) }
func (d *DropEnded) check() error    { return nil }

func (d *DropEnded) apply(m *Machine, _ moment) (func(*coder), error) {
	for e, ok := m.ended.Min(); ok && !e.Effects && e.Since <= d.By; e, ok = m.ended.Min() {
		m.leaveEnded(e)
		m.ring.ended(e)
	}
	return nothing, nil
}

// dropLost drops the ended groups without a quorum. Their members are not replaced, so their effects can never succeed.
func (m *Machine) dropLost() {
	var lost []*Ended
	m.ended.Ascend(func(e *Ended) bool {
		left := 0
		for _, id := range e.Nodes {
			if m.nodes[id] != nil {
				left++
			}
		}
		if 2*left <= len(e.Nodes) {
			lost = append(lost, e)
		}
		return true
	})
	for _, e := range lost {
		m.leaveEnded(e)
		m.ring.ended(e)
	}
}

// Ended returns the group with an identifier if it has ended itself and was not dropped since.
func (m *Machine) Ended(id ident.GroupID) (*Ended, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e, ok := m.endedByID[id]
	return e, ok
}

// EndedAs lists the groups that had a name and have ended themselves.
func (m *Machine) EndedAs(name string) (all []*Ended) {
	m.mu.Lock()
	tree := m.ended.Clone()
	m.mu.Unlock()
	tree.Ascend(func(e *Ended) bool {
		if e.Name == name {
			all = append(all, e)
		}
		return true
	})
	return all
}

// EffectsOn lists the ended groups with pending effects that have a member on a node. Ended groups do not move, so the node must
// keep it.
func (m *Machine) EffectsOn(node ident.NodeID) (all []*Ended) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	m.ended.Descend(func(e *Ended) bool { // those with effects are the last
		if e.Effects && slices.Contains(e.Nodes, node) {
			all = append(all, e)
		}
		return e.Effects
	})
	return all
}

// FirstEnded returns when the first of the ended groups without effects ended, 0 if there is none.
func (m *Machine) FirstEnded() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if e, ok := m.ended.Min(); ok && !e.Effects {
		return e.Since
	}
	return 0
}
