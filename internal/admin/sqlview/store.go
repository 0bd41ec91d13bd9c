package sqlview

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Store returns the cell that an edit needs for a field of a file. It also reads the forms that release 5 wrote. parse returns the field's value for
// a type, and may be called twice.
func Store(t *relation.Table, column int, p *tabular.Parser, parse func(relation.Type) (relation.Value, error)) (relation.Value, error) {
	c := &t.Columns[column]
	s, w := t.Shapes.At(c.Shape), storer{shapes: t.Shapes, parser: *p}
	w.parser.Zone = cmp.Or(p.Zone, time.UTC) // SQL spells times inside JSON without their zone
	if s.Meaning == relation.MeansNullable || c.Type == relation.List {
		text, _ := parse(relation.Text) // an error comes again below
		if s.Meaning == relation.MeansNullable && isNullStruct(s, container(text)) {
			return w.cell(c.Shape, container(text))
		}
		if c.Type == relation.List && bytes.HasPrefix(bytes.TrimSpace(text.Bytes), []byte("{")) {
			w.parser.Zone = p.Zone // an array of PostgreSQL, whose zone is not known
		}
	}
	v, err := parse(c.Type)
	if err != nil || v.Class == relation.NullClass {
		return v, err
	}
	if (c.Type == relation.JSON || c.Type == relation.List) && container(v) != nil {
		v, err = w.cell(Unwrap(t.Shapes, c.Shape), container(v))
	}
	if s.Meaning == relation.MeansNullable {
		v = relation.TextOf(appendNullStruct(nil, s, jsonOf(c.Type, v)))
	}
	return v, err
}

// invalidNull is what a node gets for a sql.Null value inside JSON that is not valid. It would refuse null for an element of a slice.
const invalidNull = "{}"

// A storer converts what is inside JSON. It leaves all that it does not understand to the node, which reports it.
type storer struct {
	shapes relation.Shapes
	parser tabular.Parser
	err    error
}

func (w *storer) cell(shape int, value []byte) (relation.Value, error) {
	text := w.appendJSON(make([]byte, 0, len(value)), shape, value)
	return relation.TextOf(text), w.err
}

func (w *storer) appendJSON(dst []byte, shape int, value []byte) []byte {
	s := w.shapes.At(shape)
	switch first := value[0]; {
	case shape == 0:
		return append(dst, value...)
	case s.Meaning == relation.MeansNullable && first == 'n' && !s.Null:
		return append(dst, invalidNull...)
	case first == 'n':
	case s.Meaning == relation.MeansNullable && !w.isStruct(s, value):
		return appendNullStruct(dst, s, w.appendJSON(nil, s.Fields[0].Shape, value))
	case s.Meaning == relation.MeansRawJSON && first != '"':
		return append(dst, jsonOf(relation.Blob, relation.BlobOf(value))...)
	case s.Meaning == relation.MeansDuration && (first == '"' || first == '-' || '0' <= first && first <= '9'):
		return w.appendParsed(dst, relation.Duration, value)
	case s.Type == relation.Time && first == '"' && startsWithTime(value[1:]):
		return w.appendParsed(dst, relation.Time, value)
	}
	return rewriteMembers(dst, s, value, w.appendJSON)
}

// isStruct reports whether JSON is the struct of a nullable shape, and not the value in it.
func (w *storer) isStruct(s relation.Shape, value []byte) bool {
	if inner := TypeOf(w.shapes, s.Fields[0].Shape); inner == relation.JSON || inner == relation.RawJSON {
		return isNullStruct(s, value)
	}
	return value[0] == '{'
}

func (w *storer) appendParsed(dst []byte, t relation.Type, quoted []byte) []byte {
	v, err := w.parser.JSON(t, quoted)
	if w.err = cmp.Or(w.err, err); err != nil || v.Class == relation.NullClass {
		return append(dst, quoted...)
	}
	return append(dst, jsonOf(t, v)...)
}

// Reconcile takes the results of Store for a row. If the row has an embedded struct and also a column for one of its fields, as in an export, they
// must agree, and the second becomes absent. Otherwise Reconcile returns the position of that column with an error.
//
// In a row with a version they may differ, because the leader can see which of the two the user has changed.
func Reconcile(t *relation.Table, cells []relation.Value, hasVersion bool) (column int, err error) {
	for i := range cells {
		whole := Whole(t, i)
		if whole == i || cells[i].Class == relation.AbsentClass || cells[whole].Class == relation.AbsentClass {
			continue
		}
		inside, own := Value(t, i, inStruct(t, cells[whole], i)), Value(t, i, cells[i])
		switch {
		case sameValue(inside, own), inside.Class == relation.NullClass && isZero(&t.Columns[i], own) && !t.Columns[i].Null:
			cells[i] = relation.Absent
		case !hasVersion:
			name := t.Columns[whole].Name
			return i, fmt.Errorf("it differs from the same field in the column %s: change both, or leave one out: give --column %s= to ignore that column", name, name)
		}
	}
	return 0, nil
}

func isZero(c *relation.Column, v relation.Value) bool { return sameValue(c.Zero(), v) }

// sameValue also takes bytes for their text in hexadecimal or base64, since a backup shows a type such as a UUID in those forms.
func sameValue(inside, own relation.Value) bool {
	if bytes.Equal(inside.Append(nil), own.Append(nil)) {
		return true
	}
	decoded := cellOfString(relation.Blob, inside.Bytes)
	if inside.Class != relation.TextClass || decoded.Class != relation.BlobClass {
		return false
	}
	if own.Class == relation.BlobClass {
		return bytes.Equal(decoded.Bytes, own.Bytes)
	}
	return bytes.Equal(tabular.AppendText(nil, relation.Blob, decoded), own.Bytes)
}

// HasValue reports whether a row gives a column a value other than NULL, in its own cell or in that of the embedded struct around it.
func HasValue(t *relation.Table, cells []relation.Value, column int) bool {
	v := cells[column]
	if v.Class == relation.AbsentClass && t.Columns[column].Promoted() {
		v = inStruct(t, cells[Whole(t, column)], column)
	}
	return v.Class != relation.NullClass && v.Class != relation.AbsentClass
}

// inStruct returns the cell of a promoted column from a result of Store for its embedded struct, whose fields may be named as people write them.
func inStruct(t *relation.Table, whole relation.Value, column int) relation.Value {
	value, shape := container(whole), t.Columns[Whole(t, column)].Shape
	for _, name := range t.Columns[column].Path()[1:] {
		around, object := t.Shapes.At(shape), value
		if value = nil; len(object) == 0 || object[0] != '{' {
			break
		}
		for quoted, member := range relation.Members(object) {
			if f := findField(around, unquote(quoted)); f.Name == name {
				value, shape = member, f.Shape
			}
		}
	}
	s := t.Shapes.At(shape)
	if value == nil || s.Meaning == relation.MeansNullable && string(value) == invalidNull {
		return relation.Value{}
	}
	return cellOf(s.Type, value)
}

// Lacks reports whether a row leaves the field of a column open. An embedded struct counts as its promoted columns if the row has one of them, and
// otherwise as one column.
func Lacks(t *relation.Table, cells []relation.Value, column int) bool {
	whole := Whole(t, column)
	if cells[column].Class != relation.AbsentClass || cells[whole].Class != relation.AbsentClass {
		return false
	}
	byFields := false
	for i := len(cells) - 1; t.Columns[i].Promoted() && !byFields; i-- {
		byFields = cells[i].Class != relation.AbsentClass && Whole(t, i) == whole
	}
	return byFields == (column != whole)
}

// A Sink takes edits of the results of Tables, and passes them on with the columns that the nodes know.
type Sink struct{ To relation.Sink }

// Edit implements relation.Sink.
func (s Sink) Edit(ctx context.Context, e relation.Edit) ([]relation.Outcome, error) {
	shown := e.Table
	e.Table.Columns = make([]relation.Column, len(shown.Columns))
	for i := range shown.Columns {
		e.Table.Columns[i] = Sent(&shown, i)
	}
	return s.To.Edit(ctx, e)
}
