// Package sqlview converts between the cells that nodes exchange and the values that users see in SQL and in files. An embedded struct gets a column
// for each field, a sql.NullString becomes text or NULL, a json.RawMessage becomes its text, and a time inside JSON is spelled like a time column.
//
// The conversion runs in fleetctl and follows the shapes in the schema. So it gives the same results whether a leader runs release 5 or a later one,
// and whether the rows come from a fleet or a backup. The package is pure.
//
//	table.go   the columns that users see
//	json.go    walking JSON along a shape
//	show.go    from the cells of a source to values
//	source.go  the same for a whole scan
//	store.go   from values to the cells of an edit
package sqlview

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Options say how values are shown.
type Options struct {
	// Raw shows the cells as the source has them, as release 5 did.
	Raw bool
	// NullStructs leaves sql.NullString and its relatives as JSON.
	NullStructs bool
	// Zoned leaves times inside JSON in RFC 3339.
	Zoned bool
	// Exported passes each value through Unambiguous, and warns about one that an import would not restore.
	Exported bool
}

// maxColumns is how many columns SQLite allows beside the object.
const maxColumns = 1999

// Tables returns the tables of a source as users see them.
func Tables(tables []relation.Table, o Options) []relation.Table {
	shown := make([]relation.Table, len(tables))
	for i, t := range tables {
		shown[i] = show(t, o)
	}
	return shown
}

func show(t relation.Table, o Options) relation.Table {
	if o.Raw {
		return t.Plain()
	}
	t.Columns, t.Shapes = slices.Clone(t.Columns), slices.Clone(t.Shapes)
	var promoted []relation.Column
	for _, c := range t.Columns {
		if slices.ContainsFunc(t.Shapes.At(rowShape).Fields, func(f relation.ShapeField) bool { return f.Embedded && f.Name == c.Field }) {
			promoted = appendPromoted(promoted, t.Shapes, c, nil)
		}
	}
	t.Promote(promoted[:min(len(promoted), max(0, maxColumns-len(t.Columns)))])
	for i, s := range t.Shapes {
		if s.Meaning == relation.MeansNullable && (o.NullStructs || len(s.Fields) != 2) {
			t.Shapes[i].Meaning = ""
		}
	}
	for i, c := range t.Columns {
		s := t.Shapes.At(c.Shape)
		if !c.Builtin && c.Type == s.Type { // a backup may store values of other types
			t.Columns[i].Type, t.Columns[i].Null = TypeOf(t.Shapes, c.Shape), c.Null || s.Meaning == relation.MeansNullable
		}
	}
	return t
}

// rowShape is the number of the shape of a whole row.
const rowShape = 1

// appendPromoted appends the columns for the fields of an embedded struct. around has the shapes of the structs that embed it.
func appendPromoted(dst []relation.Column, shapes relation.Shapes, embedded relation.Column, around []int) []relation.Column {
	if !isStruct(shapes.At(embedded.Shape)) || slices.Contains(around, embedded.Shape) {
		return dst
	}
	for _, f := range shapes.At(embedded.Shape).Fields {
		s := shapes.At(f.Shape)
		c := relation.Column{
			Field: embedded.Field + relation.PathSeparator + f.Name, Type: s.Type, Null: s.Null || embedded.Null, Optional: f.OmitEmpty, Shape: f.Shape,
		}
		if f.Embedded && isStruct(s) {
			dst = appendPromoted(dst, shapes, c, append(around, embedded.Shape))
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}

func isStruct(s relation.Shape) bool { return len(s.Fields) > 0 && s.Meaning == "" }

// TypeOf returns the type that users see for a shape, or "" if the shape is not known.
func TypeOf(shapes relation.Shapes, number int) relation.Type {
	switch s := shapes.At(Unwrap(shapes, number)); s.Meaning {
	case relation.MeansDuration:
		return relation.Duration
	case relation.MeansRawJSON:
		return relation.RawJSON
	default:
		return s.Type
	}
}

// Unwrap returns the shape of the value in a nullable one, and any other shape as it is.
func Unwrap(shapes relation.Shapes, number int) int {
	if s := shapes.At(number); s.Meaning == relation.MeansNullable {
		return s.Fields[0].Shape
	}
	return number
}

// Whole returns the position of the column with the embedded struct that contains a promoted column. For any other, it returns the given position.
func Whole(t *relation.Table, column int) int {
	if !t.Columns[column].Promoted() {
		return column
	}
	field := t.Columns[column].Path()[0]
	return slices.IndexFunc(t.Columns, func(c relation.Column) bool { return !c.Builtin && c.Field == field })
}

// Sent returns a column of a writable table as a node knows it.
func Sent(t *relation.Table, column int) relation.Column {
	c := t.Columns[column]
	if s := t.Shapes.At(c.Shape); s.Meaning != "" {
		c.Type, c.Null = s.Type, s.Null
	}
	return c
}
