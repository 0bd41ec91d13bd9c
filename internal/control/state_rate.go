package control

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/exec"
)

// MinRate is the lowest Control.Rate, in bytes per second. Time limits assume that states move at least as fast.
const MinRate = 1 << 20

// burst is how far streams may be ahead of the rate, so that small states never wait.
const burst = time.Second

// pacer shares a rate among streams. The zero value is ready for use.
type pacer struct {
	mu   sync.Mutex
	paid int64 // the monotonic time at which the rate allows all bytes so far
}

// take returns how long to wait after reading n bytes.
func (p *pacer) take(now int64, n int, rate int64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.paid == 0 { // the monotonic clock can be negative
		p.paid = now
	}
	p.paid = max(p.paid, now) + int64(n)*int64(time.Second)/rate
	return time.Duration(p.paid-now) - burst
}

// pacedState reads a state at Control.Rate.
type pacedState struct {
	ctx   context.Context
	ctl   *Control
	state io.Reader
	bytes int64
}

func (s *pacedState) Read(b []byte) (int, error) {
	n, err := s.state.Read(b[:min(len(b), 64<<10)]) // so that no stream waits long for another
	if s.bytes += int64(n); s.ctl.Rate <= 0 {
		return n, err
	}
	if wait := s.ctl.pacer.take(s.ctl.Exec.Monotonic(), n, s.ctl.Rate); wait > time.Millisecond {
		if err := exec.Sleep(s.ctx, s.ctl.Exec, wait); err != nil {
			return n, err
		}
	}
	return n, err
}
