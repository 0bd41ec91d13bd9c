package catalog

import (
	"cmp"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// ClaimName gives a name back to a group that was restored or recovered under a lost catalog.
//
// Such a group gets its name only after it has its first state, so a recovered catalog cannot tell whether it ever had
// the name. A replica can: the group is opened only afterward. The name's earlier group was then gone, and becomes
// NAME.ID.
//
// Nothing changes if a later group has the name, or if the group was confirmed, since this catalog may have opened it
// then. The command needs feature.NewestLives. Errors: group.ErrInvalidArgument.
type ClaimName struct {
	Group ident.GroupID
	Name  string
}

func (n *ClaimName) fields(c *coder) {
	id(c, &n.Group)
	c.string(&n.Name, MaxName)
}

func (n *ClaimName) check() error {
	return cmp.Or(checkID("group", n.Group), checkName("name", n.Name))
}

func (n *ClaimName) apply(m *Machine, at moment) (func(*coder), error) {
	g, known := m.groupWithID(n.Group)
	if !known || !g.MayLackState || g.Phase != Serving || m.unused.Has(n.Name) {
		return nothing, nil
	}
	if other, taken := m.groupNamed(n.Name); taken && other.ID >= g.ID {
		return nothing, nil
	} else if taken {
		m.giveUpName(other, at)
	}
	next := g.copy()
	next.Name = n.Name
	m.putGroup(next)
	m.outdateIndexes(g.Type, at)
	return nothing, nil
}

// giveUpName renames a group whose name belongs to a later one.
func (m *Machine) giveUpName(g *Group, at moment) {
	next := g.copy()
	next.Name = m.freeName(g.Name, g.ID)
	m.putGroup(next)
	m.outdateIndexes(g.Type, at)
}
