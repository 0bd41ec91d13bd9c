package calls_test

import (
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestHazard234_QueriesOfAnAbsentObjectDoNotConflict(t *testing.T) {
	t.Parallel()
	var asked atomic.Int64 // stands for the time or a random value
	typ := group.DefineObject("dice", func() *counter { return &counter{} }).OnDemand(group.OnDemand{})
	roll := group.Query0(typ, "roll", func(*counter) (int64, error) { return asked.Add(1), nil })
	fleettest.Synctest(t, func(t *testing.T) {
		runs := 0
		_, err := group.Atomically(t.Context(), fleettest.Start(t, 1, typ).Node(0), func(tx group.Caller) (int64, error) {
			runs++
			if _, err := roll.Call(t.Context(), tx, "absent"); err != nil {
				return 0, err
			}
			return roll.Call(t.Context(), tx, "absent")
		})
		if err != nil || runs != 2 { // fleettest runs every function twice
			t.Errorf("the function ran %d times: %v", runs, err)
		}
	})
}
