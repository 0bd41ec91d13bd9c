package shard

import (
	"math"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
)

// Whether an entry is stored as the only one of its key must make no difference to any read.
func TestAUniqueShardIsASortedSetOfEntries(t *testing.T) {
	random, f, ctx := seed.Rand(t), grouptest.NewFleet(t, Type), t.Context()
	f.Add("s", Type)
	anyPlace := func() globalindex.Place {
		return globalindex.Place{Key: []byte{byte(1 + random.IntN(3))}, Object: string(rune('a' + random.IntN(3)))}
	}
	var set []globalindex.Place
	for range 500 {
		e, changes := globalindex.Entry{Place: anyPlace()}, Changes{Below: math.MaxInt64, Unique: true}
		set = slices.DeleteFunc(set, func(p globalindex.Place) bool { return p.Compare(&e.Place) == 0 })
		if random.IntN(3) == 0 {
			set, changes.Add = append(set, e.Place), []globalindex.Entry{e}
		} else {
			changes.Remove = []globalindex.Entry{e}
		}
		if _, err := Write.Call(ctx, f, "s", changes); err != nil {
			t.Fatal(err)
		}

		span := globalindex.Span{Reverse: random.IntN(2) == 0, After: new(anyPlace()), Limit: 10}
		want := slices.DeleteFunc(slices.Clone(set), func(p globalindex.Place) bool { return !span.Contains(&p) })
		slices.SortFunc(want, func(a, b globalindex.Place) int { return span.Compare(&a, &b) })
		got, err := Scan.Call(ctx, f, "s", Range{Below: math.MaxInt64, Span: &span})
		if err != nil || !slices.EqualFunc(got.Entries, want, func(e globalindex.Entry, p globalindex.Place) bool { return e.Place.Compare(&p) == 0 }) {
			t.Fatalf("after %+v, reverse %t: %+v, %v; want %+v", span.After, span.Reverse, got.Entries, err, want)
		}

		withKey := slices.DeleteFunc(slices.Clone(set), func(p globalindex.Place) bool { return p.Key[0] != e.Place.Key[0] })
		object, err := Hint.Call(ctx, f, "s", Key{math.MaxInt64, e.Place.Key})
		if err != nil || (object != "") != (len(withKey) == 1) || object != "" && withKey[0].Object != object {
			t.Fatalf("the hint for %+v is %q, %v", withKey, object, err)
		}
	}
}
