package codec

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

type cellPlace struct {
	Name   string `json:"label"`
	Secret []byte `json:"-"`
	Since  time.Time
	Next   *cellPlace
	Host   netip.Addr
	Ratio  float32
}

type cellStamp struct {
	time.Time
	Cents int
}

type cellRow struct {
	ID      int8
	Large   uint64
	Text    string `msgpack:"t,omitempty"`
	Ratio   float32
	Score   float64
	On      bool
	Blob    []byte
	Hash    [2]byte
	At      time.Time
	Deleted *time.Time
	Host    netip.Addr
	Huge    *big.Int
	Tags    []string
	ByKey   map[[2]int]bool
	ByName  map[string]uint64
	Place   cellPlace
	Stamp   cellStamp
}

func cellRows() []cellRow {
	at, host := time.Date(2026, 1, 31, 9, 30, 0, 500, time.UTC), netip.MustParseAddr("10.0.0.1")
	return []cellRow{{}, {
		ID: -128, Large: math.MaxUint64, Text: "a\x00\xff\"", Ratio: 0.1, Score: math.NaN(), On: true, Blob: []byte{}, Hash: [2]byte{1, 2}, At: at, Deleted: &at,
		Host: host, Huge: new(big.Int).Lsh(big.NewInt(1), 70), Tags: []string{"<\xfe>", ""}, ByKey: map[[2]int]bool{{1, -2}: true},
		ByName: map[string]uint64{"7": math.MaxUint64, "\xff": 1}, Stamp: cellStamp{at, 5},
		Place: cellPlace{Name: "x", Secret: []byte{9}, Since: time.Unix(1<<50, 0).UTC(), Next: &cellPlace{Ratio: float32(math.Inf(-1))}, Host: host, Ratio: 0.3},
	}, {Tags: []string{}, ByName: map[string]uint64{}, Stamp: cellStamp{Time: at}, Score: math.Inf(1)}}
}

func cellCodec(t testing.TB) (*Codec, []relation.Column) {
	c, err := New(reflect.TypeFor[cellRow](), true)
	if err != nil {
		t.Fatal(err)
	}
	return c, c.Columns(reflect.TypeFor[cellRow]())
}

func projected(t *testing.T, p *Projector, b []byte) (row []relation.Value, drifted bool) {
	t.Helper()
	cells, drifted, err := p.Append(nil, b)
	row = make([]relation.Value, len(p.columns))
	if rest, bad := relation.ReadRow(row, cells); err != nil || bad != nil || len(rest) > 0 {
		t.Fatal(err, bad, rest)
	}
	return row, drifted
}

func TestCellsGiveTheValueBack(t *testing.T) {
	c, columns := cellCodec(t)
	for name, p := range map[string]*Projector{"typed": NewProjector(columns, c, reflect.TypeFor[cellRow]()), "as stored": NewProjector(columns, nil, nil)} {
		for _, row := range cellRows() {
			stored, _ := c.AppendWhole(nil, &row, nil)
			cells, drifted := projected(t, p, stored)
			back := cellRows()[1]
			for i, v := range cells {
				if err := c.Assign(reflect.ValueOf(&back).Elem(), columns[i].Field, v); err != nil {
					t.Errorf("%s, %s = %q: %v", name, columns[i].Field, v.Bytes, err)
				}
			}
			if again, _ := c.AppendWhole(nil, &back, nil); drifted || !bytes.Equal(again, stored) {
				t.Errorf("%s: %+v comes back as %+v, drifted %v", name, row, back, drifted)
			}
		}
	}
}

func TestCellsOfARow(t *testing.T) {
	c, columns := cellCodec(t)
	stored, _ := c.AppendWhole(nil, &cellRows()[1], nil)
	cells, _ := projected(t, NewProjector(columns, c, reflect.TypeFor[cellRow]()), stored)
	for field, want := range map[string]string{
		"ID": "integer -128", "Large": "unsigned 18446744073709551615", "Ratio": "real 0.1", "Score": "real NaN", "On": "boolean 1",
		"Deleted": "time 2026-01-31 09:30:00.0000005", "Host": "text 10.0.0.1", "Tags": `list ["<\udcfe>",""]`, "ByKey": `json {"[1,-2]":true}`, "Hash": "blob \x01\x02",
	} {
		i := slices.IndexFunc(columns, func(c relation.Column) bool { return c.Field == field })
		shown := map[relation.Class]string{relation.IntegerClass: fmt.Sprint(cells[i].Int), relation.RealClass: fmt.Sprint(cells[i].Float)}[cells[i].Class]
		if got := fmt.Sprintf("%s %s%s", columns[i].Type, shown, cells[i].Bytes); got != want {
			t.Errorf("%s: %q, want %q", field, got, want)
		}
	}
}

func TestAProjectorNoticesOtherFields(t *testing.T) {
	type inner struct{ A, B int }
	type row struct{ In inner }
	c, _ := New(reflect.TypeFor[row](), true)
	p := NewProjector(c.Columns(reflect.TypeFor[row]()), c, reflect.TypeFor[row]())
	for _, old := range []any{&struct{}{}, &struct{ Out inner }{}, &struct{ In struct{ A int } }{}, &struct{ In struct{ A, C int } }{}} {
		other, _ := New(reflect.TypeOf(old).Elem(), true)
		stored, _ := other.AppendWhole(nil, old, nil)
		if _, drifted := projected(t, p, stored); !drifted {
			t.Errorf("%T has not drifted", old)
		}
	}
}

func TestAssignSaysWhatIsWrong(t *testing.T) {
	c, _ := cellCodec(t)
	for _, test := range []struct {
		field string
		cell  relation.Value
		want  string
	}{
		{"ID", relation.IntegerOf(128), "too large for int8"}, {"Large", relation.IntegerOf(-1), "out of the range"}, {"ID", relation.RealOf(1.5), "does not fit"},
		{"Ratio", relation.RealOf(1e300), "too large"}, {"On", relation.IntegerOf(2), "does not fit"}, {"Hash", relation.BlobOf([]byte{1}), "1 elements"},
		{"Host", relation.TextOf("here"), "is no netip.Addr"}, {"Tags", relation.TextOf("[1]"), "does not fit"}, {"Tags", relation.TextOf("[,"), "not JSON"},
		{"Place", relation.TextOf(`{"Nmae":""}`), `"Nmae": codec.cellPlace has no such field`}, {"Place", relation.TextOf(`{"label":"","name":""}`), "twice"},
		{"Place", relation.TextOf(`{"since":"2026-01-31 09:30:00"}`), "needs its zone"}, {"Nothing", relation.Value{}, "no field"},
	} {
		if err := c.Assign(reflect.ValueOf(new(cellRow)).Elem(), test.field, test.cell); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.field, err, test.want)
		}
	}
}

func TestAssignReadsNestedValuesOfPostgreSQL(t *testing.T) {
	c, _ := cellCodec(t)
	var row cellRow
	err := c.Assign(reflect.ValueOf(&row).Elem(), "Place", relation.TextOf(`{"since":"2026-01-31 09:30:00.5+01","secret":"\\x0a"}`))
	if want := time.Date(2026, 1, 31, 8, 30, 0, 5e8, time.UTC); err != nil || !row.Place.Since.Equal(want) || string(row.Place.Secret) != "\n" {
		t.Errorf("%+v, %v", row.Place, err)
	}
}

func FuzzAssign(f *testing.F) {
	c, columns := cellCodec(f)
	f.Add(uint8(15), []byte(`{"next":{"host":"::1","secret":"AQ=="},"since":"2026-01-31T09:30:00+01:00"}`))
	f.Add(uint8(16), []byte(`[null,{"Cents":1}]`))
	f.Fuzz(func(t *testing.T, column uint8, text []byte) {
		var row cellRow
		err := c.Assign(reflect.ValueOf(&row).Elem(), columns[int(column)%len(columns)].Field, relation.TextOf(text))
		if err != nil && strings.Contains(err.Error(), "panic") {
			t.Fatal(err)
		}
		NewProjector(columns, c, reflect.TypeFor[cellRow]()).Append(nil, text)
		for range StoredColumns(text) {
		}
	})
}
