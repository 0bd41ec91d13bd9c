package edit

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// The errors of a row that is not as the command expects.
var (
	ErrChanged = errors.New("it has changed since it was read: get it again")
	ErrMissing = errors.New("there is no row with this key: give all columns of the key, or use the mode replace")
	ErrTaken   = errors.New("it exists already with other values, stored or in an earlier line: to overwrite it, use the mode replace or update")
)

// A Form is a Command together with the Go type that a build has for its rows or its state. The values that its methods take are addressable ones of that type.
type Form struct {
	*Command
	Codec *codec.Codec
	Type  reflect.Type
}

// Lacking returns the first column for which the type has no field, or nil.
func (f Form) Lacking() *relation.Column {
	scratch := reflect.New(f.Type).Elem()
	for i := range f.Columns {
		if f.Codec.Assign(scratch, f.Columns[i].Field, relation.Value{}) != nil {
			return &f.Columns[i]
		}
	}
	return nil
}

// Check returns a problem for each cell that does not fit its field, and for each row of a table that would be stored with more than maxRowBytes,
// up to a number.
func (f Form) Check(most, maxRowBytes int) (problems []relation.Problem) {
	scratch, row := reflect.New(f.Type).Elem(), 0
	_ = f.Each(func(cells []relation.Value) error { // the caller has refused malformed cells
		scratch.SetZero()
		for i := 0; i < len(cells) && len(problems) < most; i++ {
			if err := f.Codec.Assign(scratch, f.Columns[i].Field, cells[i]); err != nil {
				problems = append(problems, relation.Problem{Row: row, Column: f.Columns[i].Name, Message: err.Error()})
			}
		}
		if f.Source != "" && f.Mode != relation.Delete && len(problems) < most {
			encoded, _ := f.Bytes(scratch)                    // the row may still become valid when it is merged with a stored one
			if size := 1 + len(encoded); size > maxRowBytes { // a stored row begins with its version
				message := fmt.Sprintf("the row would have %d bytes, and the limit is %d: shorten its values, or split it", size, maxRowBytes)
				problems = append(problems, relation.Problem{Row: row, Message: message})
			}
		}
		row++
		return nil
	})
	return problems
}

// Set sets the fields of v whose cells are not absent.
func (f Form) Set(v reflect.Value, cells []relation.Value) error {
	for i := range cells {
		if err := f.Codec.Assign(v, f.Columns[i].Field, cells[i]); err != nil {
			return fmt.Errorf("column %d: %v", i, err)
		}
	}
	return nil
}

// Bytes returns the encoding of v, without the fields that only other builds know.
func (f Form) Bytes(v reflect.Value) ([]byte, error) {
	return f.Codec.AppendWhole(nil, v.Addr().Interface(), nil)
}

// Project returns the cells that a scan shows for a result of Bytes.
func (f Form) Project(encoded []byte) ([]byte, error) {
	cells, _, err := codec.NewProjector(f.Columns, f.Codec, f.Type).Append(nil, encoded)
	return cells, err
}

// Expect returns the Bytes of a stored value, or ErrChanged unless that has the command's version.
func (f Form) Expect(stored reflect.Value) ([]byte, error) {
	encoded, err := f.Bytes(stored)
	if err != nil || f.Version == "" {
		return encoded, err
	}
	scanned := slices.DeleteFunc(slices.Clone(f.Columns), func(c relation.Column) bool { return c.Promoted() })
	cells, _, err := codec.NewProjector(scanned, f.Codec, f.Type).Append(nil, encoded)
	if err == nil && relation.Version(cells) != f.Version {
		err = ErrChanged
	}
	return encoded, err
}

// Merge changes a stored value whose Bytes were before, and reports whether it is still the same. Except in an update, an absent cell gets its default.
// Fields without a column keep their values, since the caller has taken the columns from a build that does not know them.
func (f Form) Merge(stored reflect.Value, before []byte, cells, defaults []relation.Value) (same bool, err error) {
	given := cells
	cells = slices.Clone(given)
	for i := range cells {
		switch absent := cells[i].Class == relation.AbsentClass; {
		case !f.Columns[i].Promoted():
			if absent && f.Mode != relation.Update {
				cells[i] = defaults[i]
			}
		case !absent && f.Version != "" && f.keeps(before, i, cells[i]) && f.hasWhole(given, i):
			cells[i] = relation.Absent // the user has changed the field in the JSON of its struct
		}
	}
	if err := f.Set(stored, cells); err != nil {
		return false, err
	}
	after, err := f.Bytes(stored)
	return bytes.Equal(before, after), err
}

// hasWhole reports whether the embedded struct that contains a promoted column has a cell too.
func (f Form) hasWhole(cells []relation.Value, promoted int) bool {
	i := slices.IndexFunc(f.Columns, func(c relation.Column) bool { return c.Field == f.Columns[promoted].Path()[0] })
	return i >= 0 && cells[i].Class != relation.AbsentClass
}

// keeps reports whether a result of Bytes already has the value of a cell.
func (f Form) keeps(encoded []byte, column int, cell relation.Value) bool {
	v := reflect.New(f.Type).Elem()
	if f.Codec.Decode(bytes.Clone(encoded), v.Addr().Interface()) != nil || f.Codec.Assign(v, f.Columns[column].Field, cell) != nil {
		return false
	}
	after, err := f.Bytes(v)
	return err == nil && bytes.Equal(after, encoded)
}
