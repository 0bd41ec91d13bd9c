package calls_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestATableThatBeginsBesideAMigratingCanaryHasItsIndexes(t *testing.T) {
	t.Parallel()
	type row struct{ N int }
	const count = 1500 // too many to read without the index
	define := func(migrates bool) (fleet.Config, func(*testing.T, *fleet.Node) (int, error)) {
		lists := group.DefineObject("list", func() *int { return new(int) })
		rows := group.Table(lists, "rows", func(r row) int { return r.N })
		if migrates {
			group.MigrateRows(rows, 1, func(r row) (row, error) { return r, nil })
		}
		descending := group.Index(rows, "descending", func(r row) int { return -r.N })
		fill := group.CommandWithMeta(lists, "fill", func(m group.Meta, _ *int, n int) (_ group.None, err error) {
			for ; n > 0 && err == nil; n-- {
				err = rows.In(m).Put(row{n})
			}
			return group.None{}, err
		})
		largest := group.Query0WithMeta(lists, "largest", func(m group.Meta, _ *int) (int, error) {
			for r, err := range descending.In(m).All() {
				return r.N, err
			}
			return 0, nil
		})
		return fleet.Config{Types: []group.Type{lists}}, func(t *testing.T, n *fleet.Node) (int, error) {
			noErrors(t, n.AddConsensusGroup(patiently(t), "g", 3, lists))
			_, err := fill.Call(patiently(t), n, "g", count)
			noErrors(t, err)
			return largest.Call(patiently(t), n, "g")
		}
	}
	fleettest.Synctest(t, func(t *testing.T) {
		old, fillAndRead := define(false)
		canary, _ := define(true)
		if got, err := fillAndRead(t, fleettest.StartWith(t, old, old, canary).Node(0)); got != count || err != nil {
			t.Errorf("the index begins with %d, %v; want %d", got, err, count)
		}
	})
}

// invoices returns a type whose command "start" sets a timer that writes a row, and its query that counts the runs.
func invoices[R any](row R, renamed ...string) (group.Type, *group.Operation0[int, int], *group.Operation0[int, int]) {
	customers := group.DefineObject("customer", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	table := group.Table(customers, "invoices", func(R) int { return 1 })
	if len(renamed) > 0 {
		table.Renamed(renamed[0], renamed[1])
	}
	issue := group.Command0WithMeta(customers, "issue", func(m group.Meta, issued *int) (int, error) {
		*issued++
		return 0, table.In(m).Put(row)
	})
	start := group.Command0WithMeta(customers, "start", func(m group.Meta, _ *int) (int, error) {
		return 0, issue.Schedule(m, "next", m.Now().Add(time.Minute))
	})
	return customers, start, group.Query0(customers, "issued", func(issued *int) (int, error) { return *issued, nil })
}

func TestACanaryHandsOverForATimerThatItCannotRun(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		old, start, issued := invoices(struct{ Cents int }{1000})
		canary, _, _ := invoices(struct{ Amount int }{1000}, "Cents", "Amount")
		f := fleettest.StartWith(t, fleet.Config{Types: []group.Type{old}}, fleet.Config{Types: []group.Type{old}},
			fleet.Config{Types: []group.Type{canary}})
		objects := 0
		for onCanary := 0; onCanary < 3; objects++ { // chance decides which node leads an object
			if objects == 200 {
				t.Fatalf("the canary leads only %d of %d objects", onCanary, objects)
			}
			name := fmt.Sprint("customer/", objects)
			_, err := start.Call(t.Context(), f.Node(0), name)
			noErrors(t, err)
			if f.Leader(name) == 2 {
				onCanary++
			}
		}
		time.Sleep(time.Minute + 10*time.Second)
		for i := range objects {
			if got, err := issued.Call(t.Context(), f.Node(0), fmt.Sprint("customer/", i)); got != 1 || err != nil {
				t.Errorf("customer/%d has %d invoices, %v", i, got, err)
			}
		}
	})
}
