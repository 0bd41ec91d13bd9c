package past

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
)

// errRestricted replaces the error of a query that RefuseAsOf has rightly refused.
var errRestricted = errors.New("only operators may read the past")

// withRestrictions adds deploys and rollbacks of RefuseAsOf to some cases, and to all that have the theme. The rule
// leaves out the seeds that tests had pinned before. It also leaves out canaries, beside which the model cannot scan.
func (c *Case) withRestrictions(seed uint64, only Theme) *Case {
	chosen := only == "" && seed%13 >= 11 && !c.settings.Canaries && !c.settings.Release5
	if !chosen && only != Restrictions {
		return c
	}
	r := rand.New(rand.NewPCG(seed, 0x72657374))
	c.settings.First.RefusesAsOf = r.IntN(2) == 0
	for range 4 {
		c.steps = slices.Insert(c.steps, r.IntN(len(c.steps)), step{restrict, r.Uint64()})
	}
	return c
}

func (r *runner) someRestrict() bool { return r.anyNode(func(b build) bool { return b.RefusesAsOf }) }
func (r *runner) allRestrict() bool  { return !r.anyNode(func(b build) bool { return !b.RefusesAsOf }) }

// restrict adds RefuseAsOf to some or all nodes, or takes it away.
func (r *runner) restrict(o *object) {
	b := r.programs[0].build
	b.RefusesAsOf = !b.RefusesAsOf
	r.install(b, r.Perm(Nodes)[:pick(r.Rand, 1, 2, 3, 3, 3)])
	if !r.someRestrict() {
		r.Counts["rollbacks of RefuseAsOf"]++
	}
	r.read(o)
}

// countRestricted counts what has happened while all nodes have RefuseAsOf.
func (r *runner) countRestricted(what string) {
	if r.allRestrict() {
		r.Counts[what+" with RefuseAsOf"]++
	}
}

// untyped is a caller whose queries do not name their type, so only a replica can refuse them.
type untyped struct{ group.Caller }

func (c untyped) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	dropType := func(o calloption.Options) calloption.Options {
		o.Type, o.OnDemand = "", nil
		return o
	}
	return c.Caller.Query(ctx, name, query, append(slices.Clip(opts), dropType)...)
}

// lookBack makes a query of the past. A node with RefuseAsOf must refuse it. Another node may do so only if the query
// can reach a replica that has the option.
func (r *runner) lookBack(ctx context.Context, n Node, o *object, index string, opts ...group.CallOption) (picture, error) {
	caller, what := group.Caller(n.Node), "queries"
	if r.allRestrict() && r.chance(50) {
		caller, what = untyped{caller}, "untyped queries"
	}
	must := r.programs[n.Zone].RefusesAsOf
	v, err := r.programs[0].look.Call(ctx, caller, o.name, index, opts...)
	switch {
	case must && err == nil:
		r.failOn(o, "a caller reads the past despite RefuseAsOf", "%s on node %d get %+v", what, n.Zone, v)
	case errors.Is(err, group.ErrNoHistory) && (must || r.someRestrict() && blamesRestriction(err)):
		r.countRestricted(what)
		if !must {
			r.Counts["queries that another node's RefuseAsOf refuses"]++
		}
		return v, errRestricted
	}
	return v, err
}

func blamesRestriction(err error) bool {
	return err != nil && strings.Contains(err.Error(), "RefuseAsOf")
}

// scanOne reads the past of an object as an operator does.
func (r *runner) scanOne(ctx context.Context, n Node, o *object, at int64) (*reading, error) {
	if err := r.scan(ctx, n, at, o.name); err != nil {
		return nil, err
	}
	g := o.readings[len(o.readings)-1]
	if o.last().life == ended && g.Trail != "" {
		r.countRestricted("scans of ended objects")
	}
	return g, nil
}

// checkListed checks that RefuseAsOf has not kept an operator from listing the changes of an object. The list may fail
// for other reasons, for example because the object does not exist.
func (r *runner) checkListed(o *object, h view.History, err error) {
	if blamesRestriction(err) {
		r.failOn(o, "RefuseAsOf refuses too much", "the list of changes: %v", err)
	} else if len(h.Changes) > 0 {
		r.countRestricted("lists of changes")
	}
}
