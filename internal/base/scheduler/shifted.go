package scheduler

import (
	"sync/atomic"
	"time"
)

// Shifted is System with clocks that a test can move forward. Timers and contexts do not notice that. The zero value is not shifted.
type Shifted struct {
	system
	wall, monotonic atomic.Int64
}

// Shift moves the clocks forward.
func (s *Shifted) Shift(wall, monotonic time.Duration) {
	s.monotonic.Add(int64(monotonic))
	s.wall.Add(int64(wall))
}

// Now implements Exec.
func (s *Shifted) Now() time.Time { return time.Now().Add(time.Duration(s.wall.Load())) }

// Monotonic implements Exec.
func (s *Shifted) Monotonic() int64 { return s.system.Monotonic() + s.monotonic.Load() }

// onRuntime reports whether x has the goroutines and timers of the Go runtime, so that the contexts of the standard library work.
func onRuntime(x Exec) bool {
	if s, ok := x.(*Scope); ok {
		x = s.Exec
	}
	_, says := x.(interface{ UsesRuntime() })
	return says || x == System
}

// UsesRuntime marks an Exec that differs from System only in its clocks. Any other gets the contexts of the simulator, which wake nobody when their
// parents end.
func (s *Shifted) UsesRuntime() {}
