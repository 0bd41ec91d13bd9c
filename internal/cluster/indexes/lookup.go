package indexes

import (
	"context"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// lookUp finds the row with a key in a unique index.
//
// It is linearizable although it reads twice. When the shard answers, no object without an entry has the key. If an object that has one no longer has the row
// when it answers, then nobody had the key just after it lost it, because another object needs its proof first.
func (s *Service) lookUp(ctx context.Context, r *globalindex.Read) (hits []globalindex.Hit, err error) {
	err = s.withLayout(ctx, r.Type, r.Shape, func(t target) (err error) {
		hits, _, err = s.rowsWith(ctx, t, r.Key, func(object string) bool {
			return strings.HasPrefix(object, r.Prefix) && !slices.Contains(r.Skip, object)
		})
		return err
	})
	if err == nil && len(hits) > 1 {
		return nil, notReady("several rows have this key, and all but one must be changed or deleted")
	}
	return hits, err
}

// rowsWith returns the rows with a key in the objects that count. settled is false if an object without one may still get it.
func (s *Service) rowsWith(ctx context.Context, t target, key []byte, counts func(object string) bool) (hits []globalindex.Hit, settled bool, err error) {
	if place := (globalindex.Place{Key: key}); place.Check() != nil {
		return nil, true, nil
	}
	found, err := s.scan(ctx, t, t.shardOf(&globalindex.Place{Key: key}), shard.Range{Keys: [][]byte{key}})
	entries := slices.DeleteFunc(found.Entries, func(e globalindex.Entry) bool { return !counts(e.Place.Object) })
	if err != nil || len(entries) == 0 {
		return nil, true, err
	}
	findings, err := s.probeAll(ctx, t.Index, entries, true)
	if err != nil {
		return nil, false, err
	}
	settled = true
	for i, f := range findings {
		for _, row := range f.rows {
			hits = append(hits, globalindex.Hit{Place: globalindex.Place{Key: key, Object: entries[i].Place.Object, Row: row.Key}, Value: row.Value})
		}
		if f.proof != nil {
			s.removeLater(t.Index, *f.proof)
		}
		settled = settled && (f.proof != nil || len(f.rows) > 0)
	}
	return hits, settled, nil
}
