package group

import (
	"reflect"

	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// comparer implements tables.Table.Compare. A row that the edit would refuse differs.
func (t *table) comparer(f edit.Form, get func(key []byte) []byte) func([]relation.Value) edit.Difference {
	row, zeros := newValue(t.form.Type()), make([]relation.Value, len(f.Columns))
	value := reflect.ValueOf(row).Elem()
	result := func() ([]byte, error) { return t.form.Encode(row, nil) }
	return func(cells []relation.Value) edit.Difference {
		value.SetZero()
		if f.Set(value, cells) != nil {
			return edit.Difference{Verdict: relation.Differs}
		}
		d := edit.Difference{Verdict: relation.Differs, Key: t.primary(row)}
		stored := get(d.Key)
		if stored == nil {
			d.Verdict = relation.Missing
			if f.Creates() {
				d.Result = result
			}
			t.countEntries(&d, nil, t.indexKeys(row))
			return d
		}
		d.Stored = len(stored)
		decoded, _, err := t.decode(d.Key, stored)
		if err != nil {
			return d
		}
		value.Set(reflect.ValueOf(decoded).Elem())
		old := t.indexKeys(row)
		if f.Mode == relation.Delete {
			t.countEntries(&d, old, nil)
			return d
		}
		before, err := f.Bytes(value)
		if same, bad := f.Merge(value, before, cells, zeros); same && err == nil && bad == nil {
			d.Verdict, d.Result = relation.Same, result
		} else if bad == nil {
			d.Result = result
			t.countEntries(&d, old, t.indexKeys(row))
		}
		return d
	}
}

func (t *table) indexKeys(row any) (all []tables.KeySet) {
	for _, index := range t.indexes {
		all = append(all, index.all(row, nil))
	}
	return all
}

// countEntries takes the indexKeys before and after a change. One of them is nil if there is no row.
func (t *table) countEntries(d *edit.Difference, before, after []tables.KeySet) {
	countOnlyIn := func(sets, others []tables.KeySet) {
		for i, set := range sets {
			for _, key := range set {
				if others == nil || !others[i].Has(key) {
					d.Entries, d.EntryBytes = d.Entries+1, d.EntryBytes+2*(len(key)+len(d.Key))
				}
			}
		}
	}
	countOnlyIn(before, after)
	countOnlyIn(after, before)
	for _, feed := range t.table.Feeds {
		if d.Entries++; feed.Keep != (tables.Retention{}) { // the item has the old and the new row
			d.Entries, d.EntryBytes = d.Entries+1, d.EntryBytes+2*d.Stored
		}
	}
}
