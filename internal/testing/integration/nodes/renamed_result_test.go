package nodes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// An invoicing is a build whose results have rows of type R.
type invoicing[R comparable] struct {
	group.Type
	keyIn func(object, key string) group.StoredKey
	row   R
	table *group.TableOf[int, R]
	issue *group.Operation0[int, R]
	list  *group.Operation[int, int, []R] // repeats the row
}

func newInvoicing[R comparable](row R) *invoicing[R] {
	d := group.DefineObject("invoicing", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	b := &invoicing[R]{Type: d, row: row, table: group.Table(d, "invoices", func(R) int { return 1 })}
	b.keyIn = d.KeyIn
	b.issue = group.Command0WithMeta(d, "issue", func(m group.Meta, _ *int) (R, error) {
		return row, b.table.In(m).Put(row)
	})
	b.list = group.QueryWithMeta(d, "list", func(m group.Meta, _ *int, count int) (all []R, err error) {
		stored, _, err := b.table.In(m).First()
		for range count {
			all = append(all, stored)
		}
		return all, err
	})
	return b
}

// isServed calls the object. The results that are stored under its keys may be those of another build.
func (b *invoicing[R]) isServed(t *testing.T, c group.Caller, key string) {
	t.Helper()
	if got, err := b.issue.Call(testbed.WithTime(t), c, "ann", group.WithKey(key)); err != nil || got != b.row {
		t.Errorf("the command returns %+v, %v", got, err)
	}
	if got, err := b.list.Call(testbed.WithTime(t), c, "ann", 1); err != nil || len(got) != 1 || got[0] != b.row {
		t.Errorf("the query returns %+v, %v", got, err)
	}
	issue := func(tx group.Caller) (R, error) { return b.issue.Call(t.Context(), tx, "ann") }
	got, err := group.AtomicallyWithKey(testbed.WithTime(t), c, b.keyIn("ann", "function "+key).For("issue"), issue)
	if err != nil || got != b.row {
		t.Errorf("the transaction returns %+v, %v", got, err)
	}
	answer, err := group.CallJSON(testbed.WithTime(t), c, b.Type, "ann", "list", []byte("1"), true)
	if err != nil || strings.Count(string(answer), "1000") != 1 {
		t.Errorf("the query returns the JSON %s, %v", answer, err)
	}
}

func TestAResultKeepsARenamedFieldDuringADeploy(t *testing.T) {
	t.Parallel()
	type before struct{ Number, Cents int }
	type after struct{ Number, Amount int }
	fleettest.Synctest(t, func(t *testing.T) {
		old, renamed := newInvoicing(before{1, 1000}), newInvoicing(after{1, 1000})
		renamed.table.Renamed("Cents", "Amount")
		f := fleettest.Start(t, 3, old.Type)
		lead := func(node int) {
			testbed.NoErrors(t, f.Node(node).TransferLeader(testbed.WithTime(t), "ann", fmt.Sprint("n", node)))
		}
		old.isServed(t, f.Node(0), "old")
		f.Deploy(0, renamed.Type)
		lead(2)
		renamed.isServed(t, f.Node(0), "old")

		f.Deploy(1, renamed.Type)
		lead(0)
		renamed.isServed(t, f.Node(0), "new")
		old.isServed(t, f.Node(2), "new")

		const many = 100_000 // too many to repeat the field
		if got, err := old.list.Call(testbed.WithTime(t), f.Node(2), "ann", many); err == nil {
			t.Errorf("the old build reads a large result that begins with %+v", got[0])
		}
		got, err := renamed.list.Call(testbed.WithTime(t), f.Node(1), "ann", many)
		if err != nil || len(got) != many || got[0] != renamed.row {
			t.Errorf("the new build reads %d rows of a large result, with the error %v", len(got), err)
		}
	})
}
