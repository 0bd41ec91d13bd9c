package catalog

import (
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Lingers reports whether the group has ended, and only keeps what it owes to others. It has its name for them, and for nobody else.
func (r *Rare) Lingers() bool { return r.Life%2 == 1 }

// SetLife raises the life of a group, see [Rare.Life]. A lower one changes nothing. Propose it only when all nodes know version 4 of the rules.
//
// With MaxOfType, it lets a group that lingers begin anew, like AddGroup does for one that is created on first use. With Replace, it also begins phase
// Recovering, in which a new group takes the place of one that lingers.
//
// Errors: group.ErrInvalidArgument and group.ErrNoGroup. With MaxOfType or Replace also ErrPhaseMoved, group.ErrTooManyGroups and ErrArchived.
type SetLife struct {
	Group     ident.GroupID
	Life      uint64
	MaxOfType int
	Replace   bool
}

func (s *SetLife) fields(c *coder) {
	id(c, &s.Group)
	c.uint(&s.Life)
	c.int(&s.MaxOfType)
	c.bool(&s.Replace)
}

func (s *SetLife) check() error {
	if s.Replace && s.Life%2 == 0 {
		return refuse(group.ErrInvalidArgument, "group %s cannot be replaced in life %d, in which it has not ended", s.Group, s.Life)
	}
	return checkID("group", s.Group)
}

func (s *SetLife) apply(m *Machine, at moment) (func(*coder), error) {
	g, ok := m.groupWithID(s.Group)
	switch {
	case !ok:
		return nil, refuse(group.ErrNoGroup, "group %s is not in the catalog: it was removed", s.Group)
	case (s.Replace || s.MaxOfType > 0) && g.Phase != Serving, s.Replace && s.Life < g.Life:
		return nil, refuse(ErrPhaseMoved, "another call has added group %q meanwhile, or removes it: look at the group again", g.Name)
	case s.Life <= g.Life && !s.Replace:
		return groupResult(g), nil
	}
	if s.MaxOfType > 0 && g.Lingers() {
		if err := m.nameOpen(g.Name); err != nil {
			return nil, err
		}
		if err := m.roomInType(1, g.Type, s.MaxOfType); err != nil {
			return nil, err
		}
	}
	next := g.copy()
	next.OnlyRejections = false
	if next.Life = s.Life; s.Replace {
		next.changePhase(Recovering, at)
	}
	m.hasLives = true
	m.putGroup(next)
	return groupResult(next), nil
}

// Result is the group as it is now, without Config.
func (s *SetLife) Result(result []byte) (*Group, error) { return decodeGroup(result) }

// LingerForRejections is SetLife for a group that keeps only rejections, see [Rare.OnlyRejections]. It needs
// feature.ForgottenRejections.
//
// Errors: group.ErrInvalidArgument and group.ErrNoGroup.
type LingerForRejections struct {
	Group ident.GroupID
	Life  uint64
}

func (l *LingerForRejections) fields(c *coder) {
	id(c, &l.Group)
	c.uint(&l.Life)
}

func (l *LingerForRejections) check() error {
	if l.Life%2 == 0 {
		return refuse(group.ErrInvalidArgument, "group %s does not linger in life %d", l.Group, l.Life)
	}
	return checkID("group", l.Group)
}

func (l *LingerForRejections) apply(m *Machine, _ moment) (func(*coder), error) {
	g, ok := m.groupWithID(l.Group)
	if !ok {
		return nil, refuse(group.ErrNoGroup, "group %s is not in the catalog: it was removed", l.Group)
	}
	if l.Life >= g.Life {
		next := g.copy()
		next.Life, next.OnlyRejections = l.Life, true
		m.hasLives, m.inRows, m.hasRejections = true, true, true
		m.putGroup(next)
	}
	return nothing, nil
}

// NumLingering returns how many groups of a type linger, or how many of all types for "".
func (m *Machine) NumLingering(typeName string) (n int) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if typeName != "" {
		return m.lingering[typeName]
	}
	for _, of := range m.lingering {
		n += of
	}
	return n
}

// withLife marks a phase that a life follows. So the record of a group that has never lingered has the bytes that it had in release 3.
// withHome does the same for a home, which release 5 does not have. withRejections is Rare.OnlyRejections.
const withLife, withHome, withRejections = 1 << 6, 1 << 5, 1 << 4

func markedPhase(c *coder, r *Rare, home *string) {
	marked := r.Phase
	if r.Life != 0 {
		marked |= withLife
	}
	if *home != "" {
		marked |= withHome
	}
	if r.OnlyRejections {
		marked |= withRejections
	}
	if enum(c, &marked); marked&withLife != 0 {
		c.uint(&r.Life)
	}
	if marked&withHome != 0 {
		c.string(home, MaxName)
	}
	if c.dec != nil {
		r.Phase, r.OnlyRejections = marked&^(withLife|withHome|withRejections), marked&withRejections != 0
	}
}
