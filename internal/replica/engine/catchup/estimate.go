package catchup

import (
	"sync"
	"time"
)

// An Estimate tells how long a backlog will take, at the mean speed since it began. Any goroutine may use it.
type Estimate struct {
	mu          sync.Mutex
	first, left int
	began, asOf int64
}

// Observe records the size of the backlog at a monotonic time.
func (e *Estimate) Observe(left int, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if left > min(e.first, 2*e.left) { // it is a new one, even if a few groups of the last one were left
		e.first, e.began = left, now
	}
	e.left, e.asOf = left, now
}

// Remaining returns 0 if there is no backlog, or if it has not shrunk yet.
func (e *Estimate) Remaining() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.left == e.first {
		return 0
	}
	return time.Duration(float64(e.asOf-e.began) * float64(e.left) / float64(e.first-e.left))
}
