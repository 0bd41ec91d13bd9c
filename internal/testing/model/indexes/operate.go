package indexes

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

func shardsOf(ctx context.Context, n Node) ([]string, error) {
	return n.GroupNames(ctx, globalindex.ShardType, group.Filter{}, 1000)
}

func (r *runner) allShards() (names []string) {
	r.insist("the list of shards", func(ctx context.Context, n Node) (err error) {
		names, err = shardsOf(ctx, n)
		return err
	})
	return names
}

// anyShard returns the name of a shard, mostly one of the codes, or "".
func (r *runner) anyShard() string {
	names := r.allShards()
	of := "/" + pick(r.random, codes, codes, codes, aliases, slugs, ranks) + "/"
	if names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, of) }); len(names) == 0 {
		return ""
	}
	return pick(r.random, names...)
}

func (r *runner) changeLeaders() {
	r.shake()
	for range 3 {
		if name := pick(r.random, append(objectNames[:], "")...); name != "" {
			r.Lead(name, r.random.IntN(r.Nodes))
		} else if name = r.anyShard(); name != "" {
			r.Lead(name, r.random.IntN(r.Nodes))
		}
	}
}

// stopShard takes a shard away. Writes that take no key must work meanwhile, also beside others that wait for the shard.
func (r *runner) stopShard() {
	const downFor = 40 * time.Second
	r.rest()
	name := r.anyShard()
	node, release := r.Confine(name)
	defer release()
	if r.shake(); node < 0 {
		return
	}
	r.note("  %s is down with node %d", name, node)
	r.Pause(node, downFor)
	until := r.now() + int64(downFor)
	r.Wait(8 * time.Second) // until the objects have other leaders
	waits := []func(){}
	for object := range objectCount {
		taking := r.newChange(object)
		taking.edits = []edit{{row: row{ID: 1, Code: 1 + r.random.IntN(r.Keys), Made: taking.id}}}
		keyless := r.newChange(object, row{ID: 2})
		keyless.edits = append(keyless.edits, edit{row: row{ID: 3, Rank: 1 + r.random.IntN(r.Keys), Made: keyless.id}})
		waits = append(waits, r.Start(func(ctx context.Context, n Node) {
			_ = r.write(ctx, n, r.programs[0], &call{changes: []*change{taking}})
		}, func(ctx context.Context, n Node) {
			if err := r.write(ctx, n, r.programs[0], &call{changes: []*change{keyless}}); err != nil {
				r.Fail("a write that takes no key fails while a shard is down", "%v: %v", keyless, err)
			}
			r.Counts["writes while a shard is down"]++
		}))
	}
	for _, wait := range waits {
		wait()
	}
	r.shake() // the shard is still down
	r.startCallers(allObjects, false, time.Second)()
	r.Wait(time.Duration(max(until-r.now(), 0)))
	r.shake()
}

func (r *runner) rebuild() {
	name, shards := pick(r.random, codes, codes, codes, aliases, slugs, ranks, ranks), r.random.IntN(4)
	r.note("  %s in %d shards: %v", name, shards, r.Try(func(ctx context.Context, n Node) error { return n.RebuildIndex(ctx, typeName, name, shards) }))
}

// drop rolls all nodes back, and drops the unique indexes. The callers then make duplicates.
func (r *runner) drop() {
	r.deployEverywhere(build{})
	r.beside(2*time.Second, func() {
		for _, x := range r.newest.unique() {
			for _, p := range r.promises {
				if p.name == x.name {
					p.to = min(p.to, r.now())
				}
			}
			r.note("  %s: %v", x.name, r.Try(func(ctx context.Context, n Node) error { return n.DropIndex(ctx, typeName, x.name) }))
		}
	})
	r.startCallers(allObjects, false, 0)()
}

// verify checks that an index has exactly the keys of the rows, which must be at rest.
func (r *runner) verify(x index) {
	r.insist("the check of "+x.String(), func(ctx context.Context, n Node) error {
		found, err := n.VerifyIndex(ctx, typeName, x.name)
		if err == nil && !found.OK() {
			r.Fail("an index differs from the rows", "%v: %+v", x, found)
		}
		return err
	})
}

func (r *runner) removeShard() {
	if name := r.anyShard(); name != "" {
		r.shake()
		r.note("  %s: %v", name, r.Try(func(ctx context.Context, n Node) error { return n.RemoveConsensusGroup(ctx, name) }))
	}
}

// endObject ends an object that exists. Its entries must then leave the shards, although no read meets them.
func (r *runner) endObject() {
	object := slices.IndexFunc(r.present[:], func(v *version) bool { return v != nil })
	if object < 0 {
		return
	}
	end := r.newChange(object)
	end.ends = true
	if r.Try(func(ctx context.Context, n Node) error {
		return r.write(ctx, n, r.programs[0], &call{changes: []*change{end}})
	}) != nil {
		r.rest()
		return
	}
	r.survey()
	r.await("the entries of an object that has ended", func() error {
		r.survey() // or the others might expire
		return r.Try(func(ctx context.Context, n Node) error { return lacksEntries(ctx, n, objectNames[object]) })
	})
}

func lacksEntries(ctx context.Context, n Node, object string) error {
	names, err := shardsOf(ctx, n)
	for _, name := range names {
		found, failure := shard.Scan.Call(ctx, n.Node, name, shard.Range{Below: math.MaxInt64, Span: &globalindex.Span{Limit: 10}, Prefix: object})
		if err = errors.Join(err, failure); len(found.Entries) > 0 {
			return fmt.Errorf("%s has %v", name, found.Entries)
		}
	}
	return err
}
