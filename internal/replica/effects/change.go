package effects

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A Filter selects the effects that match all its fields. An empty field matches any.
type Filter struct{ Group, Type, Action, ID string }

func (f *Filter) matchesGroup(n Names) bool {
	return (f.Group == "" || f.Group == n.Group) && (f.Type == "" || f.Type == n.Type)
}

func (f *Filter) matches(e *timers.Effect) bool {
	return (f.Action == "" || f.Action == e.Action) && (f.ID == "" || f.ID == e.ID())
}

// A Change is what an operator does with effects.
type Change struct {
	Filter Filter
	// Cancel removes the effects. Otherwise those that wait after a failure are tried now.
	Cancel bool
}

// ErrNotLeading is returned by a table whose member does not lead, or has not applied the entries of earlier terms yet.
var ErrNotLeading = errors.New("the member does not run the group's effects")

// parallelRemovals is how many removals of one group a Change proposes at a time.
const parallelRemovals = 500

// Change changes effects of the group, and returns how many. It can be repeated after an error.
func (t *Table) Change(ctx context.Context, g Group, c Change) (changed int, err error) {
	var numbers []uint64
	t.mu.Lock()
	if !t.leads(g) {
		t.mu.Unlock()
		return 0, ErrNotLeading
	}
	for _, e := range t.pending.Ordered() {
		switch r := t.runs[e.Number]; {
		case !c.Filter.matchesGroup(g.Names()) || !c.Filter.matches(e):
		case c.Cancel:
			numbers = append(numbers, e.Number)
		case r != nil && (r.state == Backoff || r.state == Unrecorded):
			r.wake()
			changed++
		}
	}
	t.mu.Unlock()
	for some := range slices.Chunk(numbers, parallelRemovals) {
		removed, err := removeAll(ctx, g, some)
		if changed += removed; err != nil {
			return changed, err
		}
	}
	return changed, nil
}

// parallelChanges is how many groups Runner.Change works on at a time.
const parallelChanges = 64

// Change changes effects of all groups that are led here, and returns how many. It goes on after an error, and returns the last one.
func (r *Runner) Change(ctx context.Context, c Change) (changed int, err error) {
	type outcome struct {
		changed int
		err     error
	}
	outcomes, running := make(chan outcome, parallelChanges), 0
	await := func() {
		o, ended := scheduler.Await(ctx, r.config.Exec, outcomes)
		changed, err, running = changed+o.changed, cmp.Or(ended, o.err, err), running-1
	}
	for _, g := range r.matching(&c.Filter) {
		if running == parallelChanges {
			await()
		}
		if ctx.Err() != nil {
			return changed, ctx.Err()
		}
		running++
		r.config.Go(func() {
			wasUnloaded := r.suspensionOf(g) != nil
			n, err := r.config.Change(ctx, g, c)
			if wasUnloaded && errors.Is(err, ErrNotLeading) { // it has lost its quorum meanwhile, so it is skipped
				err = nil
			}
			outcomes <- outcome{n, err}
		})
	}
	for running > 0 && ctx.Err() == nil {
		await()
	}
	if running > 0 {
		err = ctx.Err()
	}
	return changed, err
}

// matching returns the groups that are led here and may have effects that match, in ascending order.
func (r *Runner) matching(f *Filter) (groups []ident.GroupID) {
	suspended := r.tables(func(_ *Table, g Group) {
		if names := g.Names(); f.matchesGroup(names) && (g.Leading() != 0 || r.suspensionOf(names.ID) != nil) {
			groups = append(groups, names.ID)
		}
	})
	for _, s := range suspended {
		if s.has(f) {
			groups = append(groups, s.names.ID)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}
