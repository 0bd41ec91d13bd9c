package codec

import (
	"math/big"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/feature"
)

func floatCodec(t testing.TB) *Codec {
	c, err := New(reflect.TypeFor[big.Float](), true)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func sameFloat(a, b *big.Float) bool {
	return a.Cmp(b) == 0 && a.Signbit() == b.Signbit() && a.Prec() == b.Prec() && a.Mode() == b.Mode()
}

func someFloats() (all []*big.Float) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, precision := range []uint{0, 1, 24, 53, 64, 65, 200, 4000} {
		for mode := range big.ToPositiveInf + 1 {
			fresh := func() *big.Float { return new(big.Float).SetPrec(precision).SetMode(mode) }
			some := []*big.Float{fresh(), fresh().SetInf(false)}
			if precision > 0 {
				third := fresh().Quo(big.NewFloat(random.Float64()), big.NewFloat(3))
				some = append(some, third, fresh().SetInt64(1), fresh().SetMantExp(third, -2e9), fresh().SetMantExp(third, 2e9))
			}
			for _, f := range some {
				negative := new(big.Float).Copy(f)
				all = append(all, f, negative.Neg(negative))
			}
		}
	}
	return append(all, new(big.Float).SetPrec(big.MaxPrec))
}

func TestABigFloatStaysWholeAndOlderReleasesReadIt(t *testing.T) {
	c := floatCodec(t)
	for _, f := range someFloats() {
		b, err := c.Append(nil, f)
		var whole, older big.Float
		if err == nil {
			err = c.Decode(b, &whole)
		}
		if err != nil || !sameFloat(f, &whole) {
			t.Fatalf("%q came back as %s with %d bits and %s: %v", b, whole.Text('p', 0), whole.Prec(), whole.Mode(), err)
		}
		if err := c.Under(feature.Release3).Decode(b, &older); err != nil || !sameFloat(&older, new(big.Float).SetPrec(64).Set(f)) {
			t.Fatalf("an older release reads %q as %s: %v", b, older.Text('p', 0), err)
		}
	}
}

func TestABigFloatOfAnOlderReleaseIsRead(t *testing.T) {
	c := floatCodec(t)
	for _, s := range []string{"0.1", "-0", "+Inf", "1e+100"} {
		var want, got big.Float
		if err := want.UnmarshalText([]byte(s)); err != nil {
			t.Fatal(err)
		}
		b, _ := c.Under(feature.Release3).Append(nil, &want)
		if err := c.Decode(b, &got); err != nil || string(b[1:]) != s || !sameFloat(&got, &want) {
			t.Errorf("%s was stored as %q, and read as %s: %v", s, b, &got, err)
		}
	}
}

func TestAnEmbeddedBigFloatStaysWhole(t *testing.T) {
	type price struct{ big.Float }
	c, _ := New(reflect.TypeFor[price](), true)
	var in, out price
	in.SetPrec(200).Quo(big.NewFloat(1), big.NewFloat(3))
	b, _ := c.Append(nil, &in)
	if err := c.Decode(b, &out); err != nil || !sameFloat(&in.Float, &out.Float) {
		t.Errorf("it came back with %d bits: %v", out.Prec(), err)
	}
}

func FuzzWholeFloat(f *testing.F) {
	for _, x := range someFloats()[200:230] {
		f.Add(appendWholeFloat(nil, x))
	}
	f.Add([]byte("1e0__5"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var first, second big.Float
		if readFloat(&first, b) != nil {
			return
		}
		if err := readFloat(&second, appendWholeFloat(nil, &first)); err != nil || !sameFloat(&first, &second) {
			t.Errorf("%q does not come back: %v", b, err)
		}
	})
}
