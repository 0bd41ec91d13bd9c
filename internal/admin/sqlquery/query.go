// Package sqlquery runs SQL on the data of a fleet or a backup, and writes and reads exports in SQLite's format. It contains SQLite, so only
// fleetctl may import it. DESIGN.md explains how a statement runs.
//
//	query.go    running a statement
//	tokens.go   splitting its text
//	operand.go  finding the types of its expressions
//	nullable.go recognizing statements that read sql.Null values as JSON
//	compare.go  converting the literals that it compares
//	spelling.go the forms that times can have
//	doubts.go   warning about what cannot be converted
//	result.go   passing on its rows
//	virtual.go  the virtual tables on which it is planned
//	narrow.go   turning its conditions into a scan
//	copy.go     copying rows into real tables
//	file.go     exports
package sqlquery

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A Database runs statements on a source.
type Database struct {
	Source relation.Source
	Tables []relation.Table // of the source
	// Partial is that of relation.Scan.
	Partial bool
	// ReadAll makes each statement read all rows and columns of its tables.
	ReadAll bool
	// ForFile returns values as other programs and an import need them, with times in RFC 3339.
	ForFile bool
	// Raw is that of sqlview.Options. It overrides ForFile.
	Raw bool
	// Warn may be nil. It gets each reason why the result of a statement may not be what the user wants.
	Warn func(message string)
}

// Output takes the result of a statement.
type Output interface {
	// Begin gets the type relation.Any for each column that is not a duration or raw JSON.
	Begin(names []string, types []relation.Type) error
	// Row gets values that are valid until it returns.
	Row(values []relation.Value) error
	End() error
}

// A StatementError is the fault of a statement, and not of the source.
type StatementError struct{ Message string }

func (e *StatementError) Error() string { return e.Message }

// Run runs the statements of a text, one after another. Each reads the source again. Errors of the source and the output are returned as they are.
func (db *Database) Run(ctx context.Context, sql string, out Output) (err error) {
	if strings.ContainsRune(sql, 0) {
		return &StatementError{"the statement contains a zero byte"}
	}
	for err == nil && strings.TrimSpace(sql) != "" {
		s := &statement{Database: db, ctx: ctx}
		sql, err = s.run(sql, out)
	}
	return err
}

// A statement is one run of one statement.
type statement struct {
	*Database
	ctx     context.Context
	tokens  tokens
	view    *sqlview.Source
	names   []string // of the result's columns
	origins []origin // likewise
	warned  []string
	counted map[reference]int // nil unless the authorizer is to count columns
	plans   []plan            // what SQLite has considered, see virtualTable.BestIndex
	scanned bool
	failure error // of the source, of which SQLite would keep only the text

	computedWith []string // the uint64 columns that it does arithmetic with
	untyped      bool     // a UNION may have hidden that a column of the result has durations or raw JSON
}

func (s *statement) run(sql string, out Output) (rest string, err error) {
	defer func() { err = s.explainError(err, recover()) }()
	s.openView(sql)
	conn, err := s.openVirtual()
	if err != nil {
		return "", err
	}
	defer conn.Close()
	stmt, rest, err := conn.Prepare(sql)
	if err != nil || stmt == nil { // nil for a comment
		return rest, err
	}
	defer stmt.Close()
	if !stmt.ReadOnly() {
		return "", errReadOnly
	}
	if stmt.BindCount() > 0 {
		return "", &StatementError{"the statement has a parameter: write its value into the text"}
	}
	s.describeResult(conn, stmt, sql)
	sql, doubtful, err := s.check(conn, sql[:len(sql)-len(rest)])
	if err != nil {
		return "", err
	}
	chosen, streams := s.inspect(conn, sql)
	if streams && (!doubtful || len(chosen) == 0) {
		return rest, s.runOn(conn, sql, out)
	}
	return rest, s.runOnCopy(sql, merge(s.view.Tables, chosen), doubtful, out)
}

// openView chooses how the first statement of a text sees the values.
func (s *statement) openView(sql string) {
	s.tokens = tokenize(sql)
	o := sqlview.Options{Raw: s.Raw, NullStructs: !s.Raw && readsNullStructs(s.tokens, s.Tables)}
	if o.NullStructs {
		s.warn("the statement reads a field of a sql.NullString or a similar type, so it sees all such values as JSON, as release 5 did: " +
			"use the column itself instead, which is NULL if the value is not valid")
	}
	s.view = sqlview.New(s.Source, s.Tables, o)
	s.view.Warn = s.warn
	if s.ForFile && !s.Raw {
		s.view.Texts = &sqlview.Texts{HasTimes: s.tokens.has("datetime", "current_timestamp")}
	}
}

// maxWarnings is for one statement.
const maxWarnings = 10

func (s *statement) warn(message string) {
	if s.Warn != nil && len(s.warned) < maxWarnings && !slices.Contains(s.warned, message) {
		s.warned = append(s.warned, message)
		s.Warn(message)
	}
}

var errReadOnly = &StatementError{"only queries are allowed: change rows with fleetctl row or fleetctl import"}

// planNumber finds the idxStr of virtualTable.BestIndex.
var planNumber = regexp.MustCompile(`^fleet:(\d+)$`)

// inspect returns the plans that SQLite has chosen for the scans of a statement. streams says that it runs at most one scan, and that only once.
func (s *statement) inspect(conn *sqlite3.Conn, sql string) (chosen []plan, streams bool) {
	const operand, detail = 5, 3 // columns of the two explanations
	for _, text := range explain(conn, "EXPLAIN "+sql, operand) {
		if m := planNumber.FindStringSubmatch(text); m != nil {
			if n, err := strconv.Atoi(m[1]); err == nil && n < len(s.plans) {
				chosen = append(chosen, s.plans[n])
			}
		}
	}
	steps := 0
	for _, text := range explain(conn, "EXPLAIN QUERY PLAN "+sql, detail) {
		if !strings.HasPrefix(text, "USE TEMP B-TREE") {
			steps++
		}
	}
	return chosen, len(chosen) == 0 || len(chosen) == 1 && steps == 1
}

// explain returns a column of an explanation. There is none for a statement that is an explanation itself.
func explain(conn *sqlite3.Conn, sql string, column int) (texts []string) {
	stmt, _, err := conn.Prepare(sql)
	if err != nil {
		return nil
	}
	defer stmt.Close()
	for stmt.Step() {
		texts = append(texts, stmt.ColumnText(column))
	}
	return texts
}

// runOnCopy runs a statement on a temporary file with the rows that it needs. For doubtful, see checker.
func (s *statement) runOnCopy(sql string, parts []relation.Part, doubtful bool, out Output) error {
	conn, err := open(s.ctx, "")
	if err != nil {
		return err
	}
	defer conn.Close()
	var large []reference
	if large, s.failure = fill(s.ctx, conn, s.view, s.view.Tables, relation.Scan{Parts: parts, Partial: s.Partial}); s.failure != nil {
		return s.failure
	}
	for _, r := range large {
		s.sawLarge(r.column)
	}
	if doubtful && len(large) > 0 {
		s.warn(fmt.Sprintf("the column %s of %s has numbers above 9223372036854775807, so SQLite does not convert text that is compared with it: "+
			"write smaller numbers without quotes, and use CAST for other text", large[0].column, large[0].table))
	}
	return s.runOn(conn, sql, out)
}

func (s *statement) runOn(conn *sqlite3.Conn, sql string, out Output) error {
	stmt, _, err := conn.Prepare(sql)
	if err != nil {
		return err
	}
	defer stmt.Close()
	return s.emit(stmt, out)
}

// explainError returns the real cause of an error or a panic. The driver panics when SQLite's memory is used up.
func (s *statement) explainError(err error, panicked any) error {
	switch {
	case panicked != nil && !strings.Contains(fmt.Sprint(panicked), "out of memory"):
		panic(panicked)
	case panicked != nil, errors.Is(err, sqlite3.NOMEM):
		return &StatementError{"the statement needs more than 256 MiB of memory: build smaller values, or export the data and use sqlite3"}
	case err == nil:
		return nil
	case s.ctx.Err() != nil:
		return s.ctx.Err()
	case s.failure != nil:
		return s.failure
	case errors.Is(err, sqlite3.AUTH), strings.HasSuffix(err.Error(), "may not be modified"):
		return errReadOnly
	case errors.Is(err, sqlite3.ERROR), errors.Is(err, sqlite3.TOOBIG), errors.Is(err, sqlite3.MISMATCH):
		return &StatementError{strings.TrimPrefix(strings.TrimPrefix(err.Error(), "sqlite3: "), "SQL logic error: ")}
	}
	return err
}
