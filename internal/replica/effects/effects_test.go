package effects

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// fakeGroup is a leader whose entries are applied at once.
type fakeGroup struct {
	Table
	runner  *Runner
	id      ident.GroupID
	leading atomic.Uint64
	act     func(context.Context, *timers.Effect) error
	all     sync.Map // by number
	last    uint64
}

func (g *fakeGroup) Runner() *Runner { return g.runner }
func (g *fakeGroup) Names() Names    { return Names{g.id, fmt.Sprint("g", uint64(g.id)), "t"} }
func (g *fakeGroup) Leading() uint64 { return g.leading.Load() }
func (g *fakeGroup) Paused() bool    { return false }

// Timeout is an hour for the action "slow".
func (g *fakeGroup) Timeout(action string) time.Duration {
	if action == "slow" {
		return time.Hour
	}
	return 0
}

// Check cannot read the effects with the key "old".
func (g *fakeGroup) Check(e *timers.Effect) error {
	if e.Key == "old" {
		return errors.New("no such field")
	}
	return nil
}

func (g *fakeGroup) Act(ctx context.Context, e *timers.Effect) error { return g.act(ctx, e) }

func (g *fakeGroup) Remove(number uint64, done func(error)) {
	if e, ok := g.all.LoadAndDelete(number); ok {
		g.Apply(g, &rsm.Output{Stopped: []*timers.Effect{e.(*timers.Effect)}})
	}
	done(nil)
}

// do starts effects, and waits until nothing more happens.
func (g *fakeGroup) do(action string, count int) {
	for range count {
		g.last++
		e := &timers.Effect{Group: g.id, Number: g.last, Action: action, Key: fmt.Sprint(g.last)}
		g.all.Store(e.Number, e)
		g.Apply(g, &rsm.Output{Started: []*timers.Effect{e}})
	}
	synctest.Wait()
}

type node struct {
	*Runner
	groups  ident.GroupID
	members sync.Map // the newest *fakeGroup of each group
}

func onNode(t *testing.T, test func(*testing.T, *node)) {
	synctest.Test(t, func(t *testing.T) {
		var all sync.WaitGroup
		n := new(node)
		r := NewRunner(t.Context(), Config{
			Exec: clock{scheduler.System, time.Now()}, Go: all.Go, Rand: func(n int) int { return n / 2 },
			Log:  loglimit.New(slog.New(slog.DiscardHandler)),
			Load: func(id ident.GroupID) { n.load(id) },
			Change: func(ctx context.Context, id ident.GroupID, c Change) (int, error) {
				g := n.load(id)
				return g.Change(ctx, g, c)
			},
		})
		n.Runner = r
		test(t, n)
		r.Stop()
		all.Wait()
		for name, a := range r.actions {
			if a.running+len(a.shares)+a.few.Len()+a.many.Len()+len(r.active) != 0 {
				t.Errorf("%v is left with %d attempts and %d shares; %d tables are active", name, a.running, len(a.shares), len(r.active))
			}
		}
	})
}

// clock has the time of package synctest.
type clock struct {
	scheduler.Exec
	began time.Time
}

func (c clock) Monotonic() int64 { return 1 + int64(time.Since(c.began)) }

func (n *node) group(act func(context.Context, *timers.Effect) error) *fakeGroup {
	n.groups++
	g := &fakeGroup{runner: n.Runner, id: n.groups, act: act}
	g.leading.Store(1)
	g.Lead(g, 1)
	n.members.Store(g.id, g)
	return g
}

func hang(ctx context.Context, _ *timers.Effect) error { <-ctx.Done(); return ctx.Err() }
func work(context.Context, *timers.Effect) error       { return nil }

func TestEffectsThatHangHoldUpNoOtherActionOrGroup(t *testing.T) {
	for _, c := range []struct {
		groups, each, running int
		others                bool // groups can still run the action
	}{{1, 1000, sharedAttempts, true}, {256, 1, 256, true}, {10, 300, sharedAttempts + 9*ownAttempts, true}, {300, 5, maxAttempts, false}} {
		onNode(t, func(t *testing.T, n *node) {
			var last *fakeGroup
			for range c.groups {
				last = n.group(func(ctx context.Context, e *timers.Effect) error {
					if e.Action == "mail" {
						return hang(ctx, e)
					}
					return nil
				})
				last.do("mail", c.each)
			}
			time.Sleep(time.Hour)
			want := Backlog{Action{"t", "mail"}, c.groups * c.each, c.running, time.Hour, 0}
			if got := n.Backlogs(); len(got) != 1 || got[0] != want {
				t.Errorf("%+v: the backlog is %+v", c, got)
			}
			if last.do("charge", 300); last.Len() != c.each {
				t.Errorf("%+v: %d effects of another action wait", c, last.Len()-c.each)
			}
			other := n.group(work)
			if other.do("mail", 300); (other.Len() == 0) != c.others {
				t.Errorf("%+v: %d effects of another group wait", c, other.Len())
			}
		})
	}
}

func TestGroupsTakeTurns(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		slow := func(ctx context.Context, _ *timers.Effect) error {
			return scheduler.Sleep(ctx, scheduler.System, time.Second)
		}
		first, second := n.group(slow), n.group(slow)
		first.do("mail", 3000)
		second.do("mail", 300)
		time.Sleep(5500 * time.Millisecond)
		if first.Len() == 0 || second.Len() != 0 {
			t.Errorf("%d and %d effects are left", first.Len(), second.Len())
		}
	})
}

func TestFailingEffectsAreReportedRetriedAndCanceled(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		var mended atomic.Bool
		fail := func(_ context.Context, e *timers.Effect) error {
			switch {
			case mended.Load():
				return nil
			case e.Action == "named":
				return errors.New("no mailbox " + string(rune('a'+e.Number)))
			}
			return fmt.Errorf("port %d is closed", e.Number)
		}
		a, b := n.group(fail), n.group(fail)
		a.do("named", 10)
		a.do("mail", 600)
		b.do("mail", 2)
		if got := n.Failing(); len(got) != 0 {
			t.Errorf("after one failure: %+v", got)
		}
		time.Sleep(100 * time.Second)
		synctest.Wait()
		if got := n.Failing(); len(got) != maxCauses+1 || got[maxCauses-1].Effects != 8 || got[maxCauses].Effects != 602 {
			t.Errorf("the causes are %+v", got)
		}
		l := n.List(Filter{Action: "mail"}, 5)
		if l.Total != 602 || len(l.Oldest) != 5 || l.Oldest[0].State != Backoff || l.Oldest[0].Error != "port 11 is closed" {
			t.Errorf("the list is %+v", l)
		}
		change := func(c Change, want, left int) {
			t.Helper()
			got, err := n.Change(t.Context(), c)
			if synctest.Wait(); got != want || err != nil || a.Len()+b.Len() != left {
				t.Errorf("%+v changes %d, leaves %d: %v", c, got, a.Len()+b.Len(), err)
			}
		}
		change(Change{Filter{Type: "other"}, true}, 0, 612)
		change(Change{Filter{ID: l.Oldest[0].ID}, true}, 1, 611)
		change(Change{Filter{Group: "g1", Action: "mail"}, true}, 599, 12)
		mended.Store(true)
		change(Change{}, 12, 0)
	})
}

func TestAFormerLeaderListsAndChangesNothing(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		g := n.group(hang)
		g.do("mail", 300)
		g.leading.Store(0)
		g.Stop()
		synctest.Wait()
		if _, err := g.Change(t.Context(), g, Change{Cancel: true}); !errors.Is(err, ErrNotLeading) || g.Runs() != 0 || g.Len() != 300 || n.List(Filter{}, 1).Total != 0 {
			t.Errorf("%d of %d run: %v", g.Runs(), g.Len(), err)
		}
	})
}

// A member that takes over a snapshot goes on with the effects that it runs, unless they are no longer pending.
func TestASnapshotKeepsEffectsThatRun(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		var calls atomic.Int32
		g := n.group(func(ctx context.Context, e *timers.Effect) error { calls.Add(1); return hang(ctx, e) })
		g.do("mail", 2)
		var snapshot timers.Effects
		if _, err := snapshot.Add(&timers.Effect{Number: 2}); err != nil {
			t.Fatal(err)
		}
		g.Replace(snapshot)
		if synctest.Wait(); g.Acting() != 1 || g.runs[2] == nil || calls.Load() != 2 {
			t.Errorf("%d run, after %d calls", g.Acting(), calls.Load())
		}
	})
}

func TestUnreadableEffectsTakeNoAttempts(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		for range maxAttempts + 1 {
			g := n.group(hang)
			g.Apply(g, &rsm.Output{Started: []*timers.Effect{{Group: g.id, Number: 1, Action: "mail", Key: "old"}}})
		}
		other := n.group(work)
		other.do("mail", 10)
		if causes := n.Failing(); other.Len() != 0 || len(causes) != 1 || causes[0].Effects != maxAttempts+1 || causes[0].Example.State != Unreadable {
			t.Errorf("%d other effects wait; reported: %+v", other.Len(), causes)
		}
	})
}

func TestAnEffectThatEndsItsGoroutineIsTriedAgain(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		var attempts atomic.Int32
		g := n.group(func(context.Context, *timers.Effect) error {
			if attempts.Add(1) == 1 {
				runtime.Goexit()
			}
			return nil
		})
		g.do("mail", 1)
		time.Sleep(time.Second)
		if synctest.Wait(); attempts.Load() != 2 || g.Len() != 0 {
			t.Errorf("%d effects are pending after %d attempts", g.Len(), attempts.Load())
		}
	})
}

func TestAnEffectWhoseErrorPanicsIsTriedAgain(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		var attempts atomic.Int32
		g := n.group(func(context.Context, *timers.Effect) error {
			if attempts.Add(1) == 1 {
				return (*time.ParseError)(nil)
			}
			return nil
		})
		g.do("mail", 1)
		time.Sleep(time.Second)
		if synctest.Wait(); attempts.Load() != 2 || g.Len() != 0 {
			t.Errorf("%d effects are pending after %d attempts", g.Len(), attempts.Load())
		}
	})
}
