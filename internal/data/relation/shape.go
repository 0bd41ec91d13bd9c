package relation

import (
	"slices"
	"strings"
)

// A Shape describes a Go type in more detail than the Type of a column does. Nodes send the same cells as in release 5, whatever their shapes are.
// Package sqlview uses the shapes to turn those cells into the values that users see.
type Shape struct {
	Type    Type         `json:"type"` // of a cell with such a value
	Null    bool         `json:"null,omitempty"`
	Meaning Meaning      `json:"meaning,omitempty"`
	Fields  []ShapeField `json:"fields,omitempty"` // of a struct
	Elem    int          `json:"elem,omitempty"`   // the shape of the elements of a list, or of the values of a map
}

// A ShapeField is a field of a struct.
type ShapeField struct {
	Name      string   `json:"name"`              // as it is stored
	Aliases   []string `json:"aliases,omitempty"` // its names in Go and in its json tag, if they differ
	Shape     int      `json:"shape"`
	Embedded  bool     `json:"embedded,omitempty"`
	OmitEmpty bool     `json:"omit_empty,omitempty"`
}

// Meaning marks the Go types that users see in another form than the stored one.
type Meaning string

// The meanings.
const (
	MeansDuration Meaning = "duration" // a time.Duration
	MeansRawJSON  Meaning = "raw_json" // a json.RawMessage
	MeansNullable Meaning = "nullable" // a struct like sql.NullString, whose fields are the value and Valid
	MeansBinary   Meaning = "binary"   // a type that is stored as bytes, and whose text only the program can produce
)

// Shapes has those of a table. They refer to each other by number, starting at 1, since a type may contain itself.
type Shapes []Shape

// At returns the shape with a number, or the zero shape if there is none.
func (s Shapes) At(number int) Shape {
	if number < 1 || number > len(s) {
		return Shape{}
	}
	return s[number-1]
}

// PathSeparator joins the stored names that lead to a field of an embedded struct, in Column.Field and Table.Key. No stored name contains it, so a
// leader of release 5 refuses such a column instead of taking it for another.
const PathSeparator = ","

// Promoted reports whether the column is a field of an embedded struct. Such columns come last. An Edit can have them, but a Scan cannot.
func (c *Column) Promoted() bool { return strings.Contains(c.Field, PathSeparator) }

// Path returns the stored names that lead to the column's field.
func (c *Column) Path() []string { return strings.Split(c.Field, PathSeparator) }

// Plain returns the table without the details that only a schema has. Requests do not carry them.
func (t Table) Plain() Table {
	t.Shapes, t.Version, t.Columns = nil, 0, slices.Clone(t.Columns)
	for i := range t.Columns {
		t.Columns[i].Shape = 0
	}
	return t
}

// TimeMark replaces the T of each time inside JSON if Scan.MarkTimes is set. It means the same in JSON, but AppendQuoted never writes it.
const TimeMark = `\u0054`
