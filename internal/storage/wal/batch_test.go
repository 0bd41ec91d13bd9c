package wal

import "testing"

// Each free batch carries copies sooner or later. If it kept their records, the heap would grow for hours.
func TestOnlyOrdinaryBatchesKeepTheirRecords(t *testing.T) {
	l := open(t, t.TempDir(), Options{})
	for _, copies := range []bool{false, true} {
		b := l.NewBatch()
		b.Append(Member{2, 1}, nil, entries(1, 1, 1, 10))
		if copies {
			b.move(b.records[0].ml, entries(1, 1, 1, 10), 0)
		}
		b.Discard()
		if kept := cap(b.records) > 0; kept == copies {
			t.Errorf("a batch with copies (%t) keeps room for %d records", copies, cap(b.records))
		}
	}
}
