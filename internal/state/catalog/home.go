package catalog

import (
	"cmp"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Propose a command with a home only when all nodes know feature.Homes.

// SetHomes changes the homes of groups, see [Spec.Home]. It skips a group that is gone, or whose home is not Was. It has no result, and is
// refused only with group.ErrInvalidArgument.
type SetHomes struct{ Homes []Home }

// Home is the new home of one group. An empty Zone removes it.
type Home struct {
	Group     ident.GroupID
	Was, Zone string
}

func (s *SetHomes) fields(c *coder) {
	list(c, &s.Homes, MaxChanges, func(c *coder, h *Home) {
		id(c, &h.Group)
		c.string(&h.Was, MaxName)
		c.string(&h.Zone, MaxName)
	})
}

func (s *SetHomes) check() error {
	if len(s.Homes) > MaxChanges {
		return refuse(group.ErrInvalidArgument, "homes are %d: give at most %d at once", len(s.Homes), MaxChanges)
	}
	for _, h := range s.Homes {
		if err := cmp.Or(checkID("group", h.Group), checkHome(h.Was), checkHome(h.Zone)); err != nil {
			return err
		}
	}
	return nil
}

func checkHome(zone string) error { return checkText("home", zone, MaxName) }

func (s *SetHomes) apply(m *Machine, _ moment) (func(*coder), error) {
	for _, h := range s.Homes {
		if g, ok := m.groupWithID(h.Group); ok && g.Home == h.Was && g.Home != h.Zone {
			next := g.copy()
			next.Home = h.Zone
			m.putGroup(next)
		}
	}
	return nothing, nil
}

// HasHomes reports whether any group has ever had a home.
func (m *Machine) HasHomes() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.hasHomes
}

// at returns the Spec of a group that has a home, or none.
func (s *Spec) at(home string) *Spec {
	if home == s.Home {
		return s
	}
	next := *s
	next.Home = home
	return &next
}

// addAtHome and beginAtHome are the formats of AddGroup and BeginGroups with homes. Without homes, those keep the bytes that release 5 reads.
type (
	addAtHome   struct{ AddGroup }
	beginAtHome struct{ BeginGroups }
)

func (a *addAtHome) fields(c *coder) {
	a.AddGroup.fields(c)
	c.string(&a.Home, MaxName)
}

func (b *beginAtHome) fields(c *coder) {
	b.BeginGroups.fields(c)
	for i := range b.Groups {
		c.string(&b.Groups[i].Home, MaxName)
	}
}

// withHomes returns a command in the format that has room for its homes.
func withHomes(command Command) Command {
	switch c := command.(type) {
	case *AddGroup:
		if c.Home != "" {
			return &addAtHome{*c}
		}
	case *BeginGroups:
		for i := range c.Groups {
			if c.Groups[i].Home != "" {
				return &beginAtHome{*c}
			}
		}
	}
	return command
}
