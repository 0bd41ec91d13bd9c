package codec

import (
	"bytes"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"
)

// encodedWhole returns the codec and the bytes of the value that v points to, and whether they are exact.
func encodedWhole(t *testing.T, v any) (c *Codec, b []byte, exact bool) {
	t.Helper()
	c, err := New(reflect.TypeOf(v).Elem(), false)
	if err == nil {
		b, exact, err = c.AppendExact(nil, v, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c, b, exact
}

func TestOnlyValuesThatSurviveDecodingAreExact(t *testing.T) {
	type partial struct {
		Kept int
		Lost int `msgpack:"-"`
	}
	type omitting struct {
		Nil, Empty []int `msgpack:",omitempty"`
		At         *time.Time
	}
	utc := time.Unix(1e9, 5).UTC()
	zoned := utc.In(time.FixedZone("", 3600))
	for name, c := range map[string]struct {
		value any
		exact bool
	}{
		"plain fields":               {&omitting{Empty: []int{}, At: &utc}, true},
		"the zero time":              {new(time.Time), true},
		"a zone":                     {&omitting{At: &zoned}, false},
		"a monotonic reading":        {new(time.Now()), false},
		"a zone in an element":       {&map[string][]time.Time{"a": {utc, zoned}}, false},
		"a zone in a key":            {&map[time.Time]int{zoned: 1}, false},
		"a field that is left out":   {&[]partial{{1, 2}}, false},
		"a type that encodes itself": {&struct{ A netip.Addr }{}, false},
		"an interface":               {&struct{ A any }{int8(1)}, false},
	} {
		codec, b, exact := encodedWhole(t, c.value)
		if exact != c.exact {
			t.Errorf("%s: exact is %v", name, exact)
		}
		decoded := reflect.New(reflect.TypeOf(c.value).Elem()).Interface()
		if err := codec.Decode(b, decoded); err != nil || exact && !reflect.DeepEqual(decoded, c.value) {
			t.Errorf("%s: %+v became %+v, %v", name, c.value, decoded, err)
		}
	}
}

func TestSharedTextOutlastsItsInput(t *testing.T) {
	type row struct {
		First, Second, Empty string
		Bytes                []byte
		More                 map[string][]string
	}
	for _, size := range []int{1, 300, maxSharedText} {
		want := row{"one", "two", "", bytes.Repeat([]byte{1}, size), map[string][]string{"key": {"a", "", strings.Repeat("b", 40)}}}
		c, b, _ := encodedWhole(t, &want)
		c.ShareText()
		for n := range b {
			if _, err := c.DecodeDrift(b[:n], new(row), true); err == nil {
				t.Fatalf("%d of %d bytes are accepted", n, len(b))
			}
		}
		var got row
		_, err := c.DecodeDrift(b, &got, true)
		distance := uintptr(bytes.Index(b, []byte("two")) - bytes.Index(b, []byte("one")))
		if clear(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v, %v", got, err)
		}
		address := func(s string) uintptr { return uintptr(unsafe.Pointer(unsafe.StringData(s))) }
		if len(b) <= maxSharedText && address(got.Second)-address(got.First) != distance {
			t.Errorf("the strings of %d bytes are separate copies", len(b))
		}
	}
}

func TestBorrowedBytesArePartsOfTheInput(t *testing.T) {
	type message struct {
		Parts [][]byte
		Array [2]byte
		Text  string
	}
	want := message{[][]byte{[]byte("first"), nil, {}, []byte("last")}, [2]byte{1, 2}, "text"}
	c, b, _ := encodedWhole(t, &want)
	for n := range b {
		if c.Borrow(b[:n], new(message)) == nil {
			t.Fatalf("%d of %d bytes are accepted", n, len(b))
		}
	}
	var got message
	if err := c.Borrow(b, &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%+v, %v", got, err)
	}
	if first := got.Parts[0]; cap(first) != len(first) {
		t.Error("an append would overwrite the input")
	}
	if clear(b); got.Parts[0][0] != 0 || got.Array != want.Array || got.Text != want.Text {
		t.Errorf("after the input was cleared: %+v", got)
	}
}

func TestADriftDoesNotShowInOtherValues(t *testing.T) {
	type pair struct{ A, B int }
	c, same, _ := encodedWhole(t, &pair{1, 2})
	_, other, _ := encodedWhole(t, &struct{ A, C int }{1, 2})
	if drift, err := c.DecodeDrift(other, new(pair), true); err != nil || len(drift.Missing) != 1 || len(drift.Unknown) != 1 {
		t.Fatalf("%+v, %v", drift, err)
	}
	if drift, err := c.DecodeDrift(same, new(pair), true); err != nil || !reflect.DeepEqual(drift, new(Drift)) {
		t.Errorf("%+v, %v", drift, err)
	}
}
