// Package dataimport reads the rows of a file, and writes them into a table of a fleet.
//
//	rows.go     matching the columns of a file with those of a table
//	text.go     the encodings of text files, and JSON Lines
//	csv.go      CSV as people and programs save it, and the text format of COPY
//	heading.go  finding the heading, and telling a title from data
//	format.go   noticing where those two formats would give different values
//	doubts.go   noticing other values that may not mean what they are read as
//	import.go   checking a file, and sending it in batches that are applied once
//	compare.go  comparing a file with the stored rows: before an import, and when one continues
//	duplicates.go  finding the keys of unique global indexes that are taken
//	watch.go    noticing that an object was replaced during an import
package dataimport

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Options say how a file is read.
type Options struct {
	Object       string            // the object of all rows, if the file does not name it
	ObjectColumn string            // the column of the file that names it; default "object"
	ObjectPrefix string            // what comes before the text of that column
	Columns      map[string]string // the table's column for one of the file, or "" to leave that out
	Separator    byte              // of CSV; 0 finds it
	Format       Format            // of a file with separators
	SkipLines    int               // at the beginning of a text file
	RawText      bool              // allows text that is not UTF-8
	Parser       tabular.Parser
	Findings     *Findings // may be nil
}

// Findings are what reading has noticed beside rows and problems.
type Findings struct {
	// Title has the lines above the heading that were left out, except for empty ones.
	Title []TitleLine
	// Named has the keys of Options.Columns that name a column of the file. It is nil if the file names no columns at all.
	Named map[string]bool
	// Doubt is about the first value that may mean something else in the text format of COPY.
	Doubt *Problem

	spaces *Problem            // about the first text that has kept spaces at its ends
	units  map[string]*Problem // by column, about its first duration without a unit
}

// A Row is one of a file.
type Row struct {
	Line    int
	Object  string
	Cells   []relation.Value // for all columns of the table
	Version string           // see VersionField
}

// VersionField is the member of a JSON object that has relation.Change.Version. No column has such a name.
const VersionField = "_version"

// Rows yields rows, each valid until the next. It goes on after a *Problem, unless that leaves the rest of the file unreadable.
type Rows = iter.Seq2[*Row, error]

// A Problem is what is wrong with a line.
type Problem struct {
	Line    int
	Column  string
	Message string
	Unknown bool // the fleet has not answered in time, so the row may have been applied
}

func (p *Problem) Error() string {
	switch {
	case p.Line == 0:
		return p.Message
	case p.Column == "":
		return fmt.Sprintf("line %d: %s", p.Line, p.Message)
	}
	return fmt.Sprintf("line %d, column %s: %s", p.Line, p.Column, p.Message)
}

// A target is what a column of a file is for.
type target struct {
	column int // of the table, or -1
	object bool
	known  bool
	mapped bool // by Options.Columns, under the key from
	from   string
}

// read reports whether the fields of the column matter.
func (t target) read() bool { return t.object || t.column >= 0 }

// reader builds the rows of a table.
type reader struct {
	Options
	table  *relation.Table
	row    Row
	failed bool // the row has had a problem
	yield  func(*Row, error) bool
	ended  bool // yield wants no more

	column int // of the table, whose field is being parsed
}

func newReader(t *relation.Table, o Options, yield func(*Row, error) bool) *reader {
	o.ObjectColumn = cmp.Or(o.ObjectColumn, relation.ObjectColumn)
	o.Findings = cmp.Or(o.Findings, new(Findings))
	r := &reader{Options: o, table: t, row: Row{Cells: make([]relation.Value, len(t.Columns))}, yield: yield}
	r.Parser.OnNoUnit = r.doubtUnit
	return r
}

// Column returns the position of the column that people may mean by a name, or -1.
func Column(t *relation.Table, name string) int {
	if i := t.Column(strings.ToLower(strings.TrimSpace(name))); i >= 0 {
		return i
	}
	found := -1
	for i, c := range t.Columns {
		if alike(c.Name, name) && !strings.HasSuffix(c.Name, "_") {
			if found >= 0 {
				return t.Column(relation.Snake(name))
			}
			found = i
		}
	}
	return found
}

// alike reports whether two names differ only in letter case and in what separates their words.
func alike(a, b string) bool {
	return a == b || relation.Snake(a) != "" && strings.ReplaceAll(relation.Snake(a), "_", "") == strings.ReplaceAll(relation.Snake(b), "_", "")
}

func (r *reader) target(name string) target {
	t := target{column: Column(r.table, name)}
	t.object = r.Object == "" && alike(name, r.ObjectColumn) && (t.column < 0 || r.table.Columns[t.column].Name != r.ObjectColumn+"_")
	for from, to := range r.Columns {
		if _, exact := r.Columns[name]; from == name || !exact && alike(from, name) {
			t.column, t.known, t.mapped, t.from = Column(r.table, to), to == "", true, from
		}
	}
	t.known = t.known || t.object || t.column >= 0
	return t
}

// use returns the target for a name that the file gives to a column.
func (r *reader) use(name string) target {
	t := r.target(name)
	if r.Findings.Named == nil {
		r.Findings.Named = make(map[string]bool)
	}
	if t.mapped {
		r.Findings.Named[t.from] = true
	}
	if t.mapped && t.column < 0 && r.Columns[t.from] != "" { // also if the column names the object
		t.known = false
	}
	return t
}

// targets returns those of a heading, or reports why there are none.
func (r *reader) targets(line int, names []string) (all []target, ok bool) {
	r.begin(line)
	for _, name := range names {
		t := r.use(name)
		switch {
		case !t.known && (t.mapped || strings.TrimSpace(name) != ""):
			r.unknown(name, t)
		case slices.ContainsFunc(all, func(o target) bool { return t.object && o.object || t.column >= 0 && t.column == o.column }):
			r.problem("", fmt.Sprintf("the heading has the column %.40q twice", name))
		}
		all = append(all, t)
	}
	if r.Object == "" && !slices.ContainsFunc(all, func(t target) bool { return t.object }) {
		r.problem("", fmt.Sprintf("the heading has no column %q that names the object: give --object-column or --object", r.ObjectColumn))
	}
	return all, !r.failed
}

func (r *reader) unknown(name string, t target) {
	if t.mapped {
		to := r.Columns[t.from]
		r.problem("", fmt.Sprintf("--column %s=%s names no column of %s, which has only %s", t.from, to, r.table.Name, r.columnNames()))
		return
	}
	r.problem("", fmt.Sprintf("%s has no column %.40q, only %s: give --column FROM=TO, or --column FROM= to leave it out", r.table.Name, name, r.columnNames()))
}

func (r *reader) columnNames() string {
	var names []string
	for _, c := range r.table.Columns {
		names = append(names, c.Name)
	}
	return cmp.Or(strings.Join(names, ", "), relation.ObjectColumn)
}

func (r *reader) begin(line int) {
	r.row.Line, r.row.Object, r.row.Version, r.failed = line, r.Object, "", false
	for i := range r.row.Cells {
		r.row.Cells[i] = relation.Absent
	}
}

func (r *reader) send(row *Row, err error) { r.ended = r.ended || !r.yield(row, err) }

func (r *reader) problem(column, message string) {
	r.failed = true
	r.send(nil, &Problem{Line: r.row.Line, Column: column, Message: message})
}

// set takes a field. parse returns its value for a type.
func (r *reader) set(t target, name string, parse func(relation.Type) (relation.Value, error)) {
	if t.object {
		if v, err := parse(relation.Text); err != nil {
			r.problem(name, err.Error())
		} else if trimmed := bytes.TrimSpace(v.Bytes); len(trimmed) > 0 {
			r.row.Object = r.ObjectPrefix + string(trimmed)
		}
	}
	if t.column >= 0 {
		var err error
		r.column = t.column
		if r.row.Cells[t.column], err = sqlview.Store(r.table, t.column, &r.Parser, parse); err != nil {
			r.problem(name, err.Error())
		}
	}
}

// end yields the row, unless it has a problem.
func (r *reader) end() {
	if r.failed {
		return
	}
	if err := ident.CheckName(r.row.Object, ident.MaxNameBytes); err != nil {
		r.problem(r.ObjectColumn, "it does not name an object: "+err.Error())
	}
	for i, c := range r.table.Columns {
		if slices.Contains(r.table.Key, c.Field) && !sqlview.HasValue(r.table, r.row.Cells, i) {
			r.problem(c.Name, "it is part of the key, and has no value")
		}
	}
	if i, err := sqlview.Reconcile(r.table, r.row.Cells, r.row.Version != ""); err != nil {
		r.problem(r.table.Columns[i].Name, err.Error())
	}
	if !r.failed {
		r.send(&r.row, nil)
	}
}

// Values returns the rows of a table in a SQLite file, whose first one has the names of the columns. The first after that counts as line 1.
func Values(from iter.Seq2[[]relation.Value, error], t *relation.Table, o Options) Rows {
	return func(yield func(*Row, error) bool) {
		r := newReader(t, o, yield)
		var names []string
		var targets []target
		for values, err := range from {
			if err != nil {
				r.send(nil, err)
				return
			}
			if names == nil {
				for _, v := range values {
					names = append(names, string(v.Bytes))
				}
				targets, _ = r.targets(0, names)
				r.ended = r.ended || r.failed
			} else {
				r.begin(r.row.Line + 1)
				for i, v := range values {
					r.set(targets[i], names[i], func(t relation.Type) (relation.Value, error) { return r.Parser.Value(t, v) })
				}
				r.end()
			}
			if r.ended {
				return
			}
		}
	}
}
