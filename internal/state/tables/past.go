package tables

import (
	"github.com/raftfleet/raftfleet/internal/state/history"
	"github.com/raftfleet/raftfleet/internal/state/rows"
)

type pastRows struct {
	*history.Past
	checks *KeyChecks // of the present rows
}

// ReadingPast is Reading for earlier rows. checks are those of the present rows.
func ReadingPast(from *history.Past, checks *KeyChecks) *Tx {
	return &Tx{rows: from, past: &pastRows{from, checks}}
}

// checkPastKeys is checkKeys for earlier rows. The present ones show as well whether a key function has changed, and their checks are
// remembered. That fails only if the table has been empty or was rekeyed since, so then each query takes a sample of the past.
func (tx *Tx) checkPastKeys(t *Table, uses func(*Index) bool) error {
	var from rows.Reader = tx.past.Reader
	checks := tx.past.checks
	if tx.past.Lacks(history.KeysOf(t.Name)) {
		from, checks = tx.past.Sample(4*stepRows), new(KeyChecks) // a gap in another index must not fail the read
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
