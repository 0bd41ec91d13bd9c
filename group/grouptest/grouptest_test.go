package grouptest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Tower is a state with what its timers did.
type Tower struct{ Rung []string }

type bell struct {
	Key   string
	After time.Duration
	Again int // how often it sets itself again
}

var (
	towers  = group.Define("tower", func() *Tower { return new(Tower) })
	ring    *group.Operation[Tower, bell, group.None] // sets itself again
	letters *group.Action[Tower, string]              // calls silence, which cancels letters

	set = group.CommandWithMeta(towers, "set", func(m group.Meta, _ *Tower, b bell) (group.None, error) {
		return group.None{}, ring.Schedule(m, b.Key, m.Time.Add(b.After), b)
	})
	silence = group.CommandWithMeta(towers, "silence", func(m group.Meta, _ *Tower, key string) (group.None, error) {
		ring.Cancel(m, key)
		letters.Cancel(m, key)
		return group.None{}, nil
	})
	write = group.CommandWithMeta(towers, "write", func(m group.Meta, _ *Tower, letter [2]string) (group.None, error) {
		return group.None{}, letters.Do(m, letter[0], letter[1])
	})
	end = group.CommandWithMeta(towers, "end", func(m group.Meta, _ *Tower, _ group.None) (group.None, error) {
		group.End(m)
		return group.None{}, nil
	})
	rung = group.Query(towers, "rung", func(t *Tower, _ group.None) ([]string, error) { return t.Rung, nil })
)

func init() {
	ring = group.CommandWithMeta(towers, "ring", func(m group.Meta, t *Tower, b bell) (group.None, error) {
		t.Rung = append(t.Rung, b.Key+m.Time.Format(" 05.0"))
		if b.Again == 0 {
			return group.None{}, nil
		}
		b.Again--
		return group.None{}, ring.Schedule(m, b.Key, m.Time.Add(b.After), b)
	})
	letters = group.Effect(towers, "letter", func(ctx context.Context, c group.Caller, id, text string) error {
		if text == "lost" {
			return errors.New("no such address")
		}
		if _, err := silence.Call(ctx, c, "g", text); err != nil {
			return err
		}
		return ctx.Err() // an error that nobody sees, if this letter is canceled
	})
}

func must[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func TestTimersFireInOrder(t *testing.T) {
	g, ctx, ok := grouptest.New(t, towers), t.Context(), must[group.None](t)
	ok(set.Call(ctx, g, "g", bell{Key: "each second", After: time.Second, Again: 3}))
	ok(set.Call(ctx, g, "g", bell{Key: "soon", After: 500 * time.Millisecond}))
	ok(set.Call(ctx, g, "g", bell{Key: "never", After: 100 * time.Millisecond}))
	ok(silence.Call(ctx, g, "g", "never"))
	ok(set.Call(ctx, g, "g", bell{Key: "late", After: time.Hour}))
	began := g.Now()
	g.Advance(2500 * time.Millisecond)
	if got, want := must[[]string](t)(rung.Call(ctx, g, "g", group.None{})), []string{"soon 00.5", "each second 01.0", "each second 02.0"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if d := g.Now().Sub(began); d != 2500*time.Millisecond {
		t.Errorf("the time moved by %s", d)
	}
	g.Advance(time.Hour)
	if got := must[[]string](t)(rung.Call(ctx, g, "g", group.None{})); len(got) != 6 {
		t.Errorf("%q", got)
	}
}

func TestTimersWithoutEnd(t *testing.T) {
	r := new(recorder)
	g := grouptest.New(r, towers)
	must[group.None](t)(set.Call(t.Context(), g, "g", bell{Key: "k", Again: 1 << 30}))
	g.Advance(time.Second)
	if !r.failed {
		t.Error("the test passes")
	}
}

func TestEffects(t *testing.T) {
	g, ctx, ok := grouptest.New(t, towers), t.Context(), must[group.None](t)
	for _, letter := range [][2]string{{"a", "lost"}, {"b", "c"}, {"c", "canceled by b"}, {"d", "d"}, {"d", "d"}} {
		ok(write.Call(ctx, g, "g", letter))
	}
	want := []grouptest.Effect{{"letter", "a", `"lost"`}, {"letter", "b", `"c"`}, {"letter", "c", `"canceled by b"`}, {"letter", "d", `"d"`}}
	if got := g.Effects(); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	for range 2 { // a fails each time, d cancels itself
		if err := g.RunEffects(ctx); err == nil || err.Error() != `effect letter "a": no such address` {
			t.Errorf("they return %v", err)
		}
		if got := g.Effects(); !slices.Equal(got, want[:1]) {
			t.Errorf("%q are left, want %q", got, want[:1])
		}
	}
}

func TestEnd(t *testing.T) {
	g, ctx := grouptest.New(t, towers), t.Context()
	must[group.None](t)(set.Call(ctx, g, "g", bell{Key: "k"}))
	if g.Ended() {
		t.Error("it has ended before")
	}
	must[group.None](t)(end.Call(ctx, g, "g", group.None{}))
	g.Advance(time.Hour)
	if _, err := rung.Call(ctx, g, "g", group.None{}); !g.Ended() || !errors.Is(err, group.ErrNoGroup) {
		t.Errorf("ended: %v, %v", g.Ended(), err)
	}
}

// The next command begins a new group, and the effects of the last one still run.
func TestEndOnDemand(t *testing.T) {
	d := group.Define("order", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	shipped := 0
	ship := group.Effect(d, "ship", func(context.Context, group.Caller, string, int) error { shipped++; return nil })
	count := group.Query0(d, "count", func(n *int) (int, error) { return *n, nil })
	pay := group.Command0WithMeta(d, "pay", func(m group.Meta, n *int) (int, error) {
		*n++
		group.End(m)
		return *n, ship.Do(m, m.Time.String(), 0)
	})
	g, ctx := grouptest.New(t, d), t.Context()
	for range 2 {
		if got, err := pay.Call(ctx, g, "g"); err != nil || got != 1 || !g.Ended() {
			t.Errorf("%d, %v, ended: %v", got, err, g.Ended())
		}
		if got, err := count.Call(ctx, g, "g"); err != nil || got != 0 {
			t.Errorf("after the end, the state is %d, %v", got, err)
		}
		g.Advance(time.Second)
	}
	if err := g.RunEffects(ctx); err != nil || shipped != 2 {
		t.Errorf("%d effects ran, %v", shipped, err)
	}
	var seen []int // with the last state of each group, and that of a new one after it
	for n, err := range count.Watch(ctx, g, "g") {
		if seen = append(seen, n); err != nil || len(seen) == 5 {
			break
		}
		if n == 0 {
			must[int](t)(pay.Call(ctx, g, "g"))
		}
	}
	if !slices.Equal(seen, []int{0, 1, 0, 1, 0}) {
		t.Errorf("a watcher sees %d", seen)
	}
}

// A query knows the last entry, as in a fleet, and not the present time.
func TestQueriesKnowTheLastEntry(t *testing.T) {
	d := group.Define("clock", func() *int { return new(int) })
	at := func(m group.Meta, _ *int) (string, error) { return fmt.Sprint(m.Group, m.Index, m.Time), nil }
	tick, last := group.Command0WithMeta(d, "tick", at), group.Query0WithMeta(d, "last", at)
	g := grouptest.New(t, d)
	ticked := must[string](t)(tick.Call(t.Context(), g, "g"))
	g.Advance(time.Hour)
	if got := must[string](t)(last.Call(t.Context(), g, "g")); got != ticked {
		t.Errorf("a query gets %s, and the last command got %s", got, ticked)
	}
}

func TestWatch(t *testing.T) {
	g := grouptest.New(t, towers)
	ring := func(key string) {
		must[group.None](t)(set.Call(t.Context(), g, "g", bell{Key: key}))
		g.Advance(0)
	}
	var seen []string
	for keys, err := range rung.Watch(t.Context(), g, "g", group.None{}) {
		if err != nil {
			seen = append(seen, fmt.Sprint(errors.Is(err, group.ErrNoGroup)))
			continue
		}
		switch seen = append(seen, fmt.Sprint(len(keys))); len(keys) {
		case 0:
			must[group.None](t)(silence.Call(t.Context(), g, "g", "a")) // changes nothing
			ring("a")
		case 1:
			ring("b")
			must[group.None](t)(end.Call(t.Context(), g, "g", group.None{}))
		}
	}
	if got := strings.Join(seen, " "); got != "0 1 2 true" {
		t.Errorf("it yields %s", got)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, err := range rung.Watch(ctx, grouptest.New(t, towers), "g", group.None{}) {
		if err == nil {
			cancel()
		} else if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
}

// A test with a large state is not slow, and each operation is checked still.
func TestLargeState(t *testing.T) {
	integration.Only(t)
	type large struct{ Numbers map[int]int64 }
	d := group.Define("large", func() *large { return &large{make(map[int]int64)} })
	fill := group.Command(d, "fill", func(l *large, n int) (group.None, error) {
		for i := range n {
			l.Numbers[i] = int64(i)
		}
		return group.None{}, nil
	})
	add := group.Command(d, "add", func(l *large, i int) (int64, error) { l.Numbers[i]++; return l.Numbers[i], nil })
	touch := group.Command(d, "touch", func(l *large, i int) (group.None, error) { l.Numbers[i] = time.Now().Unix(); return group.None{}, nil })
	r := new(recorder)
	g, ctx := grouptest.New(r, d), t.Context()
	must[group.None](t)(fill.Call(ctx, g, "g", 5000))
	for range 1000 {
		must[int64](t)(add.Call(ctx, g, "g", 1))
	}
	if r.failed {
		t.Error(r)
	}
	must[group.None](t)(touch.Call(ctx, g, "g", 1))
	if !r.failed {
		t.Error("the test passes")
	}
}

func BenchmarkCommand(b *testing.B) {
	g := grouptest.New(b, rooms)
	for b.Loop() {
		if _, err := join.Call(b.Context(), g, "g", "eve"); err != nil {
			b.Fatal(err)
		}
	}
}

// The compiler does not notice it, and no group would ever run the timer.
func TestACommandCannotUseTimersAndEffectsOfAnotherType(t *testing.T) {
	for what, start := range map[string]func(group.Meta) error{
		"timer":  func(m group.Meta) error { return ring.Schedule(m, "", m.Time, bell{}) },
		"effect": func(m group.Meta) error { return letters.Do(m, "", "") },
	} {
		others := group.Define("other", func() *int { return new(int) })
		start := group.Command0WithMeta(others, what, func(m group.Meta, _ *int) (group.None, error) { return group.None{}, start(m) })
		_, err := start.Call(t.Context(), grouptest.New(t, others), "any name")
		if !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), `"tower"`) || !strings.Contains(err.Error(), `"other"`) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// An effect calls a group of another type. The error says what the test has to set.
func TestAnEffectCallsAnotherType(t *testing.T) {
	shops := group.Define("shop", func() *int { return new(int) })
	ask := group.Effect(shops, "ask", func(ctx context.Context, c group.Caller, _, _ string) error {
		_, err := rung.Call(ctx, c, "tower/1", group.None{})
		return err
	})
	begin := group.Command0WithMeta(shops, "begin", func(m group.Meta, _ *int) (group.None, error) { return group.None{}, ask.Do(m, "", "") })
	shop := grouptest.New(t, shops)
	if _, err := begin.Call(t.Context(), shop, "shop"); err != nil {
		t.Fatal(err)
	}
	if err := shop.RunEffects(t.Context()); err == nil || !strings.Contains(err.Error(), "Group.Caller") {
		t.Errorf("without a tower: %v", err)
	}
	shop.Caller = grouptest.New(t, towers)
	if err := shop.RunEffects(t.Context()); err != nil {
		t.Errorf("with a tower: %v", err)
	}
}

// Without an error, the group would wait for itself.
func TestACommandCannotCallGroups(t *testing.T) {
	var g *grouptest.Group
	counters := group.Define("counter", func() *int { return new(int) })
	get := group.Query0(counters, "get", func(n *int) (int, error) { return *n, nil })
	twice := group.Command0(counters, "twice", func(n *int) (int, error) { return get.Call(context.Background(), g, "counter") })
	g = grouptest.New(t, counters)
	if _, err := twice.Call(t.Context(), g, "counter"); err == nil || !strings.Contains(err.Error(), "start an effect") {
		t.Error(err)
	}
}
