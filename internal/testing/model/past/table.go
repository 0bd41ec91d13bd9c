package past

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/group"
)

type renamedRow struct {
	Key, Code, Tag, Value int
	Text                  string `msgpack:"Body"`
}

type storedRow interface{ row | renamedRow }

// A table is the main one, with its indexes and its stream of changes.
type table[R storedRow] struct {
	rows                            *group.TableOf[int, R]
	byCode, byTag, byValue, byShare *group.IndexOf[int, R] // the last two may be nil
	changes                         *group.StreamOf[group.Change[R]]

	scale     int
	rollsBack bool
}

func newTable[R storedRow](d *group.Definition[state], s settings, b build) *table[R] {
	t := &table[R]{rows: group.Table(d, "rows", func(r R) int { return row(r).Key }), scale: b.scale(migratedRows), rollsBack: s.RollsBack}
	if b.has(migratedRows) {
		group.MigrateRows(t.rows, 1, func(old R) (R, error) { return t.encode(row(old)), nil })
	}
	if b.has(renamedColumn) {
		t.rows.Renamed("Text", "Body")
	}
	t.byCode = group.Index(t.rows, "code", func(r R) int { return row(r).Code }).Unique()
	t.byTag = group.Index(t.rows, "tag", func(r R) int { return row(r).Tag })
	if b.Index {
		t.byValue = group.Index(t.rows, valueIndex, func(r R) int { return t.decode(r).Value })
	}
	if b.Unique {
		t.byShare = group.Index(t.rows, shareIndex, func(r R) int { return shareOf(row(r)) }).Unique()
	}
	t.changes = group.Changes(d, "changes", t.rows)
	return t
}

func (t *table[R]) encode(r row) R {
	r.Value *= t.scale
	return R(r)
}

func (t *table[R]) decode(stored R) row {
	r := row(stored)
	r.Value /= t.scale
	return r
}

func (t *table[R]) write(m group.Meta, c change) error {
	for _, key := range c.Delete {
		if _, err := t.rows.In(m).Delete(key); err != nil {
			return err
		}
	}
	for _, r := range c.rows() {
		other, taken, err := t.byCode.In(m).Get(r.Code)
		if taken && row(other).Key != r.Key {
			_, err = t.rows.In(m).Delete(row(other).Key)
		}
		if err == nil {
			err = t.rows.In(m).Put(t.encode(r))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *table[R]) show(m group.Meta, index string, v *picture) (err error) {
	collect := func(from iter.Seq2[R, error]) string {
		var all []row
		for r, failure := range from {
			all, err = append(all, t.decode(r)), errors.Join(err, failure)
		}
		return digest(all)
	}
	rows := t.rows.In(m)
	v.Count, err = rows.Count()
	if v.Rows = collect(rows.All()); index == plain {
		return err
	}
	v.Part = collect(rows.From(partFrom).Before(partBefore).Reverse().All())
	v.ByCode, v.ByTag = collect(t.byCode.In(m).Reverse().All()), collect(t.byTag.In(m).Equal(1))
	if index == valueIndex && t.byValue != nil {
		v.ByValue = collect(t.byValue.In(m).All())
	}
	if index == shareIndex && t.byShare != nil {
		v.ByShare = collect(t.byShare.In(m).All())
	}
	changes, replaying := itemsOf(t.changes.In(m))
	if t.rollsBack && errors.Is(replaying, group.ErrStateMismatch) { // a rewind does not take back the items that a newer build has appended
		return err
	}
	v.Replayed = t.replay(changes)
	return errors.Join(err, replaying)
}

// replay returns the digest of the rows that changes lead to.
func (t *table[R]) replay(changes []group.Change[R]) string {
	rows := make(map[int]R)
	for i, c := range changes {
		if c.Old != nil {
			key := row(*c.Old).Key
			if row(rows[key]) != row(*c.Old) {
				return fmt.Sprintf("change %d has the old row %v for %v", i, row(*c.Old), row(rows[key]))
			}
			delete(rows, key)
		}
		if c.New != nil {
			rows[row(*c.New).Key] = *c.New
		}
	}
	var all []row
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		all = append(all, t.decode(rows[key]))
	}
	return digest(all)
}
