package sqlquery

import (
	"context"
	"iter"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

var meetings = relation.Table{
	Name: "meetings", Key: []string{"At"},
	Columns: []relation.Column{
		{Name: "at", Field: "At", Type: relation.Time}, {Name: "id", Field: "ID", Type: relation.Unsigned}, {Name: "hash", Field: "Hash", Type: relation.Unsigned},
		{Name: "title", Field: "Title", Type: relation.Text}, {Name: "open", Field: "Open", Type: relation.Boolean}, {Name: "room", Field: "Room", Type: relation.JSON, Shape: 2},
		{Name: "wait", Field: "Wait", Type: relation.Integer, Shape: 6}, {Name: "extra", Field: "Extra", Type: relation.JSON},
	},
	Shapes: relation.Shapes{
		{Type: relation.JSON},
		{Type: relation.JSON, Fields: []relation.ShapeField{{Name: "From", Shape: 3}, {Name: "Seats", Shape: 4}, {Name: "Label", Shape: 5}}},
		{Type: relation.Time}, {Type: relation.Integer}, {Type: relation.Text}, {Type: relation.Integer, Meaning: relation.MeansDuration},
	},
}

// oneMeeting has a row whose title is spelled like its time.
type oneMeeting struct {
	relation.Source
	asked *relation.Part
}

func (m oneMeeting) Scan(_ context.Context, s relation.Scan) iter.Seq2[relation.Batch, error] {
	row := []relation.Value{
		relation.TimeOf(time.Date(2026, 7, 1, 9, 0, 0, 0, time.UTC)), relation.UnsignedOf(7), relation.UnsignedOf(math.MaxInt64 + 2),
		relation.TextOf("2026-07-01T09:00:00Z"), relation.BooleanOf(true), relation.TextOf(`{"From":"2026-07-01T09:00:00Z","Seats":12,"Label":"12"}`),
		relation.IntegerOf(int64(90 * time.Minute)), relation.TextOf(`{"String":"a","Valid":true}`),
	}
	return func(yield func(relation.Batch, error) bool) {
		b := relation.Batch{Object: "shop/7", Rows: 1}
		for _, c := range s.Parts[0].Table.Columns {
			b.Cells = row[meetings.Column(c.Name)].Append(b.Cells)
		}
		*m.asked = s.Parts[0]
		yield(b, nil)
	}
}

func queryMeetings(t *testing.T, db Database, sql string) (out collected, warnings string, asked relation.Part) {
	t.Helper()
	db.Source, db.Tables, db.Warn = oneMeeting{asked: &asked}, []relation.Table{meetings}, func(message string) { warnings += message + "\n" }
	if err := db.Run(t.Context(), sql, &out); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return out, warnings, asked
}

func TestComparisonsMatchWhatTheyMean(t *testing.T) {
	for _, condition := range []string{
		"at = '2026-07-01T09:00:00Z'", "at >= '2026-07-01T09:00:00Z'", "NOT at < '2026-07-01T09:00:00Z'", "at > '2026-07-01T08:00:00Z'",
		"'2026-07-01T08:00:00Z' < m.at", `"at" IS '2026-07-01 11:00+02:00'`, "at IS NOT DISTINCT FROM '2026-07-01T09:00:00.000Z'",
		"NOT at <> '2026-07-01 09:00'", "at BETWEEN '2026-07-01T08:00:00Z' AND '2026-07-01T09:00:00Z'", "at > '2026-07'", "at > '2026-07-01'",
		"at NOT BETWEEN '2026-07-01 10:00:00' AND '2026-07-01T11:00:00Z'", "at IN ('2020-01-01', /* ; ' */ '2026-07-01T09:00:00Z')",
		"datetime(at, '+1 hour') = '2026-07-01T10:00:00Z'", "at = datetime('2026-07-01T09:00:00Z')", "(SELECT max(at) = '2026-07-01T09:00:00Z' FROM meetings)",
		"room ->> 'From' = at", "room ->> '$.From' = '2026-07-01T09:00:00Z'", "json_extract(room, '$.From') < datetime('2026-07-01 18:00')",
		"room ->> 'Seats' = '12'", "room ->> 'Label' = 12", "room ->> 'Label' = '12'",
		"title = '2026-07-01T09:00:00Z' AND at IS NOT NULL", "title LIKE '2026-07-01T%' AND at IS NOT NULL", "open = 'true'", "open = '1'",
		"id = '7'", "NOT id < '5'", "id IN ('6', '7')", "id BETWEEN '5' AND '10'", "id < '7.5'", "id = substr(object, 6)", "(id) = '7'",
		"CASE id WHEN '7' THEN 1 END", "(id, open) = ('7', 1)", "id IN (SELECT '7')", "EXISTS (SELECT 1 FROM (SELECT id AS n FROM meetings) WHERE n = '7')",
		"hash = 9223372036854775809", "hash = '9223372036854775809'", "hash <> 9223372036854775808", "hash < 18446744073709551615", "hash > '5'",
		"(SELECT count(*) > '0' FROM meetings)", "id * 2 > '5'", "-id < '5'", "+at > '2026-07-01'", "id % 2 = 1", "hash > id + 1",
		"hash = 0x8000000000000001", "NOT id >= 0x8000000000000000", "hash < 0xFFFF_FFFF_FFFF_FFFF", "id = 0x7", "+at = '2026-07-01 09:00:00'",
		"datetime(at, 'subsec') = '2026-07-01 09:00:00.000'", "datetime(at, 'subsec') <= '2026-07-01T09:00:00Z'",
		"datetime(at, '+0.5 seconds', 'SUBSECOND') = '2026-07-01 09:00:00.500'", "datetime(at, 'subsec') < '2026-07-01 09:00:00.0001'",
		"(SELECT max(datetime(at, 'subsec')) = '2026-07-01 09:00:00.000' FROM meetings)", "strftime('%F %H:%M:%f', at) = '2026-07-01 09:00:00.000'",
		"datetime(datetime(at, 'subsec')) = '2026-07-01 09:00:00'", "at <= datetime(at, 'subsec')", "datetime(at, 'subsec') = datetime(title, 'subsec')",
		"date(at) = '2026-07-01'", "date(at) >= '2026-07-01 00:00:00'", "date(at) < '2026-07-01 00:00:01'", "date(at) = date(title)",
		"at >= date('2026-07-01') AND at < date('2026-07-02')", "date('2026-07-01') <= at", "at = date(at) || ' 09:00:00'",
		"at = strftime('%Y-%m-%d %H:00:00', at)", "EXISTS (SELECT 1 FROM (SELECT date(at) AS at FROM meetings) WHERE at = '2026-07-01')",
		"wait = '1h30m'", "wait * 2 > 3600e9", "wait > 0 AND time(at) < '11:30' AND at < datetime(at, '+1 hour')",
		"(unixepoch(at) - unixepoch(title)) * 2 = 0", "strftime('%s', at) + 0 > 0", "(at > '2026-01-01') + 1 = 2", "EXISTS (SELECT * FROM meetings)",
		`EXISTS (SELECT 1 FROM json_each('[{"n":12}]') WHERE value ->> 'n' > 5)`, "(SELECT max(value) = 12 FROM json_each('[1,12]'))",
		"EXISTS (SELECT 1 FROM json_tree(room) WHERE key = 'From' AND atom = at)",
	} {
		for _, from := range []string{"meetings m", "meetings m, (SELECT 1 UNION SELECT 1)"} {
			out, warnings, _ := queryMeetings(t, Database{}, "SELECT count(*) FROM "+from+" WHERE "+condition)
			if out.lines[0] != "1" || warnings != "" {
				t.Errorf("%s on %s matches %s rows. %s", condition, from, out.lines[0], warnings)
			}
		}
	}
}

func TestOtherComparisonsWarn(t *testing.T) {
	for _, sql := range []string{
		"SELECT 1 FROM meetings WHERE at > 'yesterday'", "SELECT 1 FROM meetings WHERE at > 1782896400", "SELECT 1 FROM meetings WHERE at > unixepoch()",
		"SELECT 1 FROM meetings WHERE at > strftime('%Y-%m-%dT%H:%M:%SZ', 'now')", "SELECT 1 FROM meetings WHERE at LIKE '2026-07-01T%'",
		"SELECT 1 FROM meetings WHERE coalesce(at, 0) > '2026-07-01T08:00:00Z'", "SELECT at AS t FROM meetings WHERE t > '2026-07-01 08:00:00+02'",
		"SELECT 1 FROM (SELECT * FROM meetings) WHERE at > '2026-07-01T08:00:00Z'", "SELECT 1 FROM meetings WHERE at > '2026-07-01T' || '08:00:00Z'",
		"SELECT 1 FROM meetings WHERE (at, id) > ('2026-07-01T08:00:00Z', 1)", "SELECT 1 FROM meetings WHERE id = 'seven'",
		"SELECT 1 FROM meetings WHERE (hash) = '5'", "SELECT 1 FROM meetings WHERE (hash) = 9223372036854775809", "SELECT 1 FROM meetings WHERE room = 'large'",
		"SELECT 1 FROM meetings WHERE at = '2026-07'", "SELECT 1 FROM meetings WHERE at = title",
	} {
		if _, warnings, _ := queryMeetings(t, Database{}, sql); warnings == "" {
			t.Errorf("%s gives no warning", sql)
		}
	}
}

func TestWarningsNameTheRemedy(t *testing.T) {
	for remedy, conditions := range map[string][]string{
		"pass both through": {
			"at >= datetime('2026-07-01 09:00', 'subsec')", "at = datetime(at, 'subsec')", "at < strftime('%Y-%m-%d %H:%M:%f', title)",
			"at = date('2026-07-01')", "at BETWEEN date('2026-06-30') AND date('2026-07-01')", "date(at) >= datetime('2026-07-01')", "current_date < at",
			"at IN (date('now'))", "at IN (SELECT date('now'))", "(SELECT date('now')) = at", "coalesce(at, 0) <= date('now')",
			"EXISTS (WITH p(t) AS (SELECT date('now')) SELECT 1 FROM p WHERE at <= t)", "EXISTS (SELECT 1 FROM (SELECT at AS t FROM meetings) WHERE t = date())",
		},
		"write 3600000000000": {
			"coalesce(wait, 0) > '1h'", "abs(wait) >= '1h'", "wait * 2 > '1h'", "-wait >= '01:00:00'", "'1h' < wait + wait", "max(wait, '1h') > 0",
			"EXISTS (WITH p(t) AS (SELECT '1h') SELECT 1 FROM p WHERE wait > t)",
		},
		"nanoseconds":    {"wait > time('01:00')", "wait > timediff('now', at)", "wait = title"},
		"decimal digits": {"iif(open, hash, 0) = 0xFFFFFFFFFFFFFFFF"},
		"typeof(hash)": {
			"hash % 2 = 0", "1 & m.hash", "coalesce(hash, 0) + 1", "CAST(hash AS INTEGER) > 0", "(SELECT max(hash) - min(hash) FROM meetings)",
			"(SELECT sum(n) FROM (SELECT hash AS n FROM meetings))",
		},
		"unixepoch(": {
			"at - m.at = 0", "at + wait > '2026-07-01 10:00:00'", "room ->> 'From' + 1", "datetime('now') - 3600 > 0", "(SELECT avg(at) FROM meetings)",
			"(SELECT b - a FROM (SELECT min(at) a, max(at) AS b FROM meetings))",
		},
	} {
		for _, condition := range conditions {
			if _, warnings, _ := queryMeetings(t, Database{}, "SELECT 1 FROM meetings m WHERE "+condition); !strings.Contains(warnings, remedy) {
				t.Errorf("%s gives the warnings %q, want %q", condition, warnings, remedy)
			}
		}
	}
}

func TestAStatementPassesOnTheWarningsOfItsScan(t *testing.T) {
	if _, warnings, _ := queryMeetings(t, Database{}, "SELECT extra FROM meetings"); !strings.Contains(warnings, "->> 'Valid'") {
		t.Errorf("JSON of an unknown type gives the warnings %q", warnings)
	}
}

func TestOnlyLiteralsOfACertainTypeAreConverted(t *testing.T) {
	out, _, _ := queryMeetings(t, Database{}, "SELECT count(*) FROM (SELECT title at, at other FROM meetings) WHERE at = '2026-07-01T09:00:00Z'")
	if out.lines[0] != "1" {
		t.Error("a text under the name of a time column was compared as a time")
	}
	out, _, asked := queryMeetings(t, Database{}, "SELECT id = '7' FROM meetings WHERE at >= '2026-07-01T08:00:00Z'")
	if out.names[0] != "id = '7'" || string(asked.Key.Low.Bytes) != "2026-07-01 08:00:00" {
		t.Errorf("the column is named %s, and the scan begins at %s", out.names[0], asked.Key.Low.Bytes)
	}
}

func TestOnlyTimesGetAZone(t *testing.T) {
	const zoned, plain = "'2026-07-01T09:00:00Z'", "'2026-07-01 09:00:00'"
	for sql, want := range map[string]string{
		"SELECT at FROM meetings": zoned, "SELECT max(at) FROM meetings WHERE at >= " + plain: zoned, "SELECT room ->> 'From' FROM meetings": zoned,
		"SELECT t FROM (SELECT at t FROM meetings UNION SELECT at FROM meetings)": zoned, "SELECT datetime(title) FROM meetings": zoned,
		"SELECT room FROM meetings":                            `'{"From":"2026-07-01T09:00:00Z","Seats":12,"Label":"12"}'`,
		"SELECT " + plain + " FROM meetings WHERE at > '2020'": plain, "SELECT replace(rtrim(title, 'Z'), 'T', ' ') FROM meetings": plain,
	} {
		if out, _, _ := queryMeetings(t, Database{ForFile: true}, sql); out.lines[0] != want {
			t.Errorf("%s gives %s, want %s", sql, out.lines[0], want)
		}
	}
}

func TestAnExportConvertsTextForSmallUnsignedNumbers(t *testing.T) {
	file := filepath.Join(t.TempDir(), "export")
	if err := Export(t.Context(), file, oneMeeting{asked: new(relation.Part)}, relation.Scan{Parts: []relation.Part{{Table: meetings}}}); err != nil {
		t.Fatal(err)
	}
	conn, err := sqlite3.OpenFlags(file, sqlite3.OPEN_READONLY)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	got := append(explain(conn, "SELECT hash FROM meetings WHERE id = '7'", 0), explain(conn, "PRAGMA integrity_check", 0)...)
	if !slices.Equal(got, []string{"09223372036854775809", "ok"}) {
		t.Errorf("%q", got)
	}
}

func TestAListAfterManyConditions(t *testing.T) {
	db := Database{Source: newSource(rand.New(rand.NewPCG(1, 2)))}
	for _, list := range []string{"object IN ('c/1', 'c/2')", "author IN ('eve', 'Eve')"} {
		want := run(t, db, "SELECT count(*) FROM posts WHERE "+list)
		for _, before := range []int{31, 32, 33, 70} {
			if got := run(t, db, "SELECT count(*) FROM posts WHERE "+strings.Repeat("id > -5 AND ", before)+list); !slices.Equal(got, want) {
				t.Errorf("%s after %d conditions gives %s, want %s", list, before, got, want)
			}
		}
	}
}

// Converting literals must never make a valid statement invalid.
func FuzzCheck(f *testing.F) {
	for _, seed := range []string{"at BETWEEN'2026-07-01T08:00:00Z'AND'x'", "max(m.[room] -> '$.a[0]' ->> 1) IN ('1', -- '\n2)", "id IN ()", "-(id) * ~wait || date(at) IN (SELECT +at t)", "id='-1'OR x'00'<`hash`;"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, expression string) {
		sql := "SELECT 1 FROM meetings m GROUP BY 1 HAVING " + expression
		s := &statement{Database: &Database{Tables: []relation.Table{meetings}}, ctx: t.Context()}
		s.openView(sql)
		conn, err := s.openVirtual()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		stmt, rest, err := conn.Prepare(sql)
		if err != nil || strings.ContainsRune(sql, 0) || stmt.BindCount() > 0 {
			stmt.Close()
			return
		}
		stmt.Close()
		converted, _, err := s.check(conn, sql[:len(sql)-len(rest)])
		if err == nil {
			stmt, _, err = conn.Prepare(converted)
			stmt.Close()
		}
		if err != nil {
			t.Errorf("%s becomes %s: %v", sql, converted, err)
		}
	})
}
