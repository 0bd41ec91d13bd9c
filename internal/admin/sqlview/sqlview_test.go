package sqlview

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// tableOf returns the table that users see for rows of a Go type.
func tableOf[R any](t testing.TB) (*relation.Table, *codec.Codec) {
	goType := reflect.TypeFor[R]()
	c, err := codec.New(goType, true)
	if err != nil {
		t.Fatal(err)
	}
	tables := []relation.Table{{Columns: c.Columns(goType), Shapes: c.Describe(goType)}}
	for i, f := range tables[0].Shapes.At(rowShape).Fields {
		tables[0].Columns[i].Shape = f.Shape
	}
	relation.Name(tables)
	return &Tables(tables, Options{})[0], c
}

type (
	Model struct {
		ID, Object, Size int
		*Model
	}
	clashes struct {
		Model
		sql.NullString
		Id, ID, ModelID int
	}
	values struct {
		Model
		Text  sql.NullString
		Doc   json.RawMessage
		Times []time.Time
		Inner *inner
	}
	inner struct {
		Seen  sql.NullTime `json:"last_seen"`
		Wait  time.Duration
		Doc   json.RawMessage
		Texts map[string]sql.Null[[]string]
		Next  *inner
	}
)

func TestPromotedFieldsRenameNoColumn(t *testing.T) {
	table, _ := tableOf[clashes](t)
	var names []string
	for _, c := range table.Columns {
		plain, _, suffixed := strings.Cut(c.Name, "__")
		names = append(names, plain+map[bool]string{true: "#"}[suffixed])
	}
	if got := strings.Join(names, " "); got != "model null_string id# id# model_id model_id# model_object size model_model_id model_model_object model_model_size" {
		t.Error(got)
	}
}

func store(table *relation.Table, column int, p tabular.Parser, text []byte) (relation.Value, error) {
	return Store(table, column, &p, func(t relation.Type) (relation.Value, error) { return p.Text(t, text) })
}

func TestTimesInsideValuesOfAFile(t *testing.T) {
	table, _ := tableOf[values](t)
	berlin := tabular.Parser{Zone: time.FixedZone("", 3600)}
	for _, test := range []struct {
		column string
		parser tabular.Parser
		text   string
		want   string
	}{
		{"times", tabular.Parser{}, `["2026-01-31 09:30:00","2026-01-31T09:30:00Z"]`, `["2026-01-31T09:30:00Z","2026-01-31T09:30:00Z"]`},
		{"times", tabular.Parser{}, `{"2026-01-31 09:30:00"}`, "--zone"},
		{"times", berlin, `{"2026-01-31 09:30:00","2026-01-31 09:30:00+02"}`, `["2026-01-31T08:30:00Z","2026-01-31T07:30:00Z"]`},
		{"inner", tabular.Parser{}, `{"last_seen":"2026-01-31 09:30:00","wait":"1s"}`, `{"last_seen":{"Time":"2026-01-31T09:30:00Z","Valid":true},"wait":1000000000}`},
	} {
		v, err := store(table, table.Column(test.column), test.parser, []byte(test.text))
		if got := fmt.Sprint(string(v.Bytes), err); !strings.Contains(got, test.want) {
			t.Errorf("%s gives %s, want %s", test.text, got, test.want)
		}
	}
}

func TestAFieldThatABackupLacksGivesAWarning(t *testing.T) {
	table, _ := tableOf[values](t)
	for stored, want := range map[string]string{
		`{"Wait":1,"Seen":null,"Doc":null,"Texts":null,"Next":null}`:  "",
		`{"Seen":null,"Delay":1,"Doc":null,"Texts":null,"Next":null}`: "lacks the field Wait",
	} {
		var notes string
		c := converter{Table: table, marked: true, note: func(text string) { notes += text }}
		if c.column(&table.Columns[table.Column("inner")], relation.TextOf(stored)); !strings.Contains(notes, want) || want == "" && notes != "" {
			t.Errorf("%s gives %q, want %q", stored, notes, want)
		}
	}
}

func TestAnExportWarnsIfNullLosesAValue(t *testing.T) {
	type nulls struct {
		Bytes   sql.Null[[]byte]
		Pointer *sql.NullString
		Time    sql.NullTime
		Struct  sql.Null[Model]
		List    []sql.NullFloat64
	}
	table, c := tableOf[nulls](t)
	for _, test := range []struct {
		row   nulls
		warns bool
	}{
		{nulls{}, false},
		{nulls{Bytes: sql.Null[[]byte]{V: []byte{}, Valid: true}, Pointer: &sql.NullString{Valid: true}, List: []sql.NullFloat64{{}, {Valid: true}}}, false},
		{nulls{Bytes: sql.Null[[]byte]{Valid: true}}, true},
		{nulls{Pointer: &sql.NullString{}}, true},
		{nulls{Time: sql.NullTime{Time: time.Unix(1, 0)}}, true},
		{nulls{Struct: sql.Null[Model]{V: Model{ID: 1}}}, true},
		{nulls{List: []sql.NullFloat64{{Float64: 1}}}, true},
	} {
		encoded, _ := c.AppendWhole(nil, &test.row, nil)
		var notes string
		shown := converter{Options: Options{Exported: true}, Table: table, note: func(text string) { notes += text }}
		for i := range table.Columns {
			cells, _, _ := codec.NewProjector([]relation.Column{Sent(table, i)}, c, reflect.TypeFor[nulls]()).Append(nil, encoded)
			var sent [1]relation.Value
			if _, err := relation.ReadRow(sent[:], cells); err != nil {
				t.Fatal(err)
			}
			shown.column(&table.Columns[i], sent[0])
		}
		if strings.Contains(notes, "--raw-values") != test.warns {
			t.Errorf("%+v gives %q", test.row, notes)
		}
	}
}

// Whatever an import has stored must survive an export and another import.
func FuzzRoundTrip(f *testing.F) {
	table, c := tableOf[values](f)
	f.Add(uint8(1), []byte(`{"String":"{\"string\":1,\"valid\":2}","Valid":true}`))
	f.Add(uint8(2), []byte(" [1,\n2]"))
	f.Add(uint8(4), []byte(`{"seen":"2026-01-31 09:30:00.5","doc":{"a": 1},"texts":{"a":["b"],"c":null},"next":{"doc":"ImEi","wait":"PT1H"}}`))
	f.Fuzz(func(t *testing.T, n uint8, text []byte) {
		column := int(n) % reflect.TypeFor[values]().NumField()
		shown := func(text []byte) (relation.Value, error) {
			var row values
			cell, err := store(table, column, tabular.Parser{}, text)
			if err == nil {
				err = c.Assign(reflect.ValueOf(&row).Elem(), table.Columns[column].Field, cell)
			}
			if err != nil {
				return cell, err
			}
			encoded, _ := c.AppendWhole(nil, &row, nil)
			cells, _, _ := codec.NewProjector([]relation.Column{Sent(table, column)}, c, reflect.TypeFor[values]()).Append(nil, encoded)
			var sent [1]relation.Value
			_, err = relation.ReadRow(sent[:], cells)
			return ForFile(table.Shapes, &table.Columns[column], Value(table, column, sent[0])), err
		}
		first, err := shown(text)
		if err != nil || first.Class == relation.NullClass {
			return
		}
		written := tabular.AppendText(nil, table.Columns[column].Type, first)
		if second, err := shown(written); err != nil || !bytes.Equal(first.Append(nil), second.Append(nil)) {
			t.Errorf("%s comes back as %s, %v", written, second.Bytes, err)
		}
	})
}
