package fleettest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

type (
	journal    struct{ Lines []string }
	oldPayment struct{ Cents int }
	newPayment struct{ Amount int }
	define     func(string, func() *journal) *group.Definition[journal]
)

// payouts is one build of a type that stores arguments of type A in all possible ways.
type payouts[A any] struct {
	*group.Definition[journal]
	book   *group.Operation[journal, A, int]
	answer *group.Operation[journal, group.Reply[int, A], int]
	pay    *group.Action[journal, A]
	do     *group.Operation[journal, []string, int] // "timer" or "effect", and a key
	lines  *group.Operation0[journal, []string]
}

// newPayouts returns a build that stores arg. If paid is nil, its effects fail.
func newPayouts[A any](define define, arg A, paid chan A) *payouts[A] {
	p := &payouts[A]{Definition: define("payout", func() *journal { return new(journal) }).OnDemand(group.OnDemand{})}
	note := func(j *journal, v any) (int, error) { j.Lines = append(j.Lines, fmt.Sprint(v)); return 0, nil }
	p.book = group.Command(p.Definition, "book", func(j *journal, a A) (int, error) { return note(j, a) })
	p.answer = group.Command(p.Definition, "answer", func(j *journal, r group.Reply[int, A]) (int, error) { return note(j, r.Result) })
	p.pay = group.Effect(p.Definition, "pay", func(_ context.Context, _ group.Caller, _ string, a A) error {
		if paid == nil {
			return errors.New("the bank does not answer")
		}
		paid <- a
		return nil
	})
	p.do = group.CommandWithMeta(p.Definition, "do", func(m group.Meta, _ *journal, what []string) (int, error) {
		if what[0] == "effect" {
			return 0, p.pay.Do(m, what[1], arg)
		}
		return 0, p.book.Schedule(m, what[1], m.Time.Add(5*time.Second), arg)
	})
	p.lines = group.Query0(p.Definition, "lines", func(j *journal) ([]string, error) { return j.Lines, nil })
	return p
}

func (p *payouts[A]) does(t *testing.T, c group.Caller, name string, what ...string) {
	t.Helper()
	_, err := p.do.Call(t.Context(), c, name, what)
	succeeds(t, err)
}

func (p *payouts[A]) awaits(t *testing.T, c group.Caller, name string, want ...string) {
	t.Helper()
	var got []string
	until(t, func() bool { got, _ = p.lines.Call(t.Context(), c, name); return len(got) >= len(want) })
	if !slices.Equal(got, want) {
		t.Fatalf("%s has %q, want %q", name, got, want)
	}
}

func bothKinds(t *testing.T, test func(*testing.T, define)) {
	t.Parallel()
	t.Run("object", func(t *testing.T) {
		t.Parallel()
		fleettest.Synctest(t, func(t *testing.T) { test(t, group.DefineObject[journal]) })
	})
	t.Run("state machine", func(t *testing.T) {
		t.Parallel()
		fleettest.Synctest(t, func(t *testing.T) { test(t, group.Define[journal]) })
	})
}

func deployAll(f *fleettest.Fleet, typ group.Type) {
	for i := range f.Nodes() {
		f.Deploy(i, typ)
	}
}

func awaitProblem(t *testing.T, f *fleettest.Fleet, kind string) {
	until(t, func() bool {
		s, _ := f.Node(0).Status(t.Context())
		return slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Kind == kind })
	})
}

func TestAnUnreadableTimerHoldsUpOnlyItself(t *testing.T) {
	bothKinds(t, func(t *testing.T, define define) {
		old, next := newPayouts(define, oldPayment{5}, nil), newPayouts(define, newPayment{6}, nil)
		nodes := 3 // while their builds differ, the timers of a state machine wait. Those of an object would fire at an old leader
		if object, _ := typedef.Of(old.Definition).Object(); object {
			nodes = 1
		}
		f := fleettest.Start(t, nodes, old.Definition)
		for _, key := range []string{"kept", "canceled"} {
			old.does(t, f.Node(0), "a", "timer", key)
			old.does(t, f.Node(0), "b", "timer", key)
		}
		deployAll(f, next.Definition)
		n := f.Node(0)
		next.does(t, n, "a", "timer", "new")
		next.awaits(t, n, "a", "{6}")
		awaitProblem(t, f, "timers_wait")
		for _, name := range []string{"a", "b"} {
			until(t, func() bool {
				s, _ := n.GroupStatus(t.Context(), name)
				return s.Pending != nil && len(s.Pending.FirstTimers) == 2 && s.Pending.FirstTimers[0].Waits && s.Pending.FirstTimers[1].Waits
			})
		}
		for want, filter := range map[int]view.TimerFilter{
			0: {Group: "a", Operation: "book", Key: "none"}, 1: {Group: "a", Operation: "book", Key: "canceled"}, 2: {Group: "b", Operation: "book", Waiting: true},
		} {
			if got, err := n.CancelTimers(t.Context(), filter); got != want || err != nil {
				t.Errorf("%+v: %d canceled: %v", filter, got, err)
			}
		}
		declared := newPayouts(define, newPayment{}, nil)
		declared.book.Renamed("Cents", "Amount")
		for i := range nodes {
			f.Deploy(i, declared.Definition)
			ledBy(t, f, "a", 0) // it can read the timer before the other members can
		}
		declared.awaits(t, f.Node(0), "a", "{6}", "{5}")
	})
}

func TestAnUnreadableEffectWaits(t *testing.T) {
	bothKinds(t, func(t *testing.T, define define) {
		paid := make(chan newPayment, 10)
		old, next := newPayouts(define, oldPayment{5}, nil), newPayouts(define, newPayment{6}, paid)
		f := fleettest.Start(t, 1, old.Definition)
		old.does(t, f.Node(0), "a", "effect", "kept")
		old.does(t, f.Node(0), "a", "effect", "canceled")
		f.Deploy(0, next.Definition)
		awaitProblem(t, f, "effect_failing")
		next.does(t, f.Node(0), "a", "effect", "new")
		if got := <-paid; got.Amount != 6 {
			t.Fatalf("paid %v", got)
		}
		list, err := f.Node(0).Effects(t.Context(), view.EffectFilter{Group: "a"}, 0)
		succeeds(t, err)
		e := list.Oldest[slices.IndexFunc(list.Oldest, func(e view.PendingEffect) bool { return e.Key == "canceled" })]
		if canceled, err := f.Node(0).CancelEffects(t.Context(), view.EffectFilter{Group: "a", ID: e.ID}); canceled != 1 || err != nil || e.State != "unreadable" {
			t.Fatalf("%+v: %d canceled: %v", e, canceled, err)
		}
		until(t, func() bool { list, _ := f.Node(0).Effects(t.Context(), view.EffectFilter{}, 0); return list.Total == 1 })
		declared := newPayouts(define, newPayment{}, paid)
		declared.pay.Renamed("Cents", "Amount")
		f.Deploy(0, declared.Definition)
		if got := <-paid; got.Amount != 5 {
			t.Fatalf("paid %v", got)
		}
	})
}

// The sender and the receiver have types of their own, so that they can differ in one program.
func TestUnreadableMessagesAndRepliesWait(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind define) {
		old := newPayouts(kind, oldPayment{5}, nil)
		sender := group.DefineObject("sender", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		send := group.Command0WithMeta(sender, "send", func(m group.Meta, _ *int) (int, error) { return 0, old.book.Send(m, "a", oldPayment{5}) })
		quoter := group.DefineObject("quoter", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		group.Command(quoter, "quote", func(*int, int) (oldPayment, error) { return oldPayment{7}, nil })
		build := func() (*payouts[newPayment], *group.Operation0[journal, int]) {
			p := newPayouts(kind, newPayment{}, nil)
			quote := group.Command(group.DefineObject("quoter", func() *int { return new(int) }), "quote", func(*int, int) (newPayment, error) { return newPayment{}, nil })
			return p, group.Command0WithMeta(p.Definition, "ask", func(m group.Meta, _ *journal) (int, error) { return 0, group.Ask(m, quote, "q", 0, p.answer) })
		}
		next, ask := build()
		f := fleettest.Start(t, 1, sender, quoter, next.Definition)
		_, err := send.Call(t.Context(), f.Node(0), "s")
		succeeds(t, err)
		_, err = ask.Call(t.Context(), f.Node(0), "b")
		succeeds(t, err)
		until(t, func() bool { waiting, _ := f.Node(0).Messages(t.Context(), "", 0); return waiting.Total == 2 })
		declared, _ := build()
		declared.book.Dropped("Cents")
		declared.answer.Renamed("Result.Cents", "Amount")
		f.Deploy(0, sender, quoter, declared.Definition)
		declared.awaits(t, f.Node(0), "a", "{0}")
		declared.awaits(t, f.Node(0), "b", "{7}")
	})
}

func TestAStateMachineTakesARenamedArgumentOnceAllMembersReadIt(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newPayouts(group.Define[journal], oldPayment{}, nil), newPayouts(group.Define[journal], newPayment{}, nil)
		next.book.Renamed("Cents", "Amount")
		f := fleettest.Start(t, 3, old.Definition)
		_, err := old.book.Call(t.Context(), f.Node(1), "a", oldPayment{1})
		succeeds(t, err)
		f.Deploy(0, next.Definition)
		ledBy(t, f, "a", 0)
		if _, err := next.book.Call(t.Context(), f.Node(0), "a", newPayment{2}); !errors.Is(err, group.ErrUnknownOperation) {
			t.Errorf("two members would book zero: %v", err)
		}
		_, err = old.book.Call(t.Context(), f.Node(1), "a", oldPayment{3})
		succeeds(t, err)
		old.awaits(t, f.Node(1), "a", "{1}", "{3}")
	})
}
