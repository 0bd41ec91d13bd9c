package model

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/group"
)

// This file has the multi-key index. The build that adds the plain index also adds this one. If the new build changes the plain index, the old one has
// this one with a single key.

// labelsOf returns keys that often repeat. Most rows of a fill have none, which keeps answers cheap.
func labelsOf(r Row) []int {
	if r.Key >= 100 && r.Key%8 != 0 {
		return nil
	}
	return []int{r.Tag, r.Code % 4, r.Key % 3}
}

// orderedByEach returns what a multi-key index has: each row once for each of its keys that counts.
func orderedByEach(rows []Row, keys func(Row) []int, counts func(key int) bool) (all []Row) {
	type entry struct {
		key int
		row Row
	}
	var entries []entry
	for _, r := range rows {
		for _, key := range slices.Compact(slices.Sorted(slices.Values(keys(r)))) {
			if counts(key) {
				entries = append(entries, entry{key, r})
			}
		}
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.key, b.key) })
	for _, e := range entries {
		all = append(all, e.row)
	}
	return all
}

func anyKey(int) bool { return true }

func (t *tableSet) declareLabels(upgraded bool) {
	switch {
	case !upgraded && t.ChangesIndex:
		t.labels, t.labelsOf = group.Index(t.rows, "labels", tagOf), func(r Row) []int { return []int{r.Tag} }
	case upgraded || !t.AddsIndex:
		t.labels, t.labelsOf = group.MultiIndex(t.rows, "labels", labelsOf), labelsOf
	}
}

// labeled returns what the index must have.
func (t *tableSet) labeled(rows []Row) []Row {
	if t.labels == nil {
		return nil
	}
	return orderedByEach(rows, t.labelsOf, anyKey)
}

// noteLabels counts a read of the index that has shown more entries than rows while builds with and without its keys may run.
func (t *tableSet) noteLabels(entries, rows int) {
	if entries > rows && (t.AddsIndex || t.ChangesIndex) && t.app.mixed.Load() {
		t.app.MultiKeyReads.Add(1)
	}
}
