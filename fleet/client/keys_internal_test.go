package client

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

func TestAKeySlotServesOneTransactionAtATime(t *testing.T) {
	var keys briefKeys
	take := func(wantUse uint64) (string, func()) {
		t.Helper()
		key, done := keys.take()
		slot, use := typedef.CutSlotKey(key)
		if use != wantUse {
			t.Fatalf("the key %q is use %d of its slot, want %d", key, use, wantUse)
		}
		return slot, done
	}
	take(0) // no node has offered slots
	keys.hasSlots.Store(true)
	first, done := take(1)
	second, _ := take(1)
	done()
	if third, _ := take(2); first == second || third != first {
		t.Errorf("the slots are %q, %q and %q", first, second, third)
	}
}
