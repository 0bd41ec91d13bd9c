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
	failure *model.Finding // the first
}

type modelTally struct {
	model.Target
	seeds, undecided, calls uint64
	took                    time.Duration
}

// runModel runs the cases of package model until one fails, and returns the exit status.
func runModel(ctx context.Context, s *settings, stdout, stderr io.Writer) int {
	search := &modelSearch{settings: s, until: time.Now().Add(s.duration)}
	var events io.Writer
	if s.trace {
		events, s.noShrink, s.workers = stdout, true, 1
	}
	for _, t := range []model.Target{
		model.Grouptest, sim.Model(events), model.Client, model.HTTP, model.Grouptest.WithTables(), sim.Model(events).WithTables(), model.Client.WithTables(),
	} {
		if s.target == "all" || s.target == t.Name {
			search.tallies = append(search.tallies, &modelTally{Target: t})
		}
	}
	if len(search.tallies) == 0 || s.json {
		fmt.Fprintln(stderr, "fleetsim: --level model takes --target grouptest, sim, client, http, grouptest-tables, sim-tables, client-tables or all, and has no --json")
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
	for _, t := range search.tallies {
		fmt.Fprintf(stdout, "%s: %d seeds from %d on, with %d calls; %d ended early with too many explanations\n", t.Name, t.seeds, s.first, t.calls, t.undecided)
	}
	f := search.failure
	if f == nil {
		return 0
	}
	if !s.noShrink {
		f.Shrink(shrinkRuns)
	}
	fmt.Fprint(stdout, f)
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
	f := model.Try(t.Target, seed, s.features)
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.took, t.calls = t.took+time.Since(began), t.calls+uint64(f.Calls); f.Undecided {
		t.undecided++
	}
	if f.Violation != nil && s.failure == nil {
		s.failure = f
	} else if s.trace {
		fmt.Fprint(stdout, f)
	}
}
