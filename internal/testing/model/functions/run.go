package functions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

func sleep(n rig.Node, d time.Duration) {
	if d > 0 {
		_ = scheduler.Sleep(context.Background(), n.Exec, d) // the context never ends
	}
}

// New returns the model whose fleets have uneven delays and faults. Unless only is empty, its cases have just these
// themes, which are separated by commas.
func New(t rig.Target, only string) driver.Model[*Case] { return newModel(t, "functions", false, only) }

// NewProgress is like New, but its fleets are healthy, and it also checks how long each call takes.
func NewProgress(t rig.Target, only string) driver.Model[*Case] {
	return newModel(t, "progress", true, only)
}

func newModel(t rig.Target, name string, steady bool, only string) driver.Model[*Case] {
	return driver.Model[*Case]{
		Name:     name,
		Focus:    driver.Theme(only),
		GivesUp:  5,
		Generate: func(seed uint64) *Case { return generate(seed, steady, only) },
		Run:      func(c *Case, seed uint64) driver.Result { return run(t, c, seed) },
		Reduce: func(s *driver.Shrinker, c *Case) {
			driver.Cut(s, &c.rounds, nil)
			if len(c.rounds) == 0 {
				return
			}
			last := c.rounds[len(c.rounds)-1]
			driver.Unset(s, &last.fault)
			driver.Cut(s, &last.callers, nil)
			for i := range last.callers {
				driver.Cut(s, &last.callers[i], nil)
			}
		},
	}
}

// A runner takes a fleet through the rounds of a case.
type runner struct {
	rig.Run
	Layout
	app
	calmFrom   time.Time // when the last fault has stopped making calls fail
	subscribes bool      // some nodes have no copy of the catalog
	history
}

// A history is what has happened in one round.
type history struct {
	round    *round
	start    time.Time
	last     int64
	records  []*record
	answered []int64 // when operations have returned, in any run
	cues     int     // how many runs of functions have ended
	returned bool    // a function has returned to its caller
}

func run(t rig.Target, c *Case, seed uint64) driver.Result {
	r := &runner{Layout: c.Layout, app: newApp(c.shards), subscribes: seed >= rig.FirstSubscribing}
	if len(c.rounds) == 0 {
		return driver.Result{Undecided: "there is no such theme"}
	}
	config := rig.Config{
		Zones: c.Nodes, Network: c.Network, ManyGroups: true,
		Types: func(int) []group.Type { return []group.Type{r.onDemand.Definition, r.manual.Definition} },
	}
	return rig.Play(&r.Run, t, seed, config, r, c.rounds)
}

func (r *runner) Begin() { r.StartLong(r.awaitIndex)() }

// Finish has nothing to check, since each round is checked by itself.
func (r *runner) Finish() {}

func (r *runner) awaitIndex(_ context.Context, n rig.Node) {
	ctx, cancel := scheduler.WithTimeout(context.Background(), n.Exec, time.Minute)
	defer cancel()
	if err := r.byKey.CatchUp(ctx, n.Node); err != nil {
		r.Fail("the index does not get ready", "%v", err)
	}
}

// tick returns the nanoseconds since the start of the round, and never the same twice.
func (r *runner) tick() int64 {
	r.last = max(r.last+1, int64(r.Now().Sub(r.start)))
	return r.last
}

func (r *runner) Step(next *round) {
	r.history = history{round: next, start: r.Now()}
	r.StartLong(r.caller(0, next.setup))()
	var jobs []rig.Job
	for i, calls := range next.callers {
		jobs = append(jobs, r.caller(i+1, calls))
	}
	wait := r.StartLong(jobs...)
	if next.fault != 0 {
		r.disturb(rand.New(rand.NewPCG(next.fault, 0)))
	}
	wait()
	r.surveyAll()
	r.GoesOn() // a failed check of the fleet takes precedence
	r.check()
	if r.Steady {
		r.checkProgress()
	}
	if !r.Passing() {
		r.Trace = nil // the earlier rounds have nothing to do with it
	}
	r.Trace = append(r.Trace,
		fmt.Sprintf("round %d: %s, from %s", next.number, next.theme, r.start.UTC().Format("15:04:05.0000")))
	for _, rec := range r.records {
		r.Trace = append(r.Trace, rec.String())
	}
}

func (r *runner) caller(number int, calls []call) rig.Job {
	const longestCue = 300 // round trips
	return func(_ context.Context, n rig.Node) {
		for _, c := range calls {
			for waited, cues := 0, r.cues; c.cued && cues == r.cues && waited < longestCue; waited++ {
				sleep(n, r.RoundTrip)
			}
			if c.background && r.returned {
				return
			}
			sleep(n, c.delay)
			r.makeCall(n, number, c)
		}
	}
}

// faultTime is how long a fault may make calls fail.
const faultTime = 40 * time.Second

func (r *runner) disturb(random *rand.Rand) {
	for range 1 + random.IntN(2) {
		r.Wait(time.Duration(random.Int64N(int64(30 * r.RoundTrip))))
		if random.IntN(4) == 0 {
			r.Lead(r.nameOf(object(1+random.IntN(3))), random.IntN(r.Nodes))
		} else {
			r.Disturb(random.Uint64())
		}
	}
	r.calmFrom = r.Now().Add(faultTime)
}

// surveyAll reads each object and key that the round may have written.
func (r *runner) surveyAll() {
	var ops []op
	var objects [maxObjects]bool
	var keys [maxKeys]bool
	for _, rec := range r.records {
		for _, o := range rec.ops {
			if o.object != 0 && o.verb == write && !objects[o.object] {
				objects[o.object], ops = true, append(ops, op{verb: survey, object: o.object})
			}
			for _, k := range o.Insert {
				if !keys[k] {
					keys[k], ops = true, append(ops, find(k))
				}
			}
		}
	}
	for until := r.Now().Add(4 * faultTime); len(ops) > 0 && r.Err() == nil; {
		if r.Now().After(until) {
			r.Fail("the fleet does not heal", "%v keeps failing", ops[0])
			return
		}
		r.StartLong(func(_ context.Context, n rig.Node) {
			for len(ops) > 0 && r.makeCall(n, 0, single(ops[0])).err == nil {
				ops = ops[1:]
			}
			if len(ops) > 0 {
				sleep(n, 3*time.Second)
			}
		})()
	}
}
