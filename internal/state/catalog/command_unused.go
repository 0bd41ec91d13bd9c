package catalog

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// AddGroups adds groups that have no members until somebody uses them, see BeginGroups. A name that has a group of this type already
// keeps it. Result returns how many groups are new, and the names that belong to groups of other types.
//
// The fleet may have at most MaxOfType groups of the type then, if that is not 0.
//
// Errors: group.ErrInvalidArgument, group.ErrTooManyGroups and ErrLimit.
type AddGroups struct {
	Names     []string // 1 to MaxAdded
	Type      string
	Replicas  int
	Labels    Labels
	Config    []byte
	MaxOfType int
}

func (a *AddGroups) fields(c *coder) {
	addedNames(c, &a.Names)
	c.string(&a.Type, MaxName)
	c.int(&a.Replicas)
	a.Labels.fields(c)
	c.bytes(&a.Config, MaxConfig)
	c.int(&a.MaxOfType)
}

func addedNames(c *coder, v *[]string) {
	list(c, v, MaxAdded, func(c *coder, name *string) { c.string(name, MaxName) })
}

func (a *AddGroups) check() error {
	return cmp.Or(checkNames(a.Names, MaxAdded), checkName("type", a.Type), checkReplicas(a.Replicas), a.Labels.Check(), checkSize("config", a.Config, MaxConfig))
}

func (a *AddGroups) apply(m *Machine, _ moment) (func(*coder), error) {
	var r addedGroups
	var fresh []string
	for _, name := range a.Names {
		typeName := ""
		if g, ok := m.groupNamed(name); ok {
			typeName = g.Type
		} else if spec, ok := m.unusedNamed(name); ok {
			typeName = spec.Type
		}
		switch typeName {
		case "":
			fresh = append(fresh, name)
		case a.Type:
		default:
			r.others = append(r.others, name)
		}
	}
	slices.Sort(fresh)
	fresh = slices.Compact(fresh)
	if err := m.roomFor(len(fresh), a.Type, a.MaxOfType); err != nil {
		return nil, err
	}
	r.added = len(fresh)
	spec := m.shared.spec(&Spec{Type: a.Type, Replicas: a.Replicas, Labels: a.Labels, Config: string(a.Config), FirstConfig: string(a.Config)})
	m.unused.AddNames(fresh, common{spec: spec})
	m.countUnused(a.Type, len(fresh))
	for _, name := range fresh {
		m.journalName(name)
	}
	return r.fields, nil
}

type addedGroups struct {
	added  int
	others []string
}

func (r *addedGroups) fields(c *coder) {
	c.version(resultVersion)
	c.int(&r.added)
	addedNames(c, &r.others)
}

// Result returns how many groups are new, and the names that groups of other types have.
func (a *AddGroups) Result(result []byte) (added int, others []string, err error) {
	var r addedGroups
	err = decodeResult(result, r.fields)
	return r.added, r.others, err
}

// BeginGroups gives groups that nobody has used yet a GroupID and their first members. It skips names without such a group: another
// node may have begun it, or an operator removed it. Result returns the groups that this command has begun.
//
// With Type, it adds the groups that do not exist, for commands that create their groups. It is then refused as a whole if AddGroup would
// refuse one of them.
//
// Errors: group.ErrInvalidArgument and ErrNoNode; with Type also group.ErrTooManyGroups, ErrArchived and ErrLimit.
type BeginGroups struct {
	Groups []Begin // 1 to MaxChanges

	Type      string
	Replicas  int
	Labels    Labels
	Config    []byte
	MaxOfType int
}

// Begin says where a group begins.
type Begin struct {
	Name      string
	Members   []ident.NodeID
	Preferred ident.NodeID
	Home      string // see Spec.Home
}

func (b *BeginGroups) fields(c *coder) {
	list(c, &b.Groups, MaxChanges, func(c *coder, one *Begin) {
		c.string(&one.Name, MaxName)
		list(c, &one.Members, MaxReplicas, id[ident.NodeID])
		id(c, &one.Preferred)
	})
	if c.string(&b.Type, MaxName); b.Type != "" {
		c.int(&b.Replicas)
		b.Labels.fields(c)
		c.bytes(&b.Config, MaxConfig)
		c.int(&b.MaxOfType)
	}
}

func (b *BeginGroups) check() error {
	if n := len(b.Groups); n < 1 || n > MaxChanges {
		return refuse(group.ErrInvalidArgument, "%d groups are named: give 1 to %d", n, MaxChanges)
	}
	for _, one := range b.Groups {
		if err := cmp.Or(checkName("name", one.Name), checkNodes(one.Members, one.Preferred), checkHome(one.Home)); err != nil {
			return err
		}
	}
	if b.Type == "" {
		return nil
	}
	return cmp.Or(checkName("type", b.Type), checkReplicas(b.Replicas), b.Labels.Check(), checkSize("config", b.Config, MaxConfig))
}

func (b *BeginGroups) apply(m *Machine, at moment) (func(*coder), error) {
	var fresh []string // to be added
	for _, one := range b.Groups {
		spec, unused := m.unusedNamed(one.Name)
		if err := m.nodesKnown(one.Members); err != nil {
			return nil, err
		}
		for _, node := range one.Members {
			if unused && !m.nodes[node].Has(spec.Labels.Require) { // an operator has changed the labels meanwhile
				return nil, refuse(ErrNoNode, "node %s does not have %s, which group %q needs: choose other nodes", node, spec.Labels.Require, one.Name)
			}
		}
		if _, exists := m.groupNamed(one.Name); !exists && !unused && b.Type != "" {
			fresh = append(fresh, one.Name)
		} else if !unused {
			continue
		}
		typeName := b.Type
		if unused {
			typeName = spec.Type
		}
		if err := cmp.Or(m.reserved(one.Name, typeName), m.heldByRewind(one.Name, typeName, at)); err != nil {
			return nil, err
		}
	}
	if len(fresh) > 0 {
		if err := m.mayCreate(fresh, b.Type, b.MaxOfType, at); err != nil {
			return nil, err
		}
	}
	var begun begunGroups
	created := m.shared.spec(&Spec{Type: b.Type, Replicas: b.Replicas, Labels: b.Labels, Config: string(b.Config), FirstConfig: string(b.Config)})
	for _, one := range b.Groups {
		spec, unused := m.unusedNamed(one.Name)
		switch _, exists := m.groupNamed(one.Name); {
		case unused:
			m.dropUnused(one.Name)
		case exists || b.Type == "":
			continue
		default:
			spec = created
		}
		g := &Group{Name: one.Name, Spec: spec.at(one.Home), Membership: &Membership{Preferred: one.Preferred, Progress: new(Progress)}, Rare: usual}
		m.beginGroup(g, one.Members, at)
		begun = append(begun, g.ID)
	}
	return begun.fields, nil
}

type begunGroups []ident.GroupID

func (r *begunGroups) fields(c *coder) {
	c.version(resultVersion)
	list(c, (*[]ident.GroupID)(r), MaxChanges, id)
}

// Result returns the groups that the command has begun. Others were begun by another command.
func (b *BeginGroups) Result(result []byte) ([]ident.GroupID, error) {
	var r begunGroups
	err := decodeResult(result, r.fields)
	return r, err
}
