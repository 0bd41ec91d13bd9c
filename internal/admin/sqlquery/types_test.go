package sqlquery

import (
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func TestOnlyNullStructsSelectTheFormOfRelease5(t *testing.T) {
	tables := []relation.Table{{
		Name:    "t",
		Columns: []relation.Column{{Name: "deleted_at", Shape: 1}, {Name: "events", Shape: 4}, {Name: "times", Shape: 6}, {Name: "raw", Shape: 7}},
		Shapes: relation.Shapes{
			{Meaning: relation.MeansNullable, Fields: []relation.ShapeField{{Name: "Time", Shape: 2}, {Name: "Valid", Shape: 3}}},
			{Type: relation.Time}, {Type: relation.Boolean}, {Type: relation.List, Elem: 5},
			{Type: relation.JSON, Fields: []relation.ShapeField{{Name: "Time", Shape: 2}, {Name: "Seen", Shape: 1}}},
			{Type: relation.List, Elem: 1}, {Meaning: relation.MeansRawJSON},
		},
	}}
	for sql, want := range map[string]bool{
		"SELECT value ->> 'Time' FROM t, json_each(events) WHERE deleted_at IS NULL": false,
		"SELECT v ->> 'Time' FROM (SELECT e.value v FROM t, json_each(t.events) e)":  false,
		"SELECT value ->> 'Time' FROM t, json_tree(raw)":                             false,
		"SELECT events ->> '$[0].Time', events -> 0 ->> 'Time' FROM t":               false,
		"SELECT raw ->> '$.a.b.Time', json_extract(raw -> 'a', '$.Time') FROM t":     false,
		"SELECT deleted_at ->> 'Time' FROM t":                                        true,
		"SELECT d ->> 'Time' FROM (SELECT deleted_at AS d FROM t)":                   true,
		"WITH p(d) AS (SELECT deleted_at FROM t) SELECT d ->> 'Time' FROM p":         true,
		"SELECT value ->> 'Time' FROM t, json_each(times)":                           true,
		"SELECT value ->> 'Time' FROM t, json_tree(events)":                          true,
		"SELECT value ->> '$.Seen.Time' FROM t, json_each(events)":                   true,
		"SELECT times ->> '$[0].Time' FROM t":                                        true,
	} {
		if got := readsNullStructs(tokenize(sql), tables); got != want {
			t.Errorf("%s: %t, want %t", sql, got, want)
		}
	}
}

type typedOutput struct {
	collected
	types []relation.Type
}

func (o *typedOutput) Begin(_ []string, types []relation.Type) error { o.types = types; return nil }

func TestAUnionKeepsItsTypesOrWarns(t *testing.T) {
	const waits = "SELECT wait FROM meetings"
	for sql, keeps := range map[string]bool{
		waits + " UNION " + waits: true,
		"WITH m AS (" + waits + ") SELECT wait w FROM m UNION ALL SELECT * FROM m ORDER BY w LIMIT 5;": true,
		waits + " WHERE id IN (SELECT 7 UNION SELECT 8)":                                               true,
		waits + " UNION SELECT id FROM meetings":                                                       false,
		"SELECT 1 UNION " + waits + " UNION VALUES (2)":                                                false,
		"SELECT * FROM (" + waits + " UNION SELECT 1 UNION " + waits + ")":                             false,
	} {
		var out typedOutput
		warnings := ""
		db := Database{Source: oneMeeting{asked: new(relation.Part)}, Tables: []relation.Table{meetings}, ForFile: true}
		db.Warn = func(message string) { warnings += message }
		if err := db.Run(t.Context(), sql, &out); err != nil {
			t.Fatal(err)
		}
		if slices.Contains(out.types, relation.Duration) != keeps || strings.Contains(warnings, "UNION") == keeps {
			t.Errorf("%s has the types %q and the warnings %q", sql, out.types, warnings)
		}
	}
}

func TestComparingTextWithANumberWarns(t *testing.T) {
	for _, condition := range []string{
		"room ->> 'Label' > 5", "5 < room ->> 'Label'", "room ->> 'Label' BETWEEN 5 AND 20", "room ->> 'Label' = 12.5", "room ->> 'Label' > -5",
		"room ->> 'Label' > id", "title > 5",
	} {
		if _, warnings, _ := queryMeetings(t, Database{}, "SELECT 1 FROM meetings WHERE "+condition); !strings.Contains(warnings, "AS NUMERIC") {
			t.Errorf("%s gives the warnings %q", condition, warnings)
		}
	}
	out, warnings, _ := queryMeetings(t, Database{}, "SELECT CAST(room ->> 'Label' AS NUMERIC) > 5 FROM meetings")
	if out.lines[0] != "1" || warnings != "" {
		t.Errorf("the remedy gives %s and the warnings %q", out.lines[0], warnings)
	}
}
