package main

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/replica/engine/cpu"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

// shrinkTries is how many runs are made to find a smaller one that fails.
const shrinkTries = 200

// repeatEvery is how many seeds there are for each one that runs twice.
const repeatEvery = 100

// planFor returns the plan of the i-th run.
func (s *settings) planFor(i uint64) sim.Plan {
	const eachFleet = 8 // with --level all, every eighth run is one of a fleet
	switch {
	case s.level == levelSpace:
		return sim.SpacePlan(s.first + i)
	case s.level == levelPlatform:
		return sim.PlatformPlan(s.first + i)
	case s.level == levelRunbooks:
		return sim.RunbookPlan(s.first + i)
	case s.level == "fleet":
		return s.plan(sim.Fleets, s.first+i)
	case s.level == "all" && i%eachFleet == eachFleet-1:
		return s.plan(sim.Fleets, s.first+i/eachFleet)
	}
	return s.plan(sim.Groups, s.first+i)
}

// plan returns the plan of a seed under these settings.
func (s *settings) plan(level sim.Level, seed uint64) sim.Plan {
	p := sim.NewPlan(level, seed, s.faults, brokenWorlds[s.broken])
	p.Limit(s.size)
	if s.steps > 0 {
		p.Steps = s.steps
	}
	return p
}

// runOne runs a single seed.
func runOne(s *settings, stdout, stderr io.Writer) (report, bool) {
	p := s.planFor(0)
	if s.trace {
		p.Log = stdout
	}
	began := time.Now()
	result, _ := runGuarded(p, stderr)
	var t tally
	t.add(&result)
	r := t.report(since(began))
	r.Trace = fmt.Sprintf("%016x", result.Trace)
	if result.Violation != nil {
		r.Replay = s.replay(p)
		fmt.Fprintf(stderr, "seed %d: %v\n", s.seed, result.Violation)
	}
	return r, result.Violation != nil
}

// runMany runs seeds until one fails, or until time or number are used up.
func runMany(ctx context.Context, s *settings, stderr io.Writer) (report, bool) {
	untilSignal := ctx
	if s.duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.duration)
		defer cancel()
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var next atomic.Uint64
	var mu sync.Mutex
	var total tally
	var replay string      // of the first violation
	var failing []sim.Plan // those that can be shrunk
	began := time.Now()
	var wg sync.WaitGroup
	for range s.workers {
		wg.Go(func() {
			for ctx.Err() == nil {
				i := next.Add(1) - 1
				if s.count > 0 && i >= s.count {
					return
				}
				p := s.planFor(i)
				result, panicked := runGuarded(p, stderr)
				if result.Violation == nil && i%repeatEvery == 0 {
					again := sim.Run(p)
					result.Violation = differs(&result, &again)
				}
				mu.Lock()
				total.add(&result)
				if result.Violation != nil {
					if replay == "" {
						replay = s.replay(p)
					}
					if !panicked && !seedDecidesAll(p) { // shrinking would panic again
						failing = append(failing, p)
					}
					fmt.Fprintf(stderr, "\nseed %d: %v\nreplay: %s\n", p.Seed, result.Violation, s.replay(p))
					stop()
				}
				mu.Unlock()
			}
		})
	}
	ended := make(chan struct{})
	go func() { wg.Wait(); close(ended) }()
	progress := time.NewTicker(time.Second)
	defer progress.Stop()
	for running := true; running; {
		select {
		case <-ended:
			running = false
		case <-progress.C:
			mu.Lock()
			fmt.Fprintln(stderr, total.line(since(began)))
			mu.Unlock()
		}
	}
	if plantedBug == "" { // an exceeded cap must not count as finding the bug
		total.checkAllowances()
	}
	r := total.report(since(began))
	r.Replay = replay
	for _, p := range failing {
		if s.noShrink || r.Shrunk != "" {
			break
		}
		fmt.Fprintf(stderr, "looking for a smaller plan than that of seed %d ...\n", p.Seed)
		if small, result := sim.Shrink(untilSignal, p, shrinkTries); result.Violation != nil {
			r.Shrunk = s.replay(small)
			fmt.Fprintf(stderr, "smallest: %v\nreplay: %s\n", result.Violation, r.Shrunk)
		}
	}
	return r, len(total.violations) > 0
}

// differs describes how two runs of the same plan differ.
func differs(first, second *sim.Result) *sim.Violation {
	if reflect.DeepEqual(first, second) {
		return nil
	}
	return &sim.Violation{Invariant: sim.Replays, Detail: fmt.Sprintf("%+v and then %+v", *first, *second), Step: first.Steps}
}

// since returns how much time has passed, and how much CPU time was used. The speed is measured in CPU time, so that
// other processes on the machine do not change it.
func since(began time.Time) (took, computed time.Duration) {
	took = time.Since(began)
	if computed = cpu.Used(); computed == 0 {
		computed = took
	}
	return took, computed
}

// noPanic is the invariant that a panic violates.
const noPanic = "no step panics"

// runGuarded runs a plan. A panic is a violation like others.
func runGuarded(p sim.Plan, stderr io.Writer) (result sim.Result, panicked bool) {
	defer func() {
		if value := recover(); value != nil {
			printPanic(stderr, value)
			result, panicked = sim.Result{Violation: &sim.Violation{Invariant: noPanic, Detail: fmt.Sprint(value)}}, true
		}
	}()
	return sim.Run(p), false
}

func printPanic(stderr io.Writer, value any) {
	fmt.Fprintf(stderr, "panic: %v\n%s\n", value, debug.Stack())
}

// program returns the command that runs this program again.
func program() string {
	if plantedBug != "" {
		return "go run ./cmd/fleetsim --plant " + plantedBug
	}
	return "go run ./cmd/fleetsim"
}

// seedDecidesAll reports whether a plan ignores the flags for faults and sizes, so that it cannot be shrunk.
func seedDecidesAll(p sim.Plan) bool { return p.Space || p.Platform || p.Runbooks }

// replay returns the command that runs a plan again.
func (s *settings) replay(p sim.Plan) string {
	c := program()
	if seedDecidesAll(p) {
		return fmt.Sprintf("%s --level %s --seed %d", c, s.level, p.Seed)
	}
	if p.Level == sim.Fleets {
		c += " --level fleet"
	}
	c += fmt.Sprintf(" --seed %d --faults %v", p.Seed, p.Faults|p.Drawn)
	drawn := sim.NewPlan(p.Level, p.Seed, p.Faults|p.Drawn, p.Broken).Size
	for _, limit := range []struct {
		flag         string
		drawn, limit int
	}{{"nodes", drawn.Nodes, p.Size.Nodes}, {"groups", drawn.Groups, p.Size.Groups}, {"clients", drawn.Clients, p.Size.Clients}} {
		if limit.limit < limit.drawn {
			c += fmt.Sprintf(" --%s %d", limit.flag, limit.limit)
		}
	}
	if p.Steps > 0 {
		c += fmt.Sprintf(" --steps %d", p.Steps)
	}
	if s.broken != "" {
		c += " --broken " + s.broken
	}
	return c
}
