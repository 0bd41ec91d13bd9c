package effects

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// unload suspends the runs of a member if they wait for at least 3 s.
func (g *fakeGroup) unload() (time.Duration, bool) {
	d, ok := g.Suspend(g, 3*time.Second)
	if ok {
		g.leading.Store(0)
	}
	synctest.Wait()
	return d, ok
}

// load returns the member of a group. If that was unloaded, it is a new one with the same effects.
func (n *node) load(id ident.GroupID) *fakeGroup {
	newest, _ := n.members.Load(id)
	was := newest.(*fakeGroup)
	if n.suspensionOf(id) == nil {
		return was
	}
	g := &fakeGroup{runner: was.runner, id: id, act: was.act, last: was.last}
	for number, e := range was.all.Range {
		g.all.Store(number, e)
	}
	g.Replace(was.pending.Clone())
	g.leading.Store(1)
	n.members.Store(id, g)
	g.Lead(g, 1)
	return g
}

// failing returns a group whose one effect has failed for a minute, and the count of its attempts.
func failing(n *node) (*fakeGroup, *atomic.Int64) {
	attempts := new(atomic.Int64)
	g := n.group(func(context.Context, *timers.Effect) error {
		attempts.Add(1)
		return errors.New("no route")
	})
	g.do("mail", 1)
	time.Sleep(time.Minute)
	synctest.Wait()
	return g, attempts
}

func TestABackoffOutlastsItsMember(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		g, attempts := failing(n)
		before, tried := n.List(Filter{}, 5), attempts.Load()
		left, ok := g.unload()
		if !ok || g.Runs() != 0 || n.SuspendedBytes() == 0 {
			t.Fatalf("suspended: %t, with %d runs and %d bytes", ok, g.Runs(), n.SuspendedBytes())
		}
		if now := n.List(Filter{}, 5); now.Total != 1 || now.Oldest[0] != before.Oldest[0] || len(n.Failing()) != 1 {
			t.Errorf("the list was %+v, and is %+v", before, now)
		}

		time.Sleep(left - time.Second)
		n.load(g.id)
		synctest.Wait()
		if attempts.Load() != tried || n.SuspendedBytes() != 0 {
			t.Fatalf("the load has caused %d attempts, and left %d bytes", attempts.Load()-tried, n.SuspendedBytes())
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if s := n.List(Filter{}, 5).Oldest[0]; attempts.Load() != tried+1 || s.Failures != int(tried)+1 {
			t.Errorf("after the backoff: %d more attempts, %+v", attempts.Load()-tried, s)
		}
	})
}

func TestOperatorsReachSuspendedEffects(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		g, attempts := failing(n)
		tried := attempts.Load()
		for _, c := range []Change{{}, {Cancel: true}} {
			if _, ok := n.load(g.id).unload(); !ok {
				t.Fatal("the effect is not suspended")
			}
			changed, _ := n.Change(t.Context(), Change{Filter: Filter{Action: "other"}})
			if changed != 0 || n.SuspendedBytes() == 0 {
				t.Error("a change of another action has loaded the member")
			}
			changed, err := n.Change(t.Context(), c)
			synctest.Wait()
			if changed != 1 || err != nil || attempts.Load() != tried+1 {
				t.Fatalf("%+v has changed %d (%v), after %d attempts", c, changed, err, attempts.Load()-tried)
			}
		}
		if left := n.List(Filter{}, 1); left.Total != 0 {
			t.Errorf("after the cancellation: %+v", left)
		}
	})
}

func TestAnEffectThatRunsOrIsAboutToKeepsItsMember(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		running := n.group(hang)
		running.do("mail", 1)
		soon := n.group(func(context.Context, *timers.Effect) error { return errors.New("no route") })
		soon.do("mail", 1)
		for _, g := range []*fakeGroup{running, soon} {
			if _, ok := g.unload(); ok || g.Runs() != 1 {
				t.Errorf("group %s is suspended", g.id)
			}
		}
	})
}

func TestAResultThatIsTooLargeIsNotComputedAgainAfterALoad(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		var attempts atomic.Int64
		g := n.group(func(context.Context, *timers.Effect) error {
			attempts.Add(1)
			return TooLarge("2 MiB")
		})
		g.do("mail", 1)
		if _, ok := g.unload(); !ok {
			t.Fatal("the effect is not suspended")
		}
		n.load(g.id)
		time.Sleep(time.Hour)
		if s := n.List(Filter{}, 1).Oldest[0]; attempts.Load() != 1 || s.State != Unrecorded {
			t.Errorf("after %d attempts: %+v", attempts.Load(), s)
		}
	})
}

func TestGroupsThatWaitForASlotAreLoadedInTurn(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		const groups = 3 * maxAttempts
		var attempts atomic.Int64
		unloaded := 0
		for range groups {
			g := n.group(func(context.Context, *timers.Effect) error {
				attempts.Add(1)
				time.Sleep(time.Second)
				return nil
			})
			g.do("mail", 1)
			if _, ok := g.unload(); ok {
				unloaded++
			}
		}
		if want := groups - maxAttempts - longQueue; unloaded != want {
			t.Errorf("%d members were unloaded, want %d", unloaded, want)
		}
		time.Sleep(4 * time.Second) // three rounds, with all slots in use
		if left := n.List(Filter{}, 1).Total; left != 0 || attempts.Load() != groups {
			t.Errorf("%d effects are left after %d attempts", left, attempts.Load())
		}
	})
}
