package calls_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// The time is virtual in these tests.

func TestOperatorsSeeConflictsAndHoldsButNoFailures(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		f, registry := tillFleet{Tills: newTills(), T: t, Ctx: patiently(t)}, prometheus.NewRegistry()
		n := fleettest.StartWith(t, fleet.Config{Types: []group.Type{f.Definition, f.Safes}, Registerer: registry}).Node(0)
		f.Callers = []group.Caller{n, n, n}
		f.Pay("a", 1)
		runs := 0
		_, err := group.Atomically(f.Ctx, n, func(tx group.Caller) (int, error) {
			_, _ = f.InSafe.Call(f.Ctx, tx, "missing")
			cents, err := f.Add.Call(f.Ctx, tx, "a", 100)
			if runs++; runs == 4 { // after a rehearsal and two conflicts
				if status, err := n.GroupStatus(f.Ctx, "a"); err != nil || status.Pending.Ledger.Lock == nil || !status.Pending.Ledger.Lock.Hold {
					t.Errorf("the status shows no hold: %v", err)
				}
			}
			if runs >= 2 && runs <= 4 {
				f.Pay("a", 1)
			}
			return cents, err
		})
		noErrors(t, err)

		synctest.Wait() // the leader counts an expired hold after its release, which has let the function go on
		families, err := registry.Gather()
		noErrors(t, err)
		got := make(map[string]float64)
		for _, family := range families {
			for _, m := range family.GetMetric() {
				got[family.GetName()] += m.GetCounter().GetValue()
				if labels := m.GetLabel(); len(labels) > 0 && labels[0].GetValue() == "command" {
					got[family.GetName()] += float64(m.GetHistogram().GetSampleCount())
				}
			}
		}
		for name, want := range map[string]float64{
			"transaction_conflicts_total": 3, "transaction_holds_total": 1, "transaction_holds_expired_total": 1,
			"call_failures_total": 0, "calls_not_served_total": 0, "call_duration_seconds": 8, // four commands and four commits
		} {
			if value, exists := got["raftfleet_"+name]; !exists || value != want {
				t.Errorf("%s is %v, want %v", name, value, want)
			}
		}
		if top := topOf(f, n); !slices.Equal(top.Conflicts, []view.Conflicts{{Group: "a", Retries: 3}}) {
			t.Errorf("top has the conflicts %v", top.Conflicts)
		}
		time.Sleep(time.Minute)
		if top := topOf(f, n); len(top.Conflicts) > 0 {
			t.Errorf("after a minute, top has the conflicts %v", top.Conflicts)
		}
	})
}

func topOf(f tillFleet, n *fleet.Node) view.Top {
	top, err := api.Ask(f.Ctx, testbed.Questions(n), api.Top, api.About{})
	noErrors(f.T, err)
	return top
}

func TestTriedCallsAreReportedUnderTheirOperations(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		var seen sightings
		f := tillFleet{Tills: newTills(), T: t, Ctx: patiently(t)}
		f.KeepHistory(time.Hour)
		hooks := group.Hooks{OnQuery: func(name string, query, _ []byte, err error) { seen.Add(name, typedef.Operation(query), err) }}
		n := fleettest.Start(t, 1, group.WithHooks(f.Definition, hooks)).Node(0)
		f.Callers = []group.Caller{n, n, n}
		f.Pay("a", 1)
		_, err := group.AtomicallyWithKey(f.Ctx, n, f.KeyIn("a", "k"), func(tx group.Caller) (int, error) {
			_, _ = f.Add.Call(f.Ctx, tx, "a", -5)
			_, err := f.File.Call(f.Ctx, tx, "a", "slip")
			cents, later := f.Cents.Call(f.Ctx, tx, "a")
			return cents, errors.Join(err, later)
		})
		noErrors(t, err)
		seen.Expect(t, "a cents <nil>", "a cents <nil>") // once in each run
		history, err := testbed.Undoer(n).History(f.Ctx, "a", view.HistoryFilter{Table: "slips"}, func(string) error {
			return nil
		})
		if err != nil || len(history.Changes) != 1 || history.Changes[0].Operation != "file" {
			t.Errorf("the history is %+v (%v)", history, err)
		}
	})
}
