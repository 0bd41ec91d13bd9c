package tenure

import (
	"math"
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

func TestAShorterListHidesTheRestOfALongerOne(t *testing.T) {
	s := store.OpenMemory("a")
	for boot, count := range []int{0, 2*groupsInValue + 1, groupsInValue, 1} {
		saved := List{Boot: uint64(boot), Round: uint64(7 * count)}
		for i := range count {
			led := Leadership{Group: ident.GroupID(count-i) << 40, Term: math.MaxUint64, Index: math.MaxUint64 - uint64(i)}
			saved.Led = append(saved.Led, led)
		}
		if err := saved.Save(s); err != nil {
			t.Fatal(err)
		}
		if got := Load(s); !reflect.DeepEqual(got, saved) {
			t.Errorf("process %d has saved %d groups, and Load finds %d of process %d", boot, count, len(got.Led), got.Boot)
		}
	}
}

func FuzzValue(f *testing.F) {
	f.Add([]byte{format, 9, 4, 2, 3, 17, 1, 3, 5})
	f.Add([]byte{format, 9, 4, 2, 3})
	f.Fuzz(func(t *testing.T, value []byte) {
		var l List
		if ok := l.add(value); ok != (l.Boot != 0) || !ok && len(l.Led) > 0 || 3*len(l.Led) > len(value) {
			t.Errorf("%x is read as %+v, %t", value, l, ok)
		}
	})
}
