package engine

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/exec"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/loglimit"
	"github.com/raftfleet/raftfleet/internal/pending"
)

// Pending effects are part of the replicated state. The node that leads the group runs them, and an entry removes an effect
// that has succeeded.
const (
	// parallelEffects is how many effects of one type a node runs at the same time. If they hang, those of other types go on.
	parallelEffects = 256

	firstEffectRetry, lastEffectRetry = 100 * time.Millisecond, time.Minute
	// reportedTries is how many tries of an effect fail before operators hear of it: they take about a minute and a half.
	reportedTries = 10
)

// effectTable holds the pending effects of a group, and knows which of them run here. Entries change it on the apply worker.
// The zero value is an empty table.
type effectTable struct {
	mu sync.Mutex
	pending.Effects
	term    uint64                // of the leadership for which effects were started
	running map[uint64]*effectRun // by number, also canceled ones that have not returned yet
}

type effectRun struct {
	cancel  context.CancelFunc
	tries   int
	failure error // of the last try
}

// replace takes over the pending effects of a snapshot. Those that run here go on if they are still pending.
func (t *effectTable) replace(effects pending.Effects) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Effects = effects
	for number, run := range t.running {
		if t.Get(number) == nil {
			run.cancel()
		}
	}
}

// drop removes an effect, which may be nil.
func (t *effectTable) drop(e *pending.Effect) {
	t.Remove(e)
	t.cancel(e)
}

// cancel cancels an effect, which may be nil, where it runs.
func (t *effectTable) cancel(e *pending.Effect) {
	if e == nil {
		return
	}
	if run := t.running[e.Number]; run != nil {
		run.cancel()
	}
}

func (m *member) addEffect(action, key string, arg []byte) error {
	t := &m.applyState.effects
	t.mu.Lock()
	defer t.mu.Unlock()
	added := &pending.Effect{Group: m.spec.Group, Number: t.Last + 1, Action: action, Key: key, Arg: arg}
	replaced, err := t.Add(added)
	if err != nil {
		return err
	}
	t.cancel(replaced)
	m.startEffect(added)
	return nil
}

// HasEffects reports whether effects of a group are pending, as far as this node's member has applied the log. If a command is
// being applied, it waits for its end.
func (h *Host) HasEffects(g ident.GroupID) bool {
	m := h.member(g)
	if m == nil {
		return false
	}
	m.applyState.machineMu.RLock()
	defer m.applyState.machineMu.RUnlock()
	return m.hasEffects()
}

func (m *member) hasEffects() bool {
	t := &m.applyState.effects
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.Len() > 0
}

func (m *member) cancelEffect(action, key string) {
	t := &m.applyState.effects
	t.mu.Lock()
	defer t.mu.Unlock()
	t.drop(t.Find(action, key))
}

// effectDone removes an effect that has succeeded, unless it was replaced or canceled meanwhile.
func (m *member) effectDone(number uint64) {
	t := &m.applyState.effects
	t.mu.Lock()
	defer t.mu.Unlock()
	t.drop(t.Get(number))
}

// startEffects runs the pending effects when this member begins to lead. It is called on the apply worker once everything is
// applied that was committed in earlier terms: otherwise it would repeat effects that succeeded there.
func (m *member) startEffects(term uint64) {
	t := &m.applyState.effects
	t.mu.Lock()
	defer t.mu.Unlock()
	t.term = term
	for _, e := range t.Ordered() {
		m.startEffect(e)
	}
}

// stopEffects cancels the effects that run here. m.leading has changed already, so no other one starts.
func (m *member) stopEffects() {
	t := &m.applyState.effects
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, run := range t.running {
		run.cancel()
	}
}

// StopEffects ends the contexts of all effects, and runs no more of them. A node that closes calls it before it refuses the calls
// that effects make.
func (h *Host) StopEffects() { h.stopEffects() }

// startEffect runs an effect beside the caller, which holds the table's lock, if this member leads and the effect does not run
// already.
func (m *member) startEffect(e *pending.Effect) {
	t := &m.applyState.effects
	if t.term == 0 || t.term != m.leading.Load() || t.running[e.Number] != nil {
		return
	}
	ctx, cancel := context.WithCancel(m.host.effectsCtx)
	run := &effectRun{cancel: cancel}
	if t.running == nil {
		t.running = make(map[uint64]*effectRun)
	}
	t.running[e.Number] = run
	m.host.background(func(context.Context) {
		defer cancel()
		m.runEffect(ctx, e, run)
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.running, e.Number)
		if e := t.Get(e.Number); e != nil && m.host.effectsCtx.Err() == nil {
			m.startEffect(e) // this member leads again
		}
	})
}

// runEffect calls the action until it succeeds, and then has the group remove the effect.
func (m *member) runEffect(ctx context.Context, e *pending.Effect, run *effectRun) {
	h, t, permits := m.host, &m.applyState.effects, m.host.effects[m.spec.Type]
	for retry := firstEffectRetry; ; retry = min(2*retry, lastEffectRetry) {
		if m.awaitUnpaused(ctx) != nil || permits.acquire(ctx, h.exec) != nil {
			return
		}
		if ctx.Err() != nil {
			permits.release()
			return
		}
		err := m.act(ctx, e)
		permits.release()
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			return
		}
		t.mu.Lock()
		if run.tries, run.failure = run.tries+1, err; run.tries >= reportedTries {
			h.failing.Store(m, nil)
		}
		t.mu.Unlock()
		h.limited.Log(slog.LevelWarn, "effect "+m.spec.Type+" "+e.Action+" "+loglimit.Kind(err.Error()), "an effect failed and is tried again", "group", m.spec.Name, "effect", e.Action, "key", e.Key, "error", err, "retry_in", retry.String())
		if exec.Sleep(ctx, h.exec, retry/2+time.Duration(h.rand(int(retry)))) != nil {
			return
		}
	}
	for ctx.Err() == nil {
		_, err := await(ctx, h.exec, func(done func([]byte, error)) {
			h.propose(m.spec.Group, batchItem{kind: itemEffectDone, body: appendUint64(nil, e.Number)}, done)
		})
		if err == nil || exec.Sleep(ctx, h.exec, firstEffectRetry) != nil {
			return
		}
	}
}

// A pausingCaller is a HostConfig.Caller that can keep the effects of groups from running. loaded is Spec.Loaded.
type pausingCaller interface {
	EffectsPaused(g ident.GroupID, loaded bool) bool
}

// longestPause is how often a paused effect looks whether it may run.
const longestPause = 2 * time.Second

// awaitUnpaused returns when the group's effects may run, or ctx ends.
func (m *member) awaitUnpaused(ctx context.Context) error {
	c, ok := m.host.caller.(pausingCaller)
	for pause := firstEffectRetry; ok && c.EffectsPaused(m.spec.Group, m.spec.Loaded); pause = min(2*pause, longestPause) {
		if err := exec.Sleep(ctx, m.host.exec, pause); err != nil {
			return err
		}
	}
	return nil
}

// FailingEffect is an effect that fails again and again.
type FailingEffect struct {
	Group, Action, Key string
	Tries              int
	Last               error
}

// FailingEffects returns the oldest failing effect of each group that is led here, also of groups that have ended.
func (h *Host) FailingEffects() (failing []FailingEffect) {
	h.failing.Range(func(key, _ any) bool {
		m := key.(*member)
		t := &m.applyState.effects
		t.mu.Lock()
		defer t.mu.Unlock()
		var oldest *pending.Effect
		for number, run := range t.running {
			if e := t.Get(number); e != nil && m.leading.Load() != 0 && run.tries >= reportedTries && (oldest == nil || number < oldest.Number) {
				oldest = e
			}
		}
		if oldest == nil {
			h.failing.Delete(m) // the next failure brings it back
			return true
		}
		run := t.running[oldest.Number]
		failing = append(failing, FailingEffect{m.spec.Name, oldest.Action, oldest.Key, run.tries, run.failure})
		return true
	})
	slices.SortFunc(failing, func(a, b FailingEffect) int { return strings.Compare(a.Group, b.Group) })
	return failing
}

// actingMachine is a machine whose type has effects.
type actingMachine interface {
	Act(ctx context.Context, c group.Caller, action, id string, arg []byte) error
}

// act calls the action of an effect once.
func (m *member) act(ctx context.Context, e *pending.Effect) (err error) {
	m.acting.Add(1)
	defer m.acting.Add(-1)
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("it panicked: %v", p)
		}
	}()
	machine, ok := m.typ.NewMachine().(actingMachine)
	if !ok {
		return fmt.Errorf("type %q has no effects: %w", m.spec.Type, group.ErrUnknownOperation)
	}
	return machine.Act(ctx, m.host.caller, e.Action, e.ID(), e.Arg)
}
