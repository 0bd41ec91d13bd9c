package effects

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A leader whose effects all wait for long can be unloaded. The runner then keeps their runs as a few hundred bytes
// each, without goroutines or arguments. Reports and changes still find them, and the member's next table resumes them.

const (
	// maxSuspended is how many effects a group may have for that.
	maxSuspended = 16
	// suspendedOverhead is about the memory of a suspended group, and of each of its runs, beside their texts.
	suspendedOverhead = 200
	// longestSuspension is when a member is loaded at the latest. Usually a backoff, a free slot or an operator comes
	// first.
	longestSuspension = 10 * time.Minute
	// longQueue is how many attempts of an action must wait for a slot before others wait without their members.
	longQueue = sharedAttempts
)

// A suspension has the runs of an unloaded leader. It never changes, except for called.
type suspension struct {
	names  Names
	term   uint64
	runs   []run
	lags   []Lag
	bytes  int64
	called atomic.Bool // the member is loaded because its turn has come
}

// A Lag says how far a consumer of a group is behind.
type Lag struct {
	Consumer string
	Items    uint64
	Since    int64 // the fleet's time of the oldest item, in ns since 1970
}

// suspensionTime returns how long all effects will wait. It returns false if one of them runs, or may run at any
// moment. The caller holds t.mu.
func (t *Table) suspensionTime(g Group) (d time.Duration, ok bool) {
	if !t.leads(g) || len(t.runs) != t.pending.Len() || len(t.runs) > maxSuspended {
		return 0, false
	}
	runner := g.Runner()
	d, now := longestSuspension, runner.config.Exec.Monotonic()
	for _, r := range t.runs {
		switch {
		case r.ctx.Err() != nil, r.effect.Action == globalindex.Reserved: // readers and erases look for those in memory
			return 0, false
		case r.state.waitsForOperator(), r.state == Backoff && isOutOfTurn(r.failure):
		case r.state == Backoff:
			d = min(d, time.Duration(r.retryAt-now))
		case r.state != Waiting || r.called || r.action.queued.Load() <= longQueue:
			return 0, false
		}
	}
	return d, true
}

// MaySuspend reports whether all effects wait for at least some time.
func (t *Table) MaySuspend(g Group, least time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	d, ok := t.suspensionTime(g)
	return ok && d >= least
}

// Suspend ends the runs of a member that is being unloaded, if MaySuspend is true. It returns after how long the member
// must be loaded. The caller then calls Lead on the next table, or Runner.Forget. lags is for EachLag.
func (t *Table) Suspend(g Group, least time.Duration, lags ...Lag) (d time.Duration, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d, ok = t.suspensionTime(g); !ok || d < least {
		return 0, false
	}
	s := &suspension{names: g.Names(), term: t.term, runs: make([]run, 0, len(t.runs)), bytes: suspendedOverhead}
	s.lags, s.bytes = lags, s.bytes+int64(len(lags))*suspendedOverhead/4
	for _, e := range t.pending.Ordered() {
		r := t.runs[e.Number]
		r.cancel()
		s.add(r)
	}
	t.term = 0
	g.Runner().suspend(s)
	return d, true
}

func (s *suspension) add(r *run) {
	effect := *r.effect
	effect.Arg = nil
	kept := run{effect: &effect, action: r.action, progress: r.progress}
	text := ""
	if r.failure != nil && !isOutOfTurn(r.failure) {
		text = shortError(r.failure)
		kept.failure = errors.New(text)
	}
	s.runs, s.bytes = append(s.runs, kept), s.bytes+suspendedOverhead+int64(len(effect.Key)+len(text))
}

// find returns the run of an effect, or nil. s may be nil.
func (s *suspension) find(e *timers.Effect) *run {
	for i := 0; s != nil && i < len(s.runs); i++ {
		if s.runs[i].effect.Number == e.Number {
			return &s.runs[i]
		}
	}
	return nil
}

// has reports whether one of the effects matches.
func (s *suspension) has(f *Filter) bool {
	return f.matchesGroup(s.names) && slices.ContainsFunc(s.runs, func(r run) bool { return f.matches(r.effect) })
}

func (r *Runner) suspend(s *suspension) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.suspended[s.names.ID] = s
	r.suspendedBytes.Add(s.bytes)
	for i := range s.runs {
		if run := &s.runs[i]; run.state == Waiting {
			run.action.unloaded.push(s.names.ID)
		}
	}
}

// suspensionOf returns nil unless the runs of a group are suspended.
func (r *Runner) suspensionOf(g ident.GroupID) *suspension {
	if r.suspendedBytes.Load() == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.suspended[g]
}

// Forget drops the suspended runs of a group, if it has any.
func (r *Runner) Forget(g ident.GroupID) {
	if r.suspendedBytes.Load() == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.suspended[g]; s != nil {
		delete(r.suspended, g)
		r.suspendedBytes.Add(-s.bytes)
	}
}

// EachLag calls f for the consumers of unloaded leaders that are behind.
func (r *Runner) EachLag(f func(Names, Lag)) {
	for _, s := range r.tables(func(*Table, Group) {}) {
		for _, lag := range s.lags {
			f(s.names, lag)
		}
	}
}

// SuspendedBytes returns about how much memory the suspended runs need.
func (r *Runner) SuspendedBytes() int64 { return r.suspendedBytes.Load() }

// A groupQueue has each group once. Runner.mu guards it, except for length.
type groupQueue struct {
	order  []ident.GroupID
	has    map[ident.GroupID]bool
	length atomic.Int32
}

func (q *groupQueue) push(g ident.GroupID) {
	if q.has == nil {
		q.has = make(map[ident.GroupID]bool)
	}
	if !q.has[g] {
		q.order, q.has[g] = append(q.order, g), true
		q.length.Add(1)
	}
}

func (q *groupQueue) pop() ident.GroupID {
	g := q.order[0]
	q.order = q.order[1:]
	delete(q.has, g)
	if q.length.Add(-1) == 0 {
		q.order, q.has = nil, nil
	}
	return g
}

// callUnloaded is called when an attempt of an action has ended. It loads the next member that waits for a slot, and
// one more if few wait in memory.
func (r *Runner) callUnloaded(a *action) {
	if a.unloaded.length.Load() == 0 {
		return
	}
	wanted := 1
	if a.queued.Load() < longQueue {
		wanted++
	}
	var called []ident.GroupID
	r.mu.Lock()
	for len(called) < wanted && a.unloaded.length.Load() > 0 {
		if s := r.suspended[a.unloaded.pop()]; s != nil {
			s.called.Store(true)
			called = append(called, s.names.ID)
		}
	}
	r.mu.Unlock()
	for _, g := range called {
		r.config.Load(g)
	}
}

// CallUnloaded loads a member for each action whose slots are free although unloaded members wait for them. That
// happens when those that were called make no attempt, such as after an election. Call it regularly.
func (r *Runner) CallUnloaded() {
	if r.suspendedBytes.Load() == 0 {
		return
	}
	r.mu.Lock()
	var idle []*action
	for _, name := range slices.SortedFunc(maps.Keys(r.actions), Action.compare) {
		if a := r.actions[name]; a.queued.Load() == 0 {
			idle = append(idle, a)
		}
	}
	r.mu.Unlock()
	for _, a := range idle {
		r.callUnloaded(a)
	}
}
