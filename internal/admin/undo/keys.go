package undo

import (
	"cmp"
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// shifts are the changes that a rewind makes to unique global indexes. The steps of a rewind claim no keys, so only this check keeps those true.
type shifts []globalindex.Shifts

func (all *shifts) add(more *globalindex.Shifts) {
	if i := slices.IndexFunc(*all, func(s globalindex.Shifts) bool { return s.Type == more.Type && s.Shape == more.Shape }); i >= 0 {
		(*all)[i].All = append((*all)[i].All, more.All...)
	} else {
		*all = append(*all, *more)
	}
}

// checkKeys reports each duplicate that a rewind would create. If its objects are frozen, it first reserves their keys, so that nobody takes one later.
func (u *Undoer) checkKeys(ctx context.Context, all shifts, frozen []*catalog.Group, problem func(name, text string)) error {
	var held func(string) bool
	if frozen != nil {
		names := make(map[string]bool, len(frozen))
		for _, g := range frozen {
			names[g.Name] = true
		}
		held = func(name string) bool { return names[name] }
	}
	slices.SortFunc(all, func(a, b globalindex.Shifts) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Shape.Name, b.Shape.Name))
	})
	for _, one := range all {
		if frozen != nil {
			if err := u.Indexes.Reserve(ctx, one); err != nil {
				return err
			}
		}
		conflicts, err := u.Indexes.Conflicts(ctx, one, held)
		if err != nil {
			return err
		}
		for _, c := range conflicts {
			problem(c.Object, c.Err.Error())
		}
	}
	return nil
}
