package sqlquery

import (
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// An origin is the column of a table that a column of the result shows. It is zero for an expression.
type origin struct {
	shapes relation.Shapes
	column *relation.Column
}

// describeResult notes the names and origins of the columns. It takes the statement as the user wrote it, since its text gives expressions their names.
func (s *statement) describeResult(conn *sqlite3.Conn, stmt *sqlite3.Stmt, sql string) {
	for i := range stmt.ColumnCount() {
		s.names = append(s.names, stmt.ColumnName(i))
	}
	s.origins = s.originsOf(stmt)
	if !s.tokens.has("union") {
		return
	}
	// SQLite names the origin in only one arm of a UNION, so each arm is prepared by itself.
	arms := s.tokens.arms(sql)
	s.untyped = arms == nil
	for _, text := range arms {
		arm, _, err := conn.Prepare(text)
		if err != nil || arm == nil || arm.ColumnCount() != len(s.names) {
			arm.Close()
			arms, s.untyped = nil, true
			break
		}
		for i, o := range s.originsOf(arm) {
			if first := s.origins[i]; o.column != first.column && (o.outputType() != first.outputType() || o.outputType() == relation.Any) {
				s.origins[i], s.untyped = origin{}, s.untyped || o.outputType() != first.outputType()
			}
		}
		arm.Close()
	}
	if arms == nil {
		clear(s.origins)
	}
}

func (s *statement) originsOf(stmt *sqlite3.Stmt) []origin {
	origins := make([]origin, stmt.ColumnCount())
	for i := range origins {
		if t := relation.Find(s.view.Tables, stmt.ColumnTableName(i)); t != nil {
			origins[i] = origin{t.Shapes, &relation.Column{Type: relation.Text}} // the object
			if at := t.Column(stmt.ColumnOriginName(i)); at >= 0 {
				origins[i].column = &t.Columns[at]
			}
		}
	}
	return origins
}

// outputType returns the type that Output.Begin gets.
func (o origin) outputType() relation.Type {
	if o.column != nil && (o.column.Type == relation.Duration || o.column.Type == relation.RawJSON) {
		return o.column.Type
	}
	return relation.Any
}

// arms returns a statement for each arm of the outermost UNION, or nil if the values of a UNION in a subquery can reach the result.
func (ts tokens) arms(sql string) (arms []string) {
	with, from := "", -1
	for i := 0; i < len(ts); i++ {
		switch t := ts[i]; {
		case t.is("("):
			end := ts.closing(i)
			if !ts.at(i-1).is("in", "exists") && ts[i:end].has("union") {
				return nil
			}
			i = end
		case from < 0 && t.is("select", "values"):
			with, from = sql[:t.from], t.from
		case from < 0:
		case t.is("union"):
			arms = append(arms, with+sql[from:t.from])
			if ts.at(i + 1).is("all") {
				i++
			}
			from = ts[i].to
		case t.is("order", "limit"):
			return append(arms, with+sql[from:t.from])
		}
	}
	return append(arms, with+sql[max(from, 0):])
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
		types[i] = o.outputType()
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
