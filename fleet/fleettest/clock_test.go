package fleettest_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

const day = 24 * time.Hour

func TestAdvance(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 2, 3} {
		t.Run(fmt.Sprint(nodes, " in synctest"), func(t *testing.T) {
			t.Parallel()
			fleettest.Synctest(t, func(t *testing.T) { testAdvance(t, nodes) })
		})
	}
	t.Run("3 on loopback", func(t *testing.T) { t.Parallel(); testAdvance(t, 3) })
}

func testAdvance(t *testing.T, nodes int) {
	w, ctx := oldWallet(), t.Context()
	w.OnDemand(group.OnDemand{Replicas: nodes, RemoveAfter: 30 * day})
	f := fleettest.Start(t, nodes, w.Definition)
	n := f.Node(0)
	w.gets(t, n, "key", group.WithKey("k"))
	_, err := w.later.Call(ctx, n, "timer", int(day.Milliseconds()))
	succeeds(t, err)

	f.Advance(23 * time.Hour)
	w.gets(t, n, "key", group.WithKey("k"))
	w.has(t, n, "key", 1)
	w.has(t, n, "timer", 0)

	f.Advance(2 * time.Hour)
	w.gets(t, n, "key", group.WithKey("k"))
	w.has(t, n, "key", 2)
	w.awaits(t, n, "timer", 1)

	f.Advance(40 * day)
	until(t, func() bool {
		_, err := n.GroupStatus(ctx, "timer")
		return errors.Is(err, fleet.ErrNoGroup)
	})
	w.has(t, n, "timer", 0)
}

func TestAStoppedNodeHasTheAdvancedTime(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		w := oldWallet()
		now := group.Command0WithMeta(w.Definition, "now", func(m group.Meta, _ *inCents) (time.Time, error) { return m.Time, nil })
		f := fleettest.Start(t, 3, w.Definition)
		w.gets(t, f.Node(0), "a")
		f.Stop(0)
		f.Advance(365 * day)
		f.Start(0)
		ledBy(t, f, "a", 0)
		got, err := now.Call(t.Context(), f.Node(0), "a")
		if err != nil || f.Now().Sub(got).Abs() > time.Second || time.Until(f.Now()) != 365*day {
			t.Errorf("the group has %v, and the fleet %v: %v", got, f.Now(), err)
		}
	})
}
