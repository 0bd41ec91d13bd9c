package indexes

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/pipe"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A group that begins with a state reserves its unique keys before it gets its name. Its pass later sends all other entries.

// declaredUnique returns the unique indexes that this build has for a type.
func (s *Service) declaredUnique(typeName string) []*globalindex.Declared {
	return slices.DeleteFunc(slices.Clone(globalindex.Of(s.definitionOf(typeName))), func(d *globalindex.Declared) bool { return !d.Unique })
}

// Load implements control.Indexes.
func (s *Service) Load(ctx context.Context, g *catalog.Group, rule control.KeyRule, state io.Reader, load func(io.Reader) error) error {
	var keys []*rsm.UniqueKeys
	var unread error
	declared := s.declaredUnique(g.Type)
	if len(declared) == 0 {
		if err := load(state); err != nil {
			return err
		}
	} else {
		reader := pipe.To(func(r io.Reader) { keys, unread = rsm.ReadUniqueKeys(r, g.Name, declared) })
		err := load(io.TeeReader(state, reader))
		if reader.Close(); err != nil {
			return err
		}
	}
	err := unread
	if err == nil {
		err = s.reserveFirst(ctx, g, rule, keys)
	}
	if err != nil && rule == control.ReserveIfPossible {
		s.Log.Warn("a group begins without reserving its unique keys, so lookups may miss them until it is indexed", "group", g.Name, "error", err)
		return nil
	}
	return err
}

// awaitLayouts waits until this node knows the unique indexes in which a new group must reserve its keys.
func (s *Service) awaitLayouts(ctx context.Context, g *catalog.Group, rule control.KeyRule, hasKeys bool) error {
	// A layout that is newer than the group waits for it, see keeper.build. So the records need only be as new as the group.
	if c := s.Catalog.View(); c == nil && hasKeys || c != nil && c.NextGroup() <= g.ID {
		if _, _, err := s.current(ctx); err != nil {
			return fmt.Errorf("read the fleet's global indexes: %w", err)
		}
	}
	if rule == control.ReserveIfPossible {
		return nil
	}
	return s.awaitRecords(ctx, g.Type)
}

func (s *Service) reserveFirst(ctx context.Context, g *catalog.Group, rule control.KeyRule, keys []*rsm.UniqueKeys) error {
	if err := s.awaitLayouts(ctx, g, rule, len(keys) > 0); err != nil {
		return err
	}
	all, err := s.shiftsOf(g.Name, g.Type, g.ID, keys, rule == control.RefuseDuplicates || rule == control.AllowDuplicates)
	for _, shifts := range all {
		whole, ctx := ctx, ctx
		if rule == control.ReserveIfPossible {
			limited, cancel := s.Exec.WithTimeout(ctx, claimTime+time.Duration(len(shifts.All))*time.Millisecond)
			defer cancel()
			ctx = limited
		}
		if err := s.Reserve(ctx, shifts); err != nil {
			return err
		}
		if rule == control.RefuseDuplicates {
			if err := s.refuseConflicts(ctx, g, shifts); err != nil {
				return err
			}
		} else if rule != control.ReserveAll && s.mayConflict(ctx, shifts) {
			s.Exec.Sleep(whole, followerLag)
		}
	}
	return err
}

// followerLag delays a group that brings back the key of another row. Until a member of the shard has applied the
// reservation, a lookup on its node takes its hint for the only entry, and returns that row instead of failing.
const followerLag = 500 * time.Millisecond

func (s *Service) mayConflict(ctx context.Context, of globalindex.Shifts) bool {
	found, err := s.Conflicts(ctx, of, nil)
	return len(found) > 0 || err != nil
}

// shiftsOf returns the keys of a first state in the fleet's unique indexes. Unless it is strict, it leaves out those that this build cannot compute.
func (s *Service) shiftsOf(name, typeName string, g ident.GroupID, keys []*rsm.UniqueKeys, strict bool) (all []globalindex.Shifts, err error) {
	for _, shape := range s.UniqueShapes()[typeName] {
		i := slices.IndexFunc(keys, func(k *rsm.UniqueKeys) bool { return k.Computes(shape) })
		if i < 0 {
			err = fmt.Errorf("the build of this node lacks the unique global index %q, or computes other keys: "+
				"finish the deploy, and try again: %w: %w", shape.Name, group.ErrStateMismatch, catalog.ErrRefused)
			continue
		}
		unfit, shifts := keys[i].Unreadable, globalindex.Shifts{Type: typeName, Shape: shape}
		for _, key := range slices.Sorted(maps.Keys(keys[i].Rows)) {
			e := globalindex.Entry{Place: globalindex.Place{Key: []byte(key), Object: name}, Reserved: g}
			if err := e.Place.Check(); err != nil {
				unfit = err
				continue
			}
			shifts.All = append(shifts.All,
				globalindex.Shift{Entry: e, Rows: keys[i].Rows[key], Replaces: true, Undecided: keys[i].Undecided[key]})
		}
		if unfit != nil && strict {
			return nil, fmt.Errorf("a row does not fit the unique global index %q: %w: %w", shape.Name, unfit, catalog.ErrRefused)
		}
		all = append(all, shifts)
	}
	return all, err
}

// refuseConflicts leaves out the other groups of the same restore. Its rehearsal has compared them, and knows which
// keys are moving.
func (s *Service) refuseConflicts(ctx context.Context, g *catalog.Group, of globalindex.Shifts) error {
	found, err := s.conflicts(ctx, of, census{held: func(string) bool { return false }, restored: g})
	if len(found) > 0 {
		return control.RefusalOfDuplicate(found[0].Err, slices.ContainsFunc(of.All, func(s globalindex.Shift) bool {
			return s.Rows > 1
		}))
	}
	return err
}
