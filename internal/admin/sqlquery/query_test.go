package sqlquery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

var testTables = []relation.Table{
	{Name: "posts", Key: []string{"A", "I"}, Columns: []relation.Column{
		{Name: "author", Field: "A", Type: relation.Text}, {Name: "id", Field: "I", Type: relation.Integer}, {Name: "score", Field: "S", Type: relation.Real},
		{Name: "at", Field: "T", Type: relation.Time}, {Name: "large", Field: "L", Type: relation.Unsigned}, {Name: "tags", Field: "G", Type: relation.List},
	}},
	{Name: "channel", Columns: []relation.Column{{Name: "order", Field: "O", Type: relation.Integer}, {Name: "icon", Field: "B", Type: relation.Blob}}},
}

var testObjects = []string{"5", "C/1", "c/1", "c/10", "c/2", "c_3", "é"}

// strictSource leaves out all that a scan allows it to.
type strictSource struct {
	rows  map[string]map[string][][]relation.Value // by table and object
	scans []relation.Scan
	sent  int
	fails error // after the first object
}

func newSource(r *rand.Rand) *strictSource {
	s := &strictSource{rows: map[string]map[string][][]relation.Value{"posts": {}, "channel": {}}}
	for _, object := range testObjects {
		s.rows["channel"][object] = [][]relation.Value{{relation.IntegerOf(r.Int64N(4)), pick(r, relation.Value{}, relation.BlobOf(nil), relation.BlobOf([]byte{0}))}}
		for _, author := range []string{"", "7", "Eve", "eve", "eve "} {
			for id := range r.Int64N(5) {
				s.rows["posts"][object] = append(s.rows["posts"][object], []relation.Value{
					relation.TextOf(author), relation.IntegerOf(id - 1), relation.RealOf(pick(r, 0.5, 2, math.Copysign(0, -1), math.NaN())),
					relation.TimeOf(time.Date(2026, 1, 1+r.IntN(3), 0, 0, 0, r.IntN(2), time.UTC)), relation.UnsignedOf(pick[uint64](r, 1, math.MaxUint64)),
					pick(r, relation.Value{}, relation.TextOf(`["go","sql"]`)),
				})
			}
		}
	}
	return s
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (s *strictSource) Schema(context.Context) (relation.Schema, error) {
	return relation.Schema{Tables: testTables}, nil
}

func (s *strictSource) Scan(_ context.Context, scan relation.Scan) iter.Seq2[relation.Batch, error] {
	s.scans = append(s.scans, scan)
	return func(yield func(relation.Batch, error) bool) {
		for _, object := range testObjects {
			for i, p := range scan.Parts {
				b := relation.Batch{Part: i, Object: object}
				for _, row := range s.rows[p.Table.Name][object] {
					if !p.Objects.Has(object) || !within(row, p.Key) {
						continue
					}
					for _, c := range p.Table.Columns {
						b.Cells = row[relation.Find(testTables, p.Table.Name).Column(c.Name)].Append(b.Cells)
					}
					b.Rows++
				}
				if s.sent += b.Rows; !yield(b, nil) {
					return
				}
			}
			if s.fails != nil {
				yield(relation.Batch{}, s.fails)
				return
			}
		}
	}
}

func within(row []relation.Value, b relation.Bounds) bool {
	compare := func(a, b relation.Value) int {
		return cmp.Or(cmp.Compare(a.Int, b.Int), bytes.Compare(a.Bytes, b.Bytes))
	}
	for i, v := range b.Equal {
		if compare(row[i], v) != 0 {
			return false
		}
	}
	next := row[len(b.Equal)]
	return (b.Low.Class == relation.NullClass || compare(next, b.Low) >= 0) && (b.High.Class == relation.NullClass || compare(next, b.High) <= 0)
}

type collected struct{ names, lines []string }

func (c *collected) Begin(names []string, _ []relation.Type) error { c.names = names; return nil }
func (c *collected) End() error                                    { slices.Sort(c.lines); return nil }
func (c *collected) Row(values []relation.Value) error {
	var line []string
	for _, v := range values {
		line = append(line, [...]string{"NULL", fmt.Sprint(v.Int), fmt.Sprintf("%.1f", v.Float), "'" + string(v.Bytes) + "'", fmt.Sprintf("x%x", v.Bytes)}[v.Class])
	}
	c.lines = append(c.lines, strings.Join(line, " "))
	return nil
}

func run(t *testing.T, db Database, sql string) []string {
	t.Helper()
	var out collected
	db.Tables = testTables
	if err := db.Run(t.Context(), sql, &out); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return out.lines
}

func randomCondition(r *rand.Rand, table string, depth int) string {
	if depth > 0 && r.IntN(3) > 0 {
		return "(" + randomCondition(r, table, depth-1) + pick(r, " AND ", " AND ", " AND ", " OR ", " AND NOT ") + randomCondition(r, table, depth-1) + ")"
	}
	op := pick(r, " = ", " = ", " < ", " <= ", " > ", " >= ", " IS ", " <> ")
	collate := pick(r, "", "", "", " COLLATE NOCASE", " COLLATE RTRIM")
	object := func() string {
		return pick(r, "'c/1'", "'c/2'", "'C/1'", "5", "'é'", "''", "NULL", "x'35'", "'c/' || 1")
	}
	number := pick(r, "0", "1", "-1", "'1'", "0.5", "1.0", "NULL", "'x'", "1 + 1")
	return pick(r,
		table+".object"+op+object()+collate, table+".object"+op+object(), table+".object"+collate+" IN ("+object()+", "+object()+", "+object()+")",
		table+".object "+pick(r, "LIKE", "GLOB")+pick(r, " 'c/1%'", " 'c/1*'", " 'c_3'", " '[cC]/*'", " 'É%'", " 'C/1'", " '5%'"),
		table+".author"+op+pick(r, "'eve'", "'Eve'", "7", "''")+collate, table+".author = 'eve'", table+".id"+op+number, table+".id IN (0, 2)",
		"("+table+".author, "+table+".id)"+op+"('eve', 1)", table+".at > datetime('2026-01-02')", table+".large"+op+"1", table+".score"+op+number,
	)
}

func randomQuery(r *rand.Rand) string {
	p, q := randomCondition(r, "p", 2), randomCondition(r, "q", 1)
	join := pick(r, " JOIN ", " LEFT JOIN ", " RIGHT JOIN ", " FULL JOIN ")
	return pick(r,
		"SELECT * FROM posts p WHERE "+p,
		"SELECT count(*) FROM posts p WHERE "+p,
		"SELECT author, sum(id), max(date(at)), min(score) FROM posts p WHERE "+p+" GROUP BY 1 ORDER BY 2 DESC",
		"SELECT p.id, c.* FROM posts p"+join+"channel c USING (object) WHERE "+p,
		"SELECT p.object, p.id, q.large FROM posts p"+join+"posts q ON p.object = q.object AND p.id = q.id AND "+q+" WHERE "+p,
		"SELECT object, (SELECT count(*) FROM posts q WHERE q.object = p.object AND q.author = p.author AND "+q+") FROM posts p WHERE "+p,
		"SELECT id, rank() OVER (PARTITION BY author ORDER BY at) FROM posts p WHERE "+p,
		"SELECT value, count(*) FROM posts p, json_each(tags) WHERE "+p+" GROUP BY 1",
		"SELECT id FROM posts p WHERE "+p+" UNION ALL SELECT large FROM posts q WHERE "+q,
		"SELECT * FROM channel WHERE object IN (SELECT object FROM posts p WHERE "+p+")",
		"WITH RECURSIVE n(i) AS (SELECT -1 UNION SELECT id + 1 FROM n, posts p WHERE id = i AND "+p+") SELECT i FROM n",
	)
}

func TestStatementsGiveWhatSQLiteGivesOnTheExport(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	source, file := newSource(r), filepath.Join(t.TempDir(), "file:a?b.sqlite")
	if err := Export(t.Context(), file, source, relation.Scan{Parts: []relation.Part{{Table: testTables[0]}, {Table: testTables[1]}}}); err != nil {
		t.Fatal(err)
	}
	exported, err := sqlite3.OpenFlags(file, sqlite3.OPEN_READONLY)
	if err != nil {
		t.Fatal(err)
	}
	defer exported.Close()
	statements, narrowed := tuning.Runs(150, 400), 0
	for range statements {
		sql := randomQuery(r)
		var want collected
		stmt, _, err := exported.Prepare(sql)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		plain := &statement{view: new(sqlview.Source)}
		plain.describeResult(exported, stmt, sql)
		if err := errors.Join(plain.emit(stmt, &want), stmt.Close()); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		var sent [2]int
		for i := range sent {
			source.scans, source.sent = nil, 0
			if got := run(t, Database{Source: source, ReadAll: i == 1}, sql); !slices.Equal(got, want.lines) || len(source.scans) > 1 {
				t.Fatalf("%s\nwith the scans %+v\ngives %q\nwant %q", sql, source.scans, got, want.lines)
			}
			sent[i] = source.sent
		}
		if sent[0] < sent[1] {
			narrowed++
		}
	}
	if narrowed < statements/10 {
		t.Errorf("only %d statements were narrowed", narrowed)
	}
}

func TestAStatementReadsOnlyWhatItNeeds(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT score FROM posts WHERE object = 'c/1' AND author = 'eve' AND id = 1":            "posts(author id score) [c/1] eve,1",
		"SELECT count(*) FROM posts WHERE object IN ('c/1', 'c/2')":                             "posts() [c/1 c/2] ",
		"SELECT 1 FROM posts JOIN channel USING (object) WHERE object = 'é' AND author = 'eve'": "channel() [] ; posts(author) [é] eve",
	} {
		source := newSource(rand.New(rand.NewPCG(1, 2)))
		run(t, Database{Source: source}, sql)
		var got []string
		for _, p := range source.scans[0].Parts {
			var columns, key []string
			for _, c := range p.Table.Columns {
				columns = append(columns, c.Name)
			}
			for _, v := range p.Key.Equal {
				key = append(key, cmp.Or(string(v.Bytes), fmt.Sprint(v.Int)))
			}
			got = append(got, fmt.Sprintf("%s(%s) %v %s", p.Table.Name, strings.Join(columns, " "), p.Objects.Names, strings.Join(key, ",")))
		}
		if slices.Sort(got); strings.Join(got, "; ") != want {
			t.Errorf("%s reads %q, want %q", sql, got, want)
		}
	}
	source := newSource(rand.New(rand.NewPCG(1, 2)))
	if got := run(t, Database{Source: source}, "SELECT object FROM channel LIMIT 2; -- end"); len(got) != 2 || source.sent > 3 {
		t.Errorf("LIMIT 2 gives %q, and has read %d rows", got, source.sent)
	}
}

func TestOnlyQueriesRun(t *testing.T) {
	file := filepath.Join(t.TempDir(), "other")
	db := Database{Source: newSource(rand.New(rand.NewPCG(1, 2))), Tables: testTables}
	for sql, want := range map[string]string{
		"DELETE FROM posts": "only queries", "CREATE TEMP TABLE t (a)": "only queries", "DROP TABLE posts": "only queries", "BEGIN": "only queries",
		"ATTACH '" + file + "' AS o": "only queries", "VACUUM INTO '" + file + "'": "only queries", "PRAGMA case_sensitive_like = 1": "only queries",
		"SELECT ?": "parameter", "SELECT x FROM posts": "no such column: x", "SELEC": "syntax error", "SELECT 1\x00": "zero byte",
		"SELECT length(zeroblob(400000000) || 'a')": "256 MiB",
	} {
		err := db.Run(t.Context(), sql, new(collected))
		if _, is := errors.AsType[*StatementError](err); !is || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", sql, err, want)
		}
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("a statement has created a file")
	}
	for _, sql := range []string{"EXPLAIN QUERY PLAN SELECT * FROM posts", "SELECT name FROM sqlite_schema", "SELECT name FROM pragma_table_info('posts')"} {
		if len(run(t, db, sql)) == 0 {
			t.Errorf("%s gives nothing", sql)
		}
	}
}

func TestAFailedScanFailsTheStatement(t *testing.T) {
	source := newSource(rand.New(rand.NewPCG(1, 2)))
	source.fails = errors.New("no leader")
	for _, sql := range []string{"SELECT count(*) FROM posts", "SELECT count(*) FROM posts JOIN channel USING (object)"} {
		var out collected
		if err := (&Database{Source: source, Tables: testTables}).Run(t.Context(), sql, &out); err != source.fails || out.lines != nil {
			t.Errorf("%s: %q, %v", sql, out.lines, err)
		}
	}
}

func TestAStatementEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	endless := "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"
	if err := new(Database).Run(ctx, endless, new(collected)); err != context.DeadlineExceeded {
		t.Error(err)
	}
}
