package cleanup

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestAGroupIsDueWithItsOldestReceiptOrItsExpiry(t *testing.T) {
	var table Table
	one := []group.CommandID{{Session: 1, Sequence: 2}}
	dueAt := func(want int64) {
		t.Helper()
		_, early := table.First(want - 1)
		if r, due := table.First(want); early || !due || r.Group != 7 {
			t.Fatalf("due before %d: %v, and then: %v", want, early, due)
		}
	}
	table.Expect(7, 1000)
	dueAt(1000)
	table.Add(7, one, 10)
	table.Add(7, one, 20)
	table.Expect(7, 2000)
	dueAt(10)
	table.Pop(table.Find(7), 2)
	table.Add(7, one, 30)
	dueAt(30)
	table.Remove(table.Find(7))
	if _, due := table.First(5000); due || table.Find(7) != nil || table.receipts != 0 {
		t.Fatal("the group is not forgotten")
	}
}

func TestATableIsBounded(t *testing.T) {
	var table Table
	for g := range ident.GroupID(maxGroups + 10) {
		table.Expect(g, 5)
		table.Add(g, make([]group.CommandID, 4), 1)
	}
	if len(table.groups) != maxGroups || table.receipts != maxReceipts {
		t.Fatalf("%d groups and %d receipts", len(table.groups), table.receipts)
	}
}
