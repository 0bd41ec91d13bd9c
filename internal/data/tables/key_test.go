package tables

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

type everyKind struct {
	Text  string
	Inner struct {
		Int int64
		ID  [1]byte
	}
	At   time.Time
	Uint uint64
}

func TestKeysHaveTheirNaturalOrder(t *testing.T) {
	f, err := NewKeyFormat(reflect.TypeFor[everyKind]())
	if err != nil {
		t.Fatal(err)
	}
	draw := func(t *rapid.T) (k everyKind) {
		k.Text = string(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 0xff}), 0, 2).Draw(t, "text"))
		k.Inner.Int = rapid.SampledFrom([]int64{0, -1, math.MinInt64, math.MaxInt64}).Draw(t, "int")
		k.Inner.ID[0] = rapid.ByteMax(1).Draw(t, "id")
		k.At = rapid.SampledFrom([]time.Time{{}, time.Unix(-1, 5), time.Unix(0, 0), time.Unix(0, 0).In(time.FixedZone("", 3600)), time.Unix(1<<36, 0)}).Draw(t, "time")
		k.Uint = rapid.SampledFrom([]uint64{0, 256, math.MaxUint64}).Draw(t, "uint")
		return k
	}
	rapid.Check(t, func(t *rapid.T) {
		all := rapid.SliceOfN(rapid.Custom(draw), 20, 20).Draw(t, "keys")
		for _, a := range all {
			want := fmt.Sprintf("%q, %d, %q, %s, %d", a.Text, a.Inner.Int, a.Inner.ID, a.At.UTC().Format(time.RFC3339Nano), a.Uint)
			if got := ShowKey(f.Shape, f.Encode(&a)); got != want {
				t.Fatalf("shown as %s, want %s", got, want)
			}
			fields, _ := f.Fields(&a, 2)
			for _, b := range all {
				want := cmp.Or(cmp.Compare(a.Text, b.Text), cmp.Compare(a.Inner.Int, b.Inner.Int), cmp.Compare(a.Inner.ID[0], b.Inner.ID[0]), a.At.Compare(b.At), cmp.Compare(a.Uint, b.Uint))
				if bytes.Compare(f.Encode(&a), f.Encode(&b)) != want ||
					bytes.HasPrefix(f.Encode(&b), fields) != (a.Text == b.Text && a.Inner == b.Inner) {
					t.Fatalf("%+v and %+v are %x and %x", a, b, f.Encode(&a), f.Encode(&b))
				}
			}
		}
	})
}

func refused[K any](t *testing.T) {
	t.Helper()
	_, err := NewKeyFormat(reflect.TypeFor[K]())
	if err == nil {
		t.Errorf("%T can be a key", *new(K))
	}
}

func TestTypesWithoutAnOrderAreNoKeys(t *testing.T) {
	refused[float64](t)
	refused[*int](t)
	refused[[]string](t)
	refused[struct{}](t)
	refused[netip.Addr](t)
	refused[error](t)
}

func FuzzStoredBytesAndCursors(f *testing.F) {
	table := &Table{Name: "t", KeyShape: "bytes", Form: &Form{Version: 1}}
	schema, some := &Schema{Tables: []*Table{table}}, Selection{Table: table, Range: rows.Range{}.From([]byte("b"))}
	valid, _ := recordCodec.Append(nil, &record{KeyShape: "bytes", Indexes: []storedIndex{{Name: "x"}}, Consumers: []consumer{{Name: "c"}}})
	f.Add(valid, []byte("a"), some.cursorAt(bookmark{}))
	f.Fuzz(func(t *testing.T, record, key []byte, cursor string) {
		store := new(rows.Memory)
		store.Set(recordSpace, []byte("t"), record)
		store.Set("t", key, record)
		schema.Describe(store, func(string, string) bool { return false })
		ShowKey(cursor, key)
		SplitChange(record)
		if page, _, _ := Reading(store, nil).Begin(schema).Page(some, cursor, 1); len(page) > 0 && string(key) < "b" {
			t.Fatalf("the cursor has led to %q", key)
		}
	})
}
