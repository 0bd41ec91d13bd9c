package calls_test

import (
	"testing"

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
