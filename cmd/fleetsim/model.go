package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/model/deploys"
	"github.com/raftfleet/raftfleet/internal/testing/model/past"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

// shrinkRuns is how often a case of the model may run again to make it smaller.
const shrinkRuns = 400

// A modelSearch gives its targets equal shares of the time.
type modelSearch struct {
	*settings
	until time.Time

	mu      sync.Mutex
	tallies []*modelTally
	failure *modelOutcome // the first
}

type modelTally struct {
	name                    string
	try                     func(seed uint64) modelOutcome
	seeds, undecided, calls uint64
	took                    time.Duration
	allowed                 past.Allowances
}

// A modelOutcome says how the case of a seed went.
type modelOutcome struct {
	finding interface {
		fmt.Stringer
		Shrink(runs int)
	}
	failed, undecided bool
	calls             int
	allowed           past.Allowances // only of history
}

func modelTallies(events io.Writer, features model.Features) (all []*modelTally) {
	for _, t := range []model.Target{
		model.Grouptest, sim.Model(events), model.Client, model.HTTP, model.Grouptest.WithTables(), sim.Model(events).WithTables(), model.Client.WithTables(),
	} {
		all = append(all, &modelTally{name: t.Name, try: func(seed uint64) modelOutcome {
			f := model.Try(t, seed, features)
			return modelOutcome{f, f.Violation != nil, f.Undecided, f.Calls, nil}
		}})
	}
	return append(all, &modelTally{name: "deploys", try: func(seed uint64) modelOutcome {
		f := deploys.Try(sim.Deploys(events), seed, "")
		return modelOutcome{f, f.Violation != nil, f.Undecided, f.Calls, nil}
	}}, &modelTally{name: "history", allowed: make(past.Allowances), try: func(seed uint64) modelOutcome {
		f := past.Try(sim.Past(events), seed, "")
		return modelOutcome{f, f.Violation != nil, f.Undecided != "", f.Calls, f.Allowed}
	}})
}

// runModel runs the cases of package model until one fails, and returns the exit status.
func runModel(ctx context.Context, s *settings, stdout, stderr io.Writer) int {
	search := &modelSearch{settings: s, until: time.Now().Add(s.duration)}
	var events io.Writer
	if s.trace {
		events, s.noShrink, s.workers = stdout, true, 1
	}
	search.tallies = slices.DeleteFunc(modelTallies(events, s.features), func(t *modelTally) bool { return s.target != "all" && s.target != t.name })
	if len(search.tallies) == 0 || s.json {
		fmt.Fprintln(stderr, "fleetsim: --level model takes --target grouptest, sim, client, http, grouptest-tables, sim-tables, client-tables, deploys, history or all, and has no --json")
		return 2
	}
	var workers sync.WaitGroup
	for range s.workers {
		workers.Go(func() {
			for t, seed := search.next(); t != nil && ctx.Err() == nil; t, seed = search.next() {
				search.try(t, seed, stdout)
			}
		})
	}
	workers.Wait()
	status := 0
	for _, t := range search.tallies {
		allowed, within := t.allowed.Report(int(t.calls))
		fmt.Fprintf(stdout, "%s: %d seeds from %d on, with %d calls; the model gave up %d\n%v", t.name, t.seeds, s.first, t.calls, t.undecided, allowed)
		if !within {
			fmt.Fprintf(stdout, "%s has not passed, because an allowance has exceeded its cap\n", t.name)
			status = 1
		}
		if t.undecided > t.seeds/4 {
			fmt.Fprintf(stdout, "%s has not passed, because the model gave up more than a quarter of its seeds\n", t.name)
			status = 1
		}
	}
	f := search.failure
	if f == nil {
		return status
	}
	if !s.noShrink {
		f.finding.Shrink(shrinkRuns)
	}
	fmt.Fprint(stdout, f.finding)
	return 1
}

// next returns the target that has had the least time, and its next seed; nil if the search is over.
func (s *modelSearch) next() (*modelTally, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	most := s.count
	if s.one {
		most = max(most, 1)
	}
	open := slices.DeleteFunc(slices.Clone(s.tallies), func(t *modelTally) bool { return most > 0 && t.seeds >= most })
	if len(open) == 0 || s.failure != nil || s.duration > 0 && time.Now().After(s.until) {
		return nil, 0
	}
	t := slices.MinFunc(open, func(a, b *modelTally) int { return cmp.Compare(a.took, b.took) })
	t.seeds++
	return t, s.first + t.seeds - 1
}

func (s *modelSearch) try(t *modelTally, seed uint64, stdout io.Writer) {
	began := time.Now()
	f := t.try(seed)
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.took, t.calls = t.took+time.Since(began), t.calls+uint64(f.calls); f.undecided {
		t.undecided++
	}
	t.allowed.Add(f.allowed)
	if f.failed && s.failure == nil {
		s.failure = &f
	} else if s.trace {
		fmt.Fprint(stdout, f.finding)
	}
}
