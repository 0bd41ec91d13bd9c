package sqlquery

import (
	"errors"
	"iter"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// openVirtual returns a database that has a virtual table for each table, and that can reach no file.
func (s *statement) openVirtual() (*sqlite3.Conn, error) {
	conn, err := open(s.ctx, ":memory:")
	if err != nil {
		return nil, err
	}
	connect := func(conn *sqlite3.Conn, _, _, _ string, args ...string) (*virtualTable, error) {
		n, _ := strconv.Atoi(args[0])
		return &virtualTable{s, n}, conn.DeclareVTab("CREATE TABLE x " + columnList(&s.view.Tables[n], nil))
	}
	//lint:ignore SA1019 The method that replaces it needs Go 1.27.
	err = sqlite3.CreateModule(conn, "fleet", connect, connect)
	for i := 0; i < len(s.view.Tables) && err == nil; i++ {
		err = conn.Exec("CREATE VIRTUAL TABLE " + quoted(s.view.Tables[i].Name) + " USING fleet(" + strconv.Itoa(i) + ")")
	}
	if err == nil {
		err = conn.SetAuthorizer(s.authorize)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// authorize denies what SQLite counts as read-only although it is no query.
func (s *statement) authorize(action sqlite3.AuthorizerActionCode, name, column, _, _ string) sqlite3.AuthorizerReturnCode {
	switch action {
	case sqlite3.AUTH_READ:
		if s.counted != nil {
			s.counted[reference{name, column}]++
		}
	case sqlite3.AUTH_ATTACH, sqlite3.AUTH_DETACH, sqlite3.AUTH_TRANSACTION, sqlite3.AUTH_SAVEPOINT:
		return sqlite3.AUTH_DENY
	case sqlite3.AUTH_PRAGMA:
		if !strings.EqualFold(name, "table_info") {
			return sqlite3.AUTH_DENY
		}
	}
	return sqlite3.AUTH_OK
}

type virtualTable struct {
	*statement
	table int // position in Tables
}

// maxLists is the number of constraints among which SQLite reports an IN. A later one looks like an =, for whose values it would start a scan each.
const maxLists = 32

// BestIndex notes a plan. SQLite still checks every condition itself, so a scan may return more rows than these allow.
func (t *virtualTable) BestIndex(info *sqlite3.IndexInfo) error {
	p := plan{table: t.table, used: info.ColumnsUsed}
	if t.ReadAll {
		p.used = ^uint64(0)
	}
	for i, c := range info.Constraint {
		if t.ReadAll || !c.Usable || !narrows(&t.view.Tables[t.table], c) || !strings.EqualFold(info.Collation(i), "BINARY") {
			continue
		}
		one := condition{column: c.Column, op: c.Op, list: info.In(i, -1)}
		if one.list && c.Column != 0 {
			continue
		}
		if one.list {
			info.In(i, 1) // otherwise SQLite starts a scan for each value
		} else if constant, err := info.RHSValue(i); err == nil {
			one.values = []relation.Value{valueOf(constant)}
		} else if i >= maxLists && c.Op == sqlite3.INDEX_CONSTRAINT_EQ {
			continue
		}
		p.conditions = append(p.conditions, one)
		info.ConstraintUsage[i].ArgvIndex = len(p.conditions)
	}
	info.IdxNum, info.IdxStr = len(t.plans), "fleet:"+strconv.Itoa(len(t.plans))
	info.EstimatedCost = 1e6 / float64(1+len(p.conditions))
	t.plans = append(t.plans, p)
	return nil
}

func valueOf(v sqlite3.Value) relation.Value {
	switch v.Type() {
	case sqlite3.INTEGER:
		return relation.IntegerOf(v.Int64())
	case sqlite3.TEXT:
		return relation.TextOf(v.Text())
	case sqlite3.BLOB:
		return relation.BlobOf(v.Blob(nil))
	}
	return relation.Value{} // it narrows nothing
}

func (t *virtualTable) Open() (sqlite3.VTabCursor, error) {
	return &cursor{statement: t.statement}, nil
}

// endOfList is SQLITE_DONE, which the driver does not name.
const endOfList = sqlite3.ErrorCode(101)

// A cursor reads the rows of a statement that streams.
type cursor struct {
	*statement
	next func() (relation.Batch, error, bool)
	stop func()

	columns []relation.Column // of the table
	places  []int             // for each column after the object, its position in row
	batch   relation.Batch
	row     []relation.Value
	number  int64
	ended   bool
}

func (c *cursor) Filter(number int, _ string, args ...sqlite3.Value) error {
	if c.scanned { // a second scan could show another moment
		return errors.New("the statement reads a table in a way that fleetctl has not foreseen: export the data and use sqlite3")
	}
	c.scanned = true
	p := c.plans[number]
	for i, arg := range args {
		one := &p.conditions[i]
		if one.values = nil; !one.list {
			one.values = []relation.Value{valueOf(arg)}
			continue
		}
		v, err := arg.InFirst()
		for ; err == nil; v, err = arg.InNext() {
			one.values = append(one.values, valueOf(v))
		}
		if !errors.Is(err, endOfList) {
			return err
		}
	}
	table := &c.view.Tables[p.table]
	part := p.part(table)
	for _, column := range table.Columns {
		c.places = append(c.places, part.Table.Column(column.Name))
	}
	c.columns, c.row = table.Columns, make([]relation.Value, len(part.Table.Columns))
	c.next, c.stop = iter.Pull2(c.view.Scan(c.ctx, relation.Scan{Parts: []relation.Part{part}, Partial: c.Partial}))
	return c.Next()
}

func (c *cursor) Next() error {
	for more := true; c.batch.Rows <= 0; {
		if c.batch, c.failure, more = c.next(); c.failure != nil || !more {
			c.ended = true
			return c.failure
		}
	}
	c.batch.Rows--
	c.number++
	c.batch.Cells, c.failure = relation.ReadRow(c.row, c.batch.Cells)
	return c.failure
}

func (c *cursor) Column(result sqlite3.Context, n int) error {
	if n == 0 {
		result.ResultText(c.batch.Object)
		return nil
	}
	if c.places[n-1] < 0 {
		return errors.New("SQLite reads a column that it has not asked for")
	}
	switch v := &c.row[c.places[n-1]]; v.Class {
	case relation.IntegerClass:
		result.ResultInt64(v.Int)
	case relation.RealClass:
		result.ResultFloat(v.Float)
	case relation.TextClass:
		if column := &c.columns[n-1]; column.Type == relation.Unsigned {
			c.sawLarge(column.Name)
		}
		result.ResultRawText(v.Bytes)
	case relation.BlobClass:
		result.ResultBlob(v.Bytes)
	default:
		result.ResultNull()
	}
	return nil
}

func (c *cursor) EOF() bool             { return c.ended }
func (c *cursor) RowID() (int64, error) { return c.number, nil }

// Close ends the scan, also on the nodes.
func (c *cursor) Close() error {
	if c.stop != nil {
		c.stop()
	}
	return nil
}
