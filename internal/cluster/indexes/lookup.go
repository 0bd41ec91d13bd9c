package indexes

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// lookUp finds the row with a key in a unique index. It is linearizable.
func (s *Service) lookUp(ctx context.Context, r *globalindex.Read) (hits []globalindex.Hit, err error) {
	counts := func(object string) bool {
		return strings.HasPrefix(object, r.Prefix) && !slices.Contains(r.Skip, object)
	}
	err = s.withLayout(ctx, r.Type, r.Shape, func(t target) (err error) {
		if hits = s.followHint(ctx, t, r.Key, counts); len(hits) == 0 {
			hits, _, err = s.rowsWith(ctx, t, r.Key, counts, true)
		}
		return err
	})
	if err == nil && len(hits) > 1 {
		return nil, notReady("several rows have this key, and all but one must be changed or deleted")
	}
	return hits, err
}

// hintTime limits how long a hint can delay a lookup, if the member that gives it is stuck or its object is down.
const hintTime = 500 * time.Millisecond

// followHint looks for a key in the object that this node's own member of the shard names. That saves a round trip to the shard's leader and its quorum.
// The member may be behind, but a row is right if its object has just confirmed it. Finding none says nothing.
func (s *Service) followHint(ctx context.Context, t target, key []byte, counts func(object string) bool) []globalindex.Hit {
	name := t.shardName(t.shardOf(&globalindex.Place{Key: key}))
	if !s.Router.Follows(name) || s.stuckShards.has(name) {
		return nil
	}
	limited, cancel := s.Exec.WithTimeout(ctx, hintTime)
	defer cancel()
	ask := func(ctx context.Context) (string, error) {
		return shard.Hint.Call(ctx, routed{s.Router}, name, shard.Key{Below: t.layout.Below, Key: key}, group.Local())
	}
	object, err := ask(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		s.stuckShards.note(s.Exec, name, func(ctx context.Context) error {
			_, err := ask(ctx)
			return err
		})
	}
	if object == "" || !counts(object) {
		return nil
	}
	place := globalindex.Place{Key: key, Object: object}
	entries := []globalindex.Entry{{Place: place}}
	answer, err := s.inquire(limited, t.Type, object, probeOf(t.Index, entries, true))
	found, err := readFindings(entries, answer, err)
	if err != nil {
		return nil
	}
	return found[0].appendHits(nil, place)
}

// appendHits appends the rows of a finding for an entry of a unique index.
func (f *finding) appendHits(hits []globalindex.Hit, place globalindex.Place) []globalindex.Hit {
	for _, row := range f.rows {
		place.Row = row.Key
		hits = append(hits, globalindex.Hit{Place: place, Value: row.Value})
	}
	return hits
}

// rowsWith returns the rows with a key in the objects that count, with their values if those are wanted. settled is false if an object without one may still get it.
//
// A transaction may move the key while the objects are asked, so that it is found in none of them or in two. Such an
// answer counts only if no entry was added or renewed meanwhile. Each entry brings the key to its object at most once,
// so the answer must also last for more rounds than there are entries to which the key could move.
func (s *Service) rowsWith(ctx context.Context, t target, key []byte, counts func(object string) bool, values bool) (hits []globalindex.Hit, settled bool, err error) {
	if place := (globalindex.Place{Key: key}); place.Check() != nil {
		return nil, true, nil
	}
	var last []globalindex.Entry
	for rounds, movable := 0, 0; ; rounds++ {
		found, err := s.scan(ctx, t, t.shardOf(&globalindex.Place{Key: key}), shard.Range{Keys: [][]byte{key}})
		entries := slices.DeleteFunc(found.Entries, func(e globalindex.Entry) bool { return !counts(e.Place.Object) })
		if err != nil || len(entries) == 0 {
			return nil, true, err
		}
		if hasNewEntry(last, entries) {
			rounds = 0
		} else if rounds > movable {
			return hits, settled, nil
		}
		findings, err := s.probeAll(ctx, t.Index, entries, values)
		if err != nil {
			return nil, false, err
		}
		before := hits
		hits, settled, last = nil, true, entries
		unproven := 0
		for i, f := range findings {
			hits = f.appendHits(hits, entries[i].Place)
			if f.proof != nil {
				s.removeLater(t.Index, *f.proof)
			} else {
				unproven++
			}
			settled = settled && (f.proof != nil || len(f.rows) > 0)
		}
		if len(hits) == 1 {
			return hits, settled, nil
		}
		if rounds == 0 {
			movable = min(unproven, len(entries)-1)
		}
		if len(hits) > 1 && slices.EqualFunc(hits, before,
			func(a, b globalindex.Hit) bool { return a.Place.Object == b.Place.Object }) && rounds > 0 {
			movable = 0 // the same objects have had the key in two rounds
		}
	}
}

// hasNewEntry reports whether a key has got an entry between two scans, or one of its entries was renewed.
func hasNewEntry(before, after []globalindex.Entry) bool {
	stamps := make(map[string]globalindex.Stamp, len(before))
	for _, e := range before {
		stamps[e.Place.Object] = e.Stamp
	}
	return slices.ContainsFunc(after, func(e globalindex.Entry) bool {
		stamp, known := stamps[e.Place.Object]
		return !known || stamp != e.Stamp
	})
}
