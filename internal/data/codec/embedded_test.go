package codec

import (
	"bytes"
	"errors"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/base/feature"
)

type (
	Payment struct {
		time.Time
		Cents int
	}
	payment struct {
		time.Time
		Cents int
	}
	Host struct {
		netip.Addr
		Names []string
	}
	Amount struct {
		*big.Int
		Unit string
	}
	Deadline struct {
		*time.Time
		Soft bool
	}
	Refund struct {
		Payment
		Reason string
	}
	Hidden struct {
		payment
		Note string
	}
	Chain struct {
		time.Time
		Next *Chain
	}
	// Own has methods of its own that keep everything, also what is unexported.
	Own struct {
		time.Time
		Cents  byte
		secret byte
	}
)

func (o Own) MarshalBinary() ([]byte, error) {
	return o.Time.AppendBinary([]byte{o.Cents, o.secret})
}

func (o *Own) UnmarshalBinary(b []byte) error {
	o.Cents, o.secret = b[0], b[1]
	return o.Time.UnmarshalBinary(b[2:])
}

// shape draws a type, and a function that draws its values. At its leaves are structs with inherited methods, and some other types.
func shape(t *rapid.T, depth int) (reflect.Type, func() reflect.Value) {
	at := func() time.Time { return time.Unix(rapid.Int64Range(0, 1<<33).Draw(t, "s"), 5).UTC() }
	number := func() int { return rapid.IntRange(0, 2).Draw(t, "n") }
	word := func() string { return rapid.SampledFrom([]string{"", "é"}).Draw(t, "word") }
	leaves := []func() any{
		func() any { return Payment{at(), number()} },
		func() any {
			return Host{netip.AddrFrom4([4]byte{10, byte(number())}), [][]string{nil, {}, {"a"}}[number()]}
		},
		func() any { return Amount{[]*big.Int{nil, big.NewInt(-1), big.NewInt(1 << 40)}[number()], word()} },
		func() any { return Deadline{[]*time.Time{nil, new(at()), new(at())}[number()], number() == 1} },
		func() any { return Refund{Payment{at(), number()}, word()} },
		func() any { return Hidden{payment{at(), number()}, word()} },
		func() any { return Chain{at(), []*Chain{nil, {at(), nil}, {at(), &Chain{}}}[number()]} },
		func() any { return Own{at(), byte(number()), byte(number())} },
		func() any { return at() }, func() any { return word() }, func() any { return number() },
	}
	kind := rapid.IntRange(0, 6).Draw(t, "kind")
	if depth == 0 || kind == 0 {
		leaf := leaves[rapid.IntRange(0, len(leaves)-1).Draw(t, "leaf")]
		return reflect.TypeOf(leaf()), func() reflect.Value { return reflect.ValueOf(leaf()) }
	}
	inner, draw := shape(t, depth-1)
	var typ reflect.Type
	var fill func(reflect.Value)
	switch kind {
	case 1:
		typ, fill = reflect.SliceOf(inner), func(v reflect.Value) { v.Set(reflect.Append(v, draw(), draw())) }
	case 2:
		typ, fill = reflect.ArrayOf(1, inner), func(v reflect.Value) { v.Index(0).Set(draw()) }
	case 3:
		typ, fill = reflect.MapOf(reflect.TypeFor[string](), inner), func(v reflect.Value) {
			v.Set(reflect.MakeMap(v.Type()))
			v.SetMapIndex(reflect.ValueOf(word()), draw())
		}
	case 4: // keys that differ only beside the embedded value
		typ, fill = reflect.MapOf(reflect.TypeFor[Payment](), inner), func(v reflect.Value) {
			v.Set(reflect.MakeMap(v.Type()))
			for cents, same := 0, at(); cents < 2; cents++ {
				v.SetMapIndex(reflect.ValueOf(Payment{same, cents}), draw())
			}
		}
	case 5:
		box := reflect.StructOf([]reflect.StructField{{Name: "In", Type: inner}})
		typ, fill = reflect.PointerTo(box), func(v reflect.Value) {
			v.Set(reflect.New(box))
			v.Elem().Field(0).Set(draw())
		}
	default:
		other, drawOther := shape(t, depth-1)
		typ = reflect.StructOf([]reflect.StructField{{Name: "A", Type: inner}, {Name: "B", Type: other, Tag: `msgpack:"b,omitempty"`}})
		fill = func(v reflect.Value) { v.Field(0).Set(draw()); v.Field(1).Set(drawOther()) }
	}
	return typ, func() reflect.Value {
		v := reflect.New(typ).Elem()
		if rapid.IntRange(0, 7).Draw(t, "filled") > 0 {
			fill(v)
		}
		return v
	}
}

func TestHazard141_ValuesOfAllShapesComeBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		typ, draw := shape(t, 3)
		c, err := New(typ, true)
		if err != nil {
			t.Fatal(err)
		}
		v, back := reflect.New(typ), reflect.New(typ)
		v.Elem().Set(draw())
		var b bytes.Buffer
		if err := errors.Join(c.Write(&b, v.Interface()), Check(b.Bytes()), c.Read(&b, b.Len(), back.Interface())); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(v.Interface(), back.Interface()) {
			t.Fatalf("%#v\ncame back as\n%#v", v.Elem(), back.Elem())
		}
	})
}

// Release 2 wrote only what the methods return. That is still read, and still written if it has everything.
func TestHazard141_TheWideFormIsOnlyForWhatWouldBeLost(t *testing.T) {
	c, at := codecOf[Payment](t, true), time.Unix(7, 0).UTC()
	binary, _ := at.MarshalBinary()
	old := append([]byte{0xc4, byte(len(binary))}, binary...)
	whole, _ := c.Append(nil, &Payment{at, 0})
	narrow, _ := c.Under(feature.Release2).Append(nil, &Payment{at, 500})
	var back Payment
	if err := c.Decode(old, &back); err != nil || back != (Payment{at, 0}) || !bytes.Equal(whole, old) || !bytes.Equal(narrow, old) {
		t.Errorf("%x was read as %v, %v; written were %x and %x", old, back, err, whole, narrow)
	}
	wide, _ := c.Append(nil, &Payment{at, 500})
	if err := c.Under(feature.Release2).Decode(wide, &back); !errors.Is(err, ErrMalformed) {
		t.Errorf("a narrow codec reads the wide form: %v", err)
	}
}

func TestTooDeepNamesTheField(t *testing.T) {
	type Item struct {
		Parent   *Item
		Children []*Item
	}
	var root Item
	root.Children = []*Item{{Parent: &root}}
	if _, err := codecOf[Item](t, true).Append(nil, &root); err == nil || !strings.Contains(err.Error(), "in the field Children.Parent.Children.Parent") || len(err.Error()) > 300 {
		t.Errorf("got %v", err)
	}
}
