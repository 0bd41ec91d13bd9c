package sqlquery

import (
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/state/relation"
)

// An origin is the column of a table that a column of the result shows. It is zero for an expression.
type origin struct {
	shapes relation.Shapes
	column *relation.Column
}

// describeResult notes the names and origins of the columns. It takes the statement as the user wrote it, since its text gives expressions their names.
func (s *statement) describeResult(stmt *sqlite3.Stmt) {
	compound := s.tokens.has("union") // SQLite then names the origin in only one of the parts
	for i := range stmt.ColumnCount() {
		var o origin
		if t := relation.Find(s.view.Tables, stmt.ColumnTableName(i)); t != nil && !compound {
			o = origin{t.Shapes, &relation.Column{Type: relation.Text}} // the object
			if at := t.Column(stmt.ColumnOriginName(i)); at >= 0 {
				o.column = &t.Columns[at]
			}
		}
		s.names, s.origins = append(s.names, stmt.ColumnName(i)), append(s.origins, o)
	}
}

// forFile prepares a row for other programs and for an import.
func (s *statement) forFile(row []relation.Value, local bool) {
	for i, v := range row {
		switch o := s.origins[i]; {
		case o.column != nil:
			row[i] = sqlview.ForFile(o.shapes, o.column, v)
		case !local && s.view.Texts.IsTime(v):
			row[i] = sqlview.WithZone(v)
		}
	}
}

func (s *statement) emit(stmt *sqlite3.Stmt, out Output) error {
	types := make([]relation.Type, len(s.names))
	for i, o := range s.origins {
		if types[i] = relation.Any; o.column != nil && (o.column.Type == relation.Duration || o.column.Type == relation.RawJSON) {
			types[i] = o.column.Type
		}
	}
	local := slices.ContainsFunc(s.tokens, func(t token) bool { return t.kind == stringToken && strings.EqualFold(t.text, "localtime") })
	more := stmt.Step() // most errors come before the first row, and then nothing is printed
	if err := stmt.Err(); err != nil {
		return err
	}
	if err := out.Begin(s.names, types); err != nil {
		return err
	}
	for row := make([]relation.Value, len(s.names)); more; more = stmt.Step() {
		if readRow(stmt, row); s.view.Texts != nil {
			s.forFile(row, local)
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
