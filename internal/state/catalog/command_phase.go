package catalog

import (
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Phase says whether a group serves, or what happens to it instead.
type Phase uint8

const (
	Serving    Phase = iota
	Removing         // the group is being removed, with its state
	Archiving        // the group is being removed, and its state is kept
	Recovering       // the group is being replaced by a new one with the state of one member
	Loading          // the group gets its first state, and does not have its name yet
	Archived         // the group was removed; its members keep its state, and its name is free
)

// named reports whether a group in this phase has its name.
func (p Phase) named() bool { return p < Loading }

// SetPhase records that a group is about to be removed or recovered, before the group is sealed or a member is fenced.
// With Serving it cancels that, or lets a group serve that has its first state. All later steps carry the resulting PhaseEpoch. Once
// the phase has changed again, a late command is refused, and the members may serve again.
//
// Starting the same removal again changes nothing. If IfID is not 0, it must be the ID of the group with this name. If
// IfPhaseEpoch is not 0, it must be the group's PhaseEpoch; and if To is the group's phase then, the command only says that
// somebody still works on it, which sets PhaseSince. Errors: group.ErrInvalidArgument, group.ErrNoGroup, ErrPhaseMoved and
// ErrGroupExists.
type SetPhase struct {
	Name         string
	IfID         ident.GroupID
	IfPhaseEpoch uint64
	To           Phase
}

func (s *SetPhase) fields(c *coder) {
	c.string(&s.Name, MaxName)
	id(c, &s.IfID)
	c.uint(&s.IfPhaseEpoch)
	enum(c, &s.To)
}

func (s *SetPhase) check() error {
	if s.To > Loading {
		return refuse(group.ErrInvalidArgument, "phase is %d: 0 to %d can be set", s.To, Loading)
	}
	return checkName("name", s.Name)
}

func (s *SetPhase) apply(m *Machine, at moment) (func(*coder), error) {
	g, err := m.groupInPhase(s.Name, s.IfID, s.IfPhaseEpoch)
	if err != nil {
		return nil, err
	}
	next := g.copy()
	switch {
	case s.To == g.Phase && s.IfPhaseEpoch != 0:
		next.PhaseSince = at.time
	case g.Phase == Archived, s.To == Loading, g.Phase == Loading && s.To != Serving:
		return nil, refuse(ErrPhaseMoved, "group %q, %s, is archived or does not serve yet: look at the group again", g.Name, g.ID)
	case g.Phase == Loading:
		if err := m.replace(next, at); err != nil {
			return nil, err
		}
		next.changePhase(Serving, at)
	case s.To != g.Phase || s.To == Recovering:
		next.changePhase(s.To, at)
	default:
		return groupResult(g), nil
	}
	m.putGroup(next)
	return groupResult(next), nil
}

func (g *Group) changePhase(to Phase, at moment) {
	g.Phase, g.PhaseSince = to, at.time
	g.PhaseEpoch++
}

// ClosedBy returns the PhaseEpoch with which an archive was closed: the last one before it became an archive.
func (g *Group) ClosedBy() uint64 { return g.PhaseEpoch - 1 }

// replace removes the group whose place a loaded group takes. Its state must not have changed since it was read. While it is recovered, an
// operator can change how many members it should have, and where. The new group has what was decided last.
func (m *Machine) replace(g *Group, at moment) error {
	if err := m.nameFree(g.Name, g.Replaces); err != nil || g.Replaces == 0 {
		return err
	}
	old, ok := m.groupWithID(g.Replaces)
	if !ok || old.PhaseEpoch != g.ReplacesEpoch {
		return refuse(ErrPhaseMoved, "the state of group %q came from %s, which was removed or serves again: look at the group again", g.Name, g.Replaces)
	}
	if old.Phase == Recovering && !old.Lingers() {
		g.Replicas, g.Labels = old.Replicas, old.Labels
	}
	m.noteLoss(old, at)
	m.dropGroup(old)
	return nil
}

// groupInPhase is groupIf for a command that must not be carried out once the phase has changed.
func (m *Machine) groupInPhase(name string, expected ident.GroupID, epoch uint64) (*Group, error) {
	g, err := m.groupIf(name, expected)
	if err == nil && epoch != 0 && g.PhaseEpoch != epoch {
		return nil, refuse(ErrPhaseMoved, "the removal or recovery of group %q was canceled, or another one has begun: look at the group again", name)
	}
	return g, err
}

// Result is the group as it is now, without Config.
func (s *SetPhase) Result(result []byte) (*Group, error) { return decodeGroup(result) }
