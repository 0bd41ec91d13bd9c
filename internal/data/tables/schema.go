// Package tables keeps the tables, indexes and streams of an object in a store of package rows. Package group adds the types, and package rsm
// replicates the changes. Only a leader changes anything here. The package is pure. DESIGN.md has the formats, and the rules for builds that differ.
//
//	schema.go record.go  what a build declares; what an object has stored about a table
//	key.go format.go     the bytes of keys and of rows
//	tx.go                one command or query, and its limits
//	write.go range.go    changing and reading a table; window.go has Skip and Take, and page.go the cursors
//	index.go key_set.go  indexes
//	key_check.go         whether this build gives the stored rows their keys; rekey.go moves them if not
//	key_fields.go        which rows a scan can skip
//	stream.go            streams; retention.go trims them
//	consumer.go          their consumers; batch.go has what these get, and unkeyed.go the batches of release 4
//	upkeep.go            what a leader does by itself
//	rewind.go            putting old rows back
//	describe.go          what operators see
package tables

import (
	"slices"
	"strconv"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A Schema has the tables and streams of a type. Like all its parts, it does not change once it is used.
type Schema struct {
	Tables   []*Table
	Dropped  []string // names of tables and streams
	MaxBytes int64    // of all together, 0 for DefaultMaxBytes
}

// A Table is a table or a stream as a build declares it.
type Table struct {
	Name     string
	KeyShape string // see KeyFormat, or one of the shapes of streams
	Form     *Form
	// KeyFields are the stored names of the fields that make up the key, in order. It is nil unless the program declares them.
	KeyFields []string
	Dropped   []string // names of indexes or consumers

	// KeysOf decodes a row of a table. It runs code of the program.
	KeysOf  func(row []byte) (Keys, error)
	Indexes []*Index
	Feeds   []*Table // the streams of its changes

	// Edit returns the function that carries out an operator's edit for one row, and reports whether that was already as it should be. It is nil in a stream.
	Edit func(*Tx, edit.Form) func(cells []relation.Value) (same bool, err error)
	// Compare is like Edit, but its function only says what the edit would do. get returns a stored row, or nil.
	Compare func(f edit.Form, get func(key []byte) []byte) func(cells []relation.Value) edit.Difference

	Keep      Retention
	Consumers []string // each is also the name of an action

	keyFields *keyFields // nil without KeyFields
	last      atomics.Pointer[decodedRecord]
}

// The KeyShape of a stream. That of changes is followed by the name of their table.
const (
	StreamShape  = "stream"
	ChangesShape = "stream of "
)

// Keys is what a change must know of a row.
type Keys struct {
	Primary []byte
	Indexed []KeySet // for each of Table.Indexes
	Extra
}

// Extra says what a stored row has beside the fields of this build.
type Extra struct {
	Carried  *codec.Drift // fields that stay when the row is replaced
	ReadOnly error        // why it cannot be replaced
	Dropped  *codec.Drift // nil unless it has fields that this build declares as dropped
}

// An Index is one as a build declares it.
type Index struct {
	Name string
	IndexForm
}

// IndexForm is what decides the entries of an index, beside the version of the rows. If it changes, the index is built again.
type IndexForm struct {
	Version         int
	KeyShape        string // see KeyFormat and MultiKeyShape
	Unique, Partial bool
}

// MultiKeyShape ends the KeyShape of an index that can have several keys for one row. A field in its place would make release 4 refuse the record.
const MultiKeyShape = ",multi"

func (f IndexForm) multiKey() bool { return strings.HasSuffix(f.KeyShape, MultiKeyShape) }

// Table returns the table or stream of a name, or nil.
func (s *Schema) Table(name string) *Table {
	if i := slices.IndexFunc(s.Tables, func(t *Table) bool { return t.Name == name }); i >= 0 {
		return s.Tables[i]
	}
	return nil
}

// Members tells a leader about the members of its group.
type Members interface {
	// AllHave reports whether the builds of all members have published a mark of a table, or lack the table.
	AllHave(table, mark string) bool
	// AllHavePrefix is AllHave for any mark that begins with a prefix.
	AllHavePrefix(table, prefix string) bool
	// AllConfirm is AllHave for what cannot be undone: every build must be known, and must have the mark itself.
	AllConfirm(table, mark string) bool
	// Retentions returns the published retentions of a stream that may differ from that of this build. known is false unless all members have one.
	Retentions(stream string) (others []string, known bool)
	// MostHave is AllHave for a majority of the voters.
	MostHave(table, mark string) bool
	// ShortOfMemory reports whether some member has no memory for the rows of tables that would have this size.
	ShortOfMemory(tableBytes int64) bool
	ShortOfSpace() bool
}

// Alone is the Members of a group without others.
type Alone struct{}

func (Alone) AllHave(string, string) bool    { return true }
func (Alone) AllConfirm(string, string) bool { return true }
func (Alone) MostHave(string, string) bool   { return true }
func (Alone) ShortOfSpace() bool             { return false }
func (Alone) ShortOfMemory(int64) bool       { return false }

func (Alone) AllHavePrefix(string, string) bool  { return true }
func (Alone) Retentions(string) ([]string, bool) { return nil, true }

// Marks returns what a build publishes of its tables.
func (s *Schema) Marks() (marks []string) {
	for _, name := range s.Dropped {
		marks = append(marks, appversion.TableMark(name, droppedMark("")))
	}
	for _, t := range s.Tables {
		own := append(t.Form.reads(), "", keyMark(t.KeyShape))
		for _, x := range t.Indexes {
			if own = append(own, t.begun(x).mark()); x.Unique {
				own = append(own, uniqueMark(x.Name))
			}
		}
		for _, feed := range t.Feeds {
			own = append(own, readerMark(feed.Name))
		}
		for _, name := range t.Consumers {
			own = append(own, readerMark(name))
		}
		for _, name := range t.Dropped {
			own = append(own, droppedMark(name))
		}
		for path, today := range t.Form.Codecs[t.Form.Version].Former() {
			if today == "" {
				own = append(own, droppedFieldMark(path))
			}
			if today == "" && strings.Contains(path, ".") { // see Tx.carried
				marks = append(marks, appversion.NeedsMark(t.Name, droppedFieldMark(path)))
			}
		}
		for _, mark := range t.Form.needs {
			marks = append(marks, appversion.NeedsMark(t.Name, mark))
		}
		if isStream(t.KeyShape) {
			marks = append(marks, appversion.RetentionMark(t.Name, t.Keep.text()))
		}
		for _, mark := range own {
			marks = append(marks, appversion.TableMark(t.Name, mark))
		}
	}
	return marks
}

func keyMark(shape string) string    { return "key " + shape }
func versionMark(version int) string { return "version " + strconv.Itoa(version) }
func fieldMark(path string) string   { return "field " + path }
func uniqueMark(name string) string  { return "unique " + name }
func readerMark(name string) string  { return appversion.ReaderMark(name) }
func droppedMark(name string) string { return appversion.DroppedMark(name) }

func indexMarkPrefix(name string) string  { return "index " + name + " " }
func droppedFieldMark(path string) string { return "drops field " + path }

func isStream(shape string) bool { return strings.HasPrefix(shape, StreamShape) }
