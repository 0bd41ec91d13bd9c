package engine

import (
	"runtime"
	"testing"
)

func TestMemoryIsReturnedAfterManyMembersWereUnloaded(t *testing.T) {
	h := new(Host)
	forced := func() uint32 {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.NumForcedGC
	}
	before := forced()
	h.unloadedBytes.Store(1)
	if h.returnMemory(); h.unloadedBytes.Load() != 1 || forced() != before {
		t.Error("one byte was worth a garbage collection")
	}
	h.unloadedBytes.Store(1 << 40)
	if h.returnMemory(); h.unloadedBytes.Load() != 0 || forced() == before {
		t.Error("a terabyte was not worth a garbage collection")
	}
}

// While members take the place of others, nothing is left to return, and a collection would only cost time.
func TestMemoryThatIsUsedAgainIsNotReturned(t *testing.T) {
	var h Host
	h.unloadedBytes.Store(3 * memberOverhead)
	for _, want := range []int64{memberOverhead, 0} {
		if h.reuse(2 * memberOverhead); h.unloadedBytes.Load() != want {
			t.Errorf("%d bytes are left to return, want %d", h.unloadedBytes.Load(), want)
		}
	}
}
