package residency

import (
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

func TestTheAgendaLoadsLessWhileMemoryIsShort(t *testing.T) {
	const limit, size = 64 << 20, 30 << 10
	used := int64(0)
	b := &Memory{Limit: limit, Used: func() int64 { return used }}
	var table Table
	table.Init(func() bool { return false }, func(Member, bool) {})
	for g := range ident.GroupID(1000) {
		table.AddUnloaded(g+2, &Unloaded{Numbers: Numbers{Size: size, Due: DueSinceStart}, Common: new(Common)})
	}
	atOnce := func(ident.GroupID, *Unloaded) int { return 0 }
	for _, test := range []struct{ used, loads int64 }{{0, 43}, {limit, 43}, {2 * limit, 6}} {
		used = test.used
		loads := len(table.Due(1, int64(time.Hour), b.RoomForAgenda(), atOnce))
		if int64(loads) != test.loads {
			t.Errorf("with %d MiB in use, it loads %d members, want %d", used>>20, loads, test.loads)
		}
	}
}
