package relation

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// A Source has data: a fleet, or a backup.
type Source interface {
	// Schema returns the tables that the caller may read.
	Schema(ctx context.Context) (Schema, error)
	// Scan reads each selected group once, so all of its rows in all parts show one moment. The rows of one part and group come in key order, and
	// groups in any order. A batch is valid until the next one. The sequence ends with an error unless it is complete.
	Scan(ctx context.Context, s Scan) iter.Seq2[Batch, error]
}

// A Schema describes a source.
type Schema struct {
	// Fleet differs between fleets, and after a fleet was rolled back. So an import that was interrupted continues only where it began.
	Fleet  string  `json:"fleet"`
	Tables []Table `json:"tables"` // with their names
}

// A Scan asks for rows.
type Scan struct {
	Parts []Part `json:"parts"` // at most one for each table
	// Partial allows a source to leave out groups that it cannot read. It reports each with Batch.Skipped.
	Partial bool `json:"partial,omitempty"`
	// AsOf asks a fleet for the objects as they were at a time, which is one consistent cut of them all. Each type must keep history.
	AsOf time.Time `json:"as_of,omitzero"`
	// MarkTimes asks a backup to write times inside JSON with TimeMark. Its stored bytes tell them from text even where no shape does.
	MarkTimes bool `json:"-" msgpack:"-"`
}

// A Part asks for rows of one table.
type Part struct {
	Table   Table   `json:"table"` // with only the wanted Columns, which may be none
	Objects Objects `json:"objects,omitzero"`
	Key     Bounds  `json:"key,omitzero"`
}

// Objects selects groups by all conditions that are set.
type Objects struct {
	Names   []string `json:"names,omitempty"`
	Prefix  string   `json:"prefix,omitempty"`
	Like    string   `json:"like,omitempty"`    // a prefix in which the case of ASCII letters does not matter
	From    string   `json:"from,omitempty"`    // the lowest name
	Through string   `json:"through,omitempty"` // the highest name
}

// Has reports whether a group is selected. Names must be sorted, which a Source does itself.
func (o *Objects) Has(name string) bool {
	_, named := slices.BinarySearch(o.Names, name)
	return strings.HasPrefix(name, o.Prefix) && name >= o.From && (o.Through == "" || name <= o.Through) &&
		len(name) >= len(o.Like) && strings.EqualFold(name[:len(o.Like)], o.Like) && (len(o.Names) == 0 || named)
}

// Bounds narrow the rows of a group by the fields in Table.Key. They only save work: a source may ignore them, and the reader checks each row.
// Each value has the class that the cells of its column usually have.
type Bounds struct {
	Equal []Value `json:"equal,omitempty"` // the first fields
	// Low and High limit the next field, and are included. They are NULL if there is no limit.
	Low  Value `json:"low,omitzero"`
	High Value `json:"high,omitzero"`
}

// A Batch has rows of one part and group. One without rows reports something, or only shows that the source is alive.
type Batch struct {
	Part   int // position in Scan.Parts
	Object string
	Rows   int
	Cells  []byte // of the part's columns, row by row; see ReadRow
	Marked bool   // the source has done what Scan.MarkTimes asks for

	Skipped string // why the group cannot be read. If some of its rows were sent before, they stay
	Note    string // something that the user should know about the result, as a sentence
}

// Lacking returns the Batch.Note about a column whose field some rows of a backup do not have.
func Lacking(table, column string) string {
	return fmt.Sprintf("the column %s of %s is NULL in rows that were stored before its field was added or renamed, and the running program may see "+
		"other values there", column, table)
}
