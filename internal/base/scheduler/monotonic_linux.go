package scheduler

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Monotonic also counts the time for which the machine was suspended. On Linux the clock of package time does not, and a
// leader that was suspended for an hour would still trust its lease.
//
// CLOCK_BOOTTIME counts it, but costs a system call here. So that clock is only read when the wall clock has moved against
// the clock of package time, which a suspension always causes.
func (system) Monotonic() int64 {
	now := time.Now()
	running := int64(now.Sub(started))
	wall := now.UnixNano() - running
	if d := wall - suspended.wall.Load(); d < -int64(clockNoise) || d > int64(clockNoise) {
		suspended.update(wall)
	}
	return running + suspended.offset.Load()
}

func elapsed() int64 { return int64(time.Since(started)) + suspended.offset.Load() }

// clockNoise is less than the margin of a lease, and more than what adjustments of the wall clock add within a second.
const clockNoise = time.Millisecond

var started = time.Now()

// suspended is measured when the process starts. The first reading could otherwise come from a bubble of testing/synctest, whose clock is ahead, and
// the next correction would make the time of all other nodes in the process leap by as much.
var suspended = measureSuspension()

func measureSuspension() *suspension {
	s := new(suspension)
	s.update(started.UnixNano())
	return s
}

type suspension struct {
	sync.Mutex
	wall   atomic.Int64 // the wall clock less the clock of package time, when offset was computed
	offset atomic.Int64 // CLOCK_BOOTTIME less the clock of package time. It only grows
}

func (s *suspension) update(wall int64) {
	s.Lock()
	defer s.Unlock()
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic("exec: the kernel has no CLOCK_BOOTTIME: " + err.Error()) // every kernel since 2.6.39 has it
	}
	// The clock of package time is read last, so that the offset is never too large.
	s.offset.Store(max(s.offset.Load(), t.Nano()-int64(time.Since(started))))
	s.wall.Store(wall)
}
