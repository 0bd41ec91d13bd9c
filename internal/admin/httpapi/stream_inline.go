package httpapi

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// A query under a lease takes less time than waking a worker and then the writer. So while a client has few calls, and its queries are quick
// and do not wait, the goroutine that reads a query also answers it and writes the answer. If a query waits or is slow after all, or the client is
// slow to take the answer, another goroutine takes over the reading.

const (
	// quickQuery is about what handing a query over costs. Slower ones gain more from running in parallel.
	quickQuery = 50 * time.Microsecond
	// inlineLimit is how long a query may keep the requests behind it from being read.
	inlineLimit = 5 * time.Millisecond
	// Queries run inline only while workers have fewer than inlineCalls, and fewer than inlineBytes of requests wait to be read.
	inlineCalls, inlineBytes = 4, 1024
	// inlineScore is the score from which queries run inline, see inlining.judge.
	inlineScore = 16
)

// inlining is the state of a stream's inline queries.
type inlining struct {
	score atomic.Int32
	held  bool // answers wait for flushInline. Only the goroutine that reads uses it

	mu      sync.Mutex
	running *lazyTimeout // the context of the query or write that occupies the reading goroutine
	guard   *time.Timer  // it is not stopped after each query, since that would cost as much as inlining saves
	guarded bool         // guard is running
}

// judge notes how a query went. Concurrent calls may overwrite each other's score, which does no harm.
func (in *inlining) judge(took time.Duration, waited bool) {
	was, score := in.score.Load(), int32(0)
	switch {
	case waited || took > inlineLimit/5:
	case took > quickQuery:
		score = max(was-4, 0)
	default:
		score = min(was+1, 2*inlineScore)
	}
	if score != was {
		in.score.Store(score)
	}
}

func (t *callStream) answersInline(q *callstream.Request) bool {
	unread, _ := t.requests.Buffered()
	return q.Verb == callstream.Query && t.inline.score.Load() >= inlineScore && t.calls.Load() <= inlineCalls && unread < inlineBytes
}

// beginInline makes sure that another goroutine takes over the reading if a query or a write runs for too long.
func (t *callStream) beginInline(ctx *lazyTimeout) {
	in := &t.inline
	in.mu.Lock()
	defer in.mu.Unlock()
	in.running = ctx
	if in.guard == nil {
		in.guard = time.AfterFunc(inlineLimit, t.guardInline)
	} else if !in.guarded {
		in.guard.Reset(inlineLimit)
	}
	in.guarded = true
}

// flushInline writes the answers of inline queries before the next request is awaited. It reports whether this goroutine still reads.
func (t *callStream) flushInline(writing *lazyTimeout) (reads bool, err error) {
	if _, whole := t.requests.Buffered(); whole || !t.inline.held {
		return true, nil
	}
	t.inline.held = false
	t.beginInline(writing)
	defer t.endInline(writing) // also after a panic
	err = t.answers.Flush(t.out)
	return t.endInline(writing), err
}

// guardInline takes over from whichever query or write runs now. If that has only just begun, this costs one goroutine.
func (t *callStream) guardInline() {
	t.inline.mu.Lock()
	running := t.inline.running
	t.inline.guarded = false
	t.inline.mu.Unlock()
	t.takeOver(running)
}

// takeOver starts another goroutine that reads, if the present one is still occupied with the query or write of a context.
func (t *callStream) takeOver(ctx *lazyTimeout) {
	in := &t.inline
	in.mu.Lock()
	defer in.mu.Unlock()
	if ctx != nil && in.running == ctx {
		in.running = nil
		t.tasks.Go(t.serveRequests) // under the lock, so the former reader is still one of the tasks
	}
}

// endInline reports whether the goroutine that has finished a query or write still is the one that reads.
func (t *callStream) endInline(ctx *lazyTimeout) (reads bool) {
	in := &t.inline
	in.mu.Lock()
	defer in.mu.Unlock()
	if reads = in.running == ctx; reads {
		in.running = nil
	}
	return reads
}
