package tables

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// maxVersion fits the byte that a row has for it.
const maxVersion = 201

// A Form says which rows a build reads and writes. Its methods take and return rows as pointers.
//
//	row = version(1) fields(rest), see package codec
type Form struct {
	Version int
	Codecs  map[int]*codec.Codec // by version
	Types   map[int]reflect.Type // likewise

	// Current returns the fields of a stored row as this build would write them. It runs code of the program.
	Current func(row []byte) ([]byte, error)

	table      string
	rowType    reflect.Type
	history    codec.History
	migrations map[int]func(stored []byte) (row any, extra Extra, err error)
	needs      []string // marks of the builds that read what this one writes, if it converts rows
}

// NewForm returns an error if the type cannot be encoded.
func NewForm(table string, t reflect.Type) (*Form, error) {
	c, err := codec.New(t, true)
	f := &Form{Version: 1, Codecs: map[int]*codec.Codec{1: c}, Types: map[int]reflect.Type{1: t}, table: table}
	f.rowType = t
	f.history.Add(c)
	c.ShareText()
	f.migrations = map[int]func([]byte) (any, Extra, error){}
	f.Current = func(b []byte) ([]byte, error) {
		row, _, err := f.Decode(b)
		if err != nil {
			return nil, err
		}
		return f.Codecs[f.Version].AppendWhole(nil, row, nil)
	}
	return f, err
}

// Type returns the type of this build's rows.
func (f *Form) Type() reflect.Type { return f.rowType }

// Rename is codec.History.Rename.
func (f *Form) Rename(from, to string) error {
	defer f.findNeeds()
	return f.history.Rename(from, to)
}

// Drop is codec.History.Drop.
func (f *Form) Drop(path string) error { return f.history.Drop(path) }

// Migrate lets a form with rows of type R read those of a version. Its own version is the one after the highest.
//
//go:noinline
func Migrate[R, Old any](f *Form, version int, convert func(Old) (R, error)) error {
	return f.addMigration(version, reflect.TypeFor[Old](), convert == nil, func(b []byte) (any, Extra, error) {
		var both struct { // in one allocation
			old Old
			row R
		}
		extra, err := f.decode(b, &both.old)
		if err != nil {
			return nil, extra, err
		}
		both.row, err = convert(both.old)
		return &both.row, extra, f.notMigrated(version, err)
	})
}

func (f *Form) notMigrated(version int, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("table %q: a row of version %d cannot be migrated (%v): %w", f.table, version, err, ErrMismatch)
}

func (f *Form) addMigration(version int, old reflect.Type, missing bool, read func([]byte) (any, Extra, error)) error {
	c, err := codec.New(old, true)
	switch {
	case err != nil:
		return err
	case missing:
		return errors.New("the function is nil")
	case version < 1 || version >= maxVersion:
		return fmt.Errorf("the version must be 1 to %d", maxVersion-1)
	case f.migrations[version] != nil:
		return errors.New("there already is a migration from this version")
	}
	own := f.Codecs[f.Version]
	delete(f.Codecs, f.Version)
	delete(f.Types, f.Version)
	f.Version = max(f.Version, version+1)
	f.Codecs[f.Version], f.Types[f.Version] = own, f.rowType
	f.Codecs[version], f.Types[version] = c, old
	f.history.Add(c)
	f.findNeeds()
	f.migrations[version] = read
	return nil
}

func (f *Form) findNeeds() {
	if f.needs = nil; f.Version > 1 {
		f.needs = []string{versionMark(f.Version)}
	}
	for _, today := range f.Codecs[f.Version].Former() {
		if today != "" {
			f.needs = append(f.needs, fieldMark(today))
		}
	}
	slices.Sort(f.needs)
}

// reads returns the marks of all that the build reads.
func (f *Form) reads() (marks []string) {
	for version, c := range f.Codecs {
		marks = append(marks, versionMark(version))
		for _, paths := range [...]map[string]string{c.Shapes(), c.Former()} {
			for path := range paths {
				marks = append(marks, fieldMark(path))
			}
		}
	}
	slices.Sort(marks)
	return slices.Compact(marks)
}

// Encode returns the bytes of a row, with the fields that are carried along. These may be nil.
func (f *Form) Encode(row any, carried *codec.Drift) ([]byte, error) {
	b, _, err := f.Append(make([]byte, 0, 256), row, carried)
	return b, err
}

// Append is Encode into an empty buffer. It also reports whether Decode is known to give an equal row.
func (f *Form) Append(dst []byte, row any, carried *codec.Drift) (b []byte, exact bool, err error) {
	b, exact, err = f.Codecs[f.Version].AppendExact(append(dst, byte(f.Version)), row, carried)
	if err != nil {
		return nil, false, fmt.Errorf("table %q: %w: the row cannot be encoded: %v", f.table, ErrInvalid, err)
	}
	if len(b) > MaxRowBytes {
		return nil, false, fmt.Errorf("table %q: a row of %d bytes, the limit is %d: %w", f.table, len(b), MaxRowBytes, ErrLimit)
	}
	return b, exact, nil
}

// Flat is codec.Codec.Flat for the rows of this build.
func (f *Form) Flat() bool { return f.Codecs[f.Version].Flat() }

// Decode reads a row of any build. The result shares no memory with b. After an error, it is nil or incomplete.
func (f *Form) Decode(b []byte) (row any, extra Extra, err error) {
	if len(b) == 0 {
		return row, extra, fmt.Errorf("table %q: a row is missing: %w", f.table, ErrMismatch)
	}
	switch version := int(b[0]); {
	case version == f.Version:
		row = reflect.New(f.rowType).Interface()
		extra, err = f.decode(b, row)
	case f.migrations[version] != nil:
		row, extra, err = f.migrations[version](b)
	default:
		err = mismatch(f.table, versionMark(version), fmt.Sprintf("a row has version %d: run a build that reads it, or add a migration from that version", version))
	}
	if err != nil {
		err = &Unreadable{err}
	}
	return row, extra, err
}

// DecodeWhole is Decode, but fails if the row has a field that this build neither has nor declares as dropped.
func (f *Form) DecodeWhole(b []byte) (any, error) {
	row, extra, err := f.Decode(b)
	if err == nil && extra.Carried != nil {
		err = f.unknownFields(extra.Carried.Unknown, "which this build lacks")
	}
	return row, cmp.Or(err, extra.ReadOnly)
}

func (f *Form) unknownFields(fields []string, problem string) error {
	return mismatch(f.table, fieldMark(fields[0]), fmt.Sprintf("a row has %s, %s: run the build that wrote it, or declare the field with Renamed or Dropped", strings.Join(fields, ", "), problem))
}

// decode follows the rules for the state of an object, see group.DefineObject.
func (f *Form) decode(b []byte, row any) (extra Extra, err error) {
	version := int(b[0])
	c := f.Codecs[version]
	if c.Lends() {
		b = bytes.Clone(b)
	}
	drift, err := c.DecodeDrift(b[1:], row, true)
	if err != nil {
		return extra, fmt.Errorf("table %q: a row cannot be read (%v): run the build that wrote it, "+
			"or convert it with group.MigrateRows or group.MigrateItems: %w", f.table, err, ErrMismatch)
	}
	if len(drift.Dropped) > 0 && version == f.Version {
		extra.Dropped = drift
	}
	switch {
	case len(drift.Unknown) == 0:
	case len(drift.Missing) > 0:
		err = f.unknownFields(drift.Unknown, "and this build has "+strings.Join(drift.Missing, ", ")+" instead")
	case version != f.Version:
		extra.ReadOnly = f.unknownFields(drift.Unknown, "which the old type of its migration lacks")
	case len(drift.Lost) > 0:
		extra.ReadOnly = f.unknownFields(drift.Lost, "which this build would lose")
	default:
		extra.Carried = drift
	}
	return extra, err
}
