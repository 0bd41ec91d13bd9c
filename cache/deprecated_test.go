package cache

import (
	"maps"
	"testing"
)

func TestNamesOfRelease1(t *testing.T) {
	table := NewLimited(4)
	table.Put("forgotten", Route{Group: 1, Leader: 1})
	table.Put("a", Route{Group: 2, Leader: 1})
	table.Put("b", Route{Group: 3, Leader: 1})
	table.Put("c", Route{Group: 4, Leader: 1})
	table.Put("d", Route{Group: 5, Leader: 1})
	table.Put("b", Route{Group: 3, Leader: 2, Term: 1}) // b is now in both generations
	if table.Len() != 3 {
		t.Errorf("the table has %v", maps.Collect(table.All()))
	}
	table.Forget(1)
	if got := maps.Collect(table.All()); !maps.Equal(got, map[string]Route{"b": {Group: 3, Leader: 2, Term: 1}}) {
		t.Errorf("without node 1 the table has %v", got)
	}
}
