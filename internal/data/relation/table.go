// Package relation describes a fleet's data as SQL sees it: tables with typed columns, and rows of SQL values. It is the vocabulary that nodes,
// backups and fleetctl share for queries, exports, imports and edits. The package is pure.
//
//	table.go   tables, columns, and their names
//	shape.go   the Go types behind the columns
//	value.go   the values in cells, and their bytes
//	json.go    JSON that keeps every byte of a string
//	scan.go    reading rows
//	edit.go    changing rows; compare.go says what that would change
package relation

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// ObjectColumn is the first column of every SQL table. It has the name of the group, and is not among Table.Columns.
const ObjectColumn = "object"

// Kind says what the rows of a table are.
type Kind string

// The kinds of tables.
const (
	States  Kind = "states"  // one row for each group
	Rows    Kind = "rows"    // the rows of a group.Table
	Stream  Kind = "stream"  // the items of a group.Stream
	Changes Kind = "changes" // the items of group.Changes
	Entries Kind = "entries" // the entries of kv groups
)

// Type says what the cells of a column mean.
type Type string

// The types of columns, with the values that they have.
const (
	Integer  Type = "integer"
	Unsigned Type = "unsigned" // integers, and text with the digits of those that exceed int64
	Real     Type = "real"     // reals, and the text NaN
	Boolean  Type = "boolean"  // the integers 0 and 1
	Text     Type = "text"
	Blob     Type = "blob"
	Time     Type = "time" // text, see TimeOf
	List     Type = "list" // text with a JSON array
	JSON     Type = "json" // text with a JSON object
	Any      Type = "any"

	// Only package sqlview gives columns these types.
	Duration Type = "duration" // integers, in nanoseconds
	RawJSON  Type = "raw_json" // text with any JSON value, and blobs for bytes that are not JSON
)

// A Table has rows of all groups of one type.
type Table struct {
	Name    string   `json:"name"`
	Type    string   `json:"type"`
	Source  string   `json:"source,omitempty"` // the name of the table or stream in the program
	Kind    Kind     `json:"kind"`
	Columns []Column `json:"columns"`
	// Key has the fields that make up the key of a row, in order, if the program has declared them.
	Key      []string `json:"key,omitempty"`
	Writable bool     `json:"writable,omitempty"` // by an Edit
	// Version is the one in which the program stores rows or states. Like Shapes, it is missing if release 5 has described the table.
	Version int    `json:"version,omitempty" msgpack:"-"`
	Shapes  Shapes `json:"shapes,omitempty" msgpack:"-"`
}

// A Column is a top-level field of the rows, or something that raftfleet adds to them.
type Column struct {
	Name string `json:"name"`
	// Field is the stored name of the field. It is empty if the rows are no structs, so that the column has the whole value.
	Field string `json:"field,omitempty"`
	Type  Type   `json:"type"`
	Null  bool   `json:"null,omitempty"` // cells may be NULL
	// Optional says that the field is not stored while it is zero, so a backup cannot take its absence for NULL.
	Optional bool `json:"optional,omitempty"`
	// Builtin says that the column is no field. Its name says what it is.
	Builtin bool `json:"builtin,omitempty"`
	// Shape is a number in Table.Shapes, or 0.
	Shape int `json:"shape,omitempty" msgpack:"-"`
}

// Column returns the position of a column in Columns, or -1.
func (t *Table) Column(name string) int {
	return slices.IndexFunc(t.Columns, func(c Column) bool { return c.Name == name })
}

// CheckSize refuses a table from a caller that is too large to be copied into each request for a group.
func (t *Table) CheckSize() error {
	const maxColumns, maxNames = 2000, 128 << 10
	size := len(t.Name) + len(t.Type) + len(t.Source)
	for _, c := range t.Columns {
		size += len(c.Name) + len(c.Field) + len(c.Type)
	}
	if len(t.Columns) > maxColumns || size > maxNames {
		return fmt.Errorf("table %.100q has more than %d columns, or %d KiB of names: use fewer columns", t.Name, maxColumns, maxNames>>10)
	}
	return nil
}

// Find returns the table with a name, which may be in any letter case, or nil.
func Find(tables []Table, name string) *Table {
	if i := slices.IndexFunc(tables, func(t Table) bool { return strings.EqualFold(t.Name, name) }); i >= 0 {
		return &tables[i]
	}
	return nil
}

// maxName is in bytes. An export uses the name of a table for a file.
const maxName = 200

// Name gives all tables and their columns their names, and sorts the tables by them.
//
// If two tables, or two fields of a table, would get the same name, neither gets it: each gets a suffix that depends only on its own names in the
// program. So a query never reads another table because one was added. A field that would be named like a built-in column ends with an underscore.
func Name(tables []Table) {
	plain, exact := make([]string, len(tables)), make([]string, len(tables))
	for i, t := range tables {
		plain[i], exact[i] = Snake(t.Type+" "+t.Source), t.Type+"\x00"+t.Source
		if strings.HasPrefix(plain[i], "sqlite_") { // SQLite reserves these
			plain[i] = "_" + plain[i]
		}
		nameColumns(t.Columns)
	}
	for i, name := range distinct(plain, exact) {
		tables[i].Name = name
	}
	slices.SortFunc(tables, func(a, b Table) int { return cmp.Compare(a.Name, b.Name) })
}

func nameColumns(columns []Column) {
	var fields []*Column
	var plain, exact []string
	for i, c := range columns {
		if c.Builtin {
			continue
		}
		name := Snake(cmp.Or(c.Field, "value"))
		if name == ObjectColumn || slices.ContainsFunc(columns, func(o Column) bool { return o.Builtin && o.Name == name }) {
			name += "_"
		}
		fields, plain, exact = append(fields, &columns[i]), append(plain, name), append(exact, c.Field)
	}
	for i, name := range distinct(plain, exact) {
		fields[i].Name = name
	}
}

// distinct adds a hash of the exact name to each plain name that is empty, too long, or not unique. No plain name has two underscores in a row.
func distinct(plain, exact []string) []string {
	count := make(map[string]int)
	for _, name := range plain {
		count[name]++
	}
	names := slices.Clone(plain)
	for i, name := range plain {
		if count[name] > 1 || name == "" || len(name) > maxName {
			names[i] = withSuffix(name, exact[i])
		}
	}
	return names
}

func withSuffix(plain, exact string) string {
	sum := sha256.Sum256([]byte(exact))
	return fmt.Sprintf("%s__%x", strings.ToValidUTF8(plain[:min(len(plain), maxName)], ""), sum[:4])
}

// Promote appends columns for fields of embedded structs, and never renames another column for them. As in Go, a name belongs to the field that is
// embedded least deeply, unless there are two of those. The others are named after their whole path, as in model_id.
func (t *Table) Promote(columns []Column) {
	taken := map[string]bool{ObjectColumn: true}
	for _, c := range t.Columns {
		taken[c.Name], taken[Snake(c.Field)] = true, true
	}
	short, depth, exact := make([]string, len(columns)), make([]int, len(columns)), make([]string, len(columns))
	for i, c := range columns {
		path := c.Path()
		short[i], depth[i], exact[i] = Snake(path[len(path)-1]), len(path), c.Field
	}
	plain := make([]string, len(columns))
	for i, name := range short {
		hidden := taken[name]
		for j := range short {
			hidden = hidden || j != i && short[j] == name && depth[j] <= depth[i]
		}
		if plain[i] = name; hidden {
			plain[i] = Snake(exact[i])
		}
	}
	for i, name := range distinct(plain, exact) {
		if columns[i].Name = name; taken[name] {
			columns[i].Name = withSuffix(name, exact[i])
		}
	}
	t.Columns = slices.Concat(t.Columns, columns)
}

// Snake returns the words of a name in lower case, with underscores between them: UserID, user-id and "User Id" all become user_id.
func Snake(name string) string {
	var b strings.Builder
	letters, gap := []rune(name), false
	for i, r := range letters {
		if !unicode.IsLetter(r) && !unicode.IsNumber(r) && !unicode.IsMark(r) {
			gap = true
			continue
		}
		if i > 0 && unicode.IsUpper(r) && (!unicode.IsUpper(letters[i-1]) || beginsWord(letters[i+1:])) {
			gap = true
		}
		if gap && b.Len() > 0 {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
		gap = false
	}
	return b.String()
}

// beginsWord reports whether the last capital of an abbreviation belongs to the rest, as in HTTPServer, but not in IDs.
func beginsWord(rest []rune) bool {
	if len(rest) == 0 || !unicode.IsLower(rest[0]) {
		return false
	}
	return rest[0] != 's' || len(rest) > 1 && unicode.IsLower(rest[1])
}
