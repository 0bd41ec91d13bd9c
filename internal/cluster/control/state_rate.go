package control

import (
	"cmp"
	"context"
	"io"
	"time"
)

// MinRate is the lowest Config.Rate, in bytes per second. Time limits assume that states move at least as fast.
const MinRate = 1 << 20

// burst is how far streams may be ahead of the rate, so that small states never wait.
const burst = time.Second

// pacedState reads a state at Config.Rate.
type pacedState struct {
	ctx   context.Context
	ctl   *States
	state io.Reader
	bytes int64
}

func (s *pacedState) Read(b []byte) (int, error) {
	n, err := s.state.Read(b[:min(len(b), 64<<10)]) // so that no stream waits long for another
	s.bytes += int64(n)
	return n, cmp.Or(s.ctl.pace(s.ctx, n), err)
}

// pace waits until Config.Rate allows so many more bytes.
func (ctl *States) pace(ctx context.Context, bytes int) error {
	if ctl.rate <= 0 {
		return nil
	}
	return ctl.pacer.Wait(ctx, ctl.Exec, bytes, ctl.rate, burst)
}
