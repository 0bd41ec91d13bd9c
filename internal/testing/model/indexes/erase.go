package indexes

import (
	"bytes"
	"context"
	"math"
	"reflect"
	"strings"

	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// erase checks that an erase leaves the shards only the keys of rows. No callers run beside it, since their reads would remove entries too.
func (r *runner) erase() {
	r.rest()
	if r.tossUp() {
		r.remove(r.random.IntN(objectCount))
	} else {
		r.startCallers(allObjects, true, 0)()
	}
	r.shake()
	job := func(ctx context.Context, n Node) error { return n.Erase(ctx) }
	if r.attempt(r.tossUp(), job) != nil {
		r.insist("an erase", job)
	}
	r.survey()
	r.eachEntry(func(shard string, at globalindex.Place) {
		if !r.hasRowFor(shard, at) {
			r.Fail("an erase leaves a deleted key in an index", "%s has %v", shard, at)
		}
	})
}

// hasRowFor reports whether the last survey has found a row for an entry of a shard.
func (r *runner) hasRowFor(shard string, at globalindex.Place) bool {
	p := r.programs[0]
	format, _ := tables.NewKeyFormat(reflect.TypeFor[int]()) // an int is a valid key
	for _, x := range p.indexes() {
		for in, w := range r.present.all() {
			if objectNames[in.object] != at.Object || !strings.Contains(shard, "/"+x.name+"/") {
				continue
			}
			if in.slot != 0 {
				w = p.stored(w)
			}
			for _, key := range x.storedKeysOf(w) {
				if bytes.Equal(format.Encode(&key), at.Key) {
					return true
				}
			}
		}
	}
	return false
}

// eachEntry visits the entries of all shards, perhaps more than once.
func (r *runner) eachEntry(visit func(shard string, at globalindex.Place)) {
	r.insist("the entries of the shards", func(ctx context.Context, n Node) error {
		names, err := shardsOf(ctx, n)
		for i := 0; i < len(names) && err == nil; i++ {
			var found shard.Entries
			found, err = shard.Scan.Call(ctx, n.Node, names[i], shard.Range{Below: math.MaxInt64, Span: &globalindex.Span{Limit: 1000}})
			for _, e := range found.Entries {
				visit(names[i], e.Place)
			}
		}
		return err
	})
}
