package engine

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/ident"
)

func TestTheUnloadedTableIsLikeAMapAndUsesItsMemoryAgain(t *testing.T) {
	const groups, longest = 3 * rowsInPage, 40
	random := rand.New(rand.NewPCG(1, 2))
	var table unloadedTable
	want := make(map[ident.GroupID]*unloadedMember)
	for range 50_000 {
		g := ident.GroupID(1 + random.IntN(groups))
		if got := table.get(g); !reflect.DeepEqual(got, want[g]) {
			t.Fatalf("group %d: %+v instead of %+v", g, got, want[g])
		}
		if want[g] != nil {
			table.remove(table.row(g))
			delete(want, g)
			continue
		}
		letter := string(rune('a' + random.IntN(26)))
		want[g] = &unloadedMember{
			unloadedNumbers{index: random.Uint64()}, strings.Repeat(letter, random.IntN(longest+1)), letter, &unloadedCommon{term: random.Uint64N(groups)}, nil,
		}
		table.add(g, want[g])
	}
	if table.len() != len(want) || len(table.pages) > 3 || len(table.names.bytes) > groups*longest || len(table.commons.values) > groups {
		t.Errorf("%d rows for %d, %d pages, %d bytes of names, %d common parts", table.len(), len(want), len(table.pages), len(table.names.bytes), len(table.commons.values))
	}
	for row := range table.all() {
		if want[row.group] == nil {
			t.Fatalf("group %d is listed twice, or was removed", row.group)
		}
		delete(want, row.group)
	}
	if len(want) > 0 {
		t.Errorf("%d groups are not listed", len(want))
	}
	for g := range ident.GroupID(groups + 1) {
		if row := table.row(g); row != nil {
			table.remove(row)
		}
	}
	if !reflect.ValueOf(table).IsZero() {
		t.Error("an empty table keeps its memory")
	}
}
