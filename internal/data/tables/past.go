package tables

import (
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

type pastRows struct {
	*history.Past
	checks  *KeyChecks // of the present rows
	sampled KeyChecks  // of the past ones, for this query
}

// rekeyedSpace has no rows. Rekey drops it, which leaves a gap in the history.
func rekeyedSpace(table string) string { return indexSpace(table, "") }

// ReadingPast is Reading for earlier rows. checks are those of the present rows.
func ReadingPast(from *history.Past, checks *KeyChecks) *Tx {
	return &Tx{rows: from, past: &pastRows{Past: from, checks: checks}}
}

// checkPastKeys is checkKeys for earlier rows. It looks for a changed key function in the present ones, whose checks are remembered. If the table
// has been empty since, those may all come from a newer function, so each query takes a sample of the past.
func (tx *Tx) checkPastKeys(t *Table, uses func(*Index) bool) error {
	if tx.past.Lacks(rekeyedSpace(t.Name)) {
		return t.ErrOtherKey(nil)
	}
	var from rows.Reader = tx.past.Reader
	checks := tx.past.checks
	if tx.past.Lacks(history.Emptied(t.Name)) {
		from, checks = tx.past.Sample(4*stepRows), &tx.past.sampled // a gap in another index must not fail the read
	}
	r, err := t.record(from)
	if err != nil {
		return err
	}
	checking := Reading(from, checks)
	err = checking.checkKeys(t, r, func(x *Index) bool {
		return uses(x) && !tx.past.Lacks(indexSpace(t.Name, x.Name)) // the read itself reports a gap
	})
	tx.fits = checking.fits
	return err
}
