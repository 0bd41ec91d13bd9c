package sqlview

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A converter shows the cells of one table, which is a result of Tables.
type converter struct {
	Options
	*relation.Table
	marked bool         // the source marks the times inside JSON
	texts  *Texts       // may be nil
	note   func(string) // takes warnings, also repeated ones
}

// Row returns the values of a row. It takes a result of Tables, and the cells that the source has sent for all of its columns.
func Row(t *relation.Table, cells []relation.Value, o Options) []relation.Value {
	c := converter{Options: o, Table: t, note: func(string) {}}
	row := make([]relation.Value, len(t.Columns))
	for i := range row {
		row[i] = c.column(&t.Columns[i], cells[Whole(t, i)])
	}
	return row
}

// Value returns the value that users see for a result of Store.
func Value(t *relation.Table, column int, cell relation.Value) relation.Value {
	return (&converter{Table: t}).cell(t.Columns[column].Shape, cell)
}

// column returns the value of a column. For a promoted one, it takes the cell of the embedded struct.
func (c *converter) column(column *relation.Column, v relation.Value) relation.Value {
	if column.Promoted() {
		v = c.promoted(column, v)
	}
	nested := column.Type == relation.JSON || column.Type == relation.List
	switch {
	case column.Type != relation.Time:
		c.texts.Add(v.Bytes) // the times inside are still in RFC 3339
	case c.texts != nil:
		c.texts.HasTimes = true
	}
	if column.Shape == 0 && nested && !c.Raw {
		c.checkUndescribed(column, v.Bytes)
	}
	if column.Shape == 0 && !nested && column.Type != relation.Any {
		return v
	}
	if column.Builtin {
		return c.nested(column.Shape, v)
	}
	if v = c.cell(column.Shape, v); c.Exported {
		return Unambiguous(c.Shapes, column, v)
	}
	return v
}

func (c *converter) promoted(column *relation.Column, whole relation.Value) relation.Value {
	if whole.Class == relation.NullClass {
		return whole
	}
	value := container(whole)
	for _, name := range column.Path()[1:] {
		if string(value) != "null" {
			value = member(value, name)
		}
	}
	s := c.Shapes.At(column.Shape)
	switch {
	case value != nil:
		return cellOf(s.Type, value)
	case column.Optional:
		return (&relation.Column{Type: s.Type, Null: s.Null}).Zero()
	}
	c.note(relation.Lacking(c.Name, column.Name))
	return relation.Value{}
}

// checkUndescribed warns about JSON that would probably be converted if the source had its shape.
func (c *converter) checkUndescribed(column *relation.Column, text []byte) {
	if bytes.Contains(text, []byte(`,"Valid":true}`)) || bytes.Contains(text, []byte(`,"Valid":false}`)) {
		c.note(fmt.Sprintf("the Go type of the column %s of %s is not known, as in release 5 and older, so a value such as a sql.NullString appears "+
			"as JSON and is never NULL: read it with ->> 'String' and ->> 'Valid'", column.Name, c.Name))
	}
}

// cell converts a cell with a shape. In a backup, the cell may be of any other type.
func (c *converter) cell(shape int, v relation.Value) relation.Value {
	if s := c.Shapes.At(shape); s.Meaning == relation.MeansNullable && isNullStruct(s, container(v)) {
		c.checkNull(s, container(v))
		shape = s.Fields[0].Shape
		v = cellOf(c.Shapes.At(shape).Type, nullableValue(s, container(v)))
		if c.texts != nil && c.Shapes.At(shape).Type == relation.Time {
			c.texts.HasTimes = true
		}
	}
	if c.Shapes.At(shape).Meaning == relation.MeansRawJSON && v.Class == relation.BlobClass && json.Valid(v.Bytes) && utf8.Valid(v.Bytes) {
		c.texts.Add(v.Bytes)
		return relation.TextOf(v.Bytes)
	}
	return c.nested(shape, v)
}

// nullableValue returns null for a struct that is not valid.
func nullableValue(s relation.Shape, object []byte) []byte {
	value := member(object, s.Fields[0].Name)
	if value == nil || string(member(object, "Valid")) != "true" {
		return []byte("null")
	}
	return value
}

// checkNull warns if an export has NULL for a nullable value that differs from the zero value, which an import would store.
func (c *converter) checkNull(s relation.Shape, object []byte) {
	if !c.Exported || string(nullableValue(s, object)) != "null" {
		return
	}
	if s.Null || string(member(object, "Valid")) == "true" || !isZeroJSON(c.Shapes, s.Fields[0].Shape, member(object, s.Fields[0].Name)) {
		c.note(fmt.Sprintf("%s has a sql.Null value that is exported as NULL, and that an import would not restore exactly "+
			"(it is invalid but holds a value, is invalid behind a pointer, or is valid but holds nil): add --raw-values to keep it", c.Name))
	}
}

// nested converts what is inside a cell with JSON.
func (c *converter) nested(shape int, v relation.Value) relation.Value {
	s := c.Shapes.At(shape)
	described := s.Type == relation.JSON || s.Type == relation.List
	if !described && !(c.marked && shape == 0 && bytes.Contains(v.Bytes, []byte(relation.TimeMark))) {
		return v
	}
	if value := container(v); value != nil {
		return relation.TextOf(c.appendMembers(make([]byte, 0, len(value)), s, value))
	}
	return v
}

// appendMembers warns if a struct in a backup lacks a field of its shape. A node would have applied the program's renames and defaults to it.
func (c *converter) appendMembers(dst []byte, s relation.Shape, value []byte) []byte {
	if c.marked && s.Fields != nil && value[0] == '{' {
		missing := s.Fields // those in the stored order are passed over at once
		for name := range relation.Members(value) {
			if len(missing) > 0 && missing[0].Name == string(unquote(name)) {
				missing = missing[1:]
			}
		}
		for _, f := range missing {
			if !f.OmitEmpty && member(value, f.Name) == nil {
				c.note(fmt.Sprintf("some JSON in %s lacks the field %s, because it was stored before that field was added or renamed", c.Name, f.Name))
			}
		}
	}
	return rewriteMembers(dst, s, value, c.appendJSON)
}

func (c *converter) appendJSON(dst []byte, shape int, value []byte) []byte {
	s := c.Shapes.At(shape)
	switch {
	case c.isTime(s, value):
		if c.texts != nil {
			c.texts.HasTimes = true
		}
		if c.Zoned {
			return relation.AppendQuoted(dst, unquote(value))
		}
		return relation.AppendQuoted(dst, cellOf(relation.Time, value).Bytes)
	case s.Meaning == relation.MeansNullable && isNullStruct(s, value):
		c.checkNull(s, value)
		if inner := nullableValue(s, value); !isNullStruct(s, inner) {
			return c.appendJSON(dst, s.Fields[0].Shape, inner)
		}
	case s.Meaning == relation.MeansRawJSON && value[0] == '"':
		// An import takes a string for base64, as release 5 wrote it. So raw JSON that is a string stays in that form.
		if raw := cellOf(relation.Blob, value); raw.Class == relation.BlobClass && tabular.FitsInJSON(raw.Bytes) && raw.Bytes[0] != '"' {
			c.texts.Add(raw.Bytes)
			return append(dst, raw.Bytes...)
		}
	}
	return c.appendMembers(dst, s, value)
}

func (c *converter) isTime(s relation.Shape, value []byte) bool {
	if !c.marked {
		return s.Type == relation.Time && value[0] == '"'
	}
	const date = len(`"2026-01-31`)
	return value[0] == '"' && len(value) > date && bytes.HasPrefix(value[date:], []byte(relation.TimeMark)) && !slices.Contains(value[:date], '\\')
}

// Unambiguous returns a value of a column in a form that Store reads back. Only a nullable value that looks like the struct around it needs one.
func Unambiguous(shapes relation.Shapes, c *relation.Column, v relation.Value) relation.Value {
	s := shapes.At(c.Shape)
	if c.Builtin || s.Meaning != relation.MeansNullable || !isNullStruct(s, container(v)) {
		return v
	}
	return relation.TextOf(appendNullStruct(nil, s, jsonOf(c.Type, v)))
}

// ForFile returns a value of a column as other programs and an import need it: all its times have their zone, and it is Unambiguous.
func ForFile(shapes relation.Shapes, c *relation.Column, v relation.Value) relation.Value {
	var appendZoned func(dst []byte, shape int, value []byte) []byte
	appendZoned = func(dst []byte, shape int, value []byte) []byte {
		s := shapes.At(shape)
		if s.Meaning == relation.MeansNullable && !isNullStruct(s, value) {
			s = shapes.At(s.Fields[0].Shape)
		}
		switch {
		case s.Type == relation.Time && value[0] == '"':
			return relation.AppendQuoted(dst, WithZone(relation.TextOf(unquote(value))).Bytes)
		case s.Type == relation.JSON, s.Type == relation.List:
			return rewriteMembers(dst, s, value, appendZoned)
		}
		return append(dst, value...)
	}
	switch {
	case c.Type == relation.Time:
		return WithZone(v)
	case (c.Type == relation.JSON || c.Type == relation.List) && container(v) != nil:
		v = relation.TextOf(appendZoned(nil, Unwrap(shapes, c.Shape), container(v)))
	}
	return Unambiguous(shapes, c, v)
}

// ByColumn returns the JSON of a whole row with the names of its columns. It leaves a field that has no column as it is.
func ByColumn(t *relation.Table, row []byte) []byte {
	value := container(relation.TextOf(row))
	if value == nil || value[0] != '{' {
		return row
	}
	c := converter{Options: Options{Zoned: true}, Table: t}
	return append(c.appendColumns([]byte("{"), "", value), '}')
}

// appendColumns appends the members of a struct, whose columns have a prefix in their fields.
func (c *converter) appendColumns(dst []byte, prefix string, object []byte) []byte {
	for quoted, value := range relation.Members(object) {
		field, shape := prefix+string(unquote(quoted)), 0
		inside := func(o relation.Column) bool { return strings.HasPrefix(o.Field, field+relation.PathSeparator) }
		if value[0] == '{' && slices.ContainsFunc(c.Columns, inside) {
			dst = c.appendColumns(dst, field+relation.PathSeparator, value)
			continue
		}
		if i := slices.IndexFunc(c.Columns, func(o relation.Column) bool { return o.Field == field }); i >= 0 && field != "" {
			quoted, shape = relation.AppendQuoted(nil, []byte(c.Columns[i].Name)), c.Columns[i].Shape
		}
		if len(dst) > 1 {
			dst = append(dst, ',')
		}
		dst = c.appendJSON(append(append(dst, quoted...), ':'), shape, value)
	}
	return dst
}
