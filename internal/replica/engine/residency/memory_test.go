package residency

import (
	"maps"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestMemoryIsReturnedAfterManyMembersWereUnloaded(t *testing.T) {
	b := &Memory{Used: func() int64 { return 0 }}
	forced := func() uint32 {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.NumForcedGC
	}
	before := forced()
	b.peak.Store(1)
	b.Freed()
	if b.ReturnMemory(); b.peak.Load() != 1 || forced() != before {
		t.Error("one byte was worth a garbage collection")
	}
	b.peak.Store(1 << 40)
	if b.ReturnMemory(); forced() != before {
		t.Error("memory was returned although only logs have shrunk")
	}
	b.Freed()
	if b.ReturnMemory(); b.peak.Load() != 0 || forced() == before {
		t.Error("a terabyte was not worth a garbage collection")
	}
}

// While members take the place of others, nothing is left to return, and a collection would only cost time.
func TestMemoryThatIsUsedAgainIsNotReturned(t *testing.T) {
	used := int64(1 << 40)
	b := &Memory{Used: func() int64 { return used }}
	b.WatchHeap(0)
	used = 0
	b.WatchHeap(0)
	used = 1 << 40
	b.Freed()
	if b.ReturnMemory(); b.peak.Load() != used {
		t.Error("memory was returned although the members need as much as before")
	}
}

func TestCachedRowsTakeNothingFromMembers(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(64 << 20))
	cache := make([]byte, 60<<20)
	defer runtime.KeepAlive(cache)
	for _, cached := range []int{0, len(cache)} {
		b := &Memory{Limit: 16 << 20, Used: func() int64 { return 15 << 20 }}
		runtime.GC()
		b.WatchHeap(int64(cached))
		if b.Crowded() != (cached == 0) {
			t.Errorf("with %d bytes cached, the excess is %d", cached, b.Excess())
		}
	}
}

func TestTheAgendaLoadsFewerEffectsWhileMemoryIsShort(t *testing.T) {
	const limit, size, each = 64 << 20, 30 << 10, 300
	for _, test := range []struct {
		used int64
		want map[Work]int
	}{
		{0, map[Work]int{HasEffects: 43, HasTransaction: each, NoWork: 43}},
		{limit, map[Work]int{HasEffects: 43, HasTransaction: each, NoWork: 43}},
		{2 * limit, map[Work]int{HasEffects: 6, HasTransaction: each, NoWork: 43}},
	} {
		var table Table
		table.Init(func() bool { return false }, func(Member, bool) {})
		works := []Work{HasEffects, HasTransaction, NoWork} // in the order in which they are due
		for g := range ident.GroupID(len(works) * each) {
			numbers := Numbers{Size: size, Due: int64(g) + 1, Work: works[g/each]}
			table.AddUnloaded(g+each, &Unloaded{Numbers: numbers, Common: new(Common)})
		}
		b := &Memory{Limit: limit, Used: func() int64 { return test.used }}
		atOnce := func(ident.GroupID, *Unloaded) int { return 0 }
		loads := make(map[Work]int)
		for _, g := range table.Due(1, int64(time.Hour), b.RoomForAgenda(), atOnce) {
			loads[works[g/each-1]]++
		}
		if !maps.Equal(loads, test.want) {
			t.Errorf("with %d MiB in use, it loads %v, want %v", test.used>>20, loads, test.want)
		}
	}
}
