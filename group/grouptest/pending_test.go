package grouptest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

// A chore says what a command of a studio does.
type chore struct {
	Do   string // words, see newStudio
	Key  string
	Then string // Do of the timer or message, or of the command that the effect gives up into
}

type studioState struct{ Lines []string }

type studio struct {
	*group.Definition[studioState]
	*grouptest.Fleet
	t         *testing.T
	run, tick *group.Operation[studioState, chore, string]
	lines     *group.Operation0[studioState, []string]
	act       func(context.Context, chore) error
	failures  int // of the word flaky
}

type defineStudio func(string, func() *studioState) *group.Definition[studioState]

func newStudio(t *testing.T, define defineStudio) *studio {
	d := &studio{t: t, Definition: define("studio", func() *studioState { return new(studioState) }).OnDemand(group.OnDemand{})}
	d.act = func(_ context.Context, c chore) error { return fmt.Errorf("no answer: %w", d.run.GiveUp(c)) }
	mail := group.Effect(d.Definition, "mail", func(ctx context.Context, _ group.Caller, _ string, c chore) error { return d.act(ctx, c) })
	do := func(m group.Meta, s *studioState, c chore) (result string, all error) {
		next := chore{Do: cmp.Or(c.Then, "note"), Key: c.Key}
		for word := range strings.FieldsSeq(c.Do) {
			var err error
			switch word {
			case "note":
				result, err = group.TokenName(m)
				s.Lines = append(s.Lines, result+m.Time.Format("@04:05"))
			case "once":
				err = d.tick.Schedule(m, c.Key, m.Time.Add(5*time.Second), next)
			case "other":
				err = d.run.Schedule(m, c.Key, m.Time.Add(time.Hour), next)
			case "every":
				err = d.tick.ScheduleEvery(m, c.Key, m.Time.Add(3*time.Second), 10*time.Second, next)
			case "overdue":
				err = d.tick.ScheduleEvery(m, c.Key, time.Time{}.Add(7*time.Second), 10*time.Second, next)
			case "hasty":
				err = d.tick.ScheduleEvery(m, c.Key, m.Time, time.Millisecond, next)
			case "list":
				var timers []group.Timer
				timers, err = d.tick.Timers(m)
				for _, timer := range timers {
					s.Lines = append(s.Lines, fmt.Sprint(timer.Key, timer.At.Format("@04:05/"), timer.Every))
				}
			case "mail":
				err = mail.Do(m, c.Key, next)
			case "send":
				err = d.run.Send(m, "b", next)
			case "cancel":
				d.tick.Cancel(m, c.Key)
				mail.Cancel(m, c.Key)
			case "end":
				group.End(m)
			case "fail":
				err = errors.New("failed")
			case "flaky":
				if d.failures--; d.failures >= 0 {
					err = errors.New("failed")
				}
			}
			all = errors.Join(all, err)
		}
		return result, all
	}
	d.run, d.tick = group.CommandWithMeta(d.Definition, "run", do), group.CommandWithMeta(d.Definition, "tick", do)
	d.lines = group.Query0(d.Definition, "lines", func(s *studioState) ([]string, error) { return s.Lines, nil })
	d.Fleet = grouptest.NewFleet(t, d.Definition)
	return d
}

func onStudios(t *testing.T, test func(*testing.T, *studio)) {
	t.Run("object", func(t *testing.T) { test(t, newStudio(t, group.DefineObject)) })
	t.Run("state machine", func(t *testing.T) { test(t, newStudio(t, group.Define)) })
}

func (d *studio) ok(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *studio) does(name string, c chore, opts ...group.CallOption) {
	d.t.Helper()
	_, err := d.run.Call(d.t.Context(), d.Fleet, name, c, opts...)
	d.ok(err)
}

func (d *studio) has(name, want string) {
	d.t.Helper()
	lines, err := d.lines.Call(d.t.Context(), d.Fleet, name)
	if got := strings.Join(lines, " "); got != want || err != nil {
		d.t.Errorf("%s has %q, want %q: %v", name, got, want, err)
	}
}

func (d *studio) hasEffects(name string, want int) {
	d.t.Helper()
	if got := d.Group(name).Effects(); len(got) != want {
		d.t.Errorf("%s has the effects %v, want %d", name, got, want)
	}
}

func TestCommandsListTheirTimers(t *testing.T) {
	onStudios(t, func(t *testing.T, d *studio) {
		d.does("a", chore{Do: "once other", Key: "y"})
		d.does("a", chore{Do: "once", Key: "x"})
		d.does("a", chore{Do: "every list", Key: "z"})
		d.has("a", "z@00:03/10s x@00:05/0s y@00:05/0s")
		d.does("a", chore{Do: "end"}, group.WithKey("linger"))
		d.does("a", chore{Do: "list every", Key: "own", Then: "list"})
		d.does("b", chore{Do: "once", Then: "list"})
		d.Advance(5 * time.Second)
		d.has("a", "own@00:13/10s")
		d.has("b", "")
		if _, err := d.tick.Timers(group.Meta{}); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("outside of a command: %v", err)
		}
	})
}

func TestRecurringTimers(t *testing.T) {
	onStudios(t, func(t *testing.T, d *studio) {
		d.does("plain", chore{Do: "every"}, group.WithKey("k"))
		d.does("overdue", chore{Do: "overdue"})
		d.does("cancels", chore{Do: "every", Then: "note cancel"})
		d.does("replaces", chore{Do: "every", Then: "note once"})
		d.does("ends", chore{Do: "every", Then: "end"}, group.WithKey("linger"))
		d.Advance(4 * time.Second)
		d.does("plain", chore{Do: "every"}, group.WithKey("k"))
		d.does("ends", chore{Do: "note"})
		d.Advance(20 * time.Second)
		d.has("plain", "@00:03 @00:13 @00:23")
		d.has("overdue", "@00:00 @00:07 @00:17")
		d.has("cancels", "@00:03")
		d.has("replaces", "@00:03 @00:08")
		d.has("ends", "@00:04")
		if _, err := d.run.Call(t.Context(), d.Fleet, "a", chore{Do: "hasty"}); err == nil {
			t.Error("a period of 1 ms is accepted")
		}
	})
}

func TestRetriesDoNotMoveARecurringTimer(t *testing.T) {
	for failures, want := range map[int]string{2: "@00:06 @00:13 @00:23 @00:33", 4: "@00:13 @00:23 @00:33", 13: "@00:34"} {
		d := newStudio(t, group.DefineObject)
		d.failures = failures
		d.does("a", chore{Do: "every", Then: "note flaky"})
		d.Advance(40 * time.Second)
		d.has("a", want)
	}
}

func TestStepsHaveTimersEffectsAndTheToken(t *testing.T) {
	d := newStudio(t, group.DefineObject)
	all := chore{Do: "note every mail"}
	if group.Transact(t.Context(), d.WithToken("ann"), d.run.On("c", all), d.run.On("d", chore{Do: "fail"})) == nil {
		t.Fatal("the transaction has not failed")
	}
	for _, token := range []string{"ann", "bob"} {
		d.ok(group.TransactWithKey(t.Context(), d.WithToken(token), "k", d.run.On("a", all), d.run.On("b", all), d.run.On("b", chore{Do: "list"})))
	}
	d.Advance(15 * time.Second)
	d.ok(d.RunEffects(t.Context()))
	d.has("a", "ann@00:00 @00:03 @00:13 @00:15")
	d.has("b", "ann@00:00 @00:03/10s @00:03 @00:13 @00:15")
	d.has("c", "")
}

func TestOnlyTheCalledCommandSeesTheToken(t *testing.T) {
	onStudios(t, func(t *testing.T, d *studio) {
		call := func(token, words, want string, opts ...group.CallOption) {
			t.Helper()
			if got, err := d.run.Call(t.Context(), d.WithToken(token), "a", chore{Do: words}, opts...); got != want || err != nil {
				t.Errorf("%s: %q, want %q: %v", words, got, want, err)
			}
		}
		call("ann", "note end", "ann", group.WithKey("k"))
		call("bob", "note end", "ann", group.WithKey("k"))
		call("bob", "note every mail send", "bob")
		call("", "note", "")
		d.Advance(4 * time.Second)
		d.ok(errors.Join(d.Deliver(), d.RunEffects(t.Context())))
		d.has("a", "bob@00:00 @00:00 @00:03 @00:04")
		d.has("b", "@00:04")
		if got, err := d.run.Call(t.Context(), grouptest.New(t, d.Definition).WithToken("eve"), "a", chore{Do: "note"}); got != "eve" {
			t.Errorf("a single group: %q, %v", got, err)
		}
	})
}

func TestAnEffectKnowsItsAttempt(t *testing.T) {
	onStudios(t, func(t *testing.T, d *studio) {
		var seen []group.Attempt
		d.act = func(ctx context.Context, _ chore) error {
			seen = append(seen, group.AttemptOf(ctx))
			return errors.New("failed")
		}
		for _, words := range []string{"mail", "", "mail", "end"} {
			d.does("a", chore{Do: words})
			d.Advance(time.Second)
			_ = d.RunEffects(t.Context())
		}
		if got := fmt.Sprint(seen); got != "[{1 1s} {2 2s} {1 1s} {2 2s}]" {
			t.Error(got)
		}
	})
}

func TestAnEffectGivesUp(t *testing.T) {
	onStudios(t, func(t *testing.T, d *studio) {
		d.does("once", chore{Do: "mail"})
		d.does("again", chore{Do: "mail", Then: "note mail"})
		d.does("ends", chore{Do: "mail", Then: "note end"})
		d.does("ended", chore{Do: "mail end"})
		d.does("lingers", chore{Do: "mail end"}, group.WithKey("k"))
		d.does("next", chore{Do: "mail end"}, group.WithKey("k"))
		d.does("next", chore{})
		for range 3 {
			d.ok(d.RunEffects(t.Context()))
			d.Advance(time.Second)
		}
		for name, want := range map[string]string{"once": "@00:00", "again": "@00:00 @00:01", "ends": "", "ended": "", "lingers": "", "next": ""} {
			d.has(name, want)
			d.hasEffects(name, 0)
		}
	})
}

func TestGivingUpIntoACommandThatFails(t *testing.T) {
	for left, define := range []defineStudio{group.Define[studioState], group.DefineObject[studioState]} {
		d := newStudio(t, define)
		d.does("a", chore{Do: "mail", Then: "fail"})
		if d.RunEffects(t.Context()) == nil {
			t.Error("the error is lost")
		}
		d.hasEffects("a", left)
	}
	d := newStudio(t, group.DefineObject)
	foreign := group.Command0(group.Define("other", func() *int { return new(int) }), "run", func(*int) (int, error) { return 0, nil })
	d.does("a", chore{Do: "mail"})
	for _, wrong := range []error{foreign.GiveUp(), d.lines.GiveUp()} {
		d.act = func(context.Context, chore) error { return wrong }
		if err := d.RunEffects(t.Context()); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("%v: %v", wrong, err)
		}
	}
}

func TestAConsumerGivesUpItsBatch(t *testing.T) {
	feeds := group.DefineObject("feed", func() *int { return new(int) })
	events := group.Stream[int](feeds, "events")
	post := group.CommandWithMeta(feeds, "post", func(m group.Meta, _ *int, n int) (int, error) {
		_, err := events.In(m).Append(n)
		return 0, err
	})
	var seen []string
	group.Consume(events, "export", func(ctx context.Context, _ group.Caller, _ string, items []group.Item[int]) error {
		attempt := group.AttemptOf(ctx)
		switch seen = append(seen, fmt.Sprint(items[0].Value, attempt)); {
		case items[0].Value < 0:
			return nil
		case attempt.Number == 1:
			return errors.New("failed")
		}
		return post.GiveUp(-items[0].Value)
	})
	g := grouptest.New(t, feeds)
	if _, err := post.Call(t.Context(), g, "a", 7); err != nil {
		t.Fatal(err)
	}
	for range 4 {
		g.Advance(time.Second)
		_ = g.RunEffects(t.Context())
	}
	if got := strings.Join(seen, ", "); got != "7 {1 1s}, 7 {2 2s}, -7 {1 1s}" {
		t.Error(got)
	}
}
