package indexes

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A rehearsal lists at most listedDuplicates keys, and listedRows rows of the backup for each.
const listedDuplicates, listedRows = 1000, 10

// Rehearse implements control.Indexes.
func (s *Service) Rehearse(types []string) control.Rehearsal {
	unique := s.UniqueShapes()
	if !slices.ContainsFunc(types, func(t string) bool { return unique[t] != nil }) {
		return nil
	}
	return &rehearsal{Service: s, objects: make(map[string]bool), indexes: make(map[name]*rehearsedIndex)}
}

// A rehearsal checks the states of a restore against the fleet and against each other.
type rehearsal struct {
	*Service
	mu      sync.Mutex
	objects map[string]bool
	indexes map[name]*rehearsedIndex
}

type rehearsedIndex struct {
	shape globalindex.Shape
	rows  map[string][]string // the object of each row, by key
	// An object whose lock takes or frees the key. It counts only if the key has no other row.
	undecided map[string]string
}

// Add implements control.Rehearsal.
func (r *rehearsal) Add(object, typeName string, state io.Reader) (err error) {
	var keys []*rsm.UniqueKeys
	if declared := r.declaredUnique(typeName); len(declared) > 0 {
		if keys, err = rsm.ReadUniqueKeys(state, object, declared); err != nil {
			return err
		}
	}
	all, err := r.shiftsOf(object, typeName, 0, keys, true)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.objects[object] = true
	for _, shifts := range all {
		n := name{typeName, shifts.Shape.Name}
		if r.indexes[n] == nil {
			r.indexes[n] = &rehearsedIndex{shifts.Shape, make(map[string][]string), make(map[string]string)}
		}
		rows := r.indexes[n].rows
		for _, shift := range shifts.All {
			key := string(shift.Place.Key)
			if shift.Undecided && shift.Rows == 1 {
				r.indexes[n].undecided[key] = max(r.indexes[n].undecided[key], object)
				continue
			}
			rows[key] = append(rows[key], slices.Repeat([]string{object}, min(shift.Rows, listedRows))...)
		}
	}
	return err
}

// Duplicates implements control.Rehearsal.
func (r *rehearsal) Duplicates(
	ctx context.Context, removed map[string]bool,
) (first []view.RestoredDuplicate, total int, err error) {
	byName := func(a, b name) int { return cmp.Or(cmp.Compare(a.typeName, b.typeName), cmp.Compare(a.index, b.index)) }
	for _, n := range slices.SortedFunc(maps.Keys(r.indexes), byName) {
		in := r.indexes[n]
		for key, object := range in.undecided {
			if len(in.rows[key]) == 0 {
				in.rows[key] = []string{object}
			}
		}
		var keys [][]byte
		for key := range in.rows {
			keys = append(keys, []byte(key))
		}
		slices.SortFunc(keys, bytes.Compare)
		c := census{Service: r.Service, ignores: func(p *globalindex.Place) bool {
			return r.objects[p.Object] || removed[p.Object]
		}}
		err := c.each(ctx, &globalindex.Shifts{Type: n.typeName, Shape: in.shape}, keys,
			func(key []byte, others []globalindex.Place) {
				own := in.rows[string(key)]
				if len(own)+len(others) < 2 {
					return
				}
				if total++; total > listedDuplicates {
					return
				}
				slices.Sort(own)
				d := view.RestoredDuplicate{
					Type: n.typeName, Index: n.index, Key: tables.ShowKey(c.index.KeyShape, key),
					InBackup: own[:min(len(own), listedRows)],
				}
				for _, p := range others {
					d.InFleet = append(d.InFleet, p.Object)
				}
				first = append(first, d)
			})
		if err != nil {
			return nil, 0, err
		}
	}
	return first, total, nil
}
