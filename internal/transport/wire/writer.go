package wire

import (
	"net"
	"runtime"
	"time"
)

// boxWriter writes an outbox to one connection. It is used by one goroutine.
type boxWriter struct {
	box  *outbox
	conn net.Conn
	// timeout limits one Write of about a block, which takes seconds on a slow network. It is only for a peer that sends and
	// does not read. The connection's reader notices a dead peer much sooner.
	timeout  time.Duration
	obsolete func(msg []byte) bool // see Pruner; nil if everything is sent
	onTick   func() error          // may be nil
	until    time.Time             // the deadline that is set
	urgent   []byte
	used     []byte
}

// flush writes what is queued, up to a block. idle means that nothing was queued.
func (w *boxWriter) flush() (idle bool, err error) {
	block, urgent := w.box.take(w.used, w.urgent[:0])
	w.used, w.urgent = nil, urgent
	if len(urgent) > 0 {
		if err := w.write(urgent); err != nil {
			return false, err
		}
	}
	if len(block) > 0 {
		frames := block
		if w.obsolete != nil && len(block) >= blockBytes { // while the writer keeps up, blocks are seldom full
			frames = prune(block, w.obsolete)
		}
		sealFrames(frames)
		if err := w.write(frames); err != nil {
			return false, err
		}
		w.used = block
	}
	return len(block)+len(urgent) == 0, nil
}

// write passes a large frame to the connection in parts, so that the deadline applies to
// progress. It rarely sets a new deadline, because that is slower than reading the clock.
func (w *boxWriter) write(b []byte) error {
	for len(b) > 0 {
		now := time.Now()
		if w.until.Sub(now) < w.timeout {
			w.until = now.Add(2 * w.timeout)
			if err := w.conn.SetWriteDeadline(w.until); err != nil {
				return err
			}
		}
		n, err := w.conn.Write(b[:min(len(b), blockBytes+2*frameTarget)])
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// run writes until stop has an error, or a Write or onTick fails. untilTick returns the time until the next tick.
func (w *boxWriter) run(untilTick func() time.Duration, stop <-chan error) error {
	ticks := time.NewTimer(untilTick())
	defer ticks.Stop()
	tick := func() error {
		ticks.Reset(untilTick())
		w.box.tick()
		if w.onTick == nil {
			return nil
		}
		return w.onTick()
	}
	for {
		idle, err := w.flush()
		if err != nil {
			return err
		}
		if idle {
			select {
			case <-w.box.wake:
				// The goroutine that woke this one is often one of many that want to
				// send. Let them add their frames, so that one Write sends them all.
				// If no other goroutine can run, this costs almost nothing.
				runtime.Gosched()
			case <-ticks.C:
				err = tick()
			case err := <-stop:
				return err
			}
		} else {
			select {
			case <-ticks.C:
				err = tick()
			case err := <-stop:
				return err
			default:
			}
		}
		if err != nil {
			return err
		}
	}
}
