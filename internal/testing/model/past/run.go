package past

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// A Node is one of the fleet.
type Node struct {
	*fleet.Node
	Number  int // from 0, as in the methods of Fleet
	Scanner *scan.Scanner
	Undoer  *undo.Undoer
}

// A Job runs on any node. If that crashes, the job stops where it is.
type Job func(context.Context, Node)

// A Fleet is the product under test. It runs one job or method at a time.
type Fleet interface {
	Now() time.Time // the true time
	Wait(time.Duration)
	// Err returns an error if a check of the fleet itself has failed.
	Err() error
	// Start begins jobs at about the same time.
	Start(...Job) (wait func())
	// Restart stops or kills nodes, and waits until they serve again.
	Restart(nodes ...int)
	// Lead tries to make a node the leader of a group.
	Lead(name string, node int)
	// Move replaces most members of a group.
	Move(name string, seed uint64)
	// Fail begins a crash, a partition or the like, which ends by itself.
	Fail(seed uint64)
	// FillDisks fills one or two, for less than fullFor.
	FillDisks()
	// Pause stops a node's process for a while, and returns at once.
	Pause(node int, d time.Duration)
	// AwaitApplying returns as soon as the catalog has decided that a rewind is no longer freezing its objects.
	AwaitApplying()
	// Recover takes away the quorum of a group, but none of its changes, and recovers it. Then all nodes serve again.
	Recover(name string) error
	// Replace destroys all nodes, and starts an empty fleet.
	Replace()
	// UpgradeRelease begins to restart the nodes of release 5, which takes less than 30 seconds.
	UpgradeRelease()
	// SetClock makes a node's clock wrong by so much.
	SetClock(node int, by time.Duration)
	// Skew returns the most by which a clock has been wrong so far.
	Skew() time.Duration
}

const fullFor = 30 * time.Second

// A Target starts a fleet, calls use, and ends the fleet. Each node asks for its types whenever it starts. names are those of the groups.
type Target func(seed uint64, types func(node int) []group.Type, names []string, traffic Traffic, use func(Fleet)) error

// New returns the model that runs its cases in a target. Unless only is empty, that is their one theme.
func New(t Target, only Theme) driver.Model[*Case] {
	m := driver.Model[*Case]{
		Name:     "history",
		Generate: func(seed uint64) *Case { return generate(seed, only) },
		Run:      t.run,
		Reduce:   func(s *driver.Shrinker, c *Case) { driver.Cut(s, &c.steps, nil) },
	}
	if only != "" {
		m.Repeat = "RAFTFLEET_SEED=%d go test ./internal/testing/model -run Hazard340 -theme " + string(only) + " -seeds 1"
	}
	return m
}

// A runner takes a fleet through the steps of a case.
type runner struct {
	Fleet
	driver.Result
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

func (t Target) run(c *Case, seed uint64) driver.Result {
	r := &runner{Result: driver.NewResult(), settings: c.settings, ops: []*op{nil}, rollout: rollout{base: c.settings.First}}
	for i := range r.programs {
		r.programs[i] = newProgram(c.settings, r.base)
	}
	for _, name := range objectNames {
		r.objects = append(r.objects, &object{name: name, indexed: make(map[string]int64)})
		r.objects[len(r.objects)-1].add(contents{}, "nothing", span{}, 0)
	}
	types := func(node int) []group.Type { return []group.Type{r.programs[node].Type} }
	err := t(seed, types, objectNames, c.settings.Traffic, func(fleet Fleet) {
		r.Fleet = fleet
		r.began, r.synced, r.times = r.now(), r.now(), []int64{r.now()}
		for _, s := range c.steps {
			if r.goesOn() {
				r.Rand = rand.New(rand.NewPCG(s.seed, 0))
				r.note("%s", s.do)
				r.do(s.do)
				r.check()
			}
		}
		r.endCanaries()
		r.awaitTimers(r.objects...)
		r.check()
	})
	if err != nil {
		r.Violation = driver.Violationf("the fleet does not start", "%v", err)
	}
	return r.Result
}

func (r *runner) now() int64              { return r.Now().UnixNano() }
func (r *runner) chance(percent int) bool { return r.IntN(100) < percent }
func (r *runner) operate(jobs ...Job)     { r.Start(jobs...)() }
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

func (r *runner) fail(kind, format string, args ...any) {
	r.Violate(driver.Violationf(kind, format, args...))
}

func (r *runner) goesOn() bool {
	if err := r.Err(); err != nil {
		r.fail("a check of the fleet has failed", "%v", err)
	}
	return r.Passing()
}

// insist repeats a job until it succeeds, as it must once the faults have passed.
func (r *runner) insist(what string, job func(context.Context, Node) error) {
	for tries := 0; r.goesOn(); tries++ {
		err := errCrashed
		r.operate(func(ctx context.Context, n Node) { err = job(ctx, n) })
		if r.Calls++; err == nil {
			return
		}
		if r.note("  %s: %v", what, err); tries == 12 {
			r.fail("a call fails for good", "%s: %v", what, err)
		}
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
			r.Move(o.name, r.Uint64())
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
	} else {
		r.Fail(r.Uint64())
	}
}

func (r *runner) fillDisks() {
	r.FillDisks()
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
	r.operate(r.reads(r.anyTime())...) // before anything wakes the objects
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
	r.operate(r.reads(r.anyTime())...)
}

func (r *runner) withPrefix(p string) []*object {
	return slices.DeleteFunc(slices.Clone(r.objects), func(o *object) bool { return !strings.HasPrefix(o.name, p) })
}
