package effects

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// State says what the leader does with an effect now.
type State string

// The states.
const (
	Waiting    State = "waiting" // for its turn
	Paused     State = "paused"
	Running    State = "running"
	Backoff    State = "backoff"    // after a failure
	Unreadable State = "unreadable" // for this build, so it is not tried
	Unrecorded State = "unrecorded" // its result is too large, so it waits for an operator
	Succeeded  State = "succeeded"  // its removal is not applied yet
)

func (s State) waitsForOperator() bool { return s == Unreadable || s == Unrecorded }

// class is the same for all states of an effect that is being retried.
func (s State) class() State {
	if s.waitsForOperator() {
		return s
	}
	return Backoff
}

// Status describes a pending effect.
type Status struct {
	Of              Names
	Action, Key, ID string
	// The others are zero unless the effect runs here. They count from the beginning of the leadership.
	State    State
	Age      time.Duration
	Failures int
	Error    string // of the last failure
}

// maxErrorBytes limits the text of an error in a Status.
const maxErrorBytes = 1000

// status describes an effect at a monotonic time. r is nil if it does not run here. The caller holds the table's lock.
func status(of Names, e *timers.Effect, r *run, now int64) Status {
	s := Status{Of: of, Action: e.Action, Key: e.Key, ID: e.ID()}
	if r != nil {
		s.State, s.Age, s.Failures = r.state, time.Duration(max(now-r.began, 0)), r.failures
		if r.failure != nil {
			s.Error = shortError(r.failure)
		}
	}
	return s
}

func shortError(err error) string {
	text := err.Error()
	if len(text) <= maxErrorBytes+len("…") {
		return text
	}
	return strings.ToValidUTF8(text[:maxErrorBytes], "") + "…"
}

// Oldest returns the oldest pending effects, at most limit.
func (t *Table) Oldest(g Group, limit int) (oldest []Status) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.pending.Ordered()[:min(limit, t.pending.Len())] {
		oldest = append(oldest, status(g.Names(), e, t.runs[e.Number], g.Runner().config.Exec.Monotonic()))
	}
	return oldest
}

// each calls visit for the pending effects that match, of the groups that are led here.
func (r *Runner) each(f Filter, visit func(Names, *run)) {
	visited := make(map[ident.GroupID]bool)
	suspended := r.eachLoaded(f, func(g Group, _ *Table, run *run) {
		names := g.Names()
		visited[names.ID] = true
		visit(names, run)
	})
	for _, s := range suspended {
		for i := 0; f.matchesGroup(s.names) && !visited[s.names.ID] && i < len(s.runs); i++ {
			if run := &s.runs[i]; f.matches(run.effect) {
				visit(s.names, run)
			}
		}
	}
}

// eachLoaded is each for the groups that are loaded, by group and then the oldest first. It holds the table's lock
// meanwhile. It returns the others, as tables does.
func (r *Runner) eachLoaded(f Filter, visit func(Group, *Table, *run)) []*suspension {
	return r.tables(func(t *Table, g Group) {
		if !f.matchesGroup(g.Names()) {
			return
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if !t.leads(g) {
			return
		}
		for _, e := range t.pending.Ordered() {
			if run := t.runs[e.Number]; run != nil && f.matches(e) {
				visit(g, t, run)
			}
		}
	})
}

// A List has the oldest of some effects.
type List struct {
	Total  int
	Oldest []Status
}

func isFailing(s State, failures int) bool {
	return s.waitsForOperator() || (failures > 0 && s != Succeeded)
}

// List returns the effects that match, of the groups that are led here.
func (r *Runner) List(f Filter, limit int) List { return r.list(f, limit, false) }

// ListFailing is List for the effects that have failed on this leader, or that its build cannot read.
func (r *Runner) ListFailing(f Filter, limit int) List { return r.list(f, limit, true) }

func (r *Runner) list(f Filter, limit int, onlyFailing bool) (l List) {
	trim := func() {
		slices.SortStableFunc(l.Oldest, func(a, b Status) int { return cmp.Compare(b.Age, a.Age) })
		l.Oldest = l.Oldest[:min(len(l.Oldest), limit)]
	}
	now := r.config.Exec.Monotonic()
	r.each(f, func(of Names, run *run) {
		if onlyFailing && !isFailing(run.state, run.failures) {
			return
		}
		s := status(of, run.effect, run, now)
		if l.Total, l.Oldest = l.Total+1, append(l.Oldest, s); len(l.Oldest) > 2*limit {
			trim()
		}
	})
	trim()
	return l
}

// A Backlog counts the effects of one action, in the groups that are led here.
type Backlog struct {
	Action           Action
	Pending, Running int
	Oldest           time.Duration // since the effect was started, also under earlier leaders
	Failures         int64         // of all attempts since the runner was made
}

// Backlogs returns the backlog of each action that has run here, sorted.
func (r *Runner) Backlogs() (all []Backlog) {
	byAction := make(map[Action]Backlog)
	r.each(Filter{}, func(of Names, run *run) {
		name := Action{of.Type, run.effect.Action}
		b := byAction[name]
		if b.Pending++; run.state == Running {
			b.Running++
		}
		b.Oldest = max(b.Oldest, run.age(&r.config))
		byAction[name] = b
	})
	r.mu.Lock()
	for name, a := range r.actions {
		b := byAction[name]
		b.Failures = a.failures.Load()
		byAction[name] = b
	}
	r.mu.Unlock()
	for _, name := range slices.SortedFunc(maps.Keys(byAction), Action.compare) {
		b := byAction[name]
		b.Action = name
		all = append(all, b)
	}
	return all
}

const (
	// reportedFailures is how many attempts of an effect fail before operators hear of it. They take about a minute.
	reportedFailures = 10
	// reportedAge is the age from which on two failures are enough. Attempts that end by their timeout are slow.
	reportedAge = 2 * time.Minute
	// maxCauses is how many causes an action can have. The last one also counts all further ones, since errors may name their keys.
	maxCauses = 3
)

// A Cause stands for the effects of one action that fail again and again with the same error, apart from its numbers.
type Cause struct {
	Example Status
	Effects int
}

// Causes has at most a few causes for each action.
type Causes []Cause

// Add counts the effects of a cause.
func (all *Causes) Add(c Cause) {
	seen := 0
	for i := range *all {
		known := &(*all)[i]
		if known.Example.Of.Type != c.Example.Of.Type || known.Example.Action != c.Example.Action ||
			known.Example.State.class() != c.Example.State.class() {
			continue
		}
		if seen++; seen == maxCauses || known.Example.Error == c.Example.Error || loglimit.Kind(known.Example.Error) == loglimit.Kind(c.Example.Error) {
			known.Effects += c.Effects
			return
		}
	}
	*all = append(*all, c)
}

func (r *run) keepsFailing(now int64) bool {
	return r.state != Succeeded && (r.failures >= reportedFailures || r.failures >= 2 && now-r.began >= int64(reportedAge))
}

// Failing returns why effects keep failing or are unreadable in the groups that are led here, also in those that have ended.
func (r *Runner) Failing() Causes { return r.FailingIn(Filter{}) }

// FailingIn is Failing for the effects that match.
func (r *Runner) FailingIn(f Filter) (all Causes) {
	now := r.config.Exec.Monotonic()
	r.each(f, func(of Names, run *run) {
		if run.keepsFailing(now) || run.state.waitsForOperator() {
			all.Add(Cause{status(of, run.effect, run, now), 1})
		}
	})
	return all
}
