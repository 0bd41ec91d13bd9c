package operator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// A Command is a command line of fleetctl, with its surroundings.
type Command struct {
	Args []string
	Env  map[string]string
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// A Result is what a command has printed, and its exit code.
type Result struct {
	Code        int
	Out, Errors string
}

// Fleetctl runs a command in this process. The end of ctx interrupts it.
type Fleetctl func(ctx context.Context, c Command) Result

// A step is a kind of thing that an operator does. It returns false, and does nothing, if the run is not ready for it.
type step struct {
	name   string
	weight int
	do     func(*run) bool
}

var steps = []step{
	{"traffic", 3, (*run).traffic},
	{"import", 4, (*run).importRows},
	{"import of an export", 3, (*run).importExport},
	{"interrupted import", 3, (*run).interruptImport},
	{"resume", 4, (*run).resumeImport},
	{"rewind during an import", 1, (*run).rewindDuringImport},
	{"row", 4, (*run).editRow},
	{"sql", 5, (*run).query},
	{"export", 4, (*run).export},
	{"rewind", 7, (*run).rewind},
	{"backup", 3, (*run).backUp},
	{"restore", 2, (*run).restore},
	{"erase", 1, (*run).erase},
	{"deploy", 1, (*run).deploy},
	{"canary", 1, (*run).canary},
	{"unused object", 1, (*run).addUnused},
	{"large overwrite", 6, (*run).overwriteMuch},
	{moveKeyStep, 10, (*run).moveKey},
}

const (
	stepsPerRun = 30
	// patience is the virtual time after which a command or a call counts as stuck.
	patience = 5 * time.Minute
)

type run struct {
	t        *testing.T
	ctx      context.Context
	seed     uint64
	fleetctl Fleetctl
	tally    Tally
	rand     *rand.Rand
	dir      string
	story    []string // for the report of a failure
	serial   int      // makes names, keys and values unique

	network    *memnet.Network
	nodes      []*node
	trigger    atomic.Pointer[trigger]
	background sync.WaitGroup
	version    int
	build      build

	now         world
	moments     []*moment
	backups     []*backup
	exports     []*input
	interrupted *interruption
	overwrote   bool // the run has had its large overwrite
}

// Run runs the steps of one seed, and adds its counts to tally. If the test fails, it logs the steps.
func Run(t *testing.T, seed uint64, fleetctl Fleetctl, tally Tally) {
	fleettest.Synctest(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		r := &run{t: t, ctx: ctx, seed: seed, fleetctl: fleetctl, tally: tally, rand: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir()}
		r.version, r.build, r.now = 1, r.newBuild(1, window), make(world)
		r.nodes = make([]*node, oneOf(r, 1, 3, 3))
		defer func() {
			cancel()
			r.stopFleet()
			r.background.Wait()
			time.Sleep(time.Second) // net/http lingers for half a second after it has answered a request without reading all of its body
			if t.Failed() {
				t.Logf("the steps of seed %d, on %d nodes:\n%s", seed, len(r.nodes), strings.Join(r.story, "\n"))
			}
		}()
		r.startFleet(false)
		r.takeSteps()
		tally["seeds"]++
	})
}

func (r *run) takeSteps() {
	var deck []step // each seed lacks some kinds of steps, so that the others meet more often
	for i, s := range steps {
		if s.name == moveKeyStep && !r.indexed() || i > 0 && s.name != moveKeyStep && r.chance(25) {
			continue
		}
		for range s.weight {
			deck = append(deck, s)
		}
	}
	for _, tenant := range tenants {
		for _, typeName := range typeNames {
			r.call(r.newName(tenant, typeName), change{Cents: 1000})
			r.call(r.newName(tenant, typeName), change{Put: []entry{r.newEntry(1, 0), r.newEntry(2, 0)}})
		}
	}
	r.endStep()
	for n := range uint64(stepsPerRun) {
		r.rand = rand.New(rand.NewPCG(r.seed, n+1)) // so that a race in one step changes little in the next ones
		s := oneOf(r, deck...)
		for !s.do(r) {
			s = oneOf(r, deck...)
		}
		r.tally[s.name]++
		r.endStep()
	}
}

// endStep compares the fleet with the specification, and remembers the moment.
func (r *run) endStep() {
	time.Sleep(oneOf(r, 10*time.Millisecond, 10*time.Millisecond, 10*time.Millisecond, unloadTime))
	r.same("the application's data", r.read(), r.now)
	r.checkIndexes()
	for _, n := range r.nodes {
		r.must(n.running.Load().Err())
	}
	time.Sleep(time.Millisecond)
	r.remember(time.Now(), r.now)
	r.tell("-- %s", stamp(time.Now()))
	time.Sleep(time.Millisecond)
}

// read returns all objects that the run has ever named, through the application's query.
func (r *run) read(options ...group.CallOption) world {
	w := make(world)
	for _, name := range keysOf(r.now) {
		o, err := r.build[typeOf(name)].read.Call(r.ctx, r.anyNode(), name, options...)
		r.must(err)
		w[name] = o
	}
	return w
}

func (r *run) same(what string, got, want world) {
	r.t.Helper()
	for _, name := range keysOf(got, want) {
		if !got[name].equal(want[name]) {
			r.t.Errorf("in %s, %s %s", what, name, got[name].difference(want[name]))
		}
	}
	if r.t.Failed() {
		r.t.FailNow()
	}
}

// ctl runs a command through a random node.
func (r *run) ctl(args ...string) Result { return r.ctlUntil(r.ctx, args) }

func (r *run) ctlUntil(ctx context.Context, args []string) Result {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	env := map[string]string{"FLEET_ADDR": oneOf(r, r.nodes...).addr, "XDG_CACHE_HOME": r.dir}
	r.tell("fleetctl %.500s", strings.TrimSpace(strings.Join(args, " ")))
	result := r.fleetctl(ctx, Command{args, env, r.dial})
	r.trigger.Store(nil)
	r.tell("    exit %d: %.700s", result.Code, strings.ReplaceAll(strings.TrimSpace(result.Errors+result.Out), "\n", "\n    "))
	r.tally["commands"]++
	return result
}

// expect fails unless a command has exited with a code, and printed something that matches a pattern. It returns the pattern's groups as numbers.
func (r *run) expect(result Result, code int, pattern string) (numbers []int) {
	r.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(result.Out + result.Errors)
	if result.Code != code || match == nil {
		r.t.Fatalf("want exit %d and %q, got exit %d:\n%.2000s%.2000s", code, pattern, result.Code, result.Errors, result.Out)
	}
	for _, text := range match[1:] {
		n, _ := strconv.Atoi(text) // 0 for an optional group that is absent
		numbers = append(numbers, n)
	}
	return numbers
}

func (r *run) printed(what string, got, want int) {
	r.t.Helper()
	if got != want {
		r.t.Fatalf("the command has printed %d as the number of %s, want %d", got, what, want)
	}
}

func (r *run) allow(a driver.Allowance) { r.tally[a.Reason]++ }

func (r *run) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *run) tell(format string, args ...any) {
	r.story = append(r.story, strings.ReplaceAll(fmt.Sprintf(format, args...), r.dir+string(filepath.Separator), ""))
}

func (r *run) next() int {
	r.serial++
	return r.serial
}

func (r *run) newPath(suffix string) string {
	return filepath.Join(r.dir, fmt.Sprint(r.next(), suffix))
}
func (r *run) chance(percent int) bool   { return r.rand.IntN(100) < percent }
func oneOf[T any](r *run, values ...T) T { return values[r.rand.IntN(len(values))] }
func stamp(t time.Time) string           { return t.UTC().Format(time.RFC3339Nano) }

// recent prefers the last of some values.
func recent[T any](r *run, values []T) T {
	return oneOf(r, values[max(0, len(values)-oneOf(r, 2, 4, len(values))):]...)
}
