package tables

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/codec"
)

// Put stores a row. encode gets the fields that the former row had beyond those of this build. With insert, there must be no former row.
func (tx *Tx) Put(t *Table, key []byte, insert bool, encode func(carried *codec.Drift) ([]byte, error)) error {
	return tx.change(t, false, func(r *record) (err error) {
		old := tx.rows.Get(t.Name, key)
		var was Keys
		if old != nil && insert {
			return fmt.Errorf("table %q: %w", t.Name, ErrDuplicate)
		} else if old != nil {
			if was, err = tx.keysAt(t, key, old); err != nil {
				return err
			}
		}
		if was.ReadOnly != nil {
			return was.ReadOnly
		}
		row, err := encode(was.Carried)
		if err != nil || bytes.Equal(row, old) {
			return err
		}
		// Keys come from what is stored: that is all that later commands have to find the entries again.
		is, err := t.KeysOf(row)
		if err != nil {
			return err
		}
		if !bytes.Equal(is.Primary, key) {
			return fmt.Errorf("table %q: %w: the key of the row depends on something that is not stored, such as a time zone", t.Name, ErrInvalid)
		}
		if err := t.checkKey(key); err != nil {
			return err
		}
		if r, err = tx.claimForm(t, r); err != nil {
			return err
		}
		if err := tx.reindex(t, r, key, &was, &is); err != nil {
			return err
		}
		tx.set(t.Name, key, row)
		return tx.feed(t, r, old, row)
	})
}

// Delete removes a row, and reports whether there was one. It also removes a row that this build cannot read.
func (tx *Tx) Delete(t *Table, key []byte) (bool, error) {
	if _, err := tx.openToWrite(t); err != nil {
		return false, err
	}
	old := tx.rows.Get(t.Name, key)
	if old == nil {
		return false, nil
	}
	err := tx.change(t, true, func(r *record) error {
		var was *Keys
		if len(r.Indexes) > 0 {
			if keys, err := t.keysAt(key, old); err == nil {
				was = &keys
			}
		}
		if err := tx.reindex(t, r, key, was, nil); err != nil {
			return err
		}
		tx.set(t.Name, key, nil)
		return tx.feed(t, r, old, nil)
	})
	return err == nil, err
}

// keysAt returns the keys of a stored row. A panic of the program becomes an error, so that it does not keep anyone from deleting the row.
func (t *Table) keysAt(key, row []byte) (keys Keys, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("table %q: a key function or migration panics for a stored row (%.200s): %w", t.Name, fmt.Sprint(p), ErrMismatch)
		}
	}()
	if keys, err = t.KeysOf(row); err == nil && !bytes.Equal(keys.Primary, key) {
		err = t.ErrOtherKey()
	}
	return keys, err
}

// ErrOtherKey returns the error for a row that this build would store under another key.
func (t *Table) ErrOtherKey() error {
	return fmt.Errorf("table %q: this build gives a stored row another key: neither the key function nor a migration may change that: %w", t.Name, ErrMismatch)
}

func (t *Table) checkKey(key []byte) error {
	if len(key) > MaxKeyBytes {
		return fmt.Errorf("table %q: a key of %d bytes, the limit is %d: %w", t.Name, len(key), MaxKeyBytes, ErrLimit)
	}
	return nil
}

// claimForm returns an error if this build converts rows, and too few members can read them then. So one node can be tried and rolled back.
func (tx *Tx) claimForm(t *Table, r *record) (*record, error) {
	for _, mark := range t.Form.needs {
		if slices.Contains(r.Needs, mark) {
			continue
		}
		if !tx.leader.Members.MostHave(t.Name, mark) {
			err := mismatch(t.Name, mark, "this build writes rows with "+mark+", and a majority of the group's members is not known to read them: deploy it on more nodes")
			err.Lacks = true
			return nil, err
		}
		r = r.clone()
		r.Needs = append(r.Needs, mark)
		tx.save(t.Name, r)
	}
	return r, nil
}
