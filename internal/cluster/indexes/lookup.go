package indexes

import (
	"context"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// lookUp finds the row with a key in a unique index.
//
// It is linearizable although it reads twice. When the shard answers, no object without an entry has the key. If an object that has one no longer has the row
// when it answers, then nobody had the key just after it lost it, because another object needs its proof first.
//
// A row that was found needs no such argument, because its object has just confirmed it, and no other object can have the key meanwhile. So a lookup first
// takes a hint from this node's own member of the shard, however old that is, which saves the way to the shard's leader and its quorum.
func (s *Service) lookUp(ctx context.Context, r *globalindex.Read) (hits []globalindex.Hit, err error) {
	counts := func(object string) bool {
		return strings.HasPrefix(object, r.Prefix) && !slices.Contains(r.Skip, object)
	}
	err = s.withLayout(ctx, r.Type, r.Shape, func(t target) (err error) {
		if object := s.hint(ctx, t, r.Key); object != "" && counts(object) {
			if hits, err = s.rowsIn(ctx, t, object, r.Key); len(hits) > 0 || err != nil {
				return err
			}
		}
		hits, _, err = s.rowsWith(ctx, t, r.Key, counts)
		return err
	})
	if err == nil && len(hits) > 1 {
		return nil, notReady("several rows have this key, and all but one must be changed or deleted")
	}
	return hits, err
}

// hint returns the only object that has an entry for a key in this node's member of its shard. It returns "" if there is no such object or member.
func (s *Service) hint(ctx context.Context, t target, key []byte) (object string) {
	if name := t.shardName(t.shardOf(&globalindex.Place{Key: key})); s.Router.Follows(name) {
		object, _ = shard.Hint.Call(ctx, routed{s.Router}, name, shard.Key{Below: t.layout.Below, Key: key}, group.Local()) // after an error, the shard's leader is asked
	}
	return object
}

// rowsIn returns the rows with a key in one object.
func (s *Service) rowsIn(ctx context.Context, t target, object string, key []byte) ([]globalindex.Hit, error) {
	place := globalindex.Place{Key: key, Object: object}
	found, err := s.probe(ctx, t.Index, []globalindex.Entry{{Place: place}}, true)
	if err != nil {
		return nil, err
	}
	return found[0].appendHits(nil, place), nil
}

// appendHits appends the rows of a finding for an entry of a unique index.
func (f *finding) appendHits(hits []globalindex.Hit, place globalindex.Place) []globalindex.Hit {
	for _, row := range f.rows {
		place.Row = row.Key
		hits = append(hits, globalindex.Hit{Place: place, Value: row.Value})
	}
	return hits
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
		hits = f.appendHits(hits, entries[i].Place)
		if f.proof != nil {
			s.removeLater(t.Index, *f.proof)
		}
		settled = settled && (f.proof != nil || len(f.rows) > 0)
	}
	return hits, settled, nil
}
