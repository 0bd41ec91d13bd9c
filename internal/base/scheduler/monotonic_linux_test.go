package scheduler

import (
	"testing"

	"golang.org/x/sys/unix"
)

// To test this on a machine that was never suspended, run it in a time namespace (unshare --time --boottime 1000).
// There it fails if Monotonic uses the clock of package time.
func TestMonotonicCountsSuspension(t *testing.T) {
	boot := func() int64 {
		var ts unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
			t.Fatal(err)
		}
		return ts.Nano()
	}
	before, now, after := boot(), System.Monotonic(), boot()
	if now < before-int64(clockNoise) || now > after {
		t.Fatalf("%d is not between %d and %d", now, before, after)
	}
}

func BenchmarkMonotonic(b *testing.B) {
	for b.Loop() {
		System.Monotonic()
	}
}

var offsetAtStart = suspended.offset.Load()

func TestMonotonicIsRightBeforeItsFirstUse(t *testing.T) {
	if offsetAtStart == 0 {
		t.Error("the offset is left to the first caller, which may be in a bubble with another clock")
	}
}
