package indexing

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// audit trusts nothing but the rows and this build's key function.
func (v *view) audit(q *globalindex.Audit) (a globalindex.Audited, err error) {
	x := q.Shape
	if v.Ledger.Dormant() || v.Ledger.IsCopy(v.Name) {
		return a, nil
	}
	kept := followed(v.State, nil).Find(x.Name)
	if kept == nil || kept.Shape != x {
		return globalindex.Audited{Behind: !v.empty(x)}, nil
	}
	if _, pass := v.pass(x.Name); pass != nil || v.Ledger.Frozen() && v.rewinds() {
		return globalindex.Audited{Behind: true}, nil
	}
	d := v.declared(x)
	switch {
	case d == nil:
		return a, fmt.Errorf("global index %q: the build of the object's leader lacks it, or computes other keys: %w", x.Name, tables.ErrMismatch)
	case len(q.Places) > 0:
		return v.auditPlaces(d, q.Places)
	case q.Own:
		return v.auditOwn(d, q.From)
	}
	a.Places, a.Next, err = v.placesFrom(x, q.From)
	for _, p := range a.Places {
		if x.Unique && v.rows.Get(entrySpace(x.Name), slices.Concat(p.Key, p.Row)) == nil {
			a.Wrong = append(a.Wrong, p)
		}
	}
	return a, err
}

func (v *view) rewinds() bool {
	r := history.Read(v.rows)
	return r != nil && r.Rewind.Runs()
}

// has reports whether the row of a place exists and has its key.
func (v *view) has(d *globalindex.Declared, p *globalindex.Place) (bool, error) {
	keys, err := keysOf(d, v.row(d.Shape, p.Row))
	return keys.Has(p.Key), err
}

// auditOwn looks at one step of the object's own entries. It ends between two keys.
func (v *view) auditOwn(d *globalindex.Declared, from []byte) (a globalindex.Audited, err error) {
	var last []byte
	count, size, repeats := 0, 0, 0
	for entry, value := range v.rows.Scan(entrySpace(d.Name), rows.Range{Low: from}) {
		key := keyIn(entry, value)
		if !bytes.Equal(key, last) {
			if count >= v.stepEntries() || size >= stepBytes {
				a.Next = key
				break
			}
			last, repeats = key, 0
		}
		p := globalindex.Place{Key: key, Object: v.Name, Row: entry[len(key):]}
		switch has, err := v.has(d, &p); {
		case err != nil:
			return a, err
		case !has:
			a.Wrong = append(a.Wrong, p)
		default:
			if repeats++; repeats == 2 {
				a.Twice = append(a.Twice, key)
			}
		}
		count, size = count+1, size+len(entry)+len(v.row(d.Shape, p.Row))
	}
	return a, nil
}

func (v *view) auditPlaces(d *globalindex.Declared, places []globalindex.Place) (a globalindex.Audited, err error) {
	queued := make(map[[2]string]bool)
	for _, value := range v.rows.Scan(queueSpace, rows.Range{}) {
		if c, _ := changeFormat.Decode(value); c.Index == d.Name {
			queued[[2]string{string(c.Key), string(c.Row)}] = true
		}
	}
	a.Mark = globalindex.Mark{Group: v.Group, Life: v.Ledger.Life(), Effect: v.Effects.Last + 1}
	effect := v.Effects.Find(globalindex.Reserved, "")
	if effect != nil {
		a.Mark.Effect = effect.Position()
	}
	unmarked := effect == nil && !v.Effects.HasRoom()
	for _, p := range places {
		row := string(p.Row)
		if d.Unique {
			row = ""
		}
		switch has, err := v.has(d, &p); {
		case err != nil:
			return a, err
		case has && (unmarked || queued[[2]string{string(p.Key), row}]):
			a.Queued = append(a.Queued, p)
		case has:
			a.Places = append(a.Places, p)
		}
	}
	return a, nil
}
