package sqlquery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// open opens a database that is of no use after a crash. For "", it is a temporary file without a name.
func open(ctx context.Context, file string) (*sqlite3.Conn, error) {
	conn, err := sqlite3.OpenFlags(file, sqlite3.OPEN_READWRITE|sqlite3.OPEN_CREATE)
	if err != nil {
		return nil, err
	}
	conn.SetInterrupt(ctx)
	if err := conn.Exec("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA temp_store = FILE; PRAGMA cache_size = -32768"); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func quoted(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// declared has the types of columns in SQLite. Others have none. That includes a uint64, since INTEGER would round the text of a large number.
var declared = map[relation.Type]string{
	relation.Integer: " INTEGER", relation.Boolean: " INTEGER", relation.Real: " REAL", relation.Blob: " BLOB",
	relation.Text: " TEXT", relation.Time: " TEXT", relation.List: " TEXT", relation.JSON: " TEXT",
	relation.Duration: " INTEGER", relation.RawJSON: " TEXT",
}

// versionComment records the version of a table in its definition, where SQLite keeps it and other readers ignore it.
const versionComment = "/* raftfleet version %d */ "

// columnList declares the named uint64 columns as integers.
func columnList(t *relation.Table, small []string) string {
	list := "("
	if t.Version != 0 {
		list += fmt.Sprintf(versionComment, t.Version)
	}
	list += quoted(relation.ObjectColumn) + " TEXT"
	for _, c := range t.Columns {
		list += ", " + quoted(c.Name) + declared[c.Type]
		if slices.Contains(small, c.Name) {
			list += declared[relation.Integer]
		}
	}
	return list + ")"
}

// fill creates tables, and copies the result of a scan into them. It returns the uint64 columns that have numbers beyond int64. The others are then
// declared as integers, so that SQLite converts the text that is compared with them.
func fill(ctx context.Context, conn *sqlite3.Conn, from relation.Source, tables []relation.Table, scan relation.Scan) (large []reference, err error) {
	hasText := make([][]bool, len(scan.Parts))
	for i, p := range scan.Parts {
		hasText[i] = make([]bool, len(p.Table.Columns))
	}
	if err := copyRows(ctx, conn, from, tables, scan, hasText); err != nil {
		return nil, err
	}
	// A change of a column's type needs no change of its rows if they already have that type. See sqlite.org/lang_altertable.html#otheralter.
	ddl := "PRAGMA writable_schema = ON;"
	for i, p := range scan.Parts {
		var small []string
		for j, c := range p.Table.Columns {
			if c.Type == relation.Unsigned && hasText[i][j] {
				large = append(large, reference{p.Table.Name, c.Name})
			} else if c.Type == relation.Unsigned {
				small = append(small, c.Name)
			}
		}
		if small != nil {
			create := "CREATE TABLE " + quoted(p.Table.Name) + " " + columnList(relation.Find(tables, p.Table.Name), small)
			ddl += "UPDATE sqlite_schema SET sql = " + sqlite3.Quote(create) + " WHERE name = " + sqlite3.Quote(p.Table.Name) + ";"
		}
	}
	return large, conn.Exec(ddl + "PRAGMA writable_schema = RESET")
}

// copyRows notes which columns of each part have text.
func copyRows(ctx context.Context, conn *sqlite3.Conn, from relation.Source, tables []relation.Table, scan relation.Scan, hasText [][]bool) error {
	ddl := "BEGIN;"
	for _, t := range tables {
		ddl += "CREATE TABLE " + quoted(t.Name) + " " + columnList(&t, nil) + ";"
	}
	if err := conn.Exec(ddl); err != nil {
		return err
	}
	inserts := make([]*sqlite3.Stmt, len(scan.Parts))
	for i, p := range scan.Parts {
		names := quoted(relation.ObjectColumn)
		for _, c := range p.Table.Columns {
			names += "," + quoted(c.Name)
		}
		stmt, _, err := conn.Prepare(fmt.Sprintf("INSERT INTO %s (%s) VALUES (?%s)", quoted(p.Table.Name), names, strings.Repeat(",?", len(p.Table.Columns))))
		if err != nil {
			return err
		}
		defer stmt.Close()
		inserts[i] = stmt
	}
	for b, err := range from.Scan(ctx, scan) {
		if err != nil {
			return err
		}
		if b.Rows > 0 {
			err = insert(inserts[b.Part], b, hasText[b.Part])
		}
		if err != nil {
			return fmt.Errorf("the rows cannot be written to a SQLite file: %w", err)
		}
	}
	return conn.Exec("COMMIT")
}

func insert(stmt *sqlite3.Stmt, b relation.Batch, hasText []bool) error {
	row := make([]relation.Value, stmt.BindCount()-1)
	err := stmt.BindText(1, b.Object)
	for ; b.Rows > 0 && err == nil; b.Rows-- {
		b.Cells, err = relation.ReadRow(row, b.Cells)
		for i := 0; i < len(row) && err == nil; i++ {
			hasText[i] = hasText[i] || row[i].Class == relation.TextClass
			err = bind(stmt, i+2, &row[i])
		}
		if err == nil {
			err = stmt.Exec()
		}
	}
	return err
}

// bind needs a value of relation.ReadRow, in which empty bytes are not nil.
func bind(stmt *sqlite3.Stmt, n int, v *relation.Value) error {
	switch v.Class {
	case relation.IntegerClass:
		return stmt.BindInt64(n, v.Int)
	case relation.RealClass:
		return stmt.BindFloat(n, v.Float)
	case relation.TextClass:
		return stmt.BindRawText(n, v.Bytes)
	case relation.BlobClass:
		return stmt.BindBlob(n, v.Bytes)
	}
	return stmt.BindNull(n)
}
