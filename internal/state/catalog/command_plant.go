package catalog

import (
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// plantingEpoch is the PhaseEpoch with which LoadGroups adds a group. AddGroup begins with 1.
const plantingEpoch = 2

// AwaitsPlanting reports whether the nodes of a group wait for the request that brings its first state. They start no
// empty members meanwhile.
func (g *Group) AwaitsPlanting() bool { return g.Phase == Loading && g.PhaseEpoch == plantingEpoch }

// LoadGroups adds the groups of a restore in phase Loading, see [Group.AwaitsPlanting]. It skips each group that
// AddGroup would refuse, and each one whose name another group is being loaded for.
//
// But it removes a group of the name that nobody has used, or that an earlier attempt to restore the same state has
// left. So of two planted groups with one name, the earlier one never gets it after the later one was added. ClaimName
// relies on that.
//
// The command needs feature.BulkRestores. Errors: group.ErrInvalidArgument.
type LoadGroups struct {
	Groups []AddGroup // 1 to MaxChanges, with Load and Recovered, and without Replaces
}

func (l *LoadGroups) fields(c *coder) {
	list(c, &l.Groups, MaxChanges, func(c *coder, one *AddGroup) {
		one.fields(c)
		c.string(&one.Home, MaxName)
	})
}

func (l *LoadGroups) check() error {
	if n := len(l.Groups); n < 1 || n > MaxChanges {
		return refuse(group.ErrInvalidArgument, "%d groups are named: give 1 to %d", n, MaxChanges)
	}
	for i := range l.Groups {
		one := &l.Groups[i]
		if !one.Load || one.Recovered == "" || one.Replaces != 0 {
			return refuse(group.ErrInvalidArgument, "group %q does not come from a backup: add it by itself", one.Name)
		}
		if err := one.check(); err != nil {
			return err
		}
	}
	return nil
}

func (l *LoadGroups) apply(m *Machine, at moment) (func(*coder), error) {
	loaded := LoadedGroups{Created: at.time, IDs: make([]ident.GroupID, len(l.Groups))}
	for i := range l.Groups {
		one := &l.Groups[i]
		if other := m.loadingAs(one.Name); other != nil {
			if !other.AwaitsPlanting() || other.Recovered != one.Recovered {
				continue
			}
			m.dropGroup(other)
		}
		spec, unused := m.unusedNamed(one.Name)
		m.dropUnused(one.Name)
		if g, err := one.add(m, at, plantingEpoch); err == nil {
			loaded.IDs[i] = g.ID
		} else if unused {
			m.putUnused(one.Name, spec)
		}
	}
	return loaded.fields, nil
}

// loadingAs returns a group that is being loaded for a name, or nil.
func (m *Machine) loadingAs(name string) (found *Group) {
	m.unsettled.AscendFrom(&Group{Name: name}, func(g *Group) bool {
		if g.Name == name && g.Phase == Loading {
			found = g
		}
		return g.Name == name && found == nil
	})
	return found
}

// LoadedGroups is the result of LoadGroups.
type LoadedGroups struct {
	Created int64           // as in all of their records
	IDs     []ident.GroupID // in the order of the command; 0 for a group that was skipped
}

func (r *LoadedGroups) fields(c *coder) {
	c.version(resultVersion)
	c.int64(&r.Created)
	list(c, &r.IDs, MaxChanges, id)
}

// Result decodes the result.
func (l *LoadGroups) Result(result []byte) (r LoadedGroups, err error) {
	err = decodeResult(result, r.fields)
	return r, err
}

// ServeGroups finishes what LoadGroups has begun. The groups in Serve get their names, and those in Drop are removed.
// So is a group whose name was taken meanwhile. It skips all groups that no longer await planting.
//
// The command needs feature.BulkRestores. Errors: group.ErrInvalidArgument.
type ServeGroups struct {
	Serve, Drop []ident.GroupID // at most MaxChanges of each
}

func (s *ServeGroups) fields(c *coder) {
	list(c, &s.Serve, MaxChanges, id)
	list(c, &s.Drop, MaxChanges, id)
}

func (s *ServeGroups) check() error {
	if n := max(len(s.Serve), len(s.Drop)); n > MaxChanges {
		return refuse(group.ErrInvalidArgument, "%d groups are named: give at most %d", n, MaxChanges)
	}
	return nil
}

func (s *ServeGroups) apply(m *Machine, at moment) (func(*coder), error) {
	for _, id := range s.Drop {
		if g, ok := m.groupWithID(id); ok && g.AwaitsPlanting() {
			m.dropGroup(g)
		}
	}
	var served begunGroups
	for _, id := range s.Serve {
		g, ok := m.groupWithID(id)
		if !ok || !g.AwaitsPlanting() {
			continue
		}
		if m.nameFree(g.Name, 0) != nil {
			m.dropGroup(g)
			continue
		}
		next := g.copy()
		next.changePhase(Serving, at)
		m.putGroup(next)
		served = append(served, id)
	}
	return served.fields, nil
}

// Result returns the groups that this command has let serve.
func (s *ServeGroups) Result(result []byte) ([]ident.GroupID, error) {
	var r begunGroups
	err := decodeResult(result, r.fields)
	return r, err
}
