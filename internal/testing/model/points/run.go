package points

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

const (
	// faultTime is how long a fault may hold up calls and work.
	faultTime = 40 * time.Second
	// patience is how long the model waits for anything that must happen once the faults are over.
	patience = 3 * time.Minute

	callers   = 3
	ofOneKind = 5
	keyCount  = ofOneKind + callers + 1
)

var (
	repeatedCall = driver.Allowance{
		Reason: "a call is repeated",
		Burst:  60, PerMille: 10, Focused: 30,
	}
	failedRecovery = driver.Allowance{
		Reason: "a forced recovery is refused",
		Of:     driver.Cases, Burst: 6, PerMille: 50, Focused: 200,
	}
	flawedBackup = driver.Allowance{
		Reason: "a fault leaves a manual backup incomplete or unconfirmed",
		Of:     driver.Cases, Burst: 6, PerMille: 30, Focused: 150,
	}
)

// New returns the model that runs its cases in a target. Unless only is empty, that is their one theme.
func New(t rig.Target, only Theme) driver.Model[*Case] {
	return driver.Model[*Case]{
		Name: "points", Focus: driver.Theme(only),
		Generate: func(seed uint64) *Case { return generate(seed, only) },
		Run:      func(c *Case, seed uint64) driver.Result { return run(t, c, seed) },
		Reduce: func(s *driver.Shrinker, c *Case) {
			driver.Cut(s, &c.restores, nil)
			driver.Cut(s, &c.steps, nil)
		},
	}
}

// A runner takes a fleet through the steps of a case.
type runner struct {
	rig.Run
	*rand.Rand // of the step
	*Case
	outside

	programs [zones]*program
	bucket   *bucket // of the present fleet, or nil if it makes no backups
	objects  []*object
	changes  int
	taken    map[int]bool // the keys that tickets have, or may be about to get

	calling int    // how many callers run
	open    []kind // the objects that they may change; they stop if there are none

	began    time.Time
	calmFrom time.Time   // when the last fault is over
	notable  []time.Time // the points after these times are the most likely to be wrong
	manual   []source
}

func run(t rig.Target, c *Case, seed uint64) driver.Result {
	r := &runner{Case: c, bucket: newBucket(seed, c.Failures), taken: make(map[int]bool)}
	r.Rand = rand.New(rand.NewPCG(seed, 0))
	r.outside = outside{acts: r.checkActing, arrived: make(map[int]bool)}
	r.install(false, 0, 1, 2)
	config := rig.Config{
		Zones: zones, TrueClocks: true, ManyGroups: true, Backups: r.backupsOf,
		Network: rig.Network{RoundTrip: c.RoundTrip},
		Types:   func(zone int) []group.Type { return r.programs[zone].types },
	}
	for _, k := range kinds {
		for i := range ofOneKind {
			o := &object{name: fmt.Sprintf("%s-%d", k, i), kind: k, versions: make([]version, 1)}
			r.objects, config.Names = append(r.objects, o), append(config.Names, o.name)
		}
	}
	return rig.Play(&r.Run, t, seed, config, r, c.steps)
}

func (r *runner) backupsOf(zone int, x scheduler.Exec) fleet.Backups {
	if r.bucket == nil {
		return fleet.Backups{}
	}
	return fleet.Backups{Store: store{r.bucket, zone, x}, Continuous: r.Interval}
}

func (r *runner) install(indexed bool, on ...int) {
	for _, zone := range on {
		r.programs[zone] = r.newProgram(indexed)
	}
}

func (r *runner) Begin() {
	r.began = r.Now()
	r.allow(kinds...)
	r.Wait(2 * time.Second)
}

func (r *runner) Step(s step) {
	r.Rand = rand.New(rand.NewPCG(s.seed, 0))
	r.note("%v", s)
	if s.faulty {
		r.disturb()
	}
	r.mark()
	r.operate(s.do)
	r.mark()
	r.allow(kinds...)
	r.Wait(r.upTo(3 * time.Second))
}

// Finish checks that points keep coming, and then restores some.
func (r *runner) Finish() {
	r.note("the faults are over")
	r.bucket.failures = 0
	r.awaitPoint()
	r.allow()
	r.mark()
	r.awaitPoint()
	from := r.bucket
	r.checkFiles(from)
	for _, seed := range r.restores {
		if r.Rand = rand.New(rand.NewPCG(seed, 0)); r.GoesOn() {
			r.restoreAny(from)
		}
	}
}

func (r *runner) chance(percent int) bool { return r.IntN(100) < percent }

func (r *runner) upTo(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d) + 1)) }

func (r *runner) mark() { r.notable = append(r.notable, r.Now()) }

func (r *runner) clock(t time.Time) string { return fmt.Sprintf("%.3f", t.Sub(r.began).Seconds()) }

func (r *runner) note(format string, args ...any) {
	r.Trace = append(r.Trace, fmt.Sprintf("%8s %.400s", r.clock(r.Now()), fmt.Sprintf(format, args...)))
}

func (r *runner) disturb() {
	r.calmFrom = r.Now().Add(faultTime)
	r.Disturb(r.Uint64())
}

func (r *runner) waitUntil(t time.Time) { r.Wait(max(t.Sub(r.Now()), 0)) }

// await fails the case unless a condition comes true.
func (r *runner) await(failure string, done func() bool) {
	for limit := r.Now().Add(patience); r.GoesOn() && !done(); r.Wait(100 * time.Millisecond) {
		if r.Now().After(limit) {
			r.Fail(failure, "not within %v", patience)
		}
	}
}

// insist repeats a job until it succeeds, as it must once the faults have passed.
func (r *runner) insist(what string, job func(context.Context, rig.Node) error) {
	for tries := 0; r.GoesOn(); tries++ {
		err := r.Try(job)
		if r.Calls++; err == nil {
			return
		}
		if r.note("  %s: %v", what, err); tries == 12 {
			r.Fail(what+" fails for good", "%v", err)
		}
		r.Allow(repeatedCall)
		r.Wait(time.Duration(tries) * time.Second)
	}
}

// allow lets the callers change only some kinds of objects, and waits until all calls of the others have succeeded.
func (r *runner) allow(open ...kind) {
	r.open = open
	for ; len(open) > 0 && r.calling < callers; r.calling++ {
		r.Background((&caller{runner: r, random: rand.New(rand.NewPCG(r.Uint64(), 0))}).run)
	}
	r.await("a call fails for good", func() bool {
		return !slices.ContainsFunc(r.objects, func(o *object) bool { return o.busy && !slices.Contains(open, o.kind) })
	})
}

// A caller repeats each call until it succeeds, through any node.
type caller struct {
	*runner
	random *rand.Rand

	targets []*object // two in a transfer, and none between calls
	args    []change
	sent    time.Time
}

func (c *caller) run(ctx context.Context, n rig.Node) (over bool) {
	if c.targets == nil {
		_ = scheduler.Sleep(ctx, n.Exec, time.Duration(c.random.Int64N(int64(c.Pace))))
		if len(c.open) == 0 {
			c.calling--
			return true
		}
		c.draw()
	} else {
		c.Allow(repeatedCall)
		_ = scheduler.Sleep(ctx, n.Exec, time.Second)
	}
	c.Calls++
	switch err := c.send(ctx, n); {
	case err == nil:
		c.conclude()
	case errors.Is(err, errOutOfOrder):
		c.Fail("an object has lost a change", "%s, %+v", c.targets[0].name, c.args)
	default:
		c.note("  change %d of %s: %v", c.args[0].ID, c.targets[0].name, err)
	}
	return false
}

// take returns an object that no other call uses. The last objects of a kind change rarely, so a point that has missed
// a change of theirs is followed by others that lack it too.
func (c *caller) take(k kind) *object {
	free := slices.DeleteFunc(slices.Clone(c.objects), func(o *object) bool { return o.busy || o.kind != k })
	if len(free) == 0 {
		return nil
	}
	o := free[min(c.random.IntN(len(free)), c.random.IntN(len(free)))]
	o.busy, c.targets = true, append(c.targets, o)
	return o
}

func (c *caller) draw() {
	var o *object
	for o == nil { // each other caller has at most two accounts
		o = c.take(pick(c.random, c.open...))
	}
	c.changes++
	c.sent = c.Now()
	arg := change{ID: c.changes, Follows: o.present().Last}
	c.args = nil
	switch heads := c.random.IntN(2) == 0; {
	case o.kind == account:
		if other := c.take(account); other != nil {
			arg.Amount = 1 + c.random.IntN(1000)
			c.args = []change{{ID: arg.ID, Follows: other.present().Last, Amount: -arg.Amount}}
		}
		arg.Fills = c.Large && o == c.objects[0] && !slices.ContainsFunc(o.versions, fills)
	case o.kind == ticket && heads && arg.Follows != 0:
		arg.Ends = true
	case o.kind == ticket:
		for arg.Key == 0 || c.taken[arg.Key] {
			arg.Key = 1 + c.random.IntN(keyCount)
		}
		c.taken[arg.Key] = true
	case heads:
		arg.To = fmt.Sprintf("%s-%d", box, c.random.IntN(ofOneKind))
	default:
		arg.After = pick(c.random, 50*time.Millisecond, 3*time.Second, 3*time.Second, 40*time.Second)
	}
	c.args = slices.Insert(c.args, 0, arg)
}

func fills(v version) bool { return v.cause.Fills }

func (c *caller) send(ctx context.Context, n rig.Node) error {
	command := c.programs[n.Zone].of[c.targets[0].kind].change
	if len(c.targets) == 1 {
		_, err := command.Call(ctx, n.Node, c.targets[0].name, c.args[0])
		return err
	}
	credit, debit := command.On(c.targets[0].name, c.args[0]), command.On(c.targets[1].name, c.args[1])
	return group.Transact(ctx, n.Node, credit, debit)
}

func (c *caller) conclude() {
	for i, o := range c.targets {
		delete(c.taken, o.present().Key)
		o.apply(c.args[i], span{c.sent, c.Now()})
		o.busy = false
	}
	c.targets = nil
}
