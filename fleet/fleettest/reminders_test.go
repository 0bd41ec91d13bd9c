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
)

// reminders is one build of a type with recurring timers, and with an effect that fails until it gives up after an hour.
type reminders struct {
	*payouts[int]
	start    *group.Operation[journal, []string, int] // "mail", "end", or keys of timers
	attempts chan group.Attempt
}

func newReminders(define define, lost string) *reminders {
	r := &reminders{payouts: newPayouts(define, 0, nil), attempts: make(chan group.Attempt, 1000)}
	giveUp := group.Command0(r.Definition, lost, func(j *journal) (int, error) { j.Lines = append(j.Lines, lost); return 0, nil })
	mail := group.Effect(r.Definition, "mail", func(ctx context.Context, _ group.Caller, _ string, _ int) error {
		if r.attempts <- group.AttemptOf(ctx); group.AttemptOf(ctx).Age > time.Hour {
			return giveUp.GiveUp()
		}
		return errors.New("nobody answers")
	})
	r.start = group.CommandWithMeta(r.Definition, "start", func(m group.Meta, _ *journal, words []string) (_ int, err error) {
		for i, word := range words {
			switch word {
			case "mail":
				err = errors.Join(err, mail.Do(m, "", 0))
			case "end":
				group.End(m)
			default:
				err = errors.Join(err, r.book.ScheduleEvery(m, word, m.Time.Add(time.Hour), time.Hour, i))
			}
		}
		return 0, err
	})
	return r
}

func (r *reminders) starts(t *testing.T, c group.Caller, name string, words ...string) {
	t.Helper()
	_, err := r.start.Call(t.Context(), c, name, words)
	succeeds(t, err)
}

func TestRecurringTimersAreListedAndOutliveADeploy(t *testing.T) {
	bothKinds(t, func(t *testing.T, define define) {
		r := newReminders(define, "lost")
		f := fleettest.Start(t, 3, r.Definition)
		r.starts(t, f.Node(0), "a", "", "b\xff\x00", "c")
		list := func() (all []view.Timer) {
			for q := (view.TimerQuery{Group: "a", Limit: 1}); ; {
				page, err := f.Node(len(all)).Timers(t.Context(), q)
				succeeds(t, err)
				if all, q.After = append(all, page.Timers...), page.Next; q.After == "" {
					return all
				}
			}
		}
		want := list()
		if len(want) != 3 || want[1].Key != "b\xff\x00" || want[2].Every != "1h0m0s" {
			t.Fatalf("%+v", want)
		}
		deployAll(f, newReminders(define, "failed").Definition)
		f.Advance(10*time.Hour + 30*time.Minute)
		r.awaits(t, f.Node(0), "a", "0", "1", "2")
		for i := range want {
			want[i].At = want[i].At.Add(10 * time.Hour)
		}
		if got := list(); !slices.Equal(got, want) {
			t.Errorf("%+v, want %+v", got, want)
		}
		_, err := f.Node(1).CancelTimers(t.Context(), view.TimerFilter{Group: "a", Operation: "book"})
		succeeds(t, err)
		f.Advance(time.Hour)
		r.awaits(t, f.Node(0), "a", "0", "1", "2", "1", "2")
		r.starts(t, f.Node(0), "a", "end")
		for q, want := range map[view.TimerQuery]error{
			{Group: "a"}: group.ErrNoGroup, {Group: "none"}: group.ErrNoGroup,
			{}: group.ErrInvalidArgument, {Group: "a", After: "book"}: group.ErrInvalidArgument, {Group: "a", Limit: -1}: group.ErrInvalidArgument,
		} {
			if _, err := f.Node(0).Timers(t.Context(), q); !errors.Is(err, want) {
				t.Errorf("%+v: %v", q, err)
			}
		}
	})
}

func TestAnEffectAgesThroughADeployAndGivesUpOnce(t *testing.T) {
	bothKinds(t, func(t *testing.T, define define) {
		old, next := newReminders(define, "lost"), newReminders(define, "failed")
		f := fleettest.Start(t, 3, old.Definition)
		old.starts(t, f.Node(0), "a", "mail")
		if got := fmt.Sprint((<-old.attempts).Number, (<-old.attempts).Number, (<-old.attempts).Number); got != "1 2 3" {
			t.Errorf("attempts %s", got)
		}
		old.starts(t, f.Node(0), "ended", "mail", "end")
		old.starts(t, f.Node(0), "next", "mail", "end")
		old.starts(t, f.Node(0), "next")
		f.Advance(40 * time.Minute)
		f.Deploy(0, next.Definition)
		ledBy(t, f, "a", 0)
		if got := <-next.attempts; got.Number != 1 || got.Age < 40*time.Minute || got.Age > 45*time.Minute {
			t.Fatalf("the next leader has %+v", got)
		}
		f.Advance(30 * time.Minute)
		until(t, func() bool { return (<-next.attempts).Age > time.Hour })
		time.Sleep(time.Second) // two members lack the command, so a state machine cannot take it yet
		f.Deploy(1, next.Definition)
		f.Deploy(2, next.Definition)
		next.awaits(t, f.Node(0), "a", "failed")
		next.awaits(t, f.Node(0), "next")
		until(t, func() bool {
			list, err := f.Node(0).Effects(t.Context(), view.EffectFilter{}, 0)
			return err == nil && list.Total == 0
		})
		next.awaits(t, f.Node(0), "a", "failed")
		next.awaits(t, f.Node(0), "ended")
		next.awaits(t, f.Node(0), "next")
	})
}
