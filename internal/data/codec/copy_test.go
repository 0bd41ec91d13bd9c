package codec

import (
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"
)

type forest struct {
	embedded
	Pair     [2]*embedded
	At       map[embedded][]time.Time
	Children []forest
	Maybe    []byte `msgpack:",omitempty"`
	Partly   struct {
		Kept   float32
		Hidden int `msgpack:"-"`
	}
}

func drawForest(t *rapid.T, depth int) forest {
	shared := rapid.Ptr(rapid.Just(embedded{1, 2}), true).Draw(t, "shared")
	times := rapid.SliceOfN(rapid.SampledFrom([]time.Time{{}, time.Now(), time.Unix(5, 6).In(time.FixedZone("east", 3600))}), 0, 2)
	v := forest{embedded: embedded{A: rapid.Int().Draw(t, "a")}, Pair: [2]*embedded{shared, shared}}
	v.At = rapid.SampledFrom([]map[embedded][]time.Time{nil, {}, {{}: nil, {A: 1}: times.Draw(t, "times")}}).Draw(t, "at")
	v.Maybe = rapid.SampledFrom([][]byte{nil, {}, make([]byte, 1, 9)}).Draw(t, "maybe")
	v.Partly.Kept, v.Partly.Hidden = rapid.Float32().Draw(t, "kept"), 7
	for range rapid.IntRange(0, depth).Draw(t, "children") {
		v.Children = append(v.Children, drawForest(t, depth-1))
	}
	return v
}

// spoil changes all that a forest refers to.
func (v *forest) spoil() {
	if v.Pair[0] != nil {
		v.Pair[0].A++
	}
	for _, times := range v.At {
		clear(times)
	}
	clear(v.At)
	copy(v.Maybe, "x")
	for i := range v.Children {
		v.Children[i].spoil()
	}
	clear(v.Children)
}

func TestACopyIsWhatDecodingGives(t *testing.T) {
	c := codecOf[forest](t, true)
	rapid.Check(t, func(t *rapid.T) {
		v, decoded := drawForest(t, 2), new(forest)
		b, err := c.AppendWhole(nil, &v, nil)
		if err == nil {
			err = c.Decode(b, decoded)
		}
		pointer, ok := Copy(&v)
		copied, _ := pointer.(*forest)
		if v.spoil(); err != nil || !ok || !reflect.DeepEqual(copied, decoded) {
			t.Fatalf("the copy is %+v, and decoding gives %+v: %v", copied, decoded, err)
		}
		if copied.Pair[0] != nil && copied.Pair[0] == copied.Pair[1] || cap(copied.Maybe) != len(copied.Maybe) {
			t.Fatalf("the copy shares memory: %+v", copied)
		}
	})
	if _, ok := Copy(new(every)); ok {
		t.Error("a type with a part that encodes itself was copied")
	}
}
