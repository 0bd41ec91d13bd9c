// Package sqlquery runs SQL on the data of a fleet or a backup, and writes and reads exports in SQLite's format. It contains SQLite, so only
// fleetctl may import it. DESIGN.md explains how a statement runs.
//
//	query.go    running a statement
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
	"strconv"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/state/relation"
)

// A Database runs statements on a source.
type Database struct {
	Source relation.Source
	Tables []relation.Table // of the source
	// Partial is that of relation.Scan.
	Partial bool
	// ReadAll makes each statement read all rows and columns of its tables.
	ReadAll bool
	// Zoned returns times in RFC 3339, for output that other programs read.
	Zoned bool
}

// Output takes the result of a statement.
type Output interface {
	Begin(names []string) error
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
	plans   []plan // what SQLite has considered, see virtualTable.BestIndex
	scanned bool
	failure error // of the source, of which SQLite would keep only the text
}

func (s *statement) run(sql string, out Output) (rest string, err error) {
	defer func() { err = s.explainError(err, recover()) }()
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
	chosen, streams := s.inspect(conn, stmt.SQL())
	if streams {
		return rest, s.emit(stmt, out)
	}
	return rest, s.runOnCopy(stmt.SQL(), merge(s.Tables, chosen), out)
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

// runOnCopy runs a statement on a temporary file with the rows that it needs.
func (s *statement) runOnCopy(sql string, parts []relation.Part, out Output) error {
	conn, err := open(s.ctx, "")
	if err != nil {
		return err
	}
	defer conn.Close()
	if s.failure = fill(s.ctx, conn, s.Source, s.Tables, relation.Scan{Parts: parts, Partial: s.Partial}); s.failure != nil {
		return s.failure
	}
	stmt, _, err := conn.Prepare(sql)
	if err != nil {
		return err
	}
	defer stmt.Close()
	return s.emit(stmt, out)
}

func (s *statement) emit(stmt *sqlite3.Stmt, out Output) error {
	names, zoned := make([]string, stmt.ColumnCount()), make([]bool, stmt.ColumnCount())
	for i := range names {
		names[i] = stmt.ColumnName(i)
		if t := relation.Find(s.Tables, stmt.ColumnTableName(i)); t != nil && s.Zoned {
			at := t.Column(stmt.ColumnOriginName(i))
			zoned[i] = at >= 0 && t.Columns[at].Type == relation.Time
		}
	}
	more := stmt.Step() // most errors come before the first row, and then nothing is printed
	if err := stmt.Err(); err != nil {
		return err
	}
	if err := out.Begin(names); err != nil {
		return err
	}
	for row := make([]relation.Value, len(names)); more; more = stmt.Step() {
		readRow(stmt, row)
		for i, v := range row {
			if !zoned[i] {
				continue
			}
			if at, err := relation.ParseTime(string(v.Bytes)); err == nil {
				row[i] = relation.TextOf(relation.FormatTime(at, time.RFC3339Nano))
			}
		}
		if err := out.Row(row); err != nil {
			return err
		}
	}
	if err := stmt.Err(); err != nil {
		return err
	}
	return out.End()
}

// readRow fills a row with values that are valid until the next step.
func readRow(stmt *sqlite3.Stmt, row []relation.Value) {
	for i := range row {
		switch stmt.ColumnType(i) {
		case sqlite3.INTEGER:
			row[i] = relation.IntegerOf(stmt.ColumnInt64(i))
		case sqlite3.FLOAT:
			row[i] = relation.RealOf(stmt.ColumnFloat(i))
		case sqlite3.TEXT:
			row[i] = relation.TextOf(stmt.ColumnRawText(i))
		case sqlite3.BLOB:
			row[i] = relation.BlobOf(stmt.ColumnRawBlob(i))
		default:
			row[i] = relation.Value{}
		}
	}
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
