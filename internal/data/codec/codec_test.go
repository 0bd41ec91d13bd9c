package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

func codecOf[T any](t rapid.TB, state bool) *Codec {
	t.Helper()
	c, err := New(reflect.TypeFor[T](), state)
	if err != nil {
		t.Fatalf("%v", err)
	}
	return c
}

type namedKey string

type nested struct {
	Inner map[int]map[string]int
	List  []map[namedKey]string
}

type embedded struct{ A, B int }

// every has a field of each kind.
type every struct {
	embedded
	Strings map[string]string
	Ints    map[int16]string
	Named   map[namedKey]bool
	Arrays  map[[2]uint8]int
	Structs map[embedded]string
	Large   map[uint64][5]string // elements that are looked up
	Nested  map[string]nested
	Times   map[string]time.Time
	At      time.Time
	Bytes   []byte
	Pointer *int64
	Empty   map[string]int
	Small   float32
	Float   float64
	Maybe   []int `msgpack:"m,omitempty"`
	Address netip.Addr
	Next    *every
}

func everyGenerator() *rapid.Generator[every] {
	text, number := rapid.StringN(0, 5, 8), rapid.Int64()
	instant := rapid.Custom(func(t *rapid.T) time.Time {
		return time.Unix(rapid.Int64Range(-1<<40, 1<<40).Draw(t, "s"), rapid.Int64Range(0, 999999999).Draw(t, "ns")).UTC()
	})
	pair := rapid.Custom(func(t *rapid.T) embedded { return embedded{rapid.Int().Draw(t, "a"), rapid.Int().Draw(t, "b")} })
	return rapid.Custom(func(t *rapid.T) every {
		return every{
			embedded: pair.Draw(t, "embedded"),
			Strings:  rapid.MapOf(text, text).Draw(t, "strings"),
			Ints:     rapid.MapOf(rapid.Int16(), text).Draw(t, "ints"),
			Named:    rapid.MapOf(rapid.Map(text, func(s string) namedKey { return namedKey(s) }), rapid.Bool()).Draw(t, "named"),
			Arrays:   map[[2]uint8]int{{1, 2}: 3, {0, rapid.Uint8().Draw(t, "array")}: 4},
			Structs:  rapid.MapOf(pair, text).Draw(t, "structs"),
			Large:    rapid.MapOf(rapid.Uint64(), rapid.Map(text, func(s string) [5]string { return [5]string{s} })).Draw(t, "large"),
			Nested: rapid.MapOf(text, rapid.Custom(func(t *rapid.T) nested {
				return nested{
					Inner: rapid.MapOf(rapid.Int(), rapid.MapOf(text, rapid.Int())).Draw(t, "inner"),
					List:  []map[namedKey]string{{"a": "b", "c": "d", namedKey(text.Draw(t, "key")): "e"}, nil},
				}
			})).Draw(t, "nested"),
			Times:   rapid.MapOf(text, instant).Draw(t, "times"),
			At:      instant.Draw(t, "at"),
			Bytes:   rapid.SliceOf(rapid.Byte()).Draw(t, "bytes"),
			Pointer: rapid.Ptr(number, true).Draw(t, "pointer"),
			Small:   rapid.Float32().Draw(t, "small"),
			Float:   rapid.Float64().Draw(t, "float"),
			Maybe:   rapid.SampledFrom([][]int{nil, {}, {1, -200}}).Draw(t, "maybe"),
			Address: netip.AddrFrom4([4]byte(rapid.SliceOfN(rapid.Byte(), 4, 4).Draw(t, "address"))),
			Next:    rapid.SampledFrom([]*every{nil, {}}).Draw(t, "next"),
		}
	})
}

// rebuilt returns an equal map that was filled in another order. Go may iterate over it in another order.
func rebuilt[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return nil
	}
	var keys []K
	for k := range m {
		keys = append(keys, k)
	}
	slices.Reverse(keys)
	r := make(map[K]V, 4*len(m))
	for _, k := range keys {
		r[k] = m[k]
	}
	return r
}

// TestHazard51_EqualValuesAreEqualBytes: equal values have equal bytes, for all kinds of maps and however the maps were
// filled. Decoding returns the same value, and any other library can read the bytes.
func TestHazard51_EqualValuesAreEqualBytes(t *testing.T) {
	c := codecOf[every](t, true)
	rapid.Check(t, func(t *rapid.T) {
		v := everyGenerator().Draw(t, "value")
		same := v
		same.Strings, same.Ints, same.Named, same.Structs = rebuilt(v.Strings), rebuilt(v.Ints), rebuilt(v.Named), rebuilt(v.Structs)
		same.Large, same.Nested, same.Times = rebuilt(v.Large), rebuilt(v.Nested), rebuilt(v.Times)
		for name, n := range same.Nested {
			same.Nested[name] = nested{Inner: rebuilt(n.Inner), List: n.List}
		}
		a, err := c.Append(nil, &v)
		if err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		if err := c.Write(&b, &same); err != nil || !bytes.Equal(a, b.Bytes()) {
			t.Fatalf("equal values differ, %v:\n%x\n%x", err, a, b.Bytes())
		}
		var decoded, read every
		if err := errors.Join(c.Decode(a, &decoded), c.Read(iotest.OneByteReader(&b), len(a), &read), Check(a)); err != nil {
			t.Fatal(err)
		}
		if again, err := c.Append(nil, &decoded); err != nil || !bytes.Equal(a, again) || !reflect.DeepEqual(read, decoded) || (v.Maybe == nil) != (read.Maybe == nil) {
			t.Fatalf("%+v\ncame back as\n%+v, %v", v, decoded, err)
		}
		var other struct {
			Strings map[string]string
			At      time.Time
			Pointer *int64
			Float   float64
		}
		if err := msgpack.Unmarshal(a, &other); err != nil || !reflect.DeepEqual(other.Strings, v.Strings) || !other.At.Equal(v.At) || !reflect.DeepEqual(other.Pointer, v.Pointer) {
			t.Fatalf("the msgpack library reads %+v, %v", other, err)
		}
	})
}

func TestRoundTrips(t *testing.T) {
	roundTrip(t, []*big.Int{big.NewInt(5), nil, big.NewInt(-1 << 60)})
	roundTrip(t, map[string]big.Int{"a": *big.NewInt(7)}) // has its methods on the pointer
	roundTrip(t, map[netip.Addr]int{netip.MustParseAddr("::1"): 1, netip.MustParseAddr("10.0.0.1"): 2})
	roundTrip(t, map[bool][]byte{true: {1}, false: {}})
	roundTrip(t, [3][]uint16{{}, nil, {1, 1 << 15}})
	roundTrip(t, map[json.Number]time.Duration{"1.5": time.Hour})
	roundTrip(t, struct {
		A []string   `msgpack:",omitempty"`
		B *time.Time `msgpack:",omitempty"`
		C time.Time  `msgpack:",omitempty"`
	}{A: []string{}, B: new(time.Time)})
	roundTrip(t, strings.Repeat("long", pieceBytes))
	roundTrip(t, [][]byte{bytes.Repeat([]byte{7}, 3*pieceBytes), make([]byte, pieceBytes)})
	for _, n := range []int64{0, 1, -1, 127, 128, -32, -33, -128, -129, 255, 256, 1<<15 - 1, 1 << 15, -1 << 15, -1<<15 - 1, 1 << 16, 1<<31 - 1, 1 << 31, -1 << 31, -1<<31 - 1, 1 << 32, 1<<63 - 1, -1 << 63} {
		roundTrip(t, n)
		roundTrip(t, uint64(n))
	}
	for _, n := range []int{15, 16, 31, 32, 255, 256, 65535, 65536} {
		roundTrip(t, make([]int, n))
		roundTrip(t, make([]byte, n))
		roundTrip(t, strings.Repeat("x", n))
	}
}

func roundTrip[T any](t *testing.T, in T) {
	t.Helper()
	c, out := codecOf[T](t, true), new(T)
	var b bytes.Buffer
	if err := errors.Join(c.Write(&b, &in), c.Read(&b, b.Len(), out)); err != nil || !reflect.DeepEqual(in, *out) {
		t.Errorf("%.100v came back as %.100v, %v", in, *out, err)
	}
}

func TestTimesAreReadInUTC(t *testing.T) {
	type value struct {
		At   time.Time
		Keys map[time.Time]int
		Any  any
	}
	at := time.Unix(1e9, 5).In(time.FixedZone("far", 3600))
	c := codecOf[value](t, false)
	b, err := c.Append(nil, &value{at, map[time.Time]int{at: 1}, []any{at}})
	var out value
	want := value{at.UTC(), map[time.Time]int{at.UTC(): 1}, []any{at.UTC()}}
	if err := errors.Join(err, c.Decode(b, &out)); err != nil || !reflect.DeepEqual(out, want) {
		t.Fatalf("%+v, %v; want %+v", out, err, want)
	}
}

func TestAnyHoldsOneGoTypeForEachKind(t *testing.T) {
	in := any(map[string]any{"a": []any{1, uint8(2), uint64(1 << 63), float32(1.5), "x", []byte{1}, nil, true, json.Number("9007199254740993"), json.Number("0.5"), embedded{1, 2}}})
	want := any(map[string]any{"a": []any{int64(1), int64(2), uint64(1 << 63), 1.5, "x", []byte{1}, nil, true, int64(9007199254740993), 0.5, map[string]any{"A": int64(1), "B": int64(2)}}})
	c := codecOf[any](t, false)
	b, err := c.Append(nil, &in)
	var out any
	if err := errors.Join(err, c.Decode(b, &out)); err != nil || !reflect.DeepEqual(out, want) {
		t.Fatalf("%#v, %v\nwant %#v", out, err, want)
	}
	in = make(chan int)
	if _, err := c.Append(nil, &in); err == nil {
		t.Error("a channel was encoded")
	}
}

// Removed fields are skipped, and new ones are zero.
func TestFieldsOfAnotherRelease(t *testing.T) {
	b, err := codecOf[every](t, true).Append(nil, &every{Strings: map[string]string{"a": "b"}, Float: 2, Nested: map[string]nested{"x": {List: []map[namedKey]string{{}}}}})
	if err != nil {
		t.Fatal(err)
	}
	var v struct {
		Float   float64
		New     map[string]int
		Strings map[string]string
	}
	if err := codecOf[struct {
		Float   float64
		New     map[string]int
		Strings map[string]string
	}](t, true).Decode(b, &v); err != nil || v.Float != 2 || v.New != nil || v.Strings["a"] != "b" {
		t.Fatalf("%+v, %v", v, err)
	}
}

type recursive struct {
	Next     *recursive
	Children map[string]recursive
}

func TestCyclesEnd(t *testing.T) {
	v := recursive{}
	v.Next = &v
	if err := codecOf[recursive](t, true).Write(io.Discard, &v); !errors.Is(err, errNesting) {
		t.Fatal(err)
	}
}

type panicking struct{}

func (panicking) MarshalText() ([]byte, error) { panic("as planned") }
func (*panicking) UnmarshalText([]byte) error  { panic("as planned") }

func TestPanicsOfTypesThatEncodeThemselves(t *testing.T) {
	c, v := codecOf[panicking](t, true), panicking{}
	if _, err := c.Append(nil, &v); err == nil || !strings.Contains(err.Error(), "as planned") {
		t.Error(err)
	}
	if err := c.Decode([]byte{0xa0}, &v); !errors.Is(err, ErrMalformed) {
		t.Error(err)
	}
}

func TestErrorsOfReadersAndWriters(t *testing.T) {
	broken, c, v := errors.New("broken"), codecOf[[]int](t, true), make([]int, pieceBytes)
	if err := c.Read(iotest.ErrReader(broken), 100, &v); !errors.Is(err, broken) || errors.Is(err, ErrMalformed) {
		t.Error(err)
	}
	r, w := io.Pipe()
	r.CloseWithError(broken)
	if err := c.Write(w, &v); !errors.Is(err, broken) {
		t.Error(err)
	}
}

func TestWhatCannotBeEncoded(t *testing.T) {
	type unexported struct{ a int }
	type leftOut struct {
		A int
		b int `msgpack:"-"`
	}
	_, _ = unexported{}.a, leftOut{}.b
	for _, c := range []struct {
		value             any
		inState, inResult string // what the error says, empty if there is none
	}{
		{recursive{}, "", ""},
		{every{}, "", ""},
		{leftOut{}, "", ""},
		{unexported{}, ".a: an unexported field", ".a: an unexported field"},
		{struct{ *embedded }{}, "unexported field", "unexported field"},
		{struct{ A any }{}, ".A: a snapshot does not keep", ""},
		{struct{ A []map[string]any }{}, ".A[][]: a snapshot", ""},
		{struct{ A **int }{}, "a pointer to nil", ""},
		{struct{ A error }{}, "error cannot be decoded", "error cannot be decoded"},
		{struct{ A chan int }{}, "a chan cannot", "a chan cannot"},
		{struct{ A func() }{}, "a func cannot", "a func cannot"},
		{struct{ A complex128 }{}, "a complex128 cannot", "a complex128 cannot"},
		{struct{ A uintptr }{}, "a uintptr cannot", "a uintptr cannot"},
		{struct{ A map[*int]int }{}, "a ptr in a map's key", "a ptr in a map's key"},
		{struct{ A map[any]int }{}, "a interface in a map's key", "a interface in a map's key"},
		{struct {
			A map[struct{ At time.Time }]int
		}{}, ".A[key].At: a time.Time in a map's key", ""},
		{struct {
			B [2]float64
			A map[[2]float64]int
		}{}, ".A[key][]: a float64 in a map's key", "a float64 in a map's key"},
		{struct {
			A string `msgpack:"a,intern"`
		}{}, "intern", "intern"},
		{struct {
			A string `msgpack:"B"`
			B string
		}{}, `another field is named "B"`, `another field is named "B"`},
	} {
		for state, want := range map[bool]string{true: c.inState, false: c.inResult} {
			_, err := New(reflect.TypeOf(c.value), state)
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%T, state %t: %v, want %q", c.value, state, err, want)
			}
		}
	}
}

var hostile = map[string][]byte{
	"empty": {}, "huge-array": {0xdd, 0xff, 0xff, 0xff, 0xff}, "huge-map": {0xdf, 0xff, 0xff, 0xff, 0xff},
	"huge-text": {0xdb, 0xff, 0xff, 0xff, 0xff, 'x'}, "huge-bytes": {0xc6, 0xff, 0xff, 0xff, 0xff, 1},
	"huge-extension": {0xc9, 0xff, 0xff, 0xff, 0xff, 1}, "cut-short": {0x92, 1}, "cut-number": {0x91, 0xd3, 1}, "unused-code": {0xc1},
	"two-values": {0x90, 0x90}, "key-without-value": {0x81, 0xa1, 'x'}, "nested-without-end": bytes.Repeat([]byte{0x91}, 2*maxNesting),
}

// A few bytes that announce billions of elements, or endless nesting, are refused before memory is allocated.
func TestNoLengthIsBelieved(t *testing.T) {
	type value struct {
		List  []int64
		Map   map[int]int
		Bytes []byte
		Text  string
		Own   *big.Int
		Any   any
		Time  time.Time
	}
	c := codecOf[value](t, false)
	for name, b := range hostile {
		if err := Check(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
		for _, field := range []string{"List", "Map", "Bytes", "Text", "Own", "Any", "Time", "Unknown"} {
			b := append(append([]byte{0x81, 0xa0 | byte(len(field))}, field...), b...)
			fuzzseeds.Bounded(t, len(b), 512, func() {
				if err := c.Decode(b, new(value)); !errors.Is(err, ErrMalformed) {
					t.Errorf("%s in %s: %v", name, field, err)
				}
			})
		}
	}
}

// An error inside many nested structs also ends the loops over the fields of the outer ones.
func TestErrorsEndAtOnce(t *testing.T) {
	c := codecOf[recursive](t, true)
	b := bytes.Repeat([]byte("\xdf\x00\x40\x00\x00\xa4Next"), maxNesting)
	b = append(b, make([]byte, 16<<20)...)
	if err := c.Decode(b, new(recursive)); !errors.Is(err, ErrMalformed) {
		t.Fatal(err)
	}
}

type tree []tree

// Nested lists that each announce as many elements as there are bytes need no more memory than one such list.
func TestNestedLengthsAddUp(t *testing.T) {
	b := append(bytes.Repeat([]byte("\xdd\x00\x0f\x00\x00"), maxNesting), make([]byte, 1<<20)...)
	trees, anything := codecOf[tree](t, true), codecOf[any](t, false)
	fuzzseeds.Bounded(t, len(b), 64, func() {
		if err := errors.Join(trees.Decode(b, new(tree)), anything.Decode(b, new(any))); !errors.Is(err, ErrMalformed) {
			t.Error(err)
		}
	})
}

func FuzzDecode(f *testing.F) {
	c, anything := codecOf[every](f, true), codecOf[any](f, false)
	one := int64(1)
	b, err := c.Append(nil, &every{
		Strings: map[string]string{"a": "x", "": "y"}, Ints: map[int16]string{-1: "x", 300: ""}, Named: map[namedKey]bool{"yes": true},
		Nested: map[string]nested{"n": {Inner: map[int]map[string]int{1: {"a": 1}}, List: []map[namedKey]string{{"a": "b"}, nil}}},
		Times:  map[string]time.Time{"t": time.Unix(1e9, 5).UTC()}, Bytes: []byte{0, 255}, Pointer: &one, Address: netip.IPv6Loopback(),
	})
	if err != nil {
		f.Fatal(err)
	}
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("every-kind", b)
	for name, b := range hostile {
		seeds.Add(name, b)
	}
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		var v, again every
		var err error
		fuzzseeds.Bounded(t, len(b), 512, func() { err = c.Decode(b, &v) })
		if err == nil {
			encoded, err := c.Append(nil, &v)
			if err := errors.Join(err, c.Decode(encoded, &again)); err != nil {
				t.Fatalf("what was decoded does not come back: %v", err)
			}
		}
		var a any
		fuzzseeds.Bounded(t, len(b), 512, func() { err = anything.Decode(b, &a) })
		if err != nil && !errors.Is(err, ErrMalformed) {
			t.Fatal(err)
		}
		fuzzseeds.Bounded(t, len(b), 16, func() { err = Check(b) })
		if err == nil { // any other decoder reads it to the end
			in := bytes.NewReader(b)
			if err := msgpack.NewDecoder(in).Skip(); err != nil || in.Len() != 0 {
				t.Fatalf("%x: the msgpack library leaves %d bytes, %v", b, in.Len(), err)
			}
		}
	})
}

func BenchmarkStruct(b *testing.B) {
	type argument struct {
		Name string
		N    int64
	}
	c := codecOf[argument](b, false)
	encoded, err := c.Append(nil, &argument{"a name", 5})
	if err != nil {
		b.Fatal(err)
	}
	b.Run("append", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			encoded, _ = c.Append(encoded[:0], &argument{"a name", 5})
		}
	})
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if err := c.Decode(encoded, new(argument)); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func ExampleCodec() {
	type stock struct{ Pieces map[string]int }
	c, err := New(reflect.TypeFor[stock](), true)
	if err != nil {
		fmt.Println(err)
	}
	b, err := c.Append(nil, &stock{map[string]int{"nut": 5, "bolt": 300}})
	fmt.Printf("%q %v\n", b, err)
	// Output: "\x81\xa6Pieces\x82\xa4bolt\xcd\x01,\xa3nut\x05" <nil>
}
