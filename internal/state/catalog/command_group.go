package catalog

import (
	"cmp"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// AddGroup adds a group whose first voters are on the given nodes.
//
// With Load, the group begins in phase Loading, and gets its first state there. It has its name only when SetPhase lets it serve.
// Then it takes the place of the group Replaces, if that is not 0, see [Group.Replaces]. Recovered is kept in the group.
//
// MaxOfType is set for a group that is created on first use. The fleet may have at most that many
// groups of the type, including ended ones that were not dropped. And there must be no archive of
// the name: an operator may be about to restore it.
//
// Errors: group.ErrInvalidArgument, group.ErrTooManyGroups, ErrArchived, ErrLimit, ErrGroupExists and ErrNoNode.
type AddGroup struct {
	Name, Type    string
	Replicas      int
	Labels        Labels
	Config        []byte
	Load          bool
	Replaces      ident.GroupID
	ReplacesEpoch uint64
	Recovered     string
	Members       []ident.NodeID
	Preferred     ident.NodeID
	MaxOfType     int
	Home          string // see Spec.Home
}

func (a *AddGroup) fields(c *coder) {
	c.string(&a.Name, MaxName)
	c.string(&a.Type, MaxName)
	c.int(&a.Replicas)
	a.Labels.fields(c)
	c.bytes(&a.Config, MaxConfig)
	c.bool(&a.Load)
	id(c, &a.Replaces)
	c.uint(&a.ReplacesEpoch)
	c.string(&a.Recovered, MaxReason)
	list(c, &a.Members, MaxReplicas, id[ident.NodeID])
	id(c, &a.Preferred)
	c.int(&a.MaxOfType)
}

func (a *AddGroup) check() error {
	if a.Replaces != 0 && !a.Load {
		return refuse(group.ErrInvalidArgument, "group %q replaces another one without its state: load it", a.Name)
	}
	return cmp.Or(checkName("name", a.Name), checkName("type", a.Type), checkReplicas(a.Replicas), a.Labels.Check(), checkNodes(a.Members, a.Preferred),
		checkSize("config", a.Config, MaxConfig), checkText("recovered", a.Recovered, MaxReason), checkHome(a.Home))
}

func (a *AddGroup) apply(m *Machine, at moment) (func(*coder), error) {
	g, err := a.add(m, at, 1)
	if err != nil {
		return nil, err
	}
	return groupResult(g), nil
}

// add adds the group. With Load, it begins with the given PhaseEpoch.
func (a *AddGroup) add(m *Machine, at moment, phaseEpoch uint64) (*Group, error) {
	if err := m.nameFree(a.Name, a.Replaces); err != nil {
		return nil, err
	}
	if err := m.mayCreate([]string{a.Name}, a.Type, a.MaxOfType, at); err != nil {
		return nil, err
	}
	if err := m.reserved(a.Name, a.Type); err != nil && a.Recovered == "" {
		return nil, err
	}
	if err := m.heldByRewind(a.Name, a.Type, at); err != nil && !a.Load { // a rewind may be waiting for a recovery
		return nil, err
	}
	if err := m.nodesKnown(a.Members); err != nil {
		return nil, err
	}
	g := &Group{
		Name: a.Name, Spec: &Spec{Type: a.Type, Replicas: a.Replicas, Labels: a.Labels, Config: string(a.Config), FirstConfig: string(a.Config), Home: a.Home},
		Membership: &Membership{Preferred: a.Preferred, Progress: new(Progress)}, Rare: &Rare{Recovered: a.Recovered},
	}
	if a.Load {
		g.Loaded, g.Phase, g.PhaseEpoch, g.PhaseSince = true, Loading, phaseEpoch, at.time
		g.Replaces, g.ReplacesEpoch = a.Replaces, a.ReplacesEpoch
	}
	m.beginGroup(g, a.Members, at)
	return g, nil
}

// mayCreate refuses new groups if they were too many. maxOfType is AddGroup.MaxOfType.
func (m *Machine) mayCreate(names []string, typeName string, maxOfType int, at moment) error {
	for _, name := range names {
		if err := m.nameOpen(name); err != nil && maxOfType > 0 {
			return err
		}
	}
	err := m.roomFor(len(names), typeName, maxOfType)
	if errors.Is(err, group.ErrTooManyGroups) && feature.ReusedNames.In(feature.Version(at.rules)) &&
		m.roomInType(len(names), typeName, maxOfType+m.excusedEnded(names, typeName)) == nil {
		return nil
	}
	return err
}

// nameOpen refuses a name that has an archive.
func (m *Machine) nameOpen(name string) error {
	if _, kept := m.archives[name]; kept {
		return ArchivedError(name)
	}
	return nil
}

// ArchivedError returns the ErrArchived for a name.
func ArchivedError(name string) error {
	return refuse(ErrArchived, "the state of group %q is archived: restore the group, or drop the archive", name)
}

// roomFor refuses new groups if the fleet would have more than MaxGroups, or more than maxOfType of their type. 0 is no limit.
func (m *Machine) roomFor(added int, typeName string, maxOfType int) error {
	if n := m.total(); n+added > m.capacity() {
		return refuse(ErrLimit, "the fleet has %d groups, and can have %d: remove some first", n, m.capacity())
	}
	return m.roomInType(added, typeName, maxOfType)
}

// Capacity returns how many groups the fleet can have. That is MaxGroups, unless nodes of release 6 may take part.
func (m *Machine) Capacity() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.capacity()
}

func (m *Machine) capacity() int {
	if m.inRows {
		return MaxGroups
	}
	return maxGroupsOfRelease6
}

// NumCounted returns how many groups count toward the limit of a type, or toward MaxGroups if typeName is empty.
func (m *Machine) NumCounted(typeName string) int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if typeName == "" {
		return m.total()
	}
	return m.ofType[typeName] - m.lingering[typeName]
}

// roomInType is the part of roomFor for the type. Groups that linger do not count.
func (m *Machine) roomInType(added int, typeName string, maxOfType int) error {
	if n := m.ofType[typeName] - m.lingering[typeName]; added > 0 && maxOfType > 0 && n+added > maxOfType {
		return refuse(group.ErrTooManyGroups, "the fleet has %d groups of type %q, and OnDemand.MaxGroups allows %d: raise it, or remove some", n, typeName, maxOfType)
	}
	return nil
}

// nameFree refuses a name that a group has, unless that group is replaced.
func (m *Machine) nameFree(name string, replaced ident.GroupID) error {
	if other, taken := m.groupNamed(name); taken && other.ID != replaced {
		return refuse(ErrGroupExists, "group %q is %s: remove it first or choose another name", name, other.ID)
	}
	if m.unused.Has(name) {
		return refuse(ErrGroupExists, "group %q was added already, and nobody has used it: use it, or remove it first", name)
	}
	return nil
}

// nodesKnown refuses nodes that are not registered.
func (m *Machine) nodesKnown(nodes []ident.NodeID) error {
	for _, node := range nodes {
		if _, err := m.node(node); err != nil {
			return err
		}
	}
	return nil
}

// beginGroup gives a new group its identifier and its first members, and publishes it. The first of the MemberIDs goes to the preferred leader,
// since that member leads at first, see engine.Spec.
func (m *Machine) beginGroup(g *Group, members []ident.NodeID, at moment) {
	g.ID = ident.GroupID(m.nextGroup)
	m.nextGroup++
	g.Created, g.Since = at.time, at.time
	g.NextMember, g.Epoch = 1, 1
	if slices.Contains(members, g.Preferred) {
		g.NextMember++
	}
	nodes := slices.Clone(members)
	slices.Sort(nodes)
	g.Target = make([]Member, 0, len(nodes))
	for _, node := range nodes {
		if node == g.Preferred {
			g.Target = append(g.Target, Member{ID: 1, Node: node})
			continue
		}
		g.Target = append(g.Target, Member{ID: ident.MemberID(g.NextMember), Node: node})
		g.NextMember++
	}
	// A group's log begins after its first configuration, which has index 1.
	g.ConfiguredIndex, g.Settled, g.SettledNext = 1, g.Epoch, g.NextMember
	m.putGroup(g)
}

// Result is the new group, without Config.
func (a *AddGroup) Result(result []byte) (*Group, error) { return decodeGroup(result) }

// RemoveGroup removes a group. A node that has a member of a group that is not in the
// catalog deletes that member. If IfID is not 0, it must be the ID of the group with this name.
// If IfPhaseEpoch is not 0, it must be the group's PhaseEpoch; so a removal that was canceled
// is refused.
//
// With Keep, the group becomes the archive with its name, and replaces an older one. Its members stay, and must be sealed.
//
// With Unused, it removes only a group that nobody has used yet. If there is none of the name, the error is ErrPhaseMoved.
//
// Errors: group.ErrInvalidArgument, group.ErrNoGroup, ErrPhaseMoved and ErrLimit.
type RemoveGroup struct {
	Name         string
	IfID         ident.GroupID
	IfPhaseEpoch uint64
	Keep         bool
	Unused       bool
}

func (r *RemoveGroup) fields(c *coder) {
	c.string(&r.Name, MaxName)
	id(c, &r.IfID)
	c.uint(&r.IfPhaseEpoch)
	c.bool(&r.Keep)
	c.bool(&r.Unused)
}

func (r *RemoveGroup) check() error { return checkName("name", r.Name) }

func (r *RemoveGroup) apply(m *Machine, at moment) (func(*coder), error) {
	if r.Unused {
		spec, ok := m.unusedNamed(r.Name)
		if !ok {
			return nil, refuse(ErrPhaseMoved, "somebody uses group %q by now, or has removed it: look again", r.Name)
		}
		m.dropUnused(r.Name)
		return groupResult(unusedRecord(r.Name, spec)), nil
	}
	g, err := m.groupInPhase(r.Name, r.IfID, r.IfPhaseEpoch)
	if err != nil {
		return nil, err
	}
	if !r.Keep {
		m.noteLoss(g, at)
		m.dropGroup(g)
		return groupResult(g), nil
	}
	if older, known := m.archives[g.Name]; known {
		m.dropGroup(older)
	} else if len(m.archives) >= MaxArchives {
		return nil, refuse(ErrLimit, "%d groups are archived: drop some first", len(m.archives))
	}
	m.noteLoss(g, at)
	kept := g.copy()
	kept.changePhase(Archived, at)
	m.putGroup(kept)
	return groupResult(kept), nil
}

// Result is the group as it was, or the archive, without Config.
func (r *RemoveGroup) Result(result []byte) (*Group, error) { return decodeGroup(result) }

// UpdateGroup changes the configuration of a group. If IfID is not 0, it must be the ID of the group with this name.
//
// Errors: group.ErrInvalidArgument and group.ErrNoGroup.
type UpdateGroup struct {
	Name   string
	Config []byte
	IfID   ident.GroupID
}

func (u *UpdateGroup) fields(c *coder) {
	c.string(&u.Name, MaxName)
	c.bytes(&u.Config, MaxConfig)
	id(c, &u.IfID)
}

func (u *UpdateGroup) check() error {
	return cmp.Or(checkName("name", u.Name), checkSize("config", u.Config, MaxConfig))
}

func (u *UpdateGroup) apply(m *Machine, _ moment) (func(*coder), error) {
	g, err := m.groupIf(u.Name, u.IfID)
	if err != nil {
		return nil, err
	}
	next := g.copy()
	next.Config = string(u.Config)
	m.putGroup(next)
	return groupResult(next), nil
}

// Result is the group as it is now, without Config.
func (u *UpdateGroup) Result(result []byte) (*Group, error) { return decodeGroup(result) }
