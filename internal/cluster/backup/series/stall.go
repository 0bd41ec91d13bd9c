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
	// stallAfter is how long a store may take to accept some bytes. A slow link needs minutes for one part of an upload.
	stallAfter = 5 * time.Minute
	// finishRate, in bytes a second, gives a store more time to finish a large file.
	finishRate = 16 << 20
)

var errStalled = storageError{errors.New("the store has accepted nothing for five minutes")}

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
		watch.arm(stallAfter + time.Duration(watched.written/finishRate)*time.Second)
		return err
	})
	if fired := watch.arm(0); fired && err != nil {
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
}

// arm replaces the timer, or only stops it if after is 0. It reports whether any timer has fired.
func (s *stallWatch) arm(after time.Duration) (fired bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stop != nil {
		s.stop()
	}
	s.timer, s.stop = s.timer+1, nil
	if timer := s.timer; after > 0 {
		s.stop = s.exec.AfterFunc(after, func() { s.fire(timer) })
	}
	return s.fired
}

func (s *stallWatch) fire(timer int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if timer == s.timer {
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
	w.watch.arm(stallAfter)
	defer w.watch.arm(0)
	w.written += int64(len(b))
	return w.to.Write(b)
}
