package calls_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/testing/model/editing"
)

// The state of each object here equals that of a new one, so only its past decides.
func TestAnInsertSetsOnlyAStateThatNobodyHasUsed(t *testing.T) {
	t.Parallel()
	type profile struct{ Name string }
	type note struct{ ID int }
	d := group.DefineObject("profile", func() *profile { return new(profile) }).OnDemand(group.OnDemand{})
	group.Table(d, "notes", func(n note) int { return n.ID })
	use := group.Command0(d, "use", func(*profile) (int, error) { return 0, nil })
	var draws atomic.Int64 // each run has another answer, so a function can commit only what its trial has recorded
	draw := group.Command0(d, "draw", func(*profile) (int64, error) { return draws.Add(1), nil })
	fleettest.Synctest(t, func(t *testing.T) {
		f, ctx := fleettest.Start(t, 1, d), t.Context()
		edit := func(name string, table relation.Table, mode relation.Mode, state profile) (applied bool) {
			columns, cells := editing.CellsOf(note{1})
			if table.Kind == relation.States {
				columns, cells = editing.CellsOf(state)
			}
			table.Type, table.Columns = "profile", columns
			_, err := editing.Send(ctx, f.Node(0), d, relation.Edit{
				Table: table, Mode: mode, Changes: []relation.Change{{Object: name, Rows: 1, Cells: cells}},
			})
			if err != nil && !strings.Contains(err.Error(), "exists already") {
				t.Fatal(err)
			}
			return err == nil
		}
		states, notes := relation.Table{Kind: relation.States}, relation.Table{Kind: relation.Rows, Source: "notes"}
		steps := map[rune]func(name string){
			'c': func(name string) { gives(t, 0)(use.Call(ctx, f.Node(0), name)) },
			't': func(name string) { noErrors(t, group.Transact(ctx, f.Node(0), use.On("a"), use.On(name))) },
			'r': func(name string) { edit(name, notes, relation.Insert, profile{}) },
			's': func(name string) { edit(name, states, relation.Replace, profile{}) },
			'd': func(name string) { edit(name, states, relation.Delete, profile{}) },
		}
		steps['f'] = func(name string) {
			runs := 0
			_, err := group.Atomically(ctx, f.Node(0), func(tx group.Caller) (int64, error) {
				drawn, err := draw.Call(ctx, tx, name)
				if runs++; runs <= 2 { // fleettest runs a function twice before it commits
					steps['d'](name)
				}
				return drawn, err
			})
			noErrors(t, err)
		}
		// The letters stand for a command, a transaction, and edits that add a row, set the state and delete it. In the
		// function f, an operator deletes the state between the trial and the commit.
		inserts := map[string]bool{
			"r": true, "cd": true, "cdr": true, "sd": true,
			"c": false, "cr": false, "rc": false, "rt": false, "rs": false, "s": false, "cdc": false, "cdt": false,
			"cf": false,
		}
		for past := range inserts {
			for _, step := range past {
				steps[step](past)
			}
		}
		f.Stop(0)
		f.Start(0)
		for past, want := range inserts {
			if got := edit(past, states, relation.Insert, profile{"Bob"}); got != want {
				t.Errorf("after %q, the insert is applied: %v", past, got)
			}
		}
	})
}
