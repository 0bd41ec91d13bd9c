package sqlquery

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Magic is how a SQLite file begins.
const Magic = "SQLite format 3\x00"

// Export writes the result of a scan into an empty file. It does not sync the file.
func Export(ctx context.Context, file string, from relation.Source, scan relation.Scan) error {
	file, err := filepath.Abs(file) // so that no name has a special meaning
	if err != nil {
		return err
	}
	conn, err := open(ctx, file)
	if err != nil {
		return err
	}
	var tables []relation.Table
	for _, p := range scan.Parts {
		tables = append(tables, p.Table)
	}
	if _, err := fill(ctx, conn, from, tables, scan); err != nil {
		conn.Close()
		return err
	}
	return conn.Close()
}

// A File is a SQLite file that is open for reading. It is not safe for concurrent use.
type File struct{ conn *sqlite3.Conn }

// OpenFile opens a file. Close it.
func OpenFile(file string) (*File, error) {
	file, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	conn, err := sqlite3.OpenFlags(file, sqlite3.OPEN_READONLY)
	return &File{conn}, err
}

// Close closes the file.
func (f *File) Close() error { return f.conn.Close() }

// Versions returns the names of all tables, each with the version that Export has recorded, or 0.
func (f *File) Versions() (map[string]int, error) {
	stmt, _, err := f.conn.Prepare(`SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*'`)
	if err != nil {
		return nil, err
	}
	versions := make(map[string]int)
	for stmt.Step() {
		_, columns, _ := strings.Cut(stmt.ColumnText(1), "(")
		version := 0
		_, _ = fmt.Sscanf(columns, versionComment, &version) // other files have no such comment
		versions[stmt.ColumnText(0)] = version
	}
	return versions, errors.Join(stmt.Err(), stmt.Close())
}

// Rows yields the names of a table's columns, and then its rows. Each is valid until the next.
func (f *File) Rows(table string) iter.Seq2[[]relation.Value, error] {
	return func(yield func([]relation.Value, error) bool) {
		stmt, _, err := f.conn.Prepare("SELECT * FROM " + quoted(table))
		if err != nil {
			yield(nil, err)
			return
		}
		defer stmt.Close()
		row := make([]relation.Value, stmt.ColumnCount())
		for i := range row {
			row[i] = relation.TextOf(stmt.ColumnName(i))
		}
		for yield(row, nil) {
			if !stmt.Step() {
				if err := stmt.Err(); err != nil {
					yield(nil, err)
				}
				return
			}
			readRow(stmt, row)
		}
	}
}
