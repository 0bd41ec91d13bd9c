package series

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

const (
	// stallAfter is how long a store may take to accept the first bytes.
	stallAfter = 5 * time.Minute
	// A store may buffer mostBuffered bytes, such as two parts of an upload to S3, and send them at slowRate.
	mostBuffered = 192 << 20
	slowRate     = 64 << 10
	// finishRate gives a store more time to finish a large file. Both rates are in bytes a second.
	finishRate = 16 << 20
)

var errStalled = storageError{errors.New("the store has accepted nothing for at least five minutes")}

// stallTimeout returns how long a store may block in the middle of a file, after it has accepted some bytes.
func stallTimeout(written int64) time.Duration {
	return stallAfter + time.Duration(min(written, mostBuffered)/slowRate)*time.Second
}

// store is Store.Write, but cancels a write that hangs. A store on a dead mount does not return even then, so stalled
// is called at once, and never after store has returned.
func (w *Writer) store(ctx context.Context, name string, write func(io.Writer) error, stalled func(error)) error {
	ctx, cancel := scheduler.WithCancel(ctx, w.Exec)
	defer cancel()
	watch := &stallWatch{exec: w.Exec, stalled: func() {
		stalled(errStalled)
		cancel()
	}}
	watch.arm(stallAfter)
	err := w.Store.Write(ctx, name, func(to io.Writer) error {
		watch.arm(0)
		watched := &watchedWriter{to: to, watch: watch}
		err := write(watched)
		watch.arm(stallTimeout(watched.written) + time.Duration(watched.written/finishRate)*time.Second)
		return err
	})
	if fired := watch.end(); fired && err != nil {
		return errStalled.error
	}
	return err
}

// A stallWatch runs only while the store has control, and not while the content is being made.
type stallWatch struct {
	exec    *scheduler.Scope
	stalled func()

	mu    sync.Mutex
	timer int // counts the timers, so that one that was stopped too late does nothing
	stop  func() bool
	fired bool
	ended bool // a store may return while it is still calling write in another goroutine
}

// arm replaces the timer, or only stops it if after is 0.
func (s *stallWatch) arm(after time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stop != nil {
		s.stop()
	}
	s.timer, s.stop = s.timer+1, nil
	if timer := s.timer; after > 0 && !s.ended {
		s.stop = s.exec.AfterFunc(after, func() { s.fire(timer) })
	}
}

// end stops the watch for good, and reports whether any timer has fired.
func (s *stallWatch) end() (fired bool) {
	defer s.arm(0)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	return s.fired
}

func (s *stallWatch) fire(timer int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if timer == s.timer && !s.ended {
		s.fired = true
		s.stalled()
	}
}

type watchedWriter struct {
	to      io.Writer
	watch   *stallWatch
	written int64
}

func (w *watchedWriter) Write(b []byte) (int, error) {
	w.written += int64(len(b))
	w.watch.arm(stallTimeout(w.written))
	defer w.watch.arm(0)
	return w.to.Write(b)
}
