package functions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// A Node is the one on which a job runs.
type Node struct {
	*fleet.Node
	Exec scheduler.Exec
}

func (n Node) sleep(d time.Duration) {
	if d > 0 {
		_ = scheduler.Sleep(context.Background(), n.Exec, d) // the context never ends
	}
}

// A Fleet is the product under test. It runs one piece of work at a time.
type Fleet interface {
	Now() time.Time
	Wait(time.Duration)
	// Err returns an error if a check of the fleet itself has failed.
	Err() error
	// Start begins each job on any node. If the node crashes, the job stops where it is.
	Start(jobs ...func(Node)) (wait func())
	// Lead tries to make a node the leader of a group.
	Lead(name string, node int)
	// Elections counts the leaders that all groups have had after their first ones.
	Elections() int64
	// Fail begins a fault of the network, a process or a disk, which ends by itself.
	Fail(seed uint64)
}

// A Target starts a fleet, calls use, and ends the fleet.
type Target func(seed uint64, l Layout, types []group.Type, use func(Fleet)) error

// New returns the model whose fleets have uneven delays and faults. Unless only is empty, its cases have just these
// themes, which are separated by commas.
func New(t Target, only string) driver.Model[*Case] { return t.model("functions", false, only) }

// NewProgress is like New, but its fleets are healthy, and it also checks how long each call takes.
func NewProgress(t Target, only string) driver.Model[*Case] { return t.model("progress", true, only) }

func (t Target) model(name string, steady bool, only string) driver.Model[*Case] {
	return driver.Model[*Case]{
		Name:     name,
		Repeat:   driver.Fleetsim(name) + when(only != "", " --theme ", only),
		Generate: func(seed uint64) *Case { return generate(seed, steady, only) },
		Run:      t.run,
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
	Fleet
	Layout
	driver.Result
	app
	calmFrom time.Time // when the last fault has stopped making calls fail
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

func (t Target) run(c *Case, seed uint64) driver.Result {
	r := &runner{Layout: c.Layout, Result: driver.NewResult(), app: newApp(c.shards)}
	if len(c.rounds) == 0 {
		r.GiveUp("there is no such theme")
		return r.Result
	}
	err := t(seed, c.Layout, []group.Type{r.onDemand.Definition, r.manual.Definition}, func(f Fleet) {
		r.Fleet = f
		r.Start(r.awaitIndex)()
		for _, next := range c.rounds {
			if r.Passing() {
				r.play(next)
			}
		}
	})
	if err != nil {
		r.fail("the fleet does not start", "%v", err)
	}
	return r.Result
}

func (r *runner) awaitIndex(n Node) {
	ctx, cancel := scheduler.WithTimeout(context.Background(), n.Exec, time.Minute)
	defer cancel()
	if err := r.byKey.CatchUp(ctx, n.Node); err != nil {
		r.fail("the index does not get ready", "%v", err)
	}
}

func (r *runner) fail(kind, format string, args ...any) {
	r.Violate(driver.Violationf(kind, format, args...))
}

// tick returns the nanoseconds since the start of the round, and never the same twice.
func (r *runner) tick() int64 {
	r.last = max(r.last+1, int64(r.Now().Sub(r.start)))
	return r.last
}

func (r *runner) play(next *round) {
	r.history = history{round: next, start: r.Now()}
	r.Start(r.caller(0, next.setup))()
	var jobs []func(Node)
	for i, calls := range next.callers {
		jobs = append(jobs, r.caller(i+1, calls))
	}
	wait := r.Start(jobs...)
	if next.fault != 0 {
		r.disturb(rand.New(rand.NewPCG(next.fault, 0)))
	}
	wait()
	r.surveyAll()
	if err := r.Err(); err != nil {
		r.fail("a check of the fleet has failed", "%v", err)
	}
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

func (r *runner) caller(number int, calls []call) func(Node) {
	const longestCue = 300 // round trips
	return func(n Node) {
		for _, c := range calls {
			for waited, cues := 0, r.cues; c.cued && cues == r.cues && waited < longestCue; waited++ {
				n.sleep(r.RoundTrip)
			}
			if c.background && r.returned {
				return
			}
			n.sleep(c.delay)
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
			r.Fail(random.Uint64())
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
			r.fail("the fleet does not heal", "%v keeps failing", ops[0])
			return
		}
		r.Start(func(n Node) {
			for len(ops) > 0 && r.makeCall(n, 0, single(ops[0])).err == nil {
				ops = ops[1:]
			}
			if len(ops) > 0 {
				n.sleep(3 * time.Second)
			}
		})()
	}
}
