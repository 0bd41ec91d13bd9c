package callstream

import (
	"context"
	"io"
	"runtime"
	"slices"
	"sync"
)

const (
	// queueBytes is the size from which a Queue takes no more messages.
	queueBytes = 1 << 20
	// writeBytes limits one write, so that its timeout applies to progress.
	writeBytes = 32 << 10
)

// A Queue collects the messages of many goroutines for one that writes them. All that arrive during one write share the next.
type Queue struct {
	closed <-chan struct{}
	filled chan struct{} // has a value if the writer must look at waiting

	mu      sync.Mutex
	waiting []byte
	room    chan struct{} // closed when the writer takes what waits; nil unless somebody needs that
	woken   bool          // the writer was told of what waits

	writing sync.Mutex // held to write taken, see Drain
	taken   []byte     // by the writer
	read    int        // of taken
}

// NewQueue returns a queue for a stream that ends when closed is.
func NewQueue(closed <-chan struct{}) *Queue {
	return &Queue{closed: closed, filled: make(chan struct{}, 1)}
}

// Put adds the frame that a message's Append writes. It waits while the queue is full. If it returns an error, nothing was added.
func (q *Queue) Put(ctx context.Context, frame func([]byte) []byte) error {
	return q.put(ctx, frame, true)
}

// Hold is Put without waking the writer. Call Flush soon.
func (q *Queue) Hold(ctx context.Context, frame func([]byte) []byte) error {
	return q.put(ctx, frame, false)
}

func (q *Queue) put(ctx context.Context, frame func([]byte) []byte, wake bool) error {
	q.mu.Lock()
	for len(q.waiting) >= queueBytes {
		if q.room == nil {
			q.room = make(chan struct{})
		}
		room := q.room
		q.wakeAndUnlock()
		select {
		case <-room:
		case <-q.closed:
			return io.ErrClosedPipe
		case <-ctx.Done():
			return ctx.Err()
		}
		q.mu.Lock()
	}
	q.waiting = frame(q.waiting)
	if wake {
		q.wakeAndUnlock()
	} else {
		q.mu.Unlock()
	}
	return nil
}

// PutNow is Put for a small message that must not wait.
func (q *Queue) PutNow(frame func([]byte) []byte) {
	q.mu.Lock()
	q.waiting = frame(q.waiting)
	q.wakeAndUnlock()
}

func (q *Queue) wakeAndUnlock() {
	first := !q.woken && len(q.waiting) > 0
	q.woken = q.woken || first
	q.mu.Unlock()
	if first {
		select {
		case q.filled <- struct{}{}:
		default:
		}
	}
}

// AwaitRoom waits while the queue is full.
func (q *Queue) AwaitRoom(ctx context.Context) error {
	return q.Hold(ctx, func(b []byte) []byte { return b })
}

// Read waits for messages, and returns their bytes. It returns io.EOF when the stream has ended. Only one goroutine may call it.
func (q *Queue) Read(p []byte) (int, error) {
	for q.read == len(q.taken) {
		q.shrink()
		if !q.await() {
			return 0, io.EOF
		}
		q.take()
	}
	n := copy(p, q.taken[q.read:])
	q.read += n
	return n, nil
}

// Drain writes the messages to w until the stream has ended or a write fails. It takes the place of Read, and allows Flush.
func (q *Queue) Drain(w io.Writer) (err error) {
	for err == nil && q.await() {
		q.writing.Lock()
		err = q.write(w)
		q.writing.Unlock()
	}
	return err
}

// Flush writes what Hold has added to the Writer of Drain, on the caller's goroutine. It leaves that to Drain if that is busy or about to run,
// or if there is much to write.
func (q *Queue) Flush(w io.Writer) error {
	q.mu.Lock()
	if q.woken || len(q.waiting) == 0 || len(q.waiting) > writeBytes || !q.writing.TryLock() {
		q.wakeAndUnlock()
		return nil
	}
	q.mu.Unlock()
	defer q.writing.Unlock()
	return q.write(w)
}

func (q *Queue) write(w io.Writer) error {
	defer q.shrink()
	q.take()
	for part := range slices.Chunk(q.taken, writeBytes) {
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// await waits for messages. It returns false when the stream has ended.
func (q *Queue) await() bool {
	select {
	case <-q.filled:
	case <-q.closed:
		return false
	}
	runtime.Gosched() // goroutines that can run now add their messages, which saves system calls on both sides
	return true
}

func (q *Queue) take() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken, q.waiting, q.read, q.woken = q.waiting, q.taken[:0], 0, false
	if q.room != nil {
		close(q.room)
		q.room = nil
	}
}

// shrink frees the memory of large messages that are written.
func (q *Queue) shrink() {
	if cap(q.taken) > 2*queueBytes {
		q.taken, q.read = nil, 0
	}
}
