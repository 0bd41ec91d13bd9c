package effects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

const (
	firstBackoff, lastBackoff = 100 * time.Millisecond, time.Minute
	// longestPause is how often a paused effect checks whether it may run.
	longestPause = 2 * time.Second
	// effectOverhead is about how much memory a replica needs for an effect beside its action, key and argument.
	effectOverhead = 256
)

// A Table has a copy of the pending effects of a group, and knows which of them run here. The zero value is an empty table. It is safe for
// concurrent use, but Apply, Replace and Lead must be called in the order of the log.
type Table struct {
	mu         sync.Mutex
	pending    timers.Effects
	term       uint64          // of the leadership for which effects were started
	runs       map[uint64]*run // by number, also canceled ones that have not returned yet
	acting     atomic.Int32    // calls of actions
	bytes      atomic.Int32    // see Bytes
	*amongRuns                 // nil while there are none, as in most groups
}

// amongRuns is what the runs of a table know of each other.
type amongRuns struct {
	outOfTurn []*run           // those that wait for older ones, and some that no longer do
	succeeded map[string]int64 // the monotonic time of the last success of each action
}

// run is the work on one effect during one leadership. The table's lock guards what changes.
type run struct {
	effect *timers.Effect
	action *action
	ctx    context.Context
	cancel context.CancelFunc
	wake   func() // ends the wait, if the state is Backoff or Unrecorded
	called bool   // it has waited for a slot while it was suspended, and must now stay in memory until it gets one
	progress
}

// progress is the part of a run that outlasts a suspension. Its times are monotonic.
type progress struct {
	began    int64
	state    State
	since    int64 // at which it got the state
	retryAt  int64 // if the state is Backoff
	failures int
	failure  error // of the last attempt
}

// Apply follows the output of a command.
func (t *Table) Apply(g Group, out *rsm.Output) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range out.Stopped {
		t.pending.Remove(e)
		if r := t.runs[e.Number]; r != nil {
			r.cancel()
		}
	}
	t.pending.Untrack() // the output says which are replaced. The others may have the same key, if their group has ended
	for _, e := range out.Started {
		_, _ = t.pending.Add(e) // the state had room for it
		t.start(g, e, nil)
	}
	for _, e := range out.Stopped {
		t.wakeNext(e.Action)
	}
	t.weigh()
}

// weigh follows a change of the pending effects. The caller holds t.mu.
func (t *Table) weigh() { t.bytes.Store(int32(t.pending.Bytes() + effectOverhead*t.pending.Len())) }

// Bytes returns about how much memory the pending effects need. It takes no lock.
func (t *Table) Bytes() int64 { return int64(t.bytes.Load()) }

// Replace takes over the pending effects of a snapshot. Those that run here go on if they are still pending.
func (t *Table) Replace(effects timers.Effects) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pending = effects
	t.weigh()
	for number, r := range t.runs {
		if t.pending.Get(number) == nil {
			r.cancel()
		}
	}
}

// Lead runs the pending effects when the member begins to lead a term; 0 means that it does not lead. Call it once everything is applied
// that was committed in earlier terms: otherwise it would repeat effects that succeeded there.
func (t *Table) Lead(g Group, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.term = term
	if t.pending.Len() == 0 {
		return
	}
	runner, id := g.Runner(), g.Names().ID
	former := runner.suspensionOf(id)
	if former != nil && former.term != term {
		former = nil
	}
	for _, e := range t.pending.Ordered() {
		t.start(g, e, former)
	}
	runner.Forget(id)
}

// Stop cancels the effects that run here. Group.Leading has changed already, so no other one starts.
func (t *Table) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.runs {
		r.cancel()
	}
}

// Len returns how many effects are pending.
func (t *Table) Len() int {
	if t.Bytes() == 0 { // as in most groups
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pending.Len()
}

// HasBefore is timers.Effects.HasBefore.
func (t *Table) HasBefore(e *timers.Effect) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pending.HasBefore(e)
}

// Runs returns how many effects have a goroutine here.
func (t *Table) Runs() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.runs)
}

// Acting returns how many calls of actions have not returned.
func (t *Table) Acting() int { return int(t.acting.Load()) }

// leads reports whether the table runs all pending effects. The caller holds t.mu.
func (t *Table) leads(g Group) bool { return t.term != 0 && t.term == g.Leading() }

// start runs an effect if the member leads and the effect does not run already. It resumes the run in former, which
// may be nil. The caller holds t.mu.
func (t *Table) start(g Group, e *timers.Effect, former *suspension) {
	if !t.leads(g) || t.runs[e.Number] != nil {
		return
	}
	runner := g.Runner()
	now := runner.config.Exec.Monotonic()
	r := &run{effect: e, progress: progress{began: now, state: Waiting, since: now}}
	r.action = runner.action(Action{g.Names().Type, e.Action})
	var woken chan struct{}
	if was := former.find(e); was != nil {
		r.progress, r.called = was.progress, former.called.Load()
		if r.state == Backoff || r.state == Unrecorded {
			woken = r.expectWake()
		}
	}
	r.ctx, r.cancel = context.WithCancel(runner.ctx)
	if t.runs == nil {
		t.runs, t.amongRuns = make(map[uint64]*run), new(amongRuns)
		runner.setActive(t, g, true)
	}
	t.runs[e.Number] = r
	runner.config.Go(func() {
		defer r.cancel()
		if (woken == nil || t.awaitWake(runner.config.Exec, r, woken) == nil) && t.succeed(g, r) {
			t.remove(g, r)
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if delete(t.runs, e.Number); len(t.runs) == 0 {
			t.runs, t.amongRuns = nil, nil
			runner.setActive(t, g, false)
		}
		if e := t.pending.Get(e.Number); e != nil && runner.ctx.Err() == nil {
			t.start(g, e, nil) // the member leads again
		}
	})
}

func (t *Table) setState(g Group, r *run, s State) {
	now := g.Runner().config.Exec.Monotonic()
	t.mu.Lock()
	defer t.mu.Unlock()
	r.called = r.called && s == Waiting
	if r.state, r.since = s, now; s == Succeeded && len(t.runs) > 1 {
		if t.succeeded == nil {
			t.succeeded = make(map[string]int64)
		}
		t.succeeded[r.effect.Action] = now
	}
}

// succeed calls the action until it succeeds. It returns false if the run was canceled before.
func (t *Table) succeed(g Group, r *run) bool {
	c, names, e, action := &g.Runner().config, g.Names(), r.effect, r.action
	if err := g.Check(e); err != nil { // only another process can have another build
		t.mu.Lock()
		r.state, r.failure = Unreadable, err
		t.mu.Unlock()
		c.Log.Log(slog.LevelWarn, "effect waits "+names.Type+" "+e.Action, "an effect waits for a build that can run it", "group", names.Group, "effect", e.Action, "key", e.Key, "error", err)
		_, _ = scheduler.Await(r.ctx, c.Exec, (chan struct{})(nil))
		return false
	}
	for {
		for pause := firstBackoff; e.Action != globalindex.Reserved && g.Paused(); pause = min(2*pause, longestPause) {
			if t.setState(g, r, Paused); scheduler.Sleep(r.ctx, c.Exec, pause) != nil {
				return false
			}
		}
		if t.setState(g, r, Waiting); action.acquire(r.ctx, c.Exec, names.ID) != nil {
			return false
		}
		end := action.begin(c.Exec.Monotonic())
		err := t.attempt(g, r)
		end()
		action.release(names.ID)
		g.Runner().callUnloaded(action)
		if err == nil {
			return true
		}
		if r.ctx.Err() != nil {
			return false
		}
		if isOutOfTurn(err) {
			if t.backOff(c.Exec, r, err, longestPause) != nil {
				return false
			}
			continue
		}
		action.failures.Add(1)
		if isTooLarge(err) {
			c.Log.Log(slog.LevelWarn, "effect result "+names.Type+" "+e.Action, "the result of an effect is too large to record",
				"group", names.Group, "effect", e.Action, "key", e.Key, "error", quote.Shorten(err.Error(), 2000))
			if t.awaitRetry(c.Exec, r, err) != nil {
				return false
			}
			continue
		}
		backoff := min(firstBackoff<<min(r.failures, 20), lastBackoff)
		c.Log.Log(slog.LevelWarn, "effect "+names.Type+" "+e.Action+" "+loglimit.Kind(err.Error()), "an effect failed and is tried again",
			"group", names.Group, "effect", e.Action, "key", e.Key, "error", quote.Shorten(err.Error(), 2000), "retry_in", backoff.String())
		if t.backOff(c.Exec, r, err, backoff/2+time.Duration(c.Rand(int(backoff)))) != nil {
			return false
		}
	}
}

// attempt calls the action on a goroutine of its own, which the action may end.
func (t *Table) attempt(g Group, r *run) error {
	runner, done := g.Runner(), make(chan error, 1)
	t.setState(g, r, Running)
	if err := r.ctx.Err(); err != nil { // it may have been suspended just when it got its slot
		return err
	}
	ctx := typedef.WithAttempt(r.ctx, typedef.Attempt{Number: r.failures + 1, Age: r.age(&runner.config)})
	runner.config.Go(func() {
		t.acting.Add(1)
		err := errExited
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("it panicked: %v", p)
			}
			t.acting.Add(-1)
			done <- err
		}()
		if err = g.Act(ctx, r.effect); err != nil && !isOutOfTurn(err) && !isTooLarge(err) {
			err = errors.New(err.Error()) // Error is code of the program too, and may panic on a nil pointer
		}
	})
	err, stopped := scheduler.Await(runner.ctx, runner.config.Exec, done)
	return cmp.Or(stopped, err)
}

// age returns how long ago the effect began. That is at least as long as it has run here, also if the group's time is ahead of the fleet's.
func (r *run) age(c *Config) time.Duration {
	age := c.Exec.Monotonic() - r.began
	if r.effect.Since != 0 {
		age = max(age, c.Now().UnixNano()-r.effect.Since)
	}
	return time.Duration(age)
}

var errExited = errors.New("it has called runtime.Goexit, as t.Fatal does")

// backOff records a failure, and waits for d or for Retry.
func (t *Table) backOff(x scheduler.Exec, r *run, failure error, d time.Duration) error {
	t.mu.Lock()
	r.state, r.failure, r.retryAt = Backoff, failure, x.Monotonic()+int64(d)
	woken := r.expectWake()
	if isOutOfTurn(failure) {
		if !slices.Contains(t.outOfTurn, r) {
			t.outOfTurn = append(t.outOfTurn, r)
		}
		t.wakeNext(r.effect.Action) // the older one may just have gone
	} else {
		r.failures++
	}
	t.mu.Unlock()
	return t.awaitWake(x, r, woken)
}

// expectWake returns the channel that r.wake closes. The caller holds the table's lock.
func (r *run) expectWake() chan struct{} {
	woken := make(chan struct{})
	r.wake = sync.OnceFunc(func() {
		r.state = Waiting
		close(woken)
	})
	return woken
}

// awaitWake waits for the end of a backoff, or for an operator.
func (t *Table) awaitWake(x scheduler.Exec, r *run, woken chan struct{}) error {
	t.mu.Lock()
	wake, timed, left := r.wake, r.state == Backoff, time.Duration(r.retryAt-x.Monotonic())
	t.mu.Unlock()
	if timed {
		defer x.AfterFunc(max(left, 0), func() {
			t.mu.Lock()
			defer t.mu.Unlock()
			wake()
		})()
	}
	_, err := scheduler.Await(r.ctx, x, woken)
	return err
}

// remove has the group remove an effect that has succeeded.
func (t *Table) remove(g Group, r *run) {
	t.setState(g, r, Succeeded)
	for r.ctx.Err() == nil {
		_, err := removeAll(r.ctx, g, []uint64{r.effect.Number})
		if err == nil || scheduler.Sleep(r.ctx, g.Runner().config.Exec, firstBackoff) != nil {
			return
		}
	}
}

// removeAll proposes the removal of some effects at once, and returns how many of them are known to be removed.
func removeAll(ctx context.Context, g Group, numbers []uint64) (removed int, err error) {
	outcomes := make(chan error, len(numbers))
	for _, number := range numbers {
		g.Remove(number, func(err error) { outcomes <- err })
	}
	for range numbers {
		switch outcome, ended := scheduler.Await(ctx, g.Runner().config.Exec, outcomes); {
		case ended != nil:
			return removed, ended
		case outcome != nil:
			err = outcome
		default:
			removed++
		}
	}
	return removed, err
}
