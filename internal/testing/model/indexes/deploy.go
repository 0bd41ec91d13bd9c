package indexes

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// A deployment is what the model knows of the builds.
type deployment struct {
	programs []*program
	// published has the builds that the catalog may have for each node.
	published  [][]build
	newest     build // that has all indexes
	ready      bool  // all nodes have that build, and its indexes have been ready since
	proven     bool  // the fleet has had time to record the first build
	promises   []*promise
	migrations migrations // that all builds have from now on
}

// install gives all nodes their first build. Its indexes hold from the first write on.
func (r *runner) install(b build) {
	r.programs, r.published = make([]*program, r.Nodes), make([][]build, r.Nodes)
	for node := range r.Nodes {
		r.programs[node], r.published[node] = r.newProgram(b), []build{b}
	}
	r.newest, r.ready = build{Code: 1, Rank: 1}, b.Code != 0
	for _, x := range b.unique() {
		r.promises = append(r.promises, &promise{x, 0, math.MaxInt64})
	}
}

func (r *runner) deployAny() {
	b := pick(r.random, build{}, build{}, r.newest, r.newest,
		build{Code: r.newest.Code}, build{Code: 3 - r.newest.Code, Rank: r.newest.Rank}, build{Code: r.newest.Code, Rank: 3 - r.newest.Rank},
		build{Code: r.newest.Code, Rank: r.newest.Rank, Dropped: true})
	if b.Code != 0 && b.Rank != 0 && !b.Dropped && r.random.IntN(2) == 0 { // else it is rolled back
		r.newest = b
	}
	r.deploy(b, r.random.Perm(r.Nodes)[:pick(r.random, 1, r.Nodes-1, r.Nodes, r.Nodes)]...)
	if r.random.IntN(2) == 0 {
		r.startCallers(allObjects, false, 0)()
	}
}

func (r *runner) deployEverywhere(b build) {
	nodes := make([]int, r.Nodes)
	for i := range nodes {
		nodes[i] = i
	}
	r.deploy(b, nodes...)
}

func (r *runner) deploy(b build, nodes ...int) {
	b.Migrations = r.migrations
	if nodes = slices.DeleteFunc(nodes, func(node int) bool { return r.programs[node].build == b }); len(nodes) == 0 {
		return
	}
	if !r.proven && r.ready {
		r.awaitIndexes()
	}
	r.note("  %+v on nodes %v", b, nodes)
	for _, node := range nodes {
		r.programs[node], r.published[node] = r.newProgram(b), append(r.published[node], b)
	}
	for _, p := range r.promises {
		if r.mayGiveUp(p.index) {
			p.to = min(p.to, r.now())
		}
	}
	r.ready = false
	r.Restart(nodes...)
	r.shake()
}

// leadWithOldCatalog adds the unique indexes behind the back of a node, which then leads all objects. Only their stored policy tells it of the indexes.
func (r *runner) leadWithOldCatalog() {
	nodes := r.random.Perm(r.Nodes)
	late, other, last := nodes[0], nodes[1], nodes[2]
	leadAll := func(node int) {
		for _, name := range objectNames {
			r.Lead(name, node)
		}
	}
	r.drop()
	r.deploy(r.newest, append([]int{late, other}, nodes[3:]...)...)
	r.survey()
	for _, x := range r.newest.unique() {
		_ = r.empty(r.present.duplicates(x, new(world))) // if some remain, the indexes only get ready later
	}
	r.Lead("catalog", other)
	r.StarveCatalog(late, time.Minute)
	r.deploy(r.newest, last)
	leadAll(other)
	r.Wait(8 * time.Second)
	leadAll(late)
	r.startCallers(allObjects, false, 0)()
	r.StarveCatalog(late, 0)
	r.shake()
	r.heal()
}

// mayGiveUp reports whether all nodes may have agreed to drop a unique index, or on another form. To lack it is not enough.
func (r *runner) mayGiveUp(x index) bool {
	count := func(is func(build) bool) (nodes int) {
		for _, builds := range r.published {
			if slices.ContainsFunc(builds, is) {
				nodes++
			}
		}
		return nodes
	}
	drops := count(func(b build) bool { return b.Dropped }) > 0 &&
		count(func(b build) bool { return b.Dropped || b.Code == 0 }) == r.Nodes
	return drops || count(func(b build) bool { return b.Code != 0 && !slices.Contains(b.unique(), x) }) == r.Nodes
}

// heal gives all nodes a build with all indexes, and deletes duplicates until those are ready.
func (r *runner) heal() {
	if r.ready {
		return
	}
	r.deployEverywhere(r.newest)
	r.Wait(3 * time.Second)
	p := r.programs[0]
	r.await("the indexes", func() error {
		r.survey()
		var failures []error
		for _, x := range p.unique() {
			failures = append(failures, r.Try(func(ctx context.Context, n Node) error { return r.lookUp(ctx, n, p, lookup{index: x, key: 1}) }))
			if all := r.present.duplicates(x, new(world)); len(all) > 0 {
				r.Counts["duplicates that an index has found"]++
				failures = append(failures, fmt.Errorf("%v has duplicates", x), r.empty(all[1:]))
			}
		}
		return errors.Join(failures...)
	})
	r.awaitIndexes()
	for node := range r.Nodes {
		r.published[node] = []build{p.build}
	}
	for _, x := range p.unique() {
		r.promises = append(r.promises, &promise{x, r.now(), math.MaxInt64})
	}
	r.ready = true
}

// empty deletes rows, and clears slugs.
func (r *runner) empty(all []place) error {
	return r.Try(func(ctx context.Context, n Node) (err error) {
		for _, at := range all {
			err = errors.Join(err, r.write(ctx, n, r.programs[0], &call{changes: []*change{r.newChange(at.object, row{ID: at.slot})}}))
		}
		return err
	})
}

func (r *runner) awaitIndexes() {
	p := r.programs[0]
	for _, x := range p.indexes() {
		r.insist("the index "+x.String(), func(ctx context.Context, n Node) error { return p.readers[x].CatchUp(ctx, n.Node) })
	}
	r.proven = true
}
