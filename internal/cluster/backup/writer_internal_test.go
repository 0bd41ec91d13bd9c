package backup

import (
	"cmp"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"
)

func TestSortByNameIsStable(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for size := range 60 {
		entries := make([]Entry, size)
		for i := range entries {
			entries[i] = Entry{Group: Group{Name: strconv.Itoa(r.IntN(20))}, Bytes: int64(i)}
		}
		want := slices.Clone(entries)
		slices.SortStableFunc(want, func(a, b Entry) int { return cmp.Compare(a.Name, b.Name) })
		sortByName(entries)
		if !reflect.DeepEqual(entries, want) {
			t.Fatalf("got %v, want %v", entries, want)
		}
	}
}
