package indexing

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A migration gives an index a new form, which the fleet builds when the deploy is over. Until then the new build keeps
// the old form up to date, provided that its key function is the same.

// maintainer returns the declaration with which this build follows changes for an index, or nil.
func (s *Stage) maintainer(x globalindex.Shape) *globalindex.Declared {
	if i := slices.IndexFunc(s.declared, func(d *globalindex.Declared) bool { return d.Maintains(x) }); i >= 0 {
		return s.declared[i]
	}
	return nil
}

// indexedKeys returns the keys that an index of an earlier form has for the old row of a change. computed are the keys
// of that row after its migration, which may have changed them.
func (s *Stage) indexedKeys(
	x *globalindex.Kept, d *globalindex.Declared, c *tables.Change, computed tables.KeySet,
) tables.KeySet {
	if len(c.Old) == 0 {
		return nil
	}
	if keys, ok := d.StoredKeysOf(c.Old, x.Form); ok {
		return keys
	}
	if !x.Unique { // all new keys are then added, and reads remove the other entries
		return nil
	}
	v := s.view()
	indexed := !slices.ContainsFunc(computed, func(key []byte) bool {
		return v.rows.Get(entrySpace(x.Name), slices.Concat(key, c.Key)) == nil
	})
	if indexed && len(computed) == 1 && !d.Multi {
		return computed
	}
	return v.keysOfRow(x.Name, c.Key)
}
