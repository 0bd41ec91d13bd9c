package model

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// A Job is what a caller does through a port. If the caller's process dies, it ends with a panic that the target recovers.
type Job func(ctx context.Context, p Port)

// A System is the product under test, with the new build on all nodes. One goroutine calls its methods, and jobs call Now.
type System interface {
	driver.System
	// Do runs jobs at the same time, and returns when all have ended.
	Do(jobs ...Job)
	// Go runs a job in the background until the system ends. It begins it again unless it returns true.
	Go(job func(ctx context.Context, p Port) (over bool))
}

// A Disturbable is a System with nodes.
type Disturbable interface {
	// Disturb carries out a Fault, Unload, Move, Transfer or Upgrade. A fault may begin a little later, and is over within a minute.
	Disturb(what Deed, name string, seed uint64)
}

// A Target says where cases run.
type Target struct {
	Name     string
	Features Features // that it can have
	// Slack is by how much its clocks differ.
	Slack time.Duration
	// Start starts a system, calls use, and ends the system. It returns an error if it cannot start.
	Start func(app *App, seed uint64, use func(System)) error
}

// New returns the model that runs its cases in a target. If focus is not 0, they have just those features.
func New(t Target, focus Features) driver.Model[*Case] {
	givesUp := 8
	if t.Features&Bursts != 0 { // the orders of their calls multiply the worlds
		givesUp = 120
	}
	return driver.Model[*Case]{
		Name: t.Name, Focus: when(focus != 0, "--features %v", focus), GivesUp: givesUp,
		Generate: func(seed uint64) *Case { return generate(seed, t.Features, focus) },
		Run:      func(c *Case, seed uint64) driver.Result { return run(t, c, seed) },
		Reduce:   reduce,
	}
}

// A report says how one run of a case went.
type report struct {
	driver.Result
	observed []string // all that must be the same in the plain form of the case
}

// run runs a case, and checks it.
func run(t Target, c *Case, seed uint64) driver.Result {
	r := runOnce(t, c, seed)
	if !c.Compared || !r.Passing() {
		return r.Result
	}
	plain := runOnce(Grouptest, c.plain(), seed)
	if !plain.Passing() {
		return plain.Result
	}
	for i := range min(len(r.observed), len(plain.observed)) {
		if got, want := r.observed[i], plain.observed[i]; got != want {
			r.Violate(driver.Violationf("what may change nothing has changed something", "%s, and in the plain history in grouptest %s", got, want))
		}
	}
	return r.Result
}

// A runner takes a system through the steps of a case, and tells the model what it observes.
type runner struct {
	System
	app *App

	mu       sync.Mutex
	model    model
	report   report
	over     bool
	extra    bool           // the step is
	lost     int            // calls with an unknown outcome since the last rest
	began    map[int]int    // how often each script was part of a call
	ids      map[string]int // the script of each effect's id
	stamps   map[int]string // by script
	watching [names]bool
	doing    Deed // the last step that was no call
	restored bool
}

func runOnce(t Target, c *Case, seed uint64) report {
	r := &runner{app: newApp(c), report: report{Result: driver.NewResult()}, began: make(map[int]int), ids: make(map[string]int)}
	r.model = model{types: c.Types, app: r.app, slack: t.Slack, worlds: []*world{{}}, upgraded: Nodes, acted: make(map[int]time.Duration)}
	r.model.contents = map[string]*contents{"": {next: make(map[int]*contents)}}
	r.model.firstCalled, r.model.receipts = make(map[int]time.Duration), make(map[receipt][]group.Position)
	r.app.Bursts, r.app.Release5 = c.Bursts, c.Release5
	r.app.Slots = c.Bursts && !slices.ContainsFunc(c.Types[:], func(t Type) bool { return t.RemoveAfter > 0 || t.MaxGroups > 0 })
	r.app.acted, r.app.consumed, r.app.stamped = r.acted, r.consumed, r.sawStamp
	r.stamps, r.model.release5 = make(map[int]string), c.Release5
	start := func(use func(System)) error {
		return t.Start(r.app, seed, func(s System) {
			use(s)
			r.observe(func(time.Duration) { r.over = true })
		})
	}
	if v := driver.Play(start, &r.System, r, c.Steps); v != nil {
		r.model.violate(v.Kind, "%s", v.Detail)
	}
	if r.model.owedRepeated {
		r.report.Allow(repeatedItem)
	}
	inOrder := func(w *world) bool { return !w.overtaken }
	if r.model.err == nil && !slices.ContainsFunc(r.model.worlds, inOrder) {
		r.report.Allow(overtakenTimer)
	}
	r.report.Violation, _ = errors.AsType[*driver.Violation](r.model.err)
	if errors.Is(r.model.err, errUndecided) {
		r.report.GiveUp(errUndecided.Error())
	}
	return r.report
}

// observe calls f with the lock, unless the run is over.
func (r *runner) observe(f func(now time.Duration)) {
	now := r.Now().Sub(r.app.start)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.model.err == nil && !r.over {
		f(now)
	}
}

func (r *runner) trace(now time.Duration, format string, args ...any) {
	r.report.Trace = append(r.report.Trace, fmt.Sprintf("%8.3f  %s", now.Seconds(), fmt.Sprintf(format, args...)))
}

func (r *runner) GoesOn() (on bool) {
	err := r.Err()
	r.observe(func(time.Duration) {
		if on = err == nil; !on {
			kind, detail, _ := strings.Cut(err.Error(), ": ")
			r.model.violate(kind, "%s", detail)
		}
	})
	return on
}

// change tells the model of other circumstances.
func (r *runner) change(change func(m *model)) {
	r.observe(func(now time.Duration) { r.model.change(now, func() { change(&r.model) }) })
}

// shake tells the model that nodes fail. Then the first caller of any name may die.
func shake(m *model) {
	m.shaken = true
	for n := range m.abandoned {
		m.abandoned[n] = true
	}
}

func (r *runner) Begin() { r.app.start = r.Now() }

func (r *runner) Step(s *Step) {
	r.observe(func(now time.Duration) {
		if r.extra = s.Extra; s.Do != call && s.Do != add {
			r.trace(now, "%v", s)
			r.doing = s.Do
		}
	})
	var jobs []Job
	for i, c := range s.Calls {
		if r.app.Bursts && s.Do == call && i > 0 && i%2 == 0 {
			jobs = append(jobs, r.thenRead(c, s.Seed))
		} else {
			jobs = append(jobs, r.job(c, 0))
		}
	}
	if s.Scans {
		jobs = append(jobs, r.scan(s.Name))
	}
	nodes, replaceable := r.System.(*simulated)
	disturbable, _ := r.System.(Disturbable)
	switch s.Do {
	case call:
		r.Do(jobs...)
	case add:
		r.Do(r.job(nil, s.Name))
	case look:
		r.look()
	case watch:
		r.watch(s.Name)
	case follow:
		r.follow(source{s.Name, s.Stream})
	case wait:
		r.wait(s.For)
	case retry:
		r.retryTimers()
	case outage, repair:
		r.change(func(*model) { r.app.outage.Store(s.Do == outage) })
	case deploy:
		if replaceable {
			r.deploy(nodes, s.Nodes)
		}
	case restore:
		if replaceable {
			r.restore(nodes, jobs)
		}
	default:
		if disturbable != nil {
			if s.Do == Fault || s.Do == FillDisks || s.Do == Congest || s.Do == Upgrade {
				r.change(shake)
			}
			if s.Do == Upgrade {
				r.change(func(m *model) { m.release5, m.upgrading = false, true })
			}
			disturbable.Disturb(s.Do, s.Name.String(), s.Seed)
			r.change(func(*model) {})
		}
	}
	// Each open question multiplies the worlds.
	crowded, lost := false, 0
	r.observe(func(time.Duration) { crowded, lost, r.extra = len(r.model.worlds) > 24, r.lost, true })
	if lost > 2 {
		r.wait(restTime)
	}
	if crowded || lost > 2 {
		r.Wait(300 * time.Millisecond)
		r.look()
	}
}

// job returns the job that makes a call, or that adds a group if c is nil.
func (r *runner) job(c *Call, added Name) Job {
	return func(ctx context.Context, p Port) {
		number, outcome, err := -1, unknown, errors.New("the caller has died")
		r.observe(func(now time.Duration) {
			if number = r.model.begin(now, c, added); c != nil {
				for _, part := range c.Parts {
					r.app.setTimes(part.Script, now)
					part.Script.walk(func(s *Script) {
						if r.began[s.ID]++; r.began[s.ID] == 1 {
							r.model.firstCalled[s.ID] = now
						}
					})
				}
			}
		})
		if number < 0 {
			return
		}
		defer func() { r.returned(number, outcome, err, p.web != nil && c != nil && c.returns(notNum)) }()
		if c == nil {
			t, free := r.model.types[added.kind()], false
			if free, err = p.Add(ctx, added.String(), t.replicas(), r.app.builds[1][added.kind()]); err == nil {
				outcome = map[bool]Outcome{true: succeeded(), false: taken}[free]
			}
			return
		}
		if c.Function != nil {
			outcome, err = r.atomically(ctx, p, c)
			return
		}
		var views []string
		if views, err = r.app.call(ctx, p, c); err == nil {
			outcome = succeeded(views...)
		} else {
			outcome = told(err)
		}
	}
}

func (r *runner) returned(number int, outcome Outcome, err error, noJSON bool) {
	r.observe(func(now time.Duration) {
		c := r.model.calls[number]
		reads := c != nil && !c.transaction() && c.Parts[0].Script == nil
		switch {
		case outcome == unknown && reads:
			outcome = notDone
		case outcome == taken && r.model.shaken: // the node may have repeated its request
			outcome = unknown
		}
		if outcome == unknown {
			r.lost++
		}
		r.report.Calls++
		switch {
		case r.model.shaken && (outcome == unknown || outcome == notDone || outcome == overloaded):
			r.report.Allow(afterFault)
		case outcome == unfit && r.model.upgraded < Nodes:
			r.report.Allow(oldBuild)
		}
		r.countEdit(c, outcome)
		r.countCreation(c, outcome)
		r.trace(now, "%s%s: %s%s", when(c == nil, "add %v", r.model.names[number]), when(c != nil, "%v", c), outcome, when(outcome == unknown || outcome == notDone, " (%v)", err))
		if r.model.returned(now, number, outcome, noJSON); c != nil && !r.extra {
			if c.Wrapped {
				outcome = Outcome(strings.TrimSuffix(string(outcome), " in step 0"))
			}
			r.report.observed = append(r.report.observed, fmt.Sprintf("%v returns %s", &Call{Parts: c.Parts}, outcome))
		}
	})
}

func (r *runner) look() {
	for n := range Name(names) {
		if r.model.types[n.kind()].Streams {
			r.Do(r.inspect(n, nothingDone))
		} else {
			r.Do(r.job(&Call{Parts: []Part{{Name: n}}}, 0))
		}
	}
}

// acted is called when an effect succeeds.
func (r *runner) acted(name, id string, arg Arg) {
	r.observe(func(now time.Duration) {
		r.trace(now, "effect #%d runs%s", arg.Script, r.app.damage(arg))
		if r.app.damage(arg) != "" {
			r.model.violate("an effect runs without a field of its argument", "#%d", arg.Script)
		}
		if owner := r.app.owners[arg.Script].String(); name != owner {
			r.model.violate("an effect gets the wrong name", "#%d of %s gets %q", arg.Script, owner, name)
		}
		for other, script := range r.ids {
			if other == id && script != arg.Script || other != id && script == arg.Script && r.began[script] == 1 {
				r.model.violate("an effect has the wrong id", "#%d has %s, and #%d had %s", arg.Script, id, script, other)
			}
		}
		r.ids[id] = arg.Script
		r.model.effectRan(now, arg.Script)
		r.countFinish(arg.Script)
		r.model.acted[arg.Script] = now
	})
}

func (r *runner) watch(n Name) {
	if r.watching[n] {
		return
	}
	r.watching[n] = true
	r.Go(func(ctx context.Context, p Port) (over bool) {
		r.observe(func(now time.Duration) { r.model.watches(now, n) })
		for answer, err := range r.app.watch(ctx, p, n) {
			sight := succeeded(answer.View)
			if err != nil {
				sight = told(err)
			}
			r.observe(func(now time.Duration) {
				if r.trace(now, "the watcher of %v gets: %s", n, sight); ctx.Err() == nil && !(r.model.shaken && (sight == unknown || sight == notDone)) {
					r.model.watched(now, n, sight)
					r.report.Counts["watch: "+class(string(sight))]++
				}
			})
			over = sight == noGroup
		}
		return over
	})
	r.Wait(100 * time.Millisecond)
}

// restTime is a wait after which all must have happened that was due.
const restTime = patience + 10*time.Second

func (r *runner) wait(d time.Duration) {
	if r.Wait(d); d < restTime {
		return
	}
	r.observe(func(now time.Duration) { r.lost = 0; r.model.rested(now); r.app.mixed.Store(r.model.upgraded < Nodes) })
	r.Do(func(ctx context.Context, p Port) {
		listed, err := p.Caller.(group.Lister).GroupNames(ctx, "", group.Filter{}, 100)
		r.observe(func(now time.Duration) {
			if r.trace(now, "the groups are %v", listed); err != nil {
				r.model.violate("the groups cannot be listed", "%v", err)
			}
			r.model.listed(now, listed)
		})
	})
	r.inspectAll(trimmingDone)
}

// retryTimers takes effect while it runs. After a fault it may miss groups, and an old release drops failed timers.
func (r *runner) retryTimers() {
	certain := false
	r.change(func(m *model) {
		certain = !m.shaken && !r.app.Release5
		for _, w := range m.worlds {
			early := w.clone()
			early.retryTimers()
			m.worlds = append(m.worlds, early)
		}
	})
	err := errors.New("the caller has died")
	r.Do(func(ctx context.Context, p Port) { err = p.RetryTimers(ctx) })
	r.change(func(m *model) {
		if certain && err != nil {
			m.violate("timers cannot be retried", "%v", err)
		}
		for _, w := range m.worlds {
			if !certain {
				m.worlds = append(m.worlds, w.clone())
			}
			w.retryTimers()
		}
	})
}

func (r *runner) deploy(nodes *simulated, upgraded int) {
	r.change(func(m *model) { shake(m); m.deploying, m.upgraded = true, max(m.upgraded, upgraded) })
	r.app.mixed.Store(true)
	nodes.deploy(upgraded)
	r.change(func(m *model) { m.deploying, m.upgraded = false, upgraded })
	r.observe(func(now time.Duration) { r.model.deployed = now })
}

// restore goes on with the worlds at the beginning of the backup, in which the calls that were made meanwhile have an unknown outcome.
func (r *runner) restore(nodes *simulated, jobs []Job) {
	r.change(func(m *model) {
		for _, w := range m.worlds {
			m.saved = append(m.saved, w.clone())
		}
	})
	nodes.Restore(nodes.throughPorts(jobs), func() {
		r.change(func(m *model) {
			shake(m)
			m.worlds, r.lost = m.saved, r.lost+len(jobs)
			m.explore(m.calm)
			m.setBack()
			for _, w := range m.worlds {
				for n := range Name(names) {
					if o := &w.groups[n]; o.exists && o.log == "" && o.edits == "" { // the build that made the backup has made its state
						o.shape = max(o.shape, min(m.written(n, oldShape), eitherShape))
					}
				}
			}
			r.restored = true
			clear(r.ids) // what was lost may be done again, under another id
		})
	})
	r.change(func(m *model) { m.saved = nil })
}

// Finish removes what may hold up messages and effects, and looks at what has become of all.
func (r *runner) Finish() {
	for _, s := range []*Step{{Do: repair}, {Do: deploy, Nodes: Nodes}, {Do: wait, For: restTime}, {Do: look}} {
		if r.GoesOn() && (s.Do != deploy || r.model.upgraded < Nodes) {
			r.Step(s)
		}
	}
	if r.GoesOn() && (r.model.types[0].Large || r.model.types[1].Large) { // the look was a use, so indexes are being built
		r.Wait(10 * time.Second)
		r.inspectAll(indexesDone)
	}
	if r.GoesOn() {
		r.observe(func(time.Duration) {
			r.report.observed = append(r.report.observed, fmt.Sprint("these effects have run: ", slices.Sorted(maps.Keys(r.model.acted))))
		})
	}
}
