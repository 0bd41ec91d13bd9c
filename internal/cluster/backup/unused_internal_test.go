package backup

import (
	"slices"
	"testing"
)

func TestARecordKeepsItsUnusedNames(t *testing.T) {
	var g Group
	var want []string
	for name := "é/"; len(want) < MaxUnused; name = "é/" + string(rune('à'+len(want))) {
		g.AddUnused(name)
		want = append(want, name)
		if got := g.unusedNames(); g.NumUnused() != len(want) || !slices.Equal(got, want) {
			t.Fatalf("the record counts %d of %d names: %q", g.NumUnused(), len(want), got)
		}
	}
}
