package projection

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// A Reader makes the cells of one table. It is not safe for concurrent use. Panics of the program's code become errors.
type Reader struct {
	builtin []string // the names of the wanted built-in columns
	fields  *codec.Projector
	whole   *codec.Projector // a row of a change as JSON
	kind    relation.Kind

	// These are nil for rows as they are stored.
	program group.Type
	form    *tables.Form
	codec   *codec.Codec
}

// NewReader returns a reader for the columns that a table has, in which the built-in ones must come first. program is the type of the table's groups,
// or nil to read rows as they are stored. The error says what the program lacks of the table.
func NewReader(table *relation.Table, program group.Type) (*Reader, error) {
	r := &Reader{kind: table.Kind, program: program}
	var fields []relation.Column
	for _, c := range table.Plain().Columns {
		switch {
		case !c.Builtin:
			fields = append(fields, c)
		case fields != nil || c != Opaque && !slices.Contains(Builtin(table.Kind), c):
			return nil, fmt.Errorf("%w: table %s has no built-in column %.40q here", group.ErrInvalidArgument, table.Name, c.Name)
		default:
			r.builtin = append(r.builtin, c.Name)
		}
	}
	var goType reflect.Type
	switch {
	case program == nil:
	case table.Source == "":
		r.codec, goType, _ = stateOf(program)
	default:
		declared := schemaOf(program).Table(table.Source)
		if declared == nil || KindOf(declared.KeyShape) != table.Kind {
			return nil, fmt.Errorf("the leader's build lacks the table %s: %w", table.Name, group.ErrStateMismatch)
		}
		r.form = declared.Form
		r.codec, goType = r.form.Codecs[r.form.Version], r.form.Types[r.form.Version]
	}
	for _, c := range fields {
		if program != nil && (r.codec == nil || shapeAt(r.codec, c.Field) == "") {
			return nil, fmt.Errorf("the leader's build lacks the column %s of %s: %w", c.Name, table.Name, group.ErrStateMismatch)
		}
	}
	r.fields = codec.NewProjector(fields, r.codec, goType)
	r.whole = codec.NewProjector([]relation.Column{{Type: relation.JSON}}, r.codec, goType)
	return r, nil
}

// MarkTimes implements relation.Scan.MarkTimes.
func (r *Reader) MarkTimes() {
	r.fields.MarkTimes()
	r.whole.MarkTimes()
}

// shapeAt returns "" unless the codec has a top-level field, whose name may contain dots.
func shapeAt(c *codec.Codec, field string) string {
	if shape, _ := c.ShapeAt(field); shape != "" {
		return shape
	}
	return c.Shapes()[field]
}

// Row appends the cells of a stored row or item.
func (r *Reader) Row(dst []byte, stored tables.StoredRow) (cells []byte, err error) {
	defer caught(&err)
	if r.kind == relation.Rows {
		return r.project(r.fields, dst, stored.Value)
	}
	item := stored.Item()
	old, now := tables.SplitChange(item.Value)
	for _, name := range r.builtin {
		switch name {
		case itemNumber:
			dst = relation.UnsignedOf(item.Position.Number).Append(dst)
		case itemTime:
			dst = relation.TimeOf(time.Unix(0, item.Time)).Append(dst)
		case change:
			dst = relation.TextOf(changeOf(old, now)).Append(dst)
		case oldRow:
			dst, err = r.rowOrNull(dst, old)
		default:
			dst, err = r.rowOrNull(dst, now)
		}
		if err != nil {
			return nil, err
		}
	}
	if r.kind == relation.Changes {
		return dst, nil
	}
	return r.project(r.fields, dst, item.Value)
}

func changeOf(old, now []byte) string {
	switch {
	case len(old) == 0:
		return "insert"
	case len(now) == 0:
		return "delete"
	}
	return "update"
}

func (r *Reader) rowOrNull(dst, row []byte) ([]byte, error) {
	if len(row) == 0 {
		return relation.Value{}.Append(dst), nil
	}
	return r.project(r.whole, dst, row)
}

// project decodes a row only if it is not stored as this build would write it.
func (r *Reader) project(p *codec.Projector, dst, row []byte) ([]byte, error) {
	if len(row) == 0 {
		return nil, codec.ErrMalformed
	}
	if r.form == nil || int(row[0]) == r.form.Version {
		if cells, drifted, err := p.Append(dst, row[1:]); !drifted {
			return cells, err
		}
	}
	current, err := r.form.Current(row)
	if err != nil {
		return nil, err
	}
	cells, _, err := p.Append(dst, current)
	return cells, err
}

// The first bytes of what the machines of package group store, see state_machine.go there. They never change.
const (
	formatFields      = 1
	formatSnapshotter = 2
	formatVersion     = 3 // the version and the format follow
)

// StoredFields returns the part of a machine's snapshot that package codec has written, nil if there is none.
func StoredFields(snapshot []byte) (version int, fields []byte) {
	version = 1
	if len(snapshot) > 2 && snapshot[0] == formatVersion {
		version, snapshot = int(snapshot[1]), snapshot[2:]
	}
	if len(snapshot) > 1 && snapshot[0] == formatFields {
		fields = snapshot[1:]
	}
	return version, fields
}

// State appends the cells for the snapshot of a machine. With a program, an empty one stands for the state of a new object.
func (r *Reader) State(dst, snapshot []byte) (cells []byte, err error) {
	defer caught(&err)
	_, fields := StoredFields(snapshot)
	if r.program != nil && r.codec != nil {
		if fields, err = r.currentState(snapshot); err != nil {
			return nil, err
		}
	}
	for range r.builtin {
		whole, err := r.opaque(snapshot)
		if err != nil {
			return nil, err
		}
		dst = whole.Append(dst)
	}
	cells, _, err = r.fields.Append(dst, fields)
	return cells, err
}

func (r *Reader) currentState(snapshot []byte) ([]byte, error) {
	m, _ := program.Find[defined](r.program.NewMachine())
	if len(snapshot) > 0 {
		if object, _ := m.Definition().Object(); !object {
			if err := m.Restore(bytes.NewReader(snapshot)); err != nil {
				return nil, err
			}
		} else if drift := m.LoadObject(snapshot); drift != nil && drift.Queries != nil {
			return nil, drift.Queries
		}
	}
	return r.codec.AppendWhole(nil, m.State(), nil)
}

func (r *Reader) opaque(snapshot []byte) (relation.Value, error) {
	if r.program == nil {
		return relation.BlobOf(snapshot), nil
	}
	m := r.program.NewMachine()
	if len(snapshot) > 0 {
		if err := m.Restore(bytes.NewReader(snapshot)); err != nil {
			return relation.Value{}, err
		}
	}
	shown, shows := m.(json.Marshaler)
	if inner, is := program.Find[defined](m); is {
		shown, shows = inner.State().(json.Marshaler)
	}
	if !shows {
		return relation.BlobOf(snapshot), nil
	}
	text, err := codec.MarshalJSON(shown)
	return relation.TextOf(text), err
}

// kvEntry is what a snapshot of package kv has of an item.
type kvEntry struct {
	Key     string    `msgpack:"k"`
	Value   string    `msgpack:"v"`
	Version uint64    `msgpack:"n"`
	Expires time.Time `msgpack:"x"`
}

// Entries calls each with the cells of each entry in the snapshot of a kv machine, in key order. They are valid until each returns.
func (r *Reader) Entries(snapshot io.Reader, each func(cells []byte) error) error {
	var format [1]byte
	if _, err := io.ReadFull(snapshot, format[:]); err != nil || format[0] != formatSnapshotter {
		return errors.Join(errors.New("this is not the state of a kv group"), err)
	}
	var cells []byte
	return codec.ReadList(snapshot, new(struct{}), func(e *kvEntry) error {
		cells = cells[:0]
		for _, name := range r.builtin {
			var v relation.Value
			switch {
			case name == "key":
				v = relation.TextOf(e.Key)
			case name == "value":
				v = relation.TextOf(e.Value)
			case name == "version":
				v = relation.UnsignedOf(e.Version)
			case !e.Expires.IsZero():
				v = relation.TimeOf(e.Expires)
			}
			cells = v.Append(cells)
		}
		return each(cells)
	})
}

func caught(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the code of the type panicked: %v", p)
	}
}
