package fleettest_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestAdvanceFiresTimersOfGroupsThatNobodyCalls(t *testing.T) {
	t.Parallel()
	for _, idle := range []time.Duration{0, 6 * time.Second} { // quiet, and asleep
		fleettest.Synctest(t, func(t *testing.T) {
			w := oldWallet()
			var fired atomic.Bool
			ring := group.Command(w.Definition, "ring", func(*inCents, int) (int, error) { fired.Store(true); return 0, nil })
			set := group.Command0WithMeta(w.Definition, "set", func(m group.Meta, _ *inCents) (int, error) {
				return 0, ring.Schedule(m, "", m.Time.Add(day), 0)
			})
			f := fleettest.Start(t, 3, w.Definition)
			_, err := set.Call(t.Context(), f.Node(0), "a")
			succeeds(t, err)
			time.Sleep(idle)
			f.Advance(day)
			if time.Sleep(time.Second); !fired.Load() {
				t.Errorf("the timer of a group that was idle for %v has not fired", idle)
			}
		})
	}
}
