package tables

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// An Encoder returns the bytes of a row, for which it may use an empty buffer. It gets the fields that the former row had beyond those of this
// build. It leaves the keys zero unless it knows that they are those that Table.KeysOf would return.
type Encoder func(buffer []byte, carried *codec.Drift) (row []byte, keys Keys, err error)

// A rowBuffer has room for most rows. The store copies what it keeps.
type rowBuffer [4 << 10]byte

var buffers = sync.Pool{New: func() any { return new(rowBuffer) }}

// Put stores a row. With insert, there must be no former row.
func (tx *Tx) Put(t *Table, key []byte, insert bool, encode Encoder) error {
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
			return &Unreadable{was.ReadOnly}
		}
		carried, err := tx.carried(t, was.Extra)
		if err != nil {
			return err
		}
		buffer := buffers.Get().(*rowBuffer)
		defer buffers.Put(buffer)
		row, is, err := encode(buffer[:0], carried)
		if err != nil || bytes.Equal(row, old) {
			return err
		}
		// Keys come from what is stored: that is all that later commands have to find the entries again.
		if is.Primary == nil {
			if is, err = t.KeysOf(row); err != nil {
				return err
			}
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
		return tx.replace(t, r, key, old, row)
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
	was, err := tx.keysAt(t, key, old)
	if _, misfits := errors.AsType[*Misfit](err); misfits {
		return false, tx.Note(err)
	} else if err != nil {
		err = tx.remove(t, key, old, nil)
	} else {
		err = tx.remove(t, key, old, &was)
	}
	return err == nil, err
}

// remove deletes a row that exists. was is nil if this build cannot read it.
func (tx *Tx) remove(t *Table, key, old []byte, was *Keys) error {
	return tx.change(t, true, func(r *record) error {
		if err := tx.reindex(t, r, key, was, nil); err != nil {
			return err
		}
		return tx.replace(t, r, key, old, nil)
	})
}

// replace changes a row whose index entries are up to date, and tells those who follow the table.
func (tx *Tx) replace(t *Table, r *record, key, old, row []byte) error {
	tx.set(t.Name, key, row)
	if o := tx.leader.Observer; o != nil {
		if err := o.Changed(Change{Table: t.Name, Key: key, Old: old, New: row, Rewinds: tx.rewinds}); err != nil {
			return err
		}
	}
	return tx.feed(t, r, old, row)
}

// carried returns the fields of a stored row that stay when it is replaced. Those that this build drops stay until the builds of all members drop
// them. A field in a nested struct cannot be carried along, so the row counts as converted, and needs a majority.
func (tx *Tx) carried(t *Table, stored Extra) (*codec.Drift, error) {
	if stored.Dropped == nil {
		return stored.Carried, nil
	}
	carried := stored.Carried
	for _, path := range stored.Dropped.Dropped {
		mark := droppedFieldMark(path)
		if tx.leader.Members.AllConfirm(t.Name, mark) {
			continue
		}
		if stored.Dropped.DroppedInside && !tx.leader.Members.MostHave(t.Name, mark) {
			err := mismatch(t.Name, mark, "this build drops the field "+path+", and a majority of the group's members is not known to do so: deploy it on more nodes")
			err.Lacks = true
			return nil, err
		}
		carried = stored.Dropped.KeepDropped()
	}
	return carried, nil
}

// keysAt returns the keys of a stored row, also with a *Misfit. A panic of the program becomes an error, so that it does not keep anyone from deleting the row.
func (t *Table) keysAt(key, row []byte) (keys Keys, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("table %q: a key function or migration panics for a stored row (%.200s): %w", t.Name, fmt.Sprint(p), ErrMismatch)
		}
	}()
	if keys, err = t.KeysOf(row); err == nil && !bytes.Equal(keys.Primary, key) {
		err = t.ErrOtherKey(key)
	}
	return keys, err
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
