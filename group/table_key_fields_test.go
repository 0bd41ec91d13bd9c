package group_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

type keyedRow struct {
	A, B   string
	At     time.Time `msgpack:"t"`
	Hidden string    `msgpack:"-"`
}

func declareKeyFields[K any](key func(keyedRow) K, names ...string) (table *tables.Table, panicked string) {
	defer func() { panicked = fmt.Sprint(recover()) }()
	d := group.DefineObject("keyed", func() *int { return new(int) })
	group.Table(d, "rows", key).KeyFields(names...)
	return typedef.Of(d).Tables().Table("rows"), ""
}

func TestKeyFieldsMustBeThoseOfTheKey(t *testing.T) {
	type pair struct{ First, Second string }
	both := func(r keyedRow) pair { return pair{r.A, r.B} }
	panics := func(_ *tables.Table, text string) string { return text }
	for _, test := range [][2]string{
		{panics(declareKeyFields(both, "A", "B")), "<nil>"},
		{panics(declareKeyFields(both, "B", "A")), "in this order"},
		{panics(declareKeyFields(both, "A")), "one field for each part"},
		{panics(declareKeyFields(both)), "one field for each part"},
		{panics(declareKeyFields(both, "A", "Hidden")), "no top-level field"},
		{panics(declareKeyFields(func(r keyedRow) string { return strings.ToLower(r.A) }, "A")), "unchanged"},
		{panics(declareKeyFields(func(r keyedRow) time.Time { return r.At.Truncate(time.Millisecond) }, "At")), "unchanged"},
	} {
		if !strings.Contains(test[0], test[1]) {
			t.Errorf("%s, want %s", test[0], test[1])
		}
	}
}

func TestFieldsOfEmbeddedStructsCanBeKeyFields(t *testing.T) {
	type Model struct{ ID int }
	type row struct {
		*Model
		keyedRow
		A     int
		Named Model
	}
	type rowKey struct {
		ID   int
		Text string
	}
	declare := func(key func(row) string, name string) (fields string) {
		defer func() { fields += fmt.Sprint(recover()) }()
		d := group.DefineObject("keyed", func() *int { return new(int) })
		group.Table(d, "rows", func(r row) rowKey { return rowKey{r.ID, key(r)} }).KeyFields("ID", name)
		return fmt.Sprint(typedef.Of(d).Tables().Table("rows").KeyFields)
	}
	for _, test := range [][2]string{
		{declare(func(r row) string { return r.B }, "B"), "[Model,ID keyedRow,B]"},
		{declare(func(r row) string { return r.keyedRow.A }, "keyedRow.A"), "[Model,ID keyedRow,A]"},
		{declare(func(r row) string { return r.keyedRow.A }, "A"), "one field for each part"},
		{declare(func(r row) string { return r.Hidden }, "Hidden"), "no top-level field"},
		{declare(func(r row) string { return r.B }, "Named.ID"), "no top-level field"},
	} {
		if !strings.Contains(test[0], test[1]) {
			t.Errorf("%s, want %s", test[0], test[1])
		}
	}
}

func TestBoundsOfTimesKeepAllRowsThatTheirTextAllows(t *testing.T) {
	table, panicked := declareKeyFields(func(r keyedRow) time.Time { return r.At }, "At")
	if table == nil || table.KeyFields[0] != "t" {
		t.Fatal(table, panicked)
	}
	keys, _ := tables.NewKeyFormat(reflect.TypeFor[time.Time]())
	day, narrowed := time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC), 0
	for _, text := range []string{"2026-01-31", "2026-01-31 00:00:00", "2026-01-31 00:00:00.25", "2026-01-31 00:00:00.250", "2026-01-31T00:00:00Z", "2026-01-31 0:00:00", "2026"} {
		for _, at := range []time.Time{day.Add(-1), day, day.Add(time.Second / 4), day.Add(time.Hour), day.AddDate(9000, 0, 0), day.AddDate(-9000, 0, 0)} {
			cell, key := string(relation.TimeOf(at).Bytes), string(keys.Encode(&at))
			from, through := table.KeyRange(relation.Bounds{Low: relation.TextOf(text)}), table.KeyRange(relation.Bounds{High: relation.TextOf(text)})
			below, above := key < string(from.Low), through.High != nil && key >= string(through.High)
			if below && cell >= text || above && cell <= text {
				t.Errorf("the bound %s leaves out %s", text, cell)
			}
			if below || above {
				narrowed++
			}
		}
	}
	if narrowed != 15 {
		t.Errorf("%d rows were left out", narrowed)
	}
}
