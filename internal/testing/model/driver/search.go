package driver

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// A Search tries the same seeds with several models, and gives them equal shares of the time.
type Search struct {
	IgnoreCaps bool // only a violation fails the search

	First, Count uint64   // of the seeds; a Count of 0 means no limit
	Pinned       []uint64 // further seeds, which follow the last one
	Workers      int      // how many cases run at a time; 0 means 1
	ShrinkRuns   int      // how often a case that fails may run again
	Verbose      bool     // print also the cases that do not fail
}

// Run searches until a case fails, the seeds are used up or the context ends. It prints the totals of each model, and the first failure.
func (s Search) Run(ctx context.Context, out io.Writer, models ...Runner) (passed bool) {
	r := &running{Search: s, out: out}
	for _, m := range models {
		r.tallies = append(r.tallies, m.newTally())
	}
	var others sync.WaitGroup
	for range s.Workers - 1 {
		others.Go(func() { r.work(ctx) })
	}
	r.work(ctx) // on this goroutine, so that a panic names its test
	others.Wait()
	passed = r.failure == nil
	for _, t := range r.tallies {
		passed = t.report(out, s.First) && passed
	}
	if r.failure != nil {
		r.failure.Shrink(s.ShrinkRuns)
		fmt.Fprint(out, r.failure)
	}
	return passed || s.IgnoreCaps && r.failure == nil
}

type running struct {
	Search
	mu      sync.Mutex
	out     io.Writer
	tallies []*tally
	failure *Finding // the first
}

func (r *running) work(ctx context.Context) {
	for ctx.Err() == nil {
		t, seed := r.next()
		if t == nil {
			return
		}
		began := time.Now()
		f := t.model.Try(seed)
		r.record(t, f, time.Since(began))
	}
}

// next returns the model that has had the least time, and its next seed; nil if the search is over.
func (r *running) next() (*tally, uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	open := slices.DeleteFunc(slices.Clone(r.tallies), func(t *tally) bool { return r.Count > 0 && t.seeds >= r.Count+uint64(len(r.Pinned)) })
	if len(open) == 0 || r.failure != nil {
		return nil, 0
	}
	t := slices.MinFunc(open, func(a, b *tally) int { return cmp.Compare(a.took, b.took) })
	t.seeds++
	if r.Count > 0 && t.seeds > r.Count {
		return t, r.Pinned[t.seeds-r.Count-1]
	}
	return t, r.First + t.seeds - 1
}

func (r *running) record(t *tally, f *Finding, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t.took, t.calls = t.took+took, t.calls+f.Calls
	for a, n := range f.Allowed {
		t.allowed[a] += n
	}
	if f.Undecided != "" {
		t.allowed[t.givingUp]++
		t.undecided = append(t.undecided, fmt.Sprintf("    gave up %s: %s\n", f.title, f.Undecided))
	}
	if f.Violation != nil && r.failure == nil {
		r.failure = f
	} else if r.Verbose {
		fmt.Fprint(r.out, f)
	}
}

// A tally has the totals of one model.
type tally struct {
	model     Runner
	focused   bool
	givingUp  Allowance
	seeds     uint64
	calls     int
	took      time.Duration
	allowed   map[Allowance]int
	undecided []string // a line for each case that was given up
}

func (m Model[C]) newTally() *tally {
	givingUp := Allowance{Reason: "the model gives up a case", Of: Cases, Burst: 3, PerMille: m.GivesUp, Focused: 250}
	return &tally{model: m, focused: m.Focus != "", givingUp: givingUp, allowed: make(map[Allowance]int)}
}

// report prints the totals, and reports whether they are within their caps.
func (t *tally) report(out io.Writer, first uint64) (within bool) {
	fmt.Fprintf(out, "%v: %d seeds from %d on, with %d calls; the model gave up %d\n", t.model, t.seeds, first, t.calls, len(t.undecided))
	fmt.Fprint(out, strings.Join(t.undecided[:min(len(t.undecided), 10)], ""))
	within = t.seeds > 0
	if !within {
		fmt.Fprintf(out, "%v has not passed, because no seed has run: allow more time\n", t.model)
	}
	if len(t.undecided) > int(t.seeds/4) { // the burst of the allowance could excuse all of a short search
		fmt.Fprintf(out, "%v has not passed, because the model gave up more than a quarter of its seeds\n", t.model)
		within = false
	}
	for _, a := range slices.SortedFunc(maps.Keys(t.allowed), func(a, b Allowance) int { return cmp.Compare(a.Reason, b.Reason) }) {
		line, err := a.Check(t.allowed[a], map[string]int{Calls: t.calls, Cases: int(t.seeds)}, t.focused)
		fmt.Fprint(out, line)
		if err != nil {
			fmt.Fprintf(out, "%v has not passed, because %v\n", t.model, err)
			within = false
		}
	}
	return within
}
