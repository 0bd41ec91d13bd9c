package grouptest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

type purse struct {
	Coins   int
	Replies []string
}

type payment struct {
	To    string
	Coins int
}

var errTooFew = errors.New("too few coins")

// purses is a type with an operation for each way in which groups work together.
type purses struct {
	*group.Definition[purse]
	add, addLater *group.Operation[purse, int, int]
	pay, ask      *group.Operation[purse, payment, group.None]
	close         *group.Operation0[purse, int]
	get           *group.Operation0[purse, purse]
	broken        bool // add panics
}

func newPurses(define func(string, func() *purse) *group.Definition[purse], name string, onDemand bool) *purses {
	p := &purses{Definition: define(name, func() *purse { return new(purse) }).Errors(errTooFew).KeepKeys(time.Hour, 3)}
	if onDemand {
		p.OnDemand(group.OnDemand{})
	}
	p.add = group.Command(p.Definition, "add", func(s *purse, n int) (int, error) {
		if p.broken {
			panic("a bug")
		}
		if s.Coins+n < 0 {
			return 0, errTooFew
		}
		s.Coins += n
		return s.Coins, nil
	})
	p.addLater = group.CommandWithMeta(p.Definition, "addLater", func(m group.Meta, s *purse, n int) (int, error) {
		return s.Coins, p.add.Schedule(m, "", m.Time.Add(time.Second), n)
	})
	p.pay = group.CommandWithMeta(p.Definition, "pay", func(m group.Meta, s *purse, to payment) (group.None, error) {
		err := p.add.Send(m, to.To, to.Coins)
		if err == nil {
			s.Coins -= to.Coins
		}
		return group.None{}, err
	})
	heard := group.Command(p.Definition, "heard", func(s *purse, r group.Reply[int, int]) (group.None, error) {
		s.Replies = append(s.Replies, fmt.Sprint(r.From, " ", r.Arg, r.Result, r.Is(errTooFew)))
		return group.None{}, nil
	})
	p.ask = group.CommandWithMeta(p.Definition, "ask", func(m group.Meta, _ *purse, to payment) (group.None, error) {
		return group.None{}, group.Ask(m, p.add, to.To, to.Coins, heard)
	})
	p.close = group.Command0WithMeta(p.Definition, "close", func(m group.Meta, s *purse) (int, error) {
		group.End(m)
		return s.Coins, nil
	})
	p.get = group.Query0(p.Definition, "get", func(s *purse) (purse, error) { return *s, nil })
	return p
}

func (p *purses) have(t *testing.T, c group.Caller, want map[string]int) {
	t.Helper()
	for name, coins := range want {
		if got, err := p.get.Call(t.Context(), c, name); err != nil || got.Coins != coins {
			t.Errorf("%s has %d coins, %v; want %d", name, got.Coins, err, coins)
		}
	}
}

func forBothKinds(t *testing.T, test func(t *testing.T, define func(string, func() *purse) *group.Definition[purse])) {
	t.Run("object", func(t *testing.T) { test(t, group.DefineObject[purse]) })
	t.Run("state machine", func(t *testing.T) { test(t, group.Define[purse]) })
}

// Hazard 232: a key is forgotten before its time, or answers another command.
func TestHazard232_AKeyGetsItsFirstAnswer(t *testing.T) {
	forBothKinds(t, func(t *testing.T, define func(string, func() *purse) *group.Definition[purse]) {
		p := newPurses(define, "purse", false)
		g := grouptest.New(t, p)
		add := func(key string, n, want int, wantErr error) {
			t.Helper()
			if got, err := p.add.Call(t.Context(), g, "p", n, group.WithKey(key)); got != want || !errors.Is(err, wantErr) {
				t.Errorf("key %q, %d coins: %d, %v; want %d, %v", key, n, got, err, want, wantErr)
			}
		}
		add("a", -5, 0, errTooFew)
		add("b", 7, 7, nil)
		add("b", 7, 7, nil)
		add("a", -5, 0, errTooFew) // although it would succeed now
		add("b", 8, 0, group.ErrKeyReused)
		add("", 1, 0, group.ErrInvalidArgument)
		add(strings.Repeat("k", 256), 1, 0, group.ErrInvalidArgument)
		g.Advance(time.Hour - time.Nanosecond)
		add("c", 1, 8, nil)
		add("d", 1, 0, group.ErrTooManyKeys)
		add("b", 7, 7, nil)
		g.Advance(time.Nanosecond)
		add("d", 1, 9, nil)
		add("b", 7, 16, nil)
	})
}

func TestKeysOutliveTheirGroup(t *testing.T) {
	forBothKinds(t, func(t *testing.T, define func(string, func() *purse) *group.Definition[purse]) {
		for _, onDemand := range []bool{true, false} {
			p, ctx := newPurses(define, "purse", onDemand), t.Context()
			g := grouptest.New(t, p)
			for range 2 {
				if n, err := p.add.Call(ctx, g, "p", 5, group.WithKey("add")); n != 5 || err != nil {
					t.Fatal(n, err)
				}
				if n, err := p.close.Call(ctx, g, "p", group.WithKey("close")); n != 5 || err != nil || !g.Ended() {
					t.Fatal(n, err)
				}
			}
			if _, err := p.add.Call(ctx, g, "p", -1); err == nil || !g.Ended() && strings.HasSuffix(t.Name(), "object") {
				t.Errorf("a command that fails has woken the object, or none has failed: %v", err)
			}
			state, queryErr := p.get.Call(ctx, g, "p")
			n, err := p.add.Call(ctx, g, "p", 1)
			if onDemand && (state.Coins != 0 || queryErr != nil || n != 1 || err != nil || g.Ended()) {
				t.Errorf("the next group: %v, %v; %d, %v", state, queryErr, n, err)
			}
			if !onDemand && !(errors.Is(queryErr, group.ErrNoGroup) && errors.Is(err, group.ErrNoGroup)) {
				t.Errorf("a group that has ended: %v; %v", queryErr, err)
			}
		}
	})
}

func TestMessagesArriveOnceWithTheirReplies(t *testing.T) {
	forBothKinds(t, func(t *testing.T, define func(string, func() *purse) *group.Definition[purse]) {
		p, ctx := newPurses(define, "purse", true), t.Context()
		f := grouptest.NewFleet(t, p)
		_, err1 := p.pay.Call(ctx, f, "ann", payment{"bob", 5})
		_, err2 := p.ask.Call(ctx, f, "ann", payment{"bob", -2})
		_, err3 := p.ask.Call(ctx, f, "ann", payment{"bob", -4})
		_, err4 := p.pay.Call(ctx, f, "eve", payment{"eve", 1})
		_, err5 := p.pay.Call(ctx, f, "gone", payment{"cy", 9})
		_, err6 := p.close.Call(ctx, f, "gone")
		p.have(t, f, map[string]int{"ann": -5, "bob": 0})
		if err := errors.Join(err1, err2, err3, err4, err5, err6, f.Deliver(), f.Deliver()); err != nil {
			t.Fatal(err)
		}
		p.have(t, f, map[string]int{"bob": 3, "eve": 0, "cy": 9, "gone": 0})
		if ann, _ := p.get.Call(ctx, f, "ann"); !slices.Equal(ann.Replies, []string{"bob -2 3 false", "bob -4 0 true"}) {
			t.Errorf("the replies are %q", ann.Replies)
		}
		if names, _ := f.GroupNames(ctx, "purse", group.Filter{After: "ann"}, 10); !slices.Equal(names, []string{"bob", "cy", "eve"}) {
			t.Errorf("the groups are %q", names)
		}
	})
}

func TestAMessageThatCannotBeDeliveredHoldsUpOnlyItsPair(t *testing.T) {
	p, ctx := newPurses(group.DefineObject[purse], "purse", false), t.Context()
	f := grouptest.NewFleet(t, p)
	f.Add("ann", p)
	f.Add("cy", p)
	full := slices.Repeat([]payment{{"bob", 1}}, 10_001)
	results := p.pay.CallAll(ctx, f, "ann", full)
	if results[9_999].Err != nil || !errors.Is(results[10_000].Err, group.ErrTooManyMessages) {
		t.Fatalf("at the limit: %v, %v", results[9_999].Err, results[10_000].Err)
	}
	if _, err := p.pay.Call(ctx, f, "ann", payment{"cy", 2}); err != nil {
		t.Fatal(err)
	}
	p.broken = true
	if err := f.Deliver(); !errors.Is(err, group.ErrNoGroup) || !errors.Is(err, group.ErrPanicked) {
		t.Errorf("without a receiver, and with a bug: %v", err)
	}
	p.broken = false
	if err := f.Deliver(); !errors.Is(err, group.ErrNoGroup) {
		t.Errorf("without a receiver: %v", err)
	}
	p.have(t, f, map[string]int{"cy": 2})
	f.Add("bob", p)
	if err := f.Deliver(); err != nil {
		t.Error(err)
	}
	p.have(t, f, map[string]int{"ann": -10_002, "bob": 10_000})
}

func TestATransactionIsAppliedWholeOrNotAtAll(t *testing.T) {
	p, machines, ctx := newPurses(group.DefineObject[purse], "purse", true), newPurses(group.Define[purse], "machine", true), t.Context()
	added := newPurses(group.DefineObject[purse], "added", false)
	f := grouptest.NewFleet(t, p, machines, added)
	for range 2 {
		seen, bob := p.get.On("cy"), p.add.On("bob", 2)
		err := group.TransactWithKey(ctx, f, "k", p.add.On("cy", 5), p.add.On("cy", 1), seen, bob, p.pay.On("cy", payment{"dan", 1}), p.addLater.On("ann", 7))
		if err != nil || seen.Result().Coins != 6 || bob.Result() != 2 {
			t.Fatalf("%v: %v, %d", err, seen.Result(), bob.Result())
		}
	}
	if err := group.TransactWithKey(ctx, f, "k", p.add.On("ann", 1)); !errors.Is(err, group.ErrKeyReused) {
		t.Errorf("other steps with the same key: %v", err)
	}
	err := group.Transact(ctx, f, p.add.On("eve", -1), p.pay.On("bob", payment{"dan", 1}), p.addLater.On("ann", 1), p.close.On("cy"))
	if step, ok := errors.AsType[*group.StepError](err); !ok || step.Step != 0 || !errors.Is(err, errTooFew) || group.OutcomeOf(err) != group.Final {
		t.Errorf("a step fails: %v", err)
	}
	for _, c := range []struct {
		steps []group.Step
		want  error
	}{
		{nil, group.ErrInvalidArgument},
		{[]group.Step{p.add.On("ann", 1), machines.add.On("m", 1)}, group.ErrInvalidArgument},
		{[]group.Step{machines.add.On("a", 1), p.add.On("ann", 1)}, group.ErrInvalidArgument},
		{[]group.Step{p.add.On("ann", 1), added.add.On("nobody", 1)}, group.ErrNoGroup},
		{[]group.Step{p.add.On("ann", 1), added.add.On("bob", 1)}, group.ErrWrongType},
		{[]group.Step{p.add.On("bob", 1), added.add.On("bob", 1)}, group.ErrWrongType},
		{[]group.Step{p.close.On("bob"), p.add.On("bob", 1)}, group.ErrInvalidArgument},
	} {
		if err := group.Transact(ctx, f, c.steps...); !errors.Is(err, c.want) || group.OutcomeOf(err) != group.Final {
			t.Errorf("%v, want %v", err, c.want)
		}
	}
	f.Advance(time.Minute)
	if err := f.Deliver(); err != nil {
		t.Fatal(err)
	}
	p.have(t, f, map[string]int{"ann": 7, "bob": 2, "cy": 5, "dan": 1, "eve": 0})

	emptied := p.close.On("ann")
	if err := group.Transact(ctx, f, emptied, p.close.On("bob"), p.add.On("cy", 9)); err != nil || emptied.Result() != 7 {
		t.Errorf("steps that end their groups: %d, %v", emptied.Result(), err)
	}
	p.have(t, f, map[string]int{"ann": 0, "bob": 0, "cy": 14})
}
