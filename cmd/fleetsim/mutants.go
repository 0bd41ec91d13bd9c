package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/mutants"
)

// trial is one bug, or a broken assumption, and what must find it.
type trial struct {
	row     mutantRow
	mutant  *mutants.Mutant // nil if an assumption is broken instead
	attempt []attempt       // in order, until one finds it
	place   int             // in the table
}

// attempt is one way to find a bug.
type attempt struct {
	level string
	args  []string // of this program
}

const (
	levelGroup    = "group"    // seeds of groups
	levelFleet    = "fleet"    // seeds of whole fleets
	levelSpace    = "space"    // seeds of fleets on small volumes
	levelPlatform = "platform" // seeds of fleets whose machines are replaced
	levelRunbooks = "runbooks" // seeds of fleets that an operator recovers
	levelCore     = "core"     // random schedules of the protocol alone
	levelSearch   = "search"   // every schedule within a scope
	levelTest     = "test"     // a test that was written for it
)

// trials returns the bugs to be found.
func trials(only string) []*trial {
	var all []*trial
	for _, m := range mutants.All() {
		t := &trial{row: mutantRow{Name: m.Name, Hazard: m.Hazard, File: m.File}, mutant: &m}
		seeds := attempt{levelGroup, []string{"--level", "group"}}
		switch m.Level {
		case mutants.ByFleets:
			t.attempt = []attempt{{levelFleet, []string{"--level", "fleet"}}}
		case mutants.BySpace:
			t.attempt = []attempt{{levelSpace, []string{"--level", levelSpace}}}
		case mutants.ByPlatform:
			t.attempt = []attempt{{levelPlatform, []string{"--level", levelPlatform}}}
		case mutants.ByRunbooks:
			t.attempt = []attempt{{levelRunbooks, []string{"--level", levelRunbooks}}}
		case mutants.ByCore:
			t.attempt = []attempt{{level: levelCore}}
		case mutants.BySearch:
			t.attempt = []attempt{{levelSearch, []string{"--scope", m.Scope}}, seeds}
		case mutants.ByModel:
			m.CaughtBy, t.attempt = m.Scope, []attempt{{level: levelTest}}
		case mutants.ByTest:
			t.attempt = []attempt{{level: levelTest}}
		default:
			t.attempt = []attempt{seeds}
		}
		// A hazard's test simulates just the faults that the bug needs. Fleets are so slow that any such test is tried before them.
		simulates := m.Level == mutants.BySeeds && strings.HasPrefix(m.CaughtBy, "./internal/testing/sim ")
		if (simulates || m.Level == mutants.ByFleets) && strings.Contains(m.CaughtBy, "TestHazard") {
			t.attempt = slices.Insert(t.attempt, 0, attempt{level: levelTest})
		}
		all = append(all, t)
	}
	for _, world := range []struct {
		name, broken, faults string
		hazard               int
	}{
		{"disks that do not sync", "nosync", "all", 34},
		{"clocks beyond what leases allow", "wildclocks", "lease,drift", 19},
	} {
		all = append(all, &trial{
			row:     mutantRow{Name: world.name, Hazard: world.hazard, File: "(no change: a broken world)"},
			attempt: []attempt{{levelGroup, []string{"--level", "group", "--broken", world.broken, "--faults", world.faults}}},
		})
	}
	all = slices.DeleteFunc(all, func(t *trial) bool {
		return !slices.ContainsFunc(strings.Split(only, ","), func(part string) bool { return strings.Contains(t.row.Name, part) })
	})
	for i, t := range all {
		t.place = i
	}
	return all
}

// plantAll builds one program with all bugs, and runs it with one bug at a time until a
// check fails. Then it does the same with the broken assumptions. It fails if anything is
// not found, or if it is interrupted.
func plantAll(ctx context.Context, s *settings, stderr io.Writer) (report, bool, error) {
	all := trials(s.only)
	if len(all) == 0 {
		return report{}, false, fmt.Errorf("--only is %q: no bug is named so", s.only)
	}
	began := time.Now()
	planted := mutants.All() // also those that are not tried, so that the build cache has the program for the next --only
	fmt.Fprintf(stderr, "building with %d bugs ...\n", len(planted))
	g, err := buildPlanted(planted)
	if err != nil {
		return report{}, false, err
	}
	if err := g.compileFor(ctx, all); err != nil && ctx.Err() == nil {
		return report{}, false, errors.Join(err, g.remove())
	}
	r := report{Mutants: &mutantReport{BuildSeconds: time.Since(began).Seconds()}, Violations: []string{}}
	done := tryAll(ctx, s, g, all, stderr)
	slices.SortFunc(done, func(a, b *trial) int { return cmp.Compare(a.place, b.place) })
	for _, t := range done {
		r.Mutants.note(t.row)
		r.Seeds += t.row.Seeds
		r.States += t.row.States
	}
	r.Mutants.Interrupted = len(done) < len(all)
	r.Seconds = time.Since(began).Seconds()
	failed := r.Mutants.Caught < r.Mutants.Planted || r.Mutants.Interrupted
	return r, failed, g.remove()
}

// compileFor builds what the trials need.
func (g *plantedBuild) compileFor(ctx context.Context, all []*trial) error {
	uses := func(core bool) bool {
		return slices.ContainsFunc(all, func(t *trial) bool {
			return slices.ContainsFunc(t.attempt, func(a attempt) bool { return a.level != levelTest && (a.level == levelCore) == core })
		})
	}
	var err error
	if uses(false) {
		err = g.compile(ctx)
	}
	if err == nil && uses(true) {
		err = g.compileCore(ctx)
	}
	return err
}

// tryAll runs several trials at a time and returns those that have ended.
func tryAll(ctx context.Context, s *settings, g *plantedBuild, all []*trial, stderr io.Writer) (done []*trial) {
	// Start with the slow ones, so that all workers are busy until the end.
	order := slices.Clone(all)
	slices.SortStableFunc(order, func(a, b *trial) int { return cmp.Compare(a.speedRank(), b.speedRank()) })
	waiting := make(chan *trial, len(order))
	for _, t := range order {
		waiting <- t
	}
	close(waiting)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for range min(s.workers, len(order)) {
		wg.Go(func() {
			for t := range waiting {
				t.run(ctx, s, g)
				if ctx.Err() != nil {
					return
				}
				mu.Lock()
				done = append(done, t)
				fmt.Fprintf(stderr, "%3d of %d  %-44s %s after %s, %.1f s of CPU\n", len(done), len(all), t.row.Name, t.row.by(), t.row.after(), t.row.CPU)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return done
}

// speedRank is the sort key of a trial: the kinds that take longest come first.
func (t *trial) speedRank() int {
	return slices.Index(
		[]string{levelFleet, levelSpace, levelPlatform, levelRunbooks, levelTest, levelSearch, levelGroup, levelCore},
		t.attempt[0].level)
}

// run makes one attempt after another until one finds the bug.
func (t *trial) run(ctx context.Context, s *settings, g *plantedBuild) {
	began := time.Now()
	defer func() { t.row.Seconds = time.Since(began).Seconds() }()
	for _, a := range t.steps(s) {
		limited := *s
		limited.count = a.seeds
		t.row.Level, t.row.Error = a.level, ""
		switch a.level {
		case levelTest:
			t.row.runTest(ctx, g, t.mutant)
		case levelCore:
			t.row.runCore(ctx, &limited, g, t.mutant)
		default:
			t.row.runProgram(ctx, &limited, g, t.mutant, a.attempt)
		}
		if t.row.Caught && a.level != levelTest && t.mutant != nil {
			t.row.confirm(ctx, &limited, g, a.attempt)
		}
		if t.row.Caught || t.row.broken || ctx.Err() != nil {
			return
		}
	}
}
