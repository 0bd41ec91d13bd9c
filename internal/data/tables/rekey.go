package tables

import (
	"bytes"
	"errors"

	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// A Merge returns the row that replaces two with the same key. kept has that key already. carried is as for Put.
type Merge func(kept, moved []byte, carried *codec.Drift) ([]byte, error)

// Rekey moves the rows of one page after a cursor to the keys that this build gives them, and returns the next cursor. After an error it has changed nothing.
func (tx *Tx) Rekey(t *Table, cursor string, merge Merge) (next string, err error) {
	checks := tx.keys
	tx.keys, tx.fits = nil, nil
	defer func() { tx.keys = checks }()
	if _, err := tx.openToWrite(t); err != nil {
		return "", err
	}
	keep := tx.leader.Journal.Len()
	defer func() { tx.leader.Journal.RollBack(keep) }()
	page, next, err := tx.Page(Selection{Table: t}, cursor, stepRows)
	if err != nil {
		return "", err
	}
	for _, row := range page {
		if err := tx.moveFrom(t, row.Key, merge, checks); err != nil {
			return "", err
		}
	}
	keep = tx.leader.Journal.Len()
	return next, nil
}

// moveFrom moves the row under a key if it belongs elsewhere. The row in its new place may have to move as well.
func (tx *Tx) moveFrom(t *Table, key []byte, merge Merge, checks *KeyChecks) error {
	moved, to, err := tx.takeMisfit(t, key)
	for moved != nil && err == nil {
		if checks.distrust(); tx.leader.KeepsHistory {
			tx.leader.Journal.Drop(rekeyedSpace(t.Name))
		}
		displaced, displacedTo, err := tx.takeMisfit(t, to.Primary)
		if err != nil {
			return err
		}
		if err := tx.putMoved(t, moved, to, merge); err != nil {
			return err
		}
		moved, to = displaced, displacedTo
	}
	return err
}

// putMoved stores a row that was just removed. It may keep its unique keys while their index is rebuilt, and its bytes when the tables are full.
// Writes that merge makes have no such rights.
func (tx *Tx) putMoved(t *Table, row []byte, keys *Keys, merge Merge) error {
	defer func() { tx.moved = nil }()
	kept := tx.rows.Get(t.Name, keys.Primary)
	return tx.Put(t, keys.Primary, false, func(_ []byte, carried *codec.Drift) (_ []byte, _ Keys, err error) {
		if kept != nil {
			row, err = merge(kept, row, carried)
		}
		tx.moved = keys
		return row, Keys{}, err
	})
}

// takeMisfit deletes the row under a key if this build gives it another key, and returns it with its keys.
func (tx *Tx) takeMisfit(t *Table, key []byte) (row []byte, to *Keys, err error) {
	if row = tx.rows.Get(t.Name, key); row == nil {
		return nil, nil, nil
	}
	was, err := t.keysAt(key, row)
	if _, misfits := errors.AsType[*Misfit](err); !misfits {
		return nil, nil, nil
	}
	return bytes.Clone(row), &was, tx.remove(t, key, row, &was)
}

// distrust keeps no result of a check until the evaluation ends: it may depend on a move that is taken back.
func (k *KeyChecks) distrust() {
	if k != nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.moving = true
	}
}
