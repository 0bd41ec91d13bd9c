package indexes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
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

// New returns the model that runs its cases in a target. Unless only is empty, they have just these themes, which are separated by commas.
func New(t rig.Target, only Theme) driver.Model[*Case] {
	return driver.Model[*Case]{
		Name: "indexes", Focus: driver.Theme(only), GivesUp: 20,
		Generate: func(seed uint64) *Case { return generate(seed, only) },
		Run:      func(c *Case, seed uint64) driver.Result { return run(t, c, seed) },
		Reduce:   func(s *driver.Shrinker, c *Case) { driver.Cut(s, &c.steps, nil) },
	}
}

// A runner takes a fleet through the steps of a case.
type runner struct {
	rig.Run
	app
	deployment
	seed   uint64
	random *rand.Rand // of the step

	start   time.Time
	last    int64
	shaken  int64 // when the last fault began
	present world // as of the last survey
	used    [objectCount]int64

	forced       bool               // a recovery may have made duplicates
	onlyCommands bool               // callers make no transactions or functions
	rewound      time.Time          // when the last rewind began
	editable     [objectCount]int64 // from when on no earlier edit can still be applied

	calls  []*call
	pages  []*page
	events []*event
	resets []*event // those of the events in which an operator replaces objects
}

func run(t rig.Target, c *Case, seed uint64) driver.Result {
	r := &runner{seed: seed, shaken: -int64(calmAfter)}
	r.app = app{settings: c.settings, now: r.tick, note: r.note, changes: []*change{nil}, versions: []*version{nil}, known: make(map[string]*version)}
	r.install(c.First)
	config := rig.Config{
		Zones: c.Nodes, FillsDisks: true, Erases: true, TrueClocks: seed%4 != 0, SmallPasses: seed%5%2 == 1,
		Types: func(zone int) []group.Type { return []group.Type{r.programs[zone].Definition} },
	}
	return rig.Play(&r.Run, t, seed, config, r, c.steps)
}

func (r *runner) Begin() { r.start = r.Now() }

func (r *runner) Step(s step) {
	r.random = rand.New(rand.NewPCG(s.Seed, 0))
	r.note("%s", s.Do)
	r.do(s.Do)
	r.survey()
}

// tick returns the nanoseconds since the start, and never the same twice.
func (r *runner) tick() int64 {
	r.last = max(r.last+1, int64(r.Now().Sub(r.start)))
	return r.last
}

func clock(at int64) string { return fmt.Sprintf("%.4f", time.Duration(at).Seconds()) }

func (r *runner) note(format string, args ...any) {
	r.Trace = append(r.Trace, fmt.Sprintf("%s %.700s", clock(r.now()), fmt.Sprintf(format, args...)))
}

// patience is how long the fleet may take for anything once its faults have ended.
const patience = 150 * time.Second

// await repeats something until it succeeds.
func (r *runner) await(what string, done func() error) {
	for until, pause := r.now()+int64(patience), 250*time.Millisecond; r.GoesOn(); pause = min(2*pause, 8*time.Second) {
		err := done()
		if err == nil {
			return
		}
		if r.now() > until {
			r.Fail("the fleet does not heal", "%s: %v", what, err)
		}
		r.Wait(pause)
	}
}

func (r *runner) insist(what string, job func(context.Context, Node) error) {
	r.await(what, func() error { return r.Try(job) })
}

var allObjects = []int{0, 1, 2, 3}

// startCallers begins calls that change some objects and read all. They last for about a time, or follow each other at once if that is 0.
func (r *runner) startCallers(objects []int, direct bool, lasting time.Duration) (wait func()) {
	if len(objects) > 2 && r.random.IntN(3) == 0 {
		objects = slices.Delete(slices.Clone(objects), 0, 1+r.random.IntN(len(objects)-2))
	}
	var jobs []Job
	for range 3 + r.random.IntN(3) {
		c := caller{r, rand.New(rand.NewPCG(r.random.Uint64(), 0)), objects, direct}
		jobs = append(jobs, func(ctx context.Context, n Node) {
			const calls = 6
			for i, until := 0, r.now()+int64(lasting+10*time.Second); i < calls && r.Passing() && r.now() < until; i++ {
				if c.callOnce(ctx, n); lasting > 0 && c.chance(50) {
					n.Undoer.Exec.Sleep(ctx, time.Duration(c.Int64N(int64(4*lasting/calls))))
				}
			}
		})
	}
	return r.Start(jobs...)
}

// callOnce makes any call with the build of any node, as a client may. Each call checks its own error.
func (c caller) callOnce(ctx context.Context, n Node) {
	p := pick(c.Rand, c.programs...)
	switch kind := c.IntN(100); {
	case kind < 20 && p.Code != 0:
		_ = c.lookUp(ctx, n, p, c.anyLookup(p))
	case kind < 30 && len(p.indexes()) > 0:
		_ = c.list(ctx, n, p, c.anyPage(p), c.ready && c.chance(15))
	case len(c.objects) == 0:
	case kind < 40 && !c.onlyCommands:
		_ = c.write(ctx, n, p, c.anyTransaction())
	case kind < 55 && !c.onlyCommands:
		_ = c.write(ctx, n, p, c.anyFunction(p))
	case kind < 70 && !c.onlyCommands && c.Moves && p.Code != 0:
		c.move(ctx, n, p)
	default:
		_ = c.write(ctx, n, p, c.anyCommand())
	}
}

// beside does something while callers run.
func (r *runner) beside(lasting time.Duration, do func()) {
	wait := r.startCallers(allObjects, false, lasting)
	r.Wait(time.Duration(r.random.Int64N(int64(lasting/4 + 20*time.Millisecond))))
	do()
	wait()
}

func (r *runner) shake() { r.shaken = r.now() }

func (r *runner) tossUp() bool { return r.random.IntN(2) == 0 }

// interrupt lets a fault begin within an action that has just been started. Its steps take between 0.3 and 30 ms, depending on the seed.
func (r *runner) interrupt() {
	r.Wait(time.Duration(r.random.Int64N(int64(pick(r.random, 10*time.Millisecond, 60*time.Millisecond, 400*time.Millisecond)))))
	r.note("  a fault begins")
	r.shake() // calls can fail before a restart returns
	switch r.random.IntN(8) {
	case 0:
		r.FillDisks(rig.FullFor)
	case 1, 2:
		r.Restart(r.random.IntN(r.Nodes))
	default:
		r.Disturb(r.random.Uint64())
	}
	r.shake()
}

// attempt runs a job once. If it is faulty, a fault begins meanwhile.
func (r *runner) attempt(faulty bool, job func(context.Context, Node) error) error {
	err := rig.ErrCrashed
	wait := r.Start(func(ctx context.Context, n Node) { err = job(ctx, n) })
	if faulty {
		r.interrupt()
	}
	wait()
	return err
}

func (r *runner) do(d deed) {
	r.Counts[string(d)]++
	switch d {
	case justCalls:
		r.startCallers(allObjects, false, pick(r.random, 0, 0, time.Second))()
	case fault:
		r.beside(pick(r.random, 0, time.Second), func() { r.shake(); r.Disturb(r.random.Uint64()) })
	case fullDisks:
		r.beside(time.Second, func() { r.shake(); r.FillDisks(rig.FullFor) })
	case newLeader:
		r.beside(0, r.changeLeaders)
	case staleCatalog: // the next step meets it
		r.shake()
		r.StarveCatalog(r.random.IntN(r.Nodes), pick(r.random, 3*time.Second, 15*time.Second))
	case shardDown:
		r.stopShard()
	case deploy:
		r.beside(5*time.Second, r.deployAny)
	case agree:
		r.beside(8*time.Second, func() { r.deployEverywhere(r.newest) })
		r.heal()
	case rebuild:
		r.beside(pick(r.random, 300*time.Millisecond, 2*time.Second), r.rebuild)
	case drop:
		r.drop()
	case removeShard:
		r.beside(2*time.Second, r.removeShard)
	case removal:
		r.removeObject()
	case expiry:
		r.expire()
	case rewind:
		r.rewind()
	case restore:
		r.restoreObject()
	case newFleet:
		r.restoreFleet()
	case recovery:
		r.recoverObject()
	case edits:
		r.beside(pick(r.random, 0, 0, time.Second), r.editObjects)
	case migration:
		r.migrate()
	case lateLeader:
		r.leadWithOldCatalog()
	case copying:
		r.restoreCopy()
	case erase:
		r.erase()
	}
}

// rest heals the fleet, and waits until no object changes by itself.
func (r *runner) rest() {
	r.heal()
	r.Wait(time.Duration(max(r.shaken+int64(calmAfter)-r.now(), int64(time.Second)))) // until no call without an answer can still be applied
	r.await("timers and messages", func() error {
		if r.survey(); len(r.pending()) > 0 {
			return fmt.Errorf("these have not run: %v", r.pending())
		}
		return nil
	})
	r.survey()
}

// Finish checks that the indexes come to equal the rows, and that one order explains all calls.
func (r *runner) Finish() {
	r.random = rand.New(rand.NewPCG(r.seed, 1))
	r.note("the end")
	r.rest()
	r.endObject()
	p := r.programs[0]
	r.insist("the index that lags", func(ctx context.Context, n Node) error { // nothing hurries it
		g, rows := &page{index: index{ranks, p.Rank}, listing: listing{Limit: 100}}, 0
		for _, w := range r.present.all() {
			rows += len(g.index.keysOf(w))
		}
		if err := r.list(ctx, n, p, g, false); err != nil || len(g.hits) == rows {
			return err
		}
		return fmt.Errorf("it has %v of %d rows", g.hits, rows)
	})
	for _, x := range p.unique() {
		for key := range r.Keys {
			r.insist("a lookup", func(ctx context.Context, n Node) error { return r.lookUp(ctx, n, p, lookup{index: x, key: key + 1}) })
		}
	}
	for _, x := range p.indexes() {
		r.verify(x)
	}
	r.survey()
	if r.GoesOn() {
		r.check()
	}
}
