package indexes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

const (
	// maxFaults is how many rows a check lists.
	maxFaults = 100
	// auditRounds is how often a check tries to decide about keys that keep changing, or to ask an object that is behind.
	auditRounds = 12
)

// Verify compares an index with its rows in both directions, while both change. Only ctx limits its time.
func (s *Service) Verify(ctx context.Context, typeName, index string) (result view.IndexCheck, err error) {
	err = s.withFilled(ctx, typeName, index, func(t target) error {
		v := &verifier{Service: s, target: t}
		err := s.eachObjects(ctx, typeName, func(names []string) error {
			v.result.Objects += len(names)
			return s.Exec.Each(len(names), parallelCalls, func(i int) error {
				if err := v.checkObject(ctx, names[i]); err != nil {
					return fmt.Errorf("object %q: %w", names[i], err)
				}
				return nil
			})
		})
		if err != nil {
			return err
		}
		swept, err := s.sweep(ctx, t, atOnce, func(*globalindex.Entry) bool { return true })
		result = v.result
		result.Entries, result.Removed = swept.Entries-swept.Removed, swept.Removed
		return err
	})
	slices.SortFunc(result.Faults, func(a, b view.IndexFault) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Object, b.Object), cmp.Compare(a.RowKey, b.RowKey))
	})
	return result, err
}

// audit asks an object, and helps it to index its rows if it is behind. An object that is gone has nothing.
func (s *Service) audit(ctx context.Context, typeName, object string, q globalindex.Audit) (a globalindex.Audited, err error) {
	for round := range auditRounds {
		answer, err := s.inquire(ctx, typeName, object, globalindex.Inquiry{Audit: &q})
		if errors.Is(err, errAbsent) {
			return globalindex.Audited{}, nil
		} else if err != nil {
			return a, err
		}
		if a, err = globalindex.AuditedFormat.Borrow(answer); err != nil || !a.Behind {
			for _, places := range [][]globalindex.Place{a.Places, a.Wrong} {
				for i := range places {
					places[i].Object = object // see nameOf
				}
			}
			return a, err
		}
		if err := cmp.Or(s.sendAll(ctx, name{typeName, q.Shape.Name}, []string{object}, asVisitor), s.Router.Backoff(ctx, round, nil)); err != nil {
			return a, err
		}
	}
	return a, notReady("the object is being indexed or rewound")
}

// auditAll passes on each step of an object's rows, and then of its own entries if the index is unique.
func (s *Service) auditAll(ctx context.Context, x *globalindex.Index, object string, take func(*globalindex.Audited) error) error {
	for q := (globalindex.Audit{Shape: x.Shape}); ; {
		a, err := s.audit(ctx, x.Type, object, q)
		if err == nil {
			err = take(&a)
		}
		if q.From = a.Next; err != nil || len(q.From) == 0 && (q.Own || !x.Unique) {
			return err
		}
		q.Own = q.Own || len(q.From) == 0
	}
}

var errWrongEntries = errors.New("the object's own entries differ from its rows")

// repair has those of some objects make their own entries of a unique index anew whose entries are wrong. They take no keys until they are done, so the
// others are spared that.
func (s *Service) repair(ctx context.Context, x *globalindex.Index, objects []string) error {
	return s.Exec.Each(len(objects), parallelCalls, func(i int) error {
		err := s.auditAll(ctx, x, objects[i], func(a *globalindex.Audited) error {
			if len(a.Wrong) > 0 {
				return errWrongEntries
			}
			return nil
		})
		if err == errWrongEntries {
			if err = s.step(ctx, objects[i], 0, &globalindex.Step{Repair: x.Name, For: x.Name}); err == nil {
				return s.sendAll(ctx, name{x.Type, x.Name}, objects[i:i+1], asVisitor)
			}
		}
		if err != nil {
			return fmt.Errorf("object %q: %w", objects[i], err)
		}
		return nil
	})
}

// A verifier looks for the entries of all rows in one layout.
type verifier struct {
	*Service
	target

	mu     sync.Mutex
	result view.IndexCheck
}

// count adds n to a field of the result, and lists the rows as faults of a kind.
func (v *verifier) count(field *int, n int, kind string, rows []globalindex.Place) {
	v.mu.Lock()
	defer v.mu.Unlock()
	*field += n
	for i := 0; i < len(rows) && len(v.result.Faults) < maxFaults; i++ {
		v.result.Faults = append(v.result.Faults, view.IndexFault{Kind: kind, IndexRow: v.showPlace(v.Index, &rows[i])})
	}
}

func (v *verifier) checkObject(ctx context.Context, object string) error {
	suspects := make(map[string]bool) // keys that may have duplicates
	err := v.auditAll(ctx, v.Index, object, func(a *globalindex.Audited) error {
		v.count(&v.result.Keys, len(a.Places), "", nil)
		v.count(&v.result.Mismatched, len(a.Wrong), "mismatched", a.Wrong)
		absent, shared, err := v.lookFor(ctx, a.Places)
		for _, key := range slices.Concat(shared, a.Twice) {
			suspects[string(key)] = true
		}
		if err != nil {
			return err
		}
		return v.confirmMissing(ctx, object, absent)
	})
	if _, own := errors.AsType[*group.MachineError](err); own { // it is no answer of an operation
		return errors.New(err.Error())
	}
	for _, key := range slices.Sorted(maps.Keys(suspects)) {
		if err == nil {
			err = v.confirmDuplicate(ctx, object, []byte(key))
		}
	}
	return err
}

// lookFor returns those of an object's places that have no entries, and the unique keys for which other objects have entries too.
func (v *verifier) lookFor(ctx context.Context, places []globalindex.Place) (absent []globalindex.Place, shared [][]byte, err error) {
	for _, p := range parcels(v.target, places, func(p *globalindex.Place) *globalindex.Place { return p }) {
		r := shard.Range{Places: p.items}
		if v.Unique {
			r.Places = nil
			for _, place := range p.items {
				r.Keys = append(r.Keys, place.Key)
			}
		}
		found, err := v.scan(ctx, v.target, p.shard, r)
		if err != nil {
			return nil, nil, err
		}
		has := make(map[[2]string]bool)
		for _, e := range found.Entries {
			if e.Place.Object == places[0].Object {
				has[v.entryOf(&e.Place)] = true
			} else {
				shared = append(shared, e.Place.Key)
			}
		}
		absent = append(absent, slices.DeleteFunc(p.items, func(p globalindex.Place) bool { return has[v.entryOf(&p)] })...)
	}
	return absent, shared, nil
}

// entryOf identifies the entry of a place among those of its object.
func (v *verifier) entryOf(p *globalindex.Place) [2]string {
	if v.Unique {
		return [2]string{string(p.Key)}
	}
	return [2]string{string(p.Key), string(p.Row)}
}

// confirmMissing asks the object before and after another look at the shards. An entry is missing only if its row has had the key all that time, and no
// change of it was waiting: both answers have the place, and the object has forgotten no change between them.
func (v *verifier) confirmMissing(ctx context.Context, object string, open []globalindex.Place) error {
	for round := 0; len(open) > 0 && round < auditRounds; round++ {
		if err := v.sendAll(ctx, name{v.Type, v.Name}, []string{object}, asVisitor); err != nil {
			return err
		}
		before, err := v.audit(ctx, v.Type, object, globalindex.Audit{Shape: v.Shape, Places: open})
		if err != nil {
			return err
		}
		absent, _, err := v.lookFor(ctx, before.Places)
		if open = before.Queued; err != nil {
			return err
		} else if len(absent) == 0 {
			continue
		}
		after, err := v.audit(ctx, v.Type, object, globalindex.Audit{Shape: v.Shape, Places: absent})
		if open = append(open, after.Queued...); err != nil {
			return err
		} else if after.Mark != before.Mark {
			open = append(open, after.Places...)
		} else {
			v.count(&v.result.Missing, len(after.Places), "missing", after.Places)
		}
	}
	v.count(&v.result.Undecided, len(open), "", nil)
	return nil
}

// confirmDuplicate counts a key at the first object that has it. It looks twice, since objects answer at different moments.
func (v *verifier) confirmDuplicate(ctx context.Context, object string, key []byte) error {
	var rows []globalindex.Place
	for look := range 2 {
		hits, _, err := v.rowsWith(ctx, v.target, key, func(string) bool { return true }, false)
		if err != nil {
			return err
		}
		var again []globalindex.Place
		for _, h := range hits {
			if look == 0 || slices.ContainsFunc(rows, func(p globalindex.Place) bool { return p.Object == h.Place.Object && bytes.Equal(p.Row, h.Place.Row) }) {
				again = append(again, h.Place)
			}
		}
		if rows = again; len(rows) < 2 || rows[0].Object != object {
			return nil
		}
	}
	v.count(&v.result.Duplicates, 1, "duplicate", rows)
	return nil
}
