package codec

import (
	"reflect"
	"runtime"
	"strconv"
	"testing"
)

func TestFootprintIsNearTheHeap(t *testing.T) {
	type item struct {
		Name string
		Tags []int32
	}
	type state struct {
		Seen  map[int64]bool
		Items []*item
		Next  *state
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	c, err := New(reflect.TypeFor[state](), true)
	if err != nil {
		t.Fatal(err)
	}
	before, s := heap(), &state{Seen: map[int64]bool{}}
	for i := range 100_000 {
		s.Seen[int64(i)], s.Items = true, append(s.Items, &item{"item number " + strconv.Itoa(i), make([]int32, 4)})
	}
	if real, got := heap()-before, c.Footprint(s, 8); got < real*2/3 || got > real*3/2 {
		t.Errorf("%d bytes, and the heap has grown by %d", got, real)
	}
	if s.Next = s; c.Footprint(s, 8) <= 0 {
		t.Error("a state that contains itself needs no memory")
	}
}
