package residency

import (
	"runtime"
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
	b.WatchHeap()
	used = 0
	b.WatchHeap()
	used = 1 << 40
	b.Freed()
	if b.ReturnMemory(); b.peak.Load() != used {
		t.Error("memory was returned although the members need as much as before")
	}
}
