package past

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// These types appear in nearly every step.
type (
	Node = rig.Node
	Job  = rig.Job
)

// fullFor includes the time that a node takes to notice that its disk has room again.
const fullFor = rig.FullFor + 5*time.Second

// New returns the model that runs its cases in a target. Unless only is empty, that is their one theme.
func New(t rig.Target, only Theme) driver.Model[*Case] {
	return driver.Model[*Case]{
		Name: "history", Focus: driver.Theme(only), GivesUp: 40,
		Generate: func(seed uint64) *Case { return generate(seed, only) },
		Run:      func(c *Case, seed uint64) driver.Result { return run(t, c, seed) },
		Reduce:   func(s *driver.Shrinker, c *Case) { driver.Cut(s, &c.steps, nil) },
	}
}

// A runner takes a fleet through the steps of a case.
type runner struct {
	rig.Run
	*rand.Rand // of the step

	settings settings
	programs [Nodes]*program
	objects  []*object
	links    []link
	ops      []*op   // by ID
	times    []int64 // that are worth reading
	began    int64
	synced   int64 // when the last catchUp began
	shaken   int64 // when the last fault began
	filled   int64 // until when a disk may be full
	migrated int64 // when the rows began to be migrated
	rewinds  rewinds
	rollout
}

func run(t rig.Target, c *Case, seed uint64) driver.Result {
	r := &runner{settings: c.settings, ops: []*op{nil}, rollout: rollout{base: c.settings.First}}
	for i := range r.programs {
		r.programs[i] = newProgram(c.settings, r.base)
	}
	for _, name := range objectNames {
		r.objects = append(r.objects, &object{name: name, indexed: make(map[string]int64)})
		r.objects[len(r.objects)-1].add(contents{}, "nothing", span{}, 0)
	}
	config := rig.Config{
		Zones: Nodes, Names: objectNames, Traffic: c.settings.Traffic, FillsDisks: true, TrueClocks: seed%4 != 0,
		Types: func(zone int) []group.Type { return []group.Type{r.programs[zone].Type} },
	}
	config.LargeTables = true
	return rig.Play(&r.Run, t, seed, config, r, c.steps)
}

func (r *runner) Begin() { r.began, r.synced, r.times = r.now(), r.now(), []int64{r.now()} }

func (r *runner) Step(s step) {
	r.Rand = rand.New(rand.NewPCG(s.seed, 0))
	r.note("%s", s.do)
	r.do(s.do)
	r.check()
}

func (r *runner) Finish() {
	r.endCanaries()
	r.awaitTimers(r.objects...)
	r.check()
}

func (r *runner) now() int64              { return r.Now().UnixNano() }
func (r *runner) chance(percent int) bool { return r.IntN(100) < percent }
func (r *runner) anyObject() *object {
	return pick(r.Rand, r.objects[0], pick(r.Rand, r.objects...), pick(r.Rand, r.objects...))
}

// skew has a little more, since changes at the same time are told apart by nanoseconds.
func (r *runner) skew() time.Duration { return r.Skew() + time.Millisecond }

// onClocks returns the times that the clocks may have shown during a span.
func (r *runner) onClocks(real span) span {
	return span{real.from - int64(r.skew()), real.to + int64(r.skew())}
}

// clock returns a time in seconds since the case began.
func (r *runner) clock(at int64) string {
	if at == 0 {
		return "now"
	}
	return fmt.Sprintf("%.9f", time.Duration(at-r.began).Seconds())
}

func (r *runner) note(format string, args ...any) {
	r.Trace = append(r.Trace, fmt.Sprintf("%.7s %.400s", r.clock(r.now()), fmt.Sprintf(format, args...)))
}

// insist repeats a job until it succeeds, as it must once the faults have passed.
func (r *runner) insist(what string, job func(context.Context, Node) error) {
	for tries := 0; r.GoesOn(); tries++ {
		err := r.Try(job)
		if r.Calls++; err == nil {
			return
		}
		if r.note("  %s: %v", what, err); tries == 12 {
			r.Fail("a call fails for good", "%s: %v", what, err)
		}
		r.Allow(repeated)
		r.Wait(time.Duration(tries) * time.Second)
	}
}

func (r *runner) do(v verb) {
	switch o := r.anyObject(); v {
	case write:
		r.write()
	case read:
		r.read(o)
	case fill:
		r.call(r.newCall(r.newOp(r.objects[0], change{Fill: pick(r.Rand, 1100, 1100, 2100)})))
	case end:
		r.end(o)
	case edit:
		r.edit(o)
	case rewind:
		r.rewind(o)
	case wait:
		r.wait()
	case deploy:
		r.deploy()
	case restrict:
		r.restrict(o)
	case canary:
		r.canary()
	case conclude:
		r.concludeCanaries()
	case upgrade:
		r.upgrade()
	case rollBack:
		r.rollBack()
	case move:
		if !r.settings.Canaries { // a canary could be the only member for a while, and would then convert and drop at once
			r.shaken = r.now()
			_, release := r.Confine(o.name)
			release()
		}
	case clock:
		node, by := r.IntN(Nodes), pick[time.Duration](r.Rand, -1, 1)*pick(r.Rand, 0, 30*time.Millisecond, 700*time.Millisecond, 1500*time.Millisecond, 8*time.Second)
		r.note("  node %d leads %s, and is wrong by %v", node, o.name, by)
		r.SetClock(node, by)
		r.Lead(o.name, node)
	case fault:
		r.disturb()
		r.write()
	case noSpace:
		r.fillDisks()
		r.write()
	case restore:
		r.restore(o)
	case drop:
		r.drop(o)
	case addEmpty:
		r.addEmpty(o)
	case payNewborn:
		r.payNewborn(o)
	case shorten:
		r.shorten()
	case age:
		r.age()
	case churn:
		r.churn(o)
	case constrain:
		r.constrain()
	case recovery:
		r.recover(o)
	case loseFleet:
		r.loseFleet()
	case leaveRelease5:
		r.leaveRelease5()
	case restoreRewind:
		r.restoreRewind()
	case loseCatalog:
		r.loseCatalog()
	case loseChanges:
		r.loseChanges(o)
	}
	r.catchUp()
}

func (r *runner) disturb() {
	if r.shaken = r.now(); r.chance(25) {
		r.Lead(pick(r.Rand, "catalog", r.anyObject().name), r.IntN(Nodes))
	} else if r.Disturb(r.Uint64()) {
		r.excuseFullDisks()
	}
}

func (r *runner) fillDisks() {
	r.FillDisks(rig.FullFor)
	r.excuseFullDisks()
}

func (r *runner) excuseFullDisks() {
	r.shaken, r.filled = r.now(), r.now()+int64(fullFor)
	for _, o := range r.objects {
		o.excused = max(o.excused, r.filled)
	}
}

// wait lets objects unload, timers fire, history be trimmed, or unused objects end.
func (r *runner) wait() {
	d := pick(r.Rand, 4*time.Second, 4*time.Second, 25*time.Second)
	if after := r.settings.RemoveAfter; after != 0 && r.chance(50) {
		d = after * pick[time.Duration](r.Rand, 3, 3, 6) / 2
	}
	r.Wait(d)
	r.Operate(r.reads(r.anyTime())...) // before anything wakes the objects
}

// deploy changes some or all nodes, which is a rollback if it takes something away. A migration reaches all, and stays.
func (r *runner) deploy() {
	b, nodes := r.programs[0].build, r.Perm(Nodes)
	b.Index, b.Forgets = r.chance(60), r.chance(30)
	if !b.has(migratedRows) && r.chance(40) {
		b.Forms, r.migrated = migratedRows, r.now()
	} else {
		nodes = nodes[:pick(r.Rand, 1, 2, 3, 3)]
	}
	r.install(b, nodes)
}

// constrain deploys build.Unique for good. It mostly deletes the duplicates first, so that only the past has them.
func (r *runner) constrain() {
	b := r.programs[0].build
	if b.Unique {
		return
	}
	r.write()
	for _, o := range r.objects {
		if o.last().shares() && r.chance(80) {
			r.call(r.newCall(r.newOp(o, change{Delete: o.last().sharing()[1:]})))
		}
	}
	b.Unique = true
	r.install(b, r.Perm(Nodes))
}

func (r *runner) install(b build, nodes []int) {
	r.note("  %+v on %v", b, nodes)
	for _, node := range nodes {
		r.programs[node] = newProgram(r.settings, b)
	}
	r.Restart(nodes...)
	r.shaken, r.installed = r.now(), r.now()
	r.seen |= b.Forms
}

func (r *runner) drop(o *object) {
	selected := pick(r.Rand, "", prefix, o.name)
	r.insist("drop", func(ctx context.Context, n Node) error { return n.DropHistory(ctx, selected) })
	for _, o := range r.withPrefix(selected) {
		o.excused, o.erased = max(o.excused, r.now()), len(o.versions)-1
		for o.erased > 0 && (&reading{picture: o.versions[o.erased-1].shown}).shows(o.last()) { // a rewind has changed nothing, so that is the present
			o.erased--
		}
	}
	r.Operate(r.reads(r.anyTime())...)
}

func (r *runner) withPrefix(p string) []*object {
	return slices.DeleteFunc(slices.Clone(r.objects), func(o *object) bool { return !strings.HasPrefix(o.name, p) })
}
