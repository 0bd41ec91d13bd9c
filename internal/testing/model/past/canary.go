package past

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// publishing is how long a node may take to publish its build after it has started.
const publishing = 3 * time.Second

// A rollout is which builds the nodes run. At least one node runs base, and no two canaries make the same change. So base has the majority
// for each of its forms, and no other form may be stored.
type rollout struct {
	base     build
	canaries []int // nodes

	seen        form  // of all builds so far
	stranded    form  // what a rollback has left in the objects, although no node can read it
	unadopted   bool  // idle objects may still have the indexes of an earlier base
	installed   int64 // when nodes last came back with a build
	rebuilt     int64 // when a rewind has last replaced rows that a build could not read, which builds their indexes again
	sideDropped int64 // when the side table was last dropped
}

// stored returns contents after a write.
func (r *runner) stored(c contents) contents {
	if c.life != ended {
		c.forms |= r.base.Forms
	}
	return c
}

func (r *runner) anyNode(is func(build) bool) bool {
	return slices.ContainsFunc(r.programs[:], func(p *program) bool { return is(p.build) })
}

func (r *runner) formsDiffer() bool {
	return r.anyNode(func(b build) bool { return b.Forms != r.programs[0].Forms })
}

func (r *runner) keysDiffer() bool { return r.anyNode(func(b build) bool { return b.Side.OtherKey }) }

// changed returns base with one change, which may also take back an earlier one.
func (r *runner) changed() build {
	b := r.base
	switch s := &b.Side; {
	case r.chance(40):
		b.Forms ^= pick(r.Rand, forms...)
	case s.Table != declared:
		s.Table = declared
	case r.chance(40):
		s.Table = pick(r.Rand, absent, dropped)
	case r.chance(25):
		s.OtherKey = true
	case s.NoIndex || r.chance(40):
		s.NoIndex = !s.NoIndex
	default:
		s.Version++
	}
	return b
}

// canary gives one node a build of its own. A second canary changes only the side table.
func (r *runner) canary() {
	if len(r.canaries) == 2 || len(r.canaries) == 1 && r.chance(50) {
		r.endCanaries()
	}
	b := r.changed()
	switch {
	case b == r.base, len(r.canaries) > 0 && b.Forms != r.base.Forms, r.anyNode(func(other build) bool { return other == b }):
		return
	case r.base.Side.Table == dropped && b.Side != r.base.Side: // the model would not know when its rollback drops the table again
		return
	}
	r.startCanary(b, 60)
}

// startCanary installs a build on one more node, which then leads some percent of the objects.
func (r *runner) startCanary(b build, percent int) {
	r.adopt()
	node := r.baseNode()
	r.canaries = append(r.canaries, node)
	r.roll(b, node)
	r.leadByCanaries(percent)
}

func (r *runner) baseNode() int {
	return slices.DeleteFunc(r.Perm(Nodes), func(node int) bool { return slices.Contains(r.canaries, node) })[0]
}

// roll installs a build, and mostly waits until all nodes know of it.
func (r *runner) roll(b build, nodes ...int) {
	if r.install(b, nodes); r.chance(80) {
		r.Wait(publishing)
	}
}

// leadByCanaries lets canaries lead some percent of the objects.
func (r *runner) leadByCanaries(percent int) {
	for _, o := range r.objects {
		if len(r.canaries) > 0 && r.chance(percent) {
			node := pick(r.Rand, r.canaries...)
			r.note("  node %d leads %s", node, o.name)
			r.Lead(o.name, node)
		}
	}
}

// endCanaries rolls them back. The other nodes must then be able to serve all objects.
func (r *runner) endCanaries() {
	if nodes := r.canaries; len(nodes) > 0 && r.GoesOn() {
		r.roll(r.base, nodes...)
		r.canaries = nil
		r.Counts["rollbacks of canaries"]++
		r.catchUp()
	}
}

// concludeCanaries rolls them back, or gives all nodes the build of one.
func (r *runner) concludeCanaries() {
	if len(r.canaries) > 0 && r.chance(40) {
		r.rollOut(r.programs[r.canaries[0]].build)
	}
	r.endCanaries()
}

// upgrade changes all nodes at once, perhaps while the objects are idle.
func (r *runner) upgrade() {
	r.endCanaries()
	r.rollOut(r.changed())
}

// rollOut makes a build the base, if it can use all that is stored. A rewind may then be the first thing that an idle object hears.
func (r *runner) rollOut(b build) {
	if b.Side.OtherKey || !b.has(r.base.Forms) {
		return
	}
	r.adopt()
	drops, idle := b.Side.Table == dropped && r.base.Side.Table != dropped, r.chance(50)
	if drops || idle {
		r.rest(r.objects...)
	}
	if idle {
		r.Wait(time.Minute)
	}
	began := r.now()
	r.base, r.canaries, r.unadopted = b, nil, true
	r.roll(b, r.Perm(Nodes)...)
	if drops {
		r.dropSide(began)
	} else if idle {
		r.rewind(r.anyObject())
	}
}

// adopt calls each object, so that it has the indexes of base. No build could serve it if another deploy began before that.
func (r *runner) adopt() {
	if !r.unadopted {
		return
	}
	r.unadopted = false
	r.callLiving()
	r.catchUp()
}

func (r *runner) callLiving() {
	r.Wait(time.Duration(max(0, r.installed+int64(publishing)-r.now())))
	for _, o := range r.objects {
		if now := o.last(); now.life == living || len(now.log) > 0 {
			r.call(r.newCall(r.newOp(o, change{})))
		}
	}
}

// dropSide makes the objects drop their side tables, as all nodes have asked for since began.
func (r *runner) dropSide(began int64) {
	r.callLiving()
	for _, o := range r.objects {
		if c := o.last().contents; len(c.notes) > 0 {
			c.notes = nil
			o.add(c, "the drop of a table", span{began, r.now()}, r.skew())
		}
	}
	r.sideDropped = r.now()
	r.Counts["drops of a table"]++
}

// planMeddling prepares what happens once a rewind has begun. Mostly, its steps then meet another build than its check did.
func (r *runner) planMeddling(selected []*object) (meddle func()) {
	switch {
	case !r.settings.Canaries || r.stranded != 0:
	case len(r.canaries) > 0 && r.chance(40):
		node := r.baseNode()
		for _, o := range selected {
			r.Lead(o.name, node)
		}
		return func() {
			r.AwaitApplying()
			r.note("  node %d, which leads, is paused", node)
			r.shaken = r.now()
			r.Pause(node, 4*time.Second)
		}
	case len(r.canaries) == 0 && r.base.Side.Table == declared && !r.unadopted && r.chance(15):
		return func() {
			lacking := r.base
			lacking.Side.Table = absent
			r.AwaitApplying()
			r.install(lacking, r.Perm(Nodes))
			r.Wait(pick(r.Rand, time.Second, 20*time.Second))
			r.install(r.base, r.Perm(Nodes))
			r.Counts["deploys during a rewind"]++
		}
	}
	return func() {}
}

// isMismatch also takes the text of an error, which is all that the status of a rewind has.
func isMismatch(err error) bool {
	return err != nil && strings.Contains(err.Error(), group.ErrStateMismatch.Error())
}

// published reports whether all nodes were up during a call, and knew each other's builds.
func (r *runner) published(call span) bool {
	return call.from >= r.installed+int64(publishing) && (r.shaken == r.installed || r.calm(call))
}

// lacksForms reports whether some objects may have had a form at a time that a build cannot read.
func (r *runner) lacksForms(b build, at int64, of ...*object) bool {
	for _, o := range of {
		for i, v := range o.versions {
			if v.timed.from <= at && (i+1 == len(o.versions) || at <= o.versions[i+1].timed.to) && !b.has(v.forms) {
				return true
			}
		}
	}
	return false
}

// mayHinder reports whether the build of some node is a reason to refuse a rewind.
func (r *runner) mayHinder(w *rewinding, of ...*object) bool {
	to := w.To.UnixNano()
	notesDiffer := func(o *object) bool {
		if w.targets[o] == nil {
			return true
		}
		since := o.versions[w.targets[o].first:]
		return slices.ContainsFunc(since, func(v *version) bool { return !maps.Equal(v.notes, o.last().notes) }) ||
			slices.ContainsFunc(since[1:], func(v *version) bool { return v.noted })
	}
	return r.anyNode(func(b build) bool {
		switch {
		case r.lacksForms(b, to, of...):
			return true
		case b.Side.Table != declared:
			return (b.Side.Table == absent || b != r.base) && slices.ContainsFunc(of, notesDiffer)
		}
		return false
	}) || r.anyNode(func(b build) bool { // it has changed a key or a unique index, as a migration of the rows does too
		return b.Side.Table == declared && b.Side != r.base.Side || b.has(migratedRows) != r.base.has(migratedRows)
	})
}

func (r *runner) countAcrossBuilds(w *rewinding, o *object, then contents) {
	now := o.last()
	for what, did := range map[string]bool{
		"rewinds beside a canary":        len(r.canaries) > 0 && then.Trail != now.Trail,
		"rewinds of the side table":      !maps.Equal(then.notes, now.notes),
		"rewinds across a conversion":    then.forms != now.forms,
		"rewinds across a dropped table": w.To.UnixNano() < r.sideDropped,
	} {
		if did {
			r.Counts[what]++
		}
	}
}
