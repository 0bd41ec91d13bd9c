package group

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"

	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// Every type of objects has a command for the edits and imports of operators. It is none of the type's operations, so no call can name it.

// EditForm implements typedef.Definition.
func (d *definition) EditForm(c *edit.Command) (edit.Form, error) {
	f := edit.Form{Command: c, Codec: d.codec, Type: typeAt(d.state.none)}
	if c.Source != "" {
		if d.tables == nil || d.tables.Table(c.Source) == nil || d.tables.Table(c.Source).Edit == nil {
			return f, tables.LacksTable(c.Source)
		}
		rows := d.tables.Table(c.Source).Form
		f.Codec, f.Type = rows.Codecs[rows.Version], rows.Types[rows.Version]
	}
	if f.Codec == nil {
		return f, fmt.Errorf("%w: the state of type %q writes its own snapshots, so it has no columns",
			ErrInvalidArgument, d.name)
	}
	switch lacking := f.Lacking(); {
	case lacking == nil:
		return f, nil
	case c.Source != "":
		return f, tables.LacksField(c.Source, lacking.Field)
	default:
		return f, fmt.Errorf("the state of this build has no field %q: finish the deploy: %w", lacking.Field, ErrStateMismatch)
	}
}

// Edit implements typedef.Machine.
func (m *stateMachine) Edit(shared *tables.Tx, command []byte, unset *bool) ([]byte, error) {
	c, err := edit.Decode(command)
	if err != nil {
		return nil, err
	}
	f, err := m.Definition().EditForm(c)
	if err != nil {
		return nil, err
	}
	m.state = m.current()
	change := func(cells []relation.Value) (bool, error) {
		wasUnset := *unset
		*unset = f.Mode == relation.Delete
		return m.editState(f, cells, wasUnset)
	}
	if d := m.definition; c.Source != "" {
		tx := d.beginTables(shared, false)
		defer tx.Close()
		change = d.tables.Table(c.Source).Edit(tx, f)
	}
	unchanged := uint64(0)
	err = c.Each(func(cells []relation.Value) error {
		same, err := change(cells)
		if same {
			unchanged++
		}
		return err
	})
	return binary.AppendUvarint(nil, unchanged), err
}

// editState reports whether the state was already as the cells say.
func (m *stateMachine) editState(f edit.Form, cells []relation.Value, unset bool) (same bool, err error) {
	state, first := reflect.ValueOf(m.state).Elem(), m.definition.state.construct()
	before, err := f.Expect(state)
	if err != nil {
		return false, err
	}
	blank, err := f.Bytes(reflect.ValueOf(first).Elem())
	if err != nil {
		return false, err
	}
	if f.Mode == relation.Delete {
		m.state = first
		return bytes.Equal(before, blank), nil
	}
	defaults := make([]relation.Value, len(cells))
	blankCells, err := f.Project(blank)
	if err == nil {
		_, err = relation.ReadRow(defaults, blankCells)
	}
	if err == nil {
		same, err = f.Merge(state, before, cells, defaults)
	}
	absent := unset && bytes.Equal(before, blank) // a rewind may have brought a deleted state back
	if err == nil && !same && f.Mode == relation.Insert && !absent {
		err = edit.ErrTaken
	}
	return same, err
}

// editor implements tables.Table.Edit.
func (t *table) editor(tx *tables.Tx, f edit.Form) func([]relation.Value) (bool, error) {
	rows, row, zeros := rowRange{tx: tx, of: t}, newValue(t.form.Type()), make([]relation.Value, len(f.Columns))
	value := reflect.ValueOf(row).Elem()
	checkKey := f.KeyCheck(func(v reflect.Value) []byte { return t.primary(v.Addr().Interface()) })
	return func(cells []relation.Value) (same bool, err error) {
		value.SetZero()
		if err := f.Set(value, cells); err != nil {
			return false, err
		}
		if err := checkKey(value, cells); err != nil {
			return false, err
		}
		var duplicate error
		if f.Creates() { // most rows of an import are new, and need no second lookup
			if duplicate = rows.put(row, true); !errors.Is(duplicate, ErrDuplicate) {
				return false, duplicate
			}
		}
		key := t.primary(row)
		if f.Mode == relation.Delete && f.Version == "" { // this build need not be able to read the row
			found, err := tx.Delete(t.table, key)
			return !found, err
		}
		stored, err := tx.Get(t.table, key)
		switch {
		case err != nil:
			return false, err
		case stored == nil && duplicate != nil: // in a unique index
			return false, duplicate
		case stored == nil && f.Version != "":
			return false, edit.ErrChanged
		case stored == nil:
			return false, edit.ErrMissing
		}
		decoded, extra, err := t.decode(key, stored)
		if err != nil {
			return false, tx.Note(err)
		}
		value.Set(reflect.ValueOf(decoded).Elem())
		tx.Decoded(t.table, key, stored, extra)
		before, err := f.Expect(value)
		if err != nil {
			return false, err
		}
		if f.Mode == relation.Delete {
			_, err := tx.Delete(t.table, key)
			return false, err
		}
		switch same, err = f.Merge(value, before, cells, zeros); {
		case same || err != nil:
			return same, err
		case f.Mode == relation.Insert:
			return false, edit.ErrTaken
		case !bytes.Equal(t.primary(row), key):
			return false, errors.New("the row would get another key: give all columns of the key, and change a key with a put and a delete")
		}
		return false, rows.put(row, false)
	}
}
