package fleettest_test

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func TestNodesWithDifferentTokensAreReported(t *testing.T) {
	t.Parallel()
	const ann, bob, other = "ann all 0123456789abcdef\n", "bob read fedcba9876543210", "ann all 0123456789abcdeF\n"
	f := fleettest.StartOn(t, fleettest.Memory, fleet.Config{Admin: "127.0.0.1:0", AdminToken: ann + bob}, fleet.Config{Admin: "127.0.0.1:0", AdminToken: ann})
	for _, c := range []struct {
		tokens string
		differ bool
	}{{ann, true}, {bob + " rate=5\n" + ann, false}, {other + bob, true}, {ann + bob, false}, {ann + bob + " prefix=eu/", true}} {
		succeeds(t, f.Node(1).Reload(fleet.Config{AdminToken: c.tokens}))
		until(t, func() bool {
			s, err := f.Node(0).Status(t.Context())
			return err == nil && slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Kind == "tokens_differ" }) == c.differ
		})
	}
}

func TestTheLastNodeThatReadsMigratedRowsIsCritical(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		type row struct{ ID int }
		build := func(migrates bool) (group.Type, *group.Operation[int, int, int]) {
			d := group.DefineObject("shelf", func() *int { return new(int) }).OnDemand(group.OnDemand{})
			table := group.Table(d, "rows", func(r row) int { return r.ID })
			if migrates {
				group.MigrateRows(table, 1, func(old row) (row, error) { return old, nil })
			}
			return d, group.CommandWithMeta(d, "put", func(m group.Meta, _ *int, id int) (int, error) {
				if id == 0 {
					return 0, nil
				}
				return 0, table.In(m).Put(row{id})
			})
		}
		old, _ := build(false)
		next, put := build(true)
		f := fleettest.Start(t, 3, next)
		for id, name := range []string{"empty", "migrated"} {
			until(t, func() bool { _, err := put.Call(t.Context(), f.Node(0), name, id); return err == nil })
		}
		f.Deploy(1, old)
		f.Deploy(2, old)
		until(t, func() bool { return slices.Equal(atRisk(t, f, 0), []string{"migrated"}) })
	})
}
