package residency

import (
	"runtime"
	"runtime/debug"
	"testing"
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
