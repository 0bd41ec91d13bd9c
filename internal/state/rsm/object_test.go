package rsm

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

type cart struct {
	Lines []uint32
	Text  string
	Next  *cart
}

// wish says what a command does.
type wish struct {
	Timer, Effect, Cancel string // keys
	Then                  string // error, panic, cycle, grow or end
}

// shop is one build of a type.
type shop struct {
	*group.Definition[cart]
	do   *group.Operation[cart, wish, int]
	runs int
}

func newShop(define func(string, func() *cart) *group.Definition[cart], effects ...string) *shop {
	s := &shop{Definition: define("shop", func() *cart { return new(cart) }).MaxStateBytes(200_000)}
	var actions []*group.Action[cart, int]
	for _, name := range append(effects, "charge") {
		actions = append(actions, group.Effect(s.Definition, name, func(context.Context, group.Caller, string, int) error { return nil }))
	}
	s.do = group.CommandWithMeta(s.Definition, "do", func(m group.Meta, c *cart, w wish) (int, error) {
		s.runs++
		c.Lines = append(c.Lines, rand.Uint32())
		var err error
		if w.Timer != "" {
			err = s.do.Schedule(m, w.Timer, m.Time.Add(time.Second), wish{Then: strings.TrimPrefix(w.Timer, "ok")})
		}
		for _, a := range actions {
			if w.Effect != "" {
				err = errors.Join(err, a.Do(m, w.Effect, 1))
			}
			a.Cancel(m, w.Cancel)
		}
		switch s.do.Cancel(m, w.Cancel); w.Then {
		case "error":
			group.End(m)
			err = errors.New("refused")
		case "panic":
			panic("a bug")
		case "cycle":
			c.Next = c
		case "grow":
			c.Text += strings.Repeat("x", 150_000)
		case "end":
			group.End(m)
		}
		return len(c.Lines), err
	})
	return s
}

// encoder is a Caller that keeps the command.
type encoder struct {
	group.Caller
	command []byte
}

func (e *encoder) Command(_ context.Context, _ string, b []byte, _ ...group.CallOption) ([]byte, error) {
	e.command = b
	return nil, io.EOF
}

// item returns the n-th command of the group's first session.
func (s *shop) item(n uint64, w wish) protocol.Item {
	var e encoder
	_, _ = s.do.Call(context.Background(), &e, "", w)
	return protocol.Item{Session: session.FirstSession(7), Sequence: sequenceOf(n, n%64), Body: e.command}
}

func newState(t group.Type) *State {
	s := new(State)
	s.Init(program.Identity{Group: 7, Type: t, KnownRules: feature.Newest}, group.Config{}, 1, 1)
	s.Begin()
	return s
}

type outputs []Output

func (o *outputs) Release(out *Output) { *o = append(*o, *out) }

func apply(t rapid.TB, s *State, entry []byte) (o outputs) {
	t.Helper()
	if err := s.Apply(s.Index+1, entry, &o); err != nil {
		t.Fatal(err)
	}
	return o
}

func evaluate(t rapid.TB, s *State, now int64, items ...protocol.Item) *trial.Evaluation {
	t.Helper()
	e, err := s.Evaluate(now, items, false)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func plain(now int64, items ...protocol.Item) []byte {
	b := logentry.AppendHeader(nil, now)
	for i := range items {
		b = logentry.AppendItem(b, &items[i])
	}
	return b
}

func snapshotOf(t rapid.TB, s *State) []byte {
	t.Helper()
	b := bytes.NewBuffer(s.Head())
	write, _, err := s.Capture(feature.Newest)
	if err == nil {
		err = write(b)
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func restored(t rapid.TB, s *State, typ group.Type) *State {
	t.Helper()
	again := newState(typ)
	if err := again.Restore(bytes.NewReader(snapshotOf(t, s)), s.Index); err != nil {
		t.Fatal(err)
	}
	return again
}

func errorOf(o Output) error {
	if o.Refusal != nil {
		return o.Refusal
	}
	_, err := protocol.DecodeResult(o.Answer)
	return err
}

var deployRules = protocol.Item{Kind: protocol.ItemRules, Body: []byte{feature.Release3}}

// Two members take turns to lead. Commands are random, fail and are repeated, and some evaluations are lost or come late.
func TestHazard161_163_165_MembersOfAnObjectAgree(t *testing.T) {
	keys := rapid.SampledFrom([]string{"", "", "ok", "error", "panic"})
	wishes := rapid.Custom(func(t *rapid.T) wish {
		return wish{keys.Draw(t, "timer"), keys.Draw(t, "effect"), keys.Draw(t, "cancel"), rapid.SampledFrom([]string{"", "", "", "error", "panic", "cycle"}).Draw(t, "then")}
	})
	rapid.Check(t, func(t *rapid.T) {
		build := newShop(group.DefineObject)
		members := []*State{newState(build), newState(build)}
		var sent []protocol.Item
		var late []byte
		answers, succeeded, now := map[uint64]string{}, 0, int64(1)
		for range rapid.IntRange(1, 30).Draw(t, "rounds") {
			var items []protocol.Item
			for range rapid.IntRange(1, 4).Draw(t, "commands") {
				if len(sent) == 0 || rapid.Bool().Draw(t, "new") {
					sent = append(sent, build.item(uint64(len(sent)+1), wishes.Draw(t, "wish")))
					items = append(items, sent[len(sent)-1])
				} else {
					items = append(items, rapid.SampledFrom(sent).Draw(t, "repeated"))
				}
			}
			now += rapid.Int64Range(0, 2e9).Draw(t, "pause")
			leader := members[rapid.IntRange(0, 1).Draw(t, "leader")]
			before := snapshotOf(t, leader)
			e := evaluate(t, leader, now, items...)
			if !bytes.Equal(before, snapshotOf(t, leader)) {
				t.Fatal("an evaluation has changed the replicated state")
			}
			if rapid.IntRange(0, 3).Draw(t, "lost") == 0 {
				late = e.Entry
				continue
			}
			runs := build.runs
			apply(t, members[1], e.Entry)
			for i, o := range apply(t, members[0], e.Entry) {
				if i < e.Timers {
					continue
				}
				if first, had := answers[items[i-e.Timers].Sequence]; o.Refusal == nil && had && (o.Ran || first != string(o.Answer)) {
					t.Fatalf("the answer was %q and is %q", first, o.Answer)
				} else if o.Refusal == nil {
					answers[items[i-e.Timers].Sequence] = string(o.Answer)
				}
			}
			succeeded += e.Timers
			for i := range e.Runs {
				if i < e.Timers {
					succeeded--
				}
			}
			if late != nil {
				for _, o := range append(apply(t, members[0], late), apply(t, members[1], late)...) {
					if o.Refusal != protocol.ErrAgain {
						t.Fatalf("a result for an older state counts: %+v", o)
					}
				}
			}
			if rapid.Bool().Draw(t, "restart") {
				members[1] = restored(t, members[1], build)
			}
			if !bytes.Equal(snapshotOf(t, members[0]), snapshotOf(t, members[1])) || build.runs != runs {
				t.Fatalf("the members differ, or have run %d commands", build.runs-runs)
			}
		}
		for _, answer := range answers {
			if _, err := protocol.DecodeResult([]byte(answer)); err == nil {
				succeeded++
			}
		}
		if lines := len(members[0].View().(interface{ State() any }).State().(*cart).Lines); lines != succeeded {
			t.Fatalf("%d commands have succeeded, and %d have changed the state", succeeded, lines)
		}
	})
}

func TestHazard168_AFailedCommandOfAnObjectLeavesNothing(t *testing.T) {
	for then, want := range map[string]error{"error": nil, "panic": group.ErrPanicked, "cycle": group.ErrCannotEncode, "grow": group.ErrStateTooLarge} {
		build := newShop(group.DefineObject)
		s := newState(build)
		apply(t, s, evaluate(t, s, 1, build.item(1, wish{Timer: "ok", Effect: "ok", Then: "grow"})).Entry)
		data, pending := s.Object.Data(), s.appendPending(nil)
		failing := build.item(2, wish{Timer: "new", Effect: "new", Cancel: "ok", Then: then})
		o := apply(t, s, evaluate(t, s, 2, failing).Entry)[0]
		if err := errorOf(o); err == nil || want != nil && !errors.Is(err, want) || group.OutcomeOf(err) != group.Final {
			t.Errorf("%s: %v", then, err)
		}
		if !bytes.Equal(data, s.Object.Data()) || !bytes.Equal(pending, s.appendPending(nil)) || s.Sealed != 0 || len(o.Started)+len(o.Stopped) > 0 {
			t.Errorf("%s: something is left", then)
		}
		failing.Body = build.item(2, wish{}).Body // as if a fixed build got the duplicate
		if again := apply(t, s, evaluate(t, s, 3, failing).Entry)[0]; !bytes.Equal(again.Answer, o.Answer) {
			t.Errorf("%s: the duplicate gets %q", then, again.Answer)
		}
		if e := evaluate(t, s, 4, build.item(3, wish{})); len(e.Entry) > 200 {
			t.Errorf("a small change of %d bytes makes an entry of %d", len(data), len(e.Entry))
		}
	}
}

func TestATimerOfAnObjectIsRetried(t *testing.T) {
	build := newShop(group.DefineObject)
	s := newState(build)
	apply(t, s, evaluate(t, s, 1, build.item(1, wish{Timer: "error"})).Entry)
	var pauses []time.Duration
	for s.Timers.Len() > 0 {
		pauses = append(pauses, time.Duration(s.Timers.Next()-s.Time))
		apply(t, s, evaluate(t, s, s.Timers.Next(), protocol.Item{Kind: protocol.ItemTime}).Entry)
		s = restored(t, s, build)
	}
	if len(pauses) != 1+schedule.TimerRetries || pauses[1] != time.Second || pauses[schedule.TimerRetries] != 512*time.Second {
		t.Errorf("it ran after %v", pauses)
	}
}

func TestAStateMachineBecomesAnObjectAndStaysOne(t *testing.T) {
	old, build := newShop(group.Define), newShop(group.DefineObject)
	leader, follower := newState(build), newState(old) // the commands are random, so they differ at first
	for _, s := range []*State{leader, follower} {
		apply(t, s, plain(1, old.item(1, wish{Timer: "ok"})))
	}
	entry := evaluate(t, leader, 2, build.item(2, wish{})).Entry
	apply(t, leader, entry)
	apply(t, follower, entry)
	if follower = restored(t, follower, old); !follower.IsObject() || !bytes.Equal(snapshotOf(t, leader), snapshotOf(t, follower)) {
		t.Fatal("the follower is not the same object")
	}
	if o := apply(t, follower, plain(2e9, old.item(3, wish{}))); len(o) != 1 || o[0].Refusal != protocol.ErrAgain {
		t.Errorf("an object runs a command or timer of the log: %+v", o)
	}

	large := newState(build)
	apply(t, large, plain(1, build.item(1, wish{Then: "grow"}), build.item(2, wish{Then: "grow"})))
	if _, err := large.Evaluate(2, []protocol.Item{build.item(3, wish{})}, false); !errors.Is(err, group.ErrStateTooLarge) || large.IsObject() {
		t.Errorf("a large state machine: %v", err)
	}
}

// A build with one more effect applies the log again. The effect that was done stays done.
func TestEffectIDsDoNotShift(t *testing.T) {
	old, build := newShop(group.Define), newShop(group.Define, "mail")
	a, b := newState(old), newState(build)
	first := plain(1, deployRules, old.item(1, wish{Effect: "1"}), old.item(2, wish{Effect: "2"}))
	apply(t, a, first)
	apply(t, b, first)
	done := plain(2, protocol.Item{Kind: protocol.ItemEffectDone, Body: binary.LittleEndian.AppendUint64(nil, a.Effects.Find("charge", "1").Number)})
	apply(t, b, done)
	if b.Effects.Find("charge", "1") != nil || b.Effects.Len() != 3 || b.Effects.Find("charge", "2").ID() != a.Effects.Find("charge", "2").ID() {
		t.Errorf("pending: %v", b.Effects.Ordered())
	}
}

func TestAMemberNeverSkipsACommand(t *testing.T) {
	build, without := newShop(group.Define), group.Define("shop", func() *cart { return new(cart) })
	if o := apply(t, newState(without), plain(1, build.item(1, wish{}))); !errors.Is(errorOf(o[0]), group.ErrUnknownOperation) {
		t.Errorf("under older rules: %v", errorOf(o[0]))
	}
	if err := newState(without).Apply(2, plain(1, deployRules, build.item(1, wish{})), nil); !errors.Is(err, protocol.ErrNeedsBuild) || !strings.Contains(err.Error(), `"do"`) {
		t.Errorf("under the newest rules: %v", err)
	}
}

func TestATimerWaitsForABuildThatKnowsIt(t *testing.T) {
	for _, define := range []func(string, func() *cart) *group.Definition[cart]{group.Define[cart], group.DefineObject[cart]} {
		build, without := newShop(define), define("shop", func() *cart { return new(cart) })
		s := newState(build)
		step := func(now int64, items ...protocol.Item) {
			if wanted, _ := s.Build.Definition().Object(); wanted {
				apply(t, s, evaluate(t, s, now, items...).Entry)
			} else {
				apply(t, s, plain(now, items...))
			}
		}
		step(1, deployRules, build.item(1, wish{Timer: "ok"}))
		if s = restored(t, s, without); s.IsObject() {
			step(2e9, protocol.Item{Kind: protocol.ItemTime})
		}
		if got := s.Unrunnable(); !slices.Equal(got, []string{"do"}) {
			t.Fatalf("unrunnable: %v", got)
		}
		apply(t, s, plain(3e9, schedule.HoldItem(s.Unrunnable())))
		if s = restored(t, s, build); s.Timers.Len() != 1 || s.Timers.Next() != 0 || len(s.Unrunnable()) != 0 {
			t.Fatalf("%d timers, the next at %d", s.Timers.Len(), s.Timers.Next())
		}
		apply(t, s, plain(4e9, schedule.HoldItem(nil)))
		if step(5e9, protocol.Item{Kind: protocol.ItemTime}); s.Timers.Len() != 0 || build.runs != 2 {
			t.Errorf("%d timers are left after %d runs", s.Timers.Len(), build.runs)
		}
	}
}

func TestAnObjectIsTransplanted(t *testing.T) {
	build := newShop(group.DefineObject)
	for _, then := range []string{"", "error"} {
		s, other := newState(build), newState(build)
		apply(t, s, evaluate(t, s, 9, build.item(1, wish{Timer: "ok", Effect: "ok", Then: then})).Entry)
		rest := bytes.NewReader(snapshotOf(t, s))
		head, err := other.Transplant(rest, 3)
		if err == nil {
			err = other.Restore(io.MultiReader(bytes.NewReader(head), rest), 1)
		}
		if err != nil || !other.IsObject() || !bytes.Equal(other.Object.Data(), s.Object.Data()) || !bytes.Equal(other.appendPending(nil), s.appendPending(nil)) || other.Sealed != 3 {
			t.Errorf("%q: %v", then, err)
		}
	}
}

// FuzzApply applies any bytes to an object, and to a state machine whose commands do not panic. Neither may panic.
func FuzzApply(f *testing.F) {
	build := newShop(group.DefineObject)
	f.Add(evaluate(f, newState(build), 1, build.item(1, wish{Timer: "ok", Effect: "ok", Then: "end"})).Entry)
	f.Add(plain(1, schedule.HoldItem([]string{"do"}), deployRules))
	empty := group.Define("shop", func() *cart { return new(cart) })
	f.Fuzz(func(t *testing.T, entry []byte) {
		if s := newState(empty); s.Apply(2, entry, nil) == nil && s.IsObject() {
			restored(t, s, empty)
		}
	})
}

func BenchmarkEvaluateAndApply(b *testing.B) {
	for _, size := range []int{100, 1000, 16_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			counters := group.DefineObject("counters", func() *cart { return &cart{Lines: make([]uint32, size)} })
			var e encoder
			_, _ = group.Command0(counters, "add", func(c *cart) (group.None, error) { c.Lines[0]++; return group.None{}, nil }).Call(b.Context(), &e, "")
			s := newState(counters)
			for b.Loop() {
				if err := s.Apply(s.Index+1, evaluate(b, s, 1, protocol.Item{Body: e.command}).Entry, nil); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// fragile cannot be read again once it is broken.
type fragile struct{ Broken bool }

func (f *fragile) Rebuild() error {
	if f.Broken {
		return errors.New("broken")
	}
	return nil
}

func TestAStateThatCannotBeReadAgainIsNotCommitted(t *testing.T) {
	d := group.DefineObject("fragile", func() *fragile { return new(fragile) })
	var e encoder
	_, _ = group.Command0(d, "break", func(f *fragile) (group.None, error) { f.Broken = true; return group.None{}, nil }).Call(t.Context(), &e, "")
	s := newState(d)
	if err := errorOf(apply(t, s, evaluate(t, s, 1, protocol.Item{Body: e.command}).Entry)[0]); !errors.Is(err, group.ErrCannotEncode) || !s.Object.Blank() {
		t.Error(err)
	}
}

// counting is a wrapper with a state of its own.
type counting struct{ group.Machine }

func (c counting) Snapshot() (func(io.Writer) error, error) {
	write, err := c.Machine.Snapshot()
	return func(w io.Writer) error { _, _ = w.Write([]byte{7}); return write(w) }, err
}

func TestAWrapperWithAStateDoesNotBecomeAnObject(t *testing.T) {
	build := newShop(group.DefineObject)
	s := newState(group.RawType("shop", func() group.Machine { return counting{build.NewMachine()} }))
	if _, err := s.Evaluate(1, []protocol.Item{build.item(1, wish{})}, false); err == nil || !strings.Contains(err.Error(), "snapshots of its own") {
		t.Error(err)
	}
}
