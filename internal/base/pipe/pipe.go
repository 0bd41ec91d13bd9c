// Package pipe passes what is written to a function that reads. Unlike an io.Pipe, it blocks no goroutine that the simulator would have to know.
package pipe

import (
	"io"
	"iter"
	"sync"
)

// A Writer runs its function during each Write, until that has read all. It is safe for concurrent use.
type Writer struct {
	mu     sync.Mutex
	unread []byte
	resume func() (struct{}, bool)
	stop   func()
}

// To returns a writer whose bytes read gets. It drops those that come after read has returned. read must wait for nothing but its reader.
func To(read func(io.Reader)) *Writer {
	w := new(Writer)
	w.resume, w.stop = iter.Pull(func(wait func(struct{}) bool) { read(reader{w, wait}) })
	w.resume()
	return w
}

// Write never fails.
func (w *Writer) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unread = b
	w.resume()
	w.unread = nil
	return len(b), nil
}

// Close ends the stream, and returns when the function has.
func (w *Writer) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stop()
}

type reader struct {
	from *Writer
	wait func(struct{}) bool
}

func (r reader) Read(b []byte) (int, error) {
	for len(r.from.unread) == 0 {
		if !r.wait(struct{}{}) {
			return 0, io.EOF
		}
	}
	n := copy(b, r.from.unread)
	r.from.unread = r.from.unread[n:]
	return n, nil
}
