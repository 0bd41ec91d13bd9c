package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"
)

type shownSeat struct {
	Row int `msgpack:"r" json:"row"`
}

type shownHall struct {
	Name    string `msgpack:"n" json:"name,omitempty"`
	Secret  []byte `json:"-"`
	Seats   map[shownSeat]*shownSeat
	Numbers map[int8][]float64
	Small   float32
	Large   uint64
	Opened  time.Time
	Door    netip.Addr
	Takings *big.Int
	None    []int
}

func encodedHall(t testing.TB) (*Codec, []byte) {
	c, err := New(reflect.TypeFor[shownHall](), true)
	if err != nil {
		t.Fatal(err)
	}
	b, err := c.Append(nil, &shownHall{
		Name: "<é\n\xff>", Secret: []byte{1, 2}, Seats: map[shownSeat]*shownSeat{{1}: {2}, {3}: nil}, Numbers: map[int8][]float64{-1: {0.5, math.NaN(), math.Inf(-1)}},
		Small: 0.1, Large: math.MaxUint64, Opened: time.Date(12026, 1, 2, 3, 4, 5, 6, time.UTC), Door: netip.MustParseAddr("192.0.2.1"), Takings: big.NewInt(12),
	})
	if err != nil {
		t.Fatal(err)
	}
	return c, b
}

// escaped spells the replacement character as Go 1.26 does. Go 1.27 writes the same character without an escape.
func escaped(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\ufffd"), []byte(`\ufffd`)) }

func TestToJSON(t *testing.T) {
	c, b := encodedHall(t)
	const same = `"Numbers":{"-1":[0.5,"NaN","-Inf"]},"Small":0.1,"Large":18446744073709551615,"Opened":"12026-01-02T03:04:05.000000006Z",`
	got, unknown, err := ToJSON(b, c, reflect.TypeFor[shownHall](), 1000)
	got = escaped(got)
	if want := `{"name":"<é\n\ufffd>","Secret":"AQI=","Seats":{"{\"row\":1}":{"row":2},"{\"row\":3}":null},` + same + `"Door":"192.0.2.1","Takings":"12","None":null}`; string(got) != want || unknown != nil || err != nil {
		t.Errorf("with the type: %v, %v\n got %s\nwant %s", unknown, err, got, want)
	}
	got, _, err = ToJSON(b, nil, nil, 1000)
	size := len(got)
	got = escaped(got)
	if want := `{"n":"<é\n\ufffd>","Secret":"AQI=","Seats":{"{\"r\":1}":{"r":2},"{\"r\":3}":null},` + same + `"Door":"wAACAQ==","Takings":"12","None":null}`; string(got) != want || err != nil {
		t.Errorf("without it: %v\n got %s\nwant %s", err, got, want)
	}
	if _, _, err := ToJSON(b, nil, nil, size-1); err != ErrLongJSON {
		t.Errorf("one byte more than the limit: %v", err)
	}
	for _, bad := range [][]byte{nil, b[:len(b)-1], append(slices.Clone(b), 0), bytes.Repeat([]byte{0x91}, 600)} {
		if _, _, err := ToJSON(bad, c, reflect.TypeFor[shownHall](), 1000); !errors.Is(err, ErrMalformed) {
			t.Errorf("%x: %v", bad, err)
		}
	}
}

func TestToJSONShowsWhatAnotherBuildHasStored(t *testing.T) {
	type other struct {
		Title   string
		Seats   map[struct{}]struct{ Price int }
		Numbers string // was a map
	}
	c, err := New(reflect.TypeFor[other](), true)
	if err == nil {
		err = errors.Join(c.Rename("n", "Title"), c.Drop("Secret"))
	}
	if err != nil {
		t.Fatal(err)
	}
	_, b := encodedHall(t)
	got, unknown, err := ToJSON(b, c, reflect.TypeFor[other](), 1000)
	got = escaped(got)
	if want := `{"Title":"<é\n\ufffd>","Secret":"AQI=","Seats":{"{\"r\":1}":{"r":2},"{\"r\":3}":null},"Numbers":{"-1":[0.5,`; err != nil || !bytes.HasPrefix(got, []byte(want)) {
		t.Errorf("%v\n got %s\nwant %s", err, got, want)
	}
	if want := []string{"Seats.r", "Small", "Large", "Opened", "Door", "Takings", "None"}; !slices.Equal(unknown, want) {
		t.Errorf("the unknown fields are %q, want %q", unknown, want)
	}
}

func FuzzToJSON(f *testing.F) {
	c, b := encodedHall(f)
	f.Add(b)
	f.Add(append(bytes.Repeat([]byte{0x81}, 60), bytes.Repeat([]byte{0xa1, '"'}, 61)...)) // each key in a key doubles the backslashes
	f.Fuzz(func(t *testing.T, b []byte) {
		const limit = 4096
		typed, _, err := ToJSON(b, c, reflect.TypeFor[shownHall](), limit)
		plain, _, plainErr := ToJSON(b, nil, nil, limit)
		if err == nil && (!json.Valid(typed) || len(typed) > limit) || plainErr == nil && (!json.Valid(plain) || len(plain) > limit) {
			t.Fatalf("no JSON, or too much:\n%s\n%s", typed, plain)
		}
		if err != ErrLongJSON && plainErr != ErrLongJSON && (err == nil) != (plainErr == nil) {
			t.Fatalf("the type decides whether the bytes can be shown: %v, %v", err, plainErr)
		}
	})
}
