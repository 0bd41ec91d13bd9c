package residency

import (
	"runtime"
	"testing"
)

func TestMemoryIsReturnedAfterManyMembersWereUnloaded(t *testing.T) {
	b := new(Memory)
	forced := func() uint32 {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.NumForcedGC
	}
	before := forced()
	b.freed.Store(1)
	if b.ReturnMemory(); b.freed.Load() != 1 || forced() != before {
		t.Error("one byte was worth a garbage collection")
	}
	b.freed.Store(1 << 40)
	if b.ReturnMemory(); b.freed.Load() != 0 || forced() == before {
		t.Error("a terabyte was not worth a garbage collection")
	}
}

// While members take the place of others, nothing is left to return, and a collection would only cost time.
func TestMemoryThatIsUsedAgainIsNotReturned(t *testing.T) {
	var b Memory
	b.freed.Store(3 * MemberOverhead)
	for _, want := range []int64{MemberOverhead, 0} {
		if b.Reuse(2 * MemberOverhead); b.freed.Load() != want {
			t.Errorf("%d bytes are left to return, want %d", b.freed.Load(), want)
		}
	}
}
