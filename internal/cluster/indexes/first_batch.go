package indexes

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// ReserveBatch implements control.Indexes.
func (s *Service) ReserveBatch(
	ctx context.Context, groups []*catalog.Group, rule control.KeyRule, states [][]byte,
) (left map[string]bool) {
	byType := make(map[string]*firstBatch)
	for i, g := range groups {
		if byType[g.Type] == nil {
			byType[g.Type] = new(firstBatch)
		}
		b := byType[g.Type]
		b.groups, b.states = append(b.groups, g), append(b.states, states[i])
	}
	left = make(map[string]bool)
	for _, typeName := range slices.Sorted(maps.Keys(byType)) {
		if b := byType[typeName]; s.reserveBatch(ctx, b, rule, left) != nil { // Load reports the error, if it lasts
			for _, g := range b.groups {
				left[g.Name] = true
			}
		}
	}
	return left
}

// A firstBatch has groups of one type, in the order of their IDs, and their first states.
type firstBatch struct {
	groups []*catalog.Group
	states [][]byte
}

func (s *Service) reserveBatch(ctx context.Context, b *firstBatch, rule control.KeyRule, left map[string]bool) error {
	newest := b.groups[len(b.groups)-1]
	declared := s.declaredUnique(newest.Type)
	if err := s.awaitLayouts(ctx, newest, rule, len(declared) > 0); err != nil {
		return err
	}
	var all []globalindex.Shifts
	for i, g := range b.groups {
		own, err := s.shiftsIn(g, b.states[i], declared, rule)
		if err != nil {
			left[g.Name] = true
			continue
		}
		for _, shifts := range own {
			if at := slices.IndexFunc(all, func(o globalindex.Shifts) bool { return o.Shape == shifts.Shape }); at >= 0 {
				all[at].All = append(all[at].All, shifts.All...)
			} else {
				all = append(all, shifts)
			}
		}
	}
	for _, shifts := range all {
		if err := s.Reserve(ctx, shifts); err != nil {
			return err
		}
		if rule == control.ReserveAll {
			continue
		}
		found, err := s.conflicts(ctx, shifts, census{held: func(string) bool { return false }, restored: newest})
		if err != nil {
			return err
		}
		for _, conflict := range found {
			left[conflict.Object] = true
		}
	}
	return nil
}

// shiftsIn returns the keys of a first state, as shiftsOf does.
func (s *Service) shiftsIn(
	g *catalog.Group, state []byte, declared []*globalindex.Declared, rule control.KeyRule,
) (_ []globalindex.Shifts, err error) {
	var keys []*rsm.UniqueKeys
	if len(declared) > 0 {
		if keys, err = rsm.ReadUniqueKeys(bytes.NewBuffer(state), g.Name, declared); err != nil {
			return nil, err
		}
	}
	return s.shiftsOf(g.Name, g.Type, g.ID, keys, rule != control.ReserveAll)
}
