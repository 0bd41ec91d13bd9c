package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/node/machine"
	"github.com/raftfleet/raftfleet/internal/node/metrics"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/failurerate"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// hurried is a fleet of one node whose clocks the test sets forward.
type hurried struct {
	*Node
	t     *testing.T
	ahead atomic.Int64
}

type hurriedClock struct {
	scheduler.Exec
	ahead *atomic.Int64
}

func (c hurriedClock) Now() time.Time   { return time.Now().Add(time.Duration(c.ahead.Load())) }
func (c hurriedClock) Monotonic() int64 { return c.Exec.Monotonic() + c.ahead.Load() }

func startHurried(t *testing.T, c Config, types ...group.Type) *hurried {
	t.Parallel()
	c.Name, c.Local, c.InMemory, c.Types, c.Logger, c.CallTimeout = "n", true, true, types, slog.New(slog.DiscardHandler), time.Hour
	h := &hurried{t: t}
	parts := machine.Parts(c.withDefaults().machine(), nil)
	parts.Exec = hurriedClock{scheduler.System, &h.ahead}
	parts.Host = func(c engine.HostConfig) (*engine.Host, error) {
		c.Exec = parts.Exec
		return engine.NewHost(c)
	}
	var err error
	if h.Node, err = OpenWith(t.Context(), c, *parts); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	h.must(h.Activate(t.Context(), "z"))
	return h
}

func (h *hurried) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// problem returns the problem of a kind that both the status and that of the group have, or the zero value.
func (h *hurried) problem(kind, name string) view.Problem {
	s, err := h.Status(h.t.Context())
	h.must(err)
	match := func(p view.Problem) bool { return p.Kind == kind && p.Thing == name && p.Remedy != "" }
	i := slices.IndexFunc(s.Problems, match)
	if i < 0 {
		return view.Problem{}
	}
	if name != h.cfg.Name {
		g, err := h.GroupStatus(h.t.Context(), name)
		if h.must(err); !slices.ContainsFunc(g.Problems, match) {
			return view.Problem{}
		}
	}
	return s.Problems[i]
}

// until lets time pass, and calls each in between, until a problem has come or gone.
func (h *hurried) until(kind, name string, there bool, each func()) view.Problem {
	h.t.Helper()
	for range 600 {
		each()
		if p := h.problem(kind, name); (p.Kind != "") == there {
			return p
		}
		h.ahead.Add(int64(2 * time.Second))
		time.Sleep(100 * time.Millisecond) // the node's own work follows the real clock
	}
	s, _ := h.Status(h.t.Context())
	h.t.Fatalf("%s %s: never %t: %+v", kind, name, there, s.Problems)
	return view.Problem{}
}

func defineNumber(name string) *group.Definition[int] {
	return group.DefineObject(name, func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1})
}

func TestAGroupThatIsFullOfHangingEffectsIsReportedUntilTheyAreCanceled(t *testing.T) {
	integration.Only(t)
	d := defineNumber("channel")
	hook := group.Effect(d, "hook", func(ctx context.Context, _ group.Caller, _ string, _ int) error { <-ctx.Done(); return ctx.Err() })
	post := group.CommandWithMeta(d, "post", func(m group.Meta, last *int, n int) (_ int, err error) {
		for ; n > 0 && err == nil; n-- {
			*last++
			err = hook.Do(m, fmt.Sprint(*last), 0)
		}
		return 0, err
	})
	reject := group.Command0(d, "reject", func(*int) (int, error) { return 0, errors.New("its own error") })
	h := startHurried(t, Config{}, d)
	_, err := post.Call(t.Context(), h, "full", 10_000)
	h.must(err)
	_, err = post.Call(t.Context(), h, "strict", 0)
	h.must(err)
	call := func() {
		_, _ = reject.Call(t.Context(), h, "strict")
		_, _ = h.Query(t.Context(), "missing", nil)
		_, _ = post.Call(t.Context(), h, "full", 1)
	}
	if p := h.until("calls_failing", "full", true, call); !strings.Contains(p.Reason, "too many pending") || !strings.Contains(p.Remedy, "effects") {
		t.Errorf("%+v", p)
	}
	if all := h.outcomes.Failing(); len(all) != 1 {
		t.Errorf("an own error or a mistake counts: %+v", all)
	}
	h.until("effect_stuck", "full", true, func() {})
	_, err = h.CancelEffects(t.Context(), view.EffectFilter{Group: "full"})
	h.must(err)
	if p := h.problem("effect_stuck", "full"); p.Kind != "" {
		t.Errorf("%+v", p)
	}
	h.until("calls_failing", "full", false, call)
}

func TestATimerThatIsRefusedIsReportedUntilItIsCanceled(t *testing.T) {
	d := defineNumber("alarm")
	ring := group.Command0(d, "ring", func(*int) (int, error) { panic("no bell") })
	wind := group.Command0WithMeta(d, "wind", func(m group.Meta, _ *int) (int, error) { return 0, ring.Schedule(m, "k", m.Time) })
	poke := group.Command0(d, "poke", func(n *int) (int, error) { *n++; return *n, nil })
	h := startHurried(t, Config{}, d)
	_, err := wind.Call(t.Context(), h, "g")
	h.must(err)
	if p := h.until("timers_late", "g", true, func() { _, _ = poke.Call(t.Context(), h, "g") }); !strings.Contains(p.Reason, "ring") {
		t.Errorf("%+v", p)
	}
	_, err = h.CancelTimers(t.Context(), view.TimerFilter{Group: "g", Operation: "ring", Key: "k"})
	h.must(err)
	h.until("timers_late", "g", false, func() {})
}

func TestTimersAreOverdueOnlyInAGroupThatServes(t *testing.T) {
	d := defineNumber("alarm")
	ring := group.Command0(d, "ring", func(*int) (int, error) { return 0, nil })
	wind := group.Command0WithMeta(d, "wind", func(m group.Meta, _ *int) (int, error) { return 0, ring.Schedule(m, "k", m.Time.Add(time.Minute)) })
	entered, release := make(chan struct{}), make(chan struct{})
	hang := group.Command0(d, "hang", func(*int) (int, error) { close(entered); <-release; return 0, nil })
	h := startHurried(t, Config{}, d)
	free := sync.OnceFunc(func() { close(release) })
	defer free()
	for _, name := range []string{"archived", "g"} {
		h.must(h.AddConsensusGroup(t.Context(), name, 1, d, WithConfig(group.Config{SleepAfter: -1})))
		_, err := wind.Call(t.Context(), h, name)
		h.must(err)
	}
	h.must(h.RemoveConsensusGroup(t.Context(), "archived", Keep()))
	go hang.Call(t.Context(), h, "g")
	<-entered
	await := func(want ...string) {
		t.Helper()
		var late []string
		for range 600 {
			late = nil
			for _, p := range h.inspector.OwnProblems() {
				if p.Kind == "timers_late" && strings.Contains(p.Reason, "does not fire them") && !p.Since.IsZero() {
					late = append(late, p.Thing)
				}
			}
			if slices.Equal(late, want) {
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
		t.Fatalf("the timers of %q are late, want %q", late, want)
	}
	await()
	h.ahead.Add(int64(2 * time.Minute))
	await("g")
	free()
	await()
}

func TestOnlyRefusalsForLackOfRoomAreProblemsOfAGroup(t *testing.T) {
	d := defineNumber("number")
	poke := group.Command0(d, "poke", func(n *int) (int, error) { *n++; return *n, nil })
	get := group.Query0(d, "get", func(n *int) (int, error) { return *n, nil })
	h := startHurried(t, Config{}, d)
	for _, name := range []string{"crowded", "paced", "archived"} {
		_, err := poke.Call(t.Context(), h, name)
		h.must(err)
	}
	h.must(h.RemoveConsensusGroup(t.Context(), "archived", Keep()))
	p := h.until("calls_failing", "crowded", true, func() {
		_, _ = poke.Call(t.Context(), h, "archived")
		_, _ = get.Call(t.Context(), h, "archived")
		h.refusals.Add(time.Now(), quota.User{Group: "paced", Token: "ann"}, quota.Rate)
		for _, name := range []string{"missing", "crowded"} {
			h.refusals.Add(time.Now(), quota.User{Group: name, Token: "ann"}, quota.Memory)
		}
	})
	if !strings.Contains(p.Reason, "share") || len(h.outcomes.Failing()) != 1 {
		t.Errorf("%+v of %+v", p, h.outcomes.Failing())
	}
}

func TestShortMemoryIsReportedUntilThereIsRoom(t *testing.T) {
	d := group.Define("blob", func() *[]byte { return new([]byte) })
	grow := group.Command(d, "grow", func(b *[]byte, n int) (int, error) { *b = make([]byte, n); return n, nil })
	h := startHurried(t, Config{MemberMemory: 1 << 20}, d)
	h.must(h.AddConsensusGroup(t.Context(), "g", 1, d, WithConfig(group.Config{UnloadAfter: -1})))
	_, err := grow.Call(t.Context(), h, "g", 12<<20)
	h.must(err)
	h.until("memory_short", "n", true, func() {})
	h.must(h.RemoveConsensusGroup(t.Context(), "g"))
	h.until("memory_short", "n", false, func() {})
}

func TestTheStatusOfAGroupHasItsKeysMessagesAndLock(t *testing.T) {
	d := defineNumber("wallet")
	ledgers := group.DefineObject("ledger", func() *int { return new(int) })
	note := group.Command(ledgers, "note", func(*int, int) (int, error) { return 0, nil })
	send := group.Command0WithMeta(d, "send", func(m group.Meta, _ *int) (int, error) { return 0, note.Send(m, "missing", 1) })
	entered, release := make(chan struct{}, 10), make(chan struct{})
	add := group.Command(d, "add", func(n *int, slow bool) (int, error) {
		if slow {
			entered <- struct{}{}
			<-release
		}
		*n++
		return *n, nil
	})
	h := startHurried(t, Config{}, d, ledgers)
	for _, name := range []string{"a", "b"} { // so that the first of them is not the only sender that the status names
		_, err := send.Call(t.Context(), h, name, group.WithKey("k"))
		h.must(err)
	}
	for len(h.courier.Troubles()) < 2 {
		time.Sleep(time.Millisecond)
	}
	h.ahead.Add(int64(20 * time.Second))
	done := make(chan error)
	go func() { done <- group.Transact(t.Context(), h, add.On("b", false), add.On("c", true)) }()
	<-entered
	g, err := h.GroupStatus(t.Context(), "b")
	totals := h.host.Reports.LedgerTotals()
	close(release)
	h.must(errors.Join(err, <-done))
	l := g.Pending.Ledger
	if l.Keys != 1 || l.Messages != 1 || !slices.Equal(l.Receivers, []view.Receiver{{Group: "missing", Operation: "note", Messages: 1}}) || l.Lock == nil || l.Lock.Coordinator != "b" {
		t.Errorf("%+v", l)
	}
	if !slices.ContainsFunc(g.Problems, func(p view.Problem) bool { return p.Kind == "message_waiting" }) {
		t.Errorf("%+v", g.Problems)
	}
	if totals.Keys != 2 || totals.Messages != 2 || totals.Locks != 1 || totals.FullestKeys != 1/float64(l.MaxKeys) {
		t.Errorf("%+v", totals)
	}
}

func TestTheTotalsCoverTheKeysOfACommandWithItsOwnLimit(t *testing.T) {
	d := defineNumber("customer")
	meter := group.Command0(d, "meter", func(*int) (int, error) { return 0, nil }).KeepKeys(time.Hour, 4)
	h := startHurried(t, Config{}, d)
	for _, key := range []string{"a", "b", "c", "c"} { // the answer to the third may precede its count
		_, err := meter.Call(t.Context(), h, "ann", group.WithKey(key))
		h.must(err)
	}
	if totals := h.host.Reports.LedgerTotals(); totals.Keys != 3 || totals.FullestKeys != 0.75 {
		t.Errorf("%+v", totals)
	}
}

func TestErrorsHaveTheirCauses(t *testing.T) {
	for _, c := range []struct {
		err  error
		want failurerate.Cause // empty for a mistake
	}{
		{group.ErrNoGroup, ""}, {group.ErrInvalidArgument, ""}, {group.ErrKeyReused, ""}, {group.ErrUnknownOperation, ""},
		{engine.ErrCommandNotDeployed, failurerate.Build},
		{fmt.Errorf("%w; last: %w", context.DeadlineExceeded, group.ErrNoMember), failurerate.NoAnswer},
		{fmt.Errorf("%w; last: %w", context.DeadlineExceeded, applier.ErrBusy), failurerate.Overload},
		{errortable.Errorf(errortable.ErrDiskFull, "no room"), failurerate.Disk},
		{fmt.Errorf(`group "free some space": %w`, group.ErrOverloaded), failurerate.Overload},
		{group.ErrTooManyKeys, failurerate.Keys}, {errors.New("new"), failurerate.Other},
	} {
		err := &group.CallError{Err: c.err}
		if metrics.IsMistake(err) != (c.want == "") || c.want != "" && metrics.CauseOf(err) != c.want {
			t.Errorf("%v: %s", c.err, metrics.CauseOf(err))
		}
	}
}
