package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/callstream"
)

const routeCalls = "POST " + callstream.Path

const (
	// callBytes is about the memory of a call without its request. With it, calls of all streams together may use half of maxBodies.
	callBytes = 8 << 10
	// streamWriteTimeout is how long a client may take to receive 32 KiB.
	streamWriteTimeout = 10 * time.Second
	// idleWorkers is how many goroutines of a stream wait for more calls. Their stacks have grown already.
	idleWorkers = 256
)

// StreamNode is a Node that serves package client. In its methods, types are the types of groups that the client may call; nil means all.
type StreamNode interface {
	// Beat returns an answer with a callstream.Beat.
	Beat() callstream.Answer
	// Answer answers a request other than a watch. It may change the request.
	Answer(ctx context.Context, q *callstream.Request, types []string) callstream.Answer
	// Answers answers a watch. It may change the request.
	Answers(ctx context.Context, q *callstream.Request, types []string) iter.Seq[callstream.Answer]
}

// callStream serves one client. When it ends, the client repeats the calls that have no answer.
type callStream struct {
	server  *Server
	node    StreamNode
	request *http.Request
	types   []string
	ctx     context.Context
	end     context.CancelFunc
	tasks   sync.WaitGroup
	answers *callstream.Queue

	next        chan *callstream.Request // to an idle worker
	calls, idle atomic.Int32
	watches     sync.Map // number of the request → context.CancelFunc
}

// streamCalls serves the protocol of package callstream.
func (s *Server) streamCalls(w http.ResponseWriter, r *http.Request) error {
	node, ok := s.node.(StreamNode)
	if !ok || r.Header.Get("Content-Type") != callstream.ContentType {
		return newError(KindInvalid, "use the Go package fleet/client, or "+routeCall, "this path takes only "+callstream.ContentType).withStatus(http.StatusUnsupportedMediaType)
	}
	control := http.NewResponseController(w)
	if err := control.EnableFullDuplex(); err != nil {
		return fmt.Errorf("the HTTP server cannot answer while it reads: %w", err)
	}
	ctx, end := context.WithCancel(r.Context())
	defer context.AfterFunc(s.life, end)()
	t := &callStream{server: s, node: node, request: r, ctx: ctx, end: end, answers: callstream.NewQueue(ctx.Done()), next: make(chan *callstream.Request)}
	if who := callerOf(r); !who.all {
		t.types = who.types
	}
	defer t.tasks.Wait()
	defer end()
	w.Header().Set("Content-Type", callstream.ContentType)
	w.Header().Set("X-Accel-Buffering", "no")
	w.WriteHeader(http.StatusOK)
	t.send(0, node.Beat())
	t.tasks.Go(t.beat)
	t.tasks.Go(func() {
		io.Copy(flushing{w, control}, t.answers) // an error means that the client has gone
		end()
		control.SetReadDeadline(time.Now()) // ends read
	})
	if err := t.read(); errors.Is(err, callstream.ErrMalformed) {
		s.log.Warn("a client has sent a malformed call", "from", r.RemoteAddr, "error", err)
	}
	return nil
}

// flushing sends each write at once.
type flushing struct {
	w       io.Writer
	control *http.ResponseController
}

func (f flushing) Write(b []byte) (int, error) {
	f.control.SetWriteDeadline(time.Now().Add(streamWriteTimeout))
	if _, err := f.w.Write(b); err != nil {
		return 0, err
	}
	return len(b), f.control.Flush()
}

// beat sends beats, and ends the stream if its token is taken away.
func (t *callStream) beat() {
	defer t.end()
	ticks := time.NewTicker(callstream.BeatEvery)
	defer ticks.Stop()
	for t.server.guard.Load().allowsStill(t.request) {
		select {
		case <-ticks.C:
			t.send(0, t.node.Beat())
		case <-t.ctx.Done():
			return
		}
	}
}

// read starts the requests of the client, until the stream ends.
func (t *callStream) read() error {
	body := &arrivingRequest{from: t.request.Body, all: &t.server.bodies, end: t.end}
	defer body.done()
	in := callstream.NewReader(body)
	var checked *guard
	for {
		q, err := in.Request()
		if err == nil {
			err = t.answers.AwaitRoom(t.ctx) // a client that takes no answers gets no more work done
		}
		if body.done(); err != nil {
			return err
		}
		if g := t.server.guard.Load(); g != checked {
			if checked = g; !g.allowsStill(t.request) {
				return callstream.ErrForbidden
			}
		}
		switch q.Verb {
		case callstream.Cancel:
			if cancel, ok := t.watches.Load(q.Number); ok {
				cancel.(context.CancelFunc)()
			}
		case callstream.Watch:
			t.startWatch(q)
		default:
			t.startCall(q)
		}
	}
}

// reserve counts the memory of a request, or refuses the request. If it returns true, subtract the bytes later.
func (t *callStream) reserve(q *callstream.Request, bytes int64) bool {
	all := &t.server.bodies
	if all.bytes.Add(bytes) <= all.limit/2 {
		return true
	}
	all.bytes.Add(-bytes)
	t.refuse(q, "the node holds too many calls of clients")
	return false
}

func (t *callStream) refuse(q *callstream.Request, why string) {
	f := callstream.Refusal(group.NotProposed, fmt.Errorf("%s: %w", why, group.ErrOverloaded))
	f.Retry = true // another node may have room
	t.send(q.Number, callstream.Answer{Failure: f})
}

func (t *callStream) startCall(q *callstream.Request) {
	if t.calls.Load() >= callstream.MaxCalls {
		t.refuse(q, fmt.Sprintf("the client has %d calls under way at this node", callstream.MaxCalls))
		return
	}
	if !t.reserve(q, int64(q.Size()+callBytes)) {
		return
	}
	t.calls.Add(1)
	select {
	case t.next <- q:
	default:
		t.tasks.Go(func() { t.work(q) })
	}
}

// work answers a request, and then others.
func (t *callStream) work(q *callstream.Request) {
	defer t.endAfterPanic()
	for {
		t.call(q)
		if t.idle.Add(1) > idleWorkers {
			t.idle.Add(-1)
			return
		}
		select {
		case q = <-t.next:
			t.idle.Add(-1)
		case <-t.ctx.Done():
			return
		}
	}
}

func (t *callStream) call(q *callstream.Request) {
	defer t.server.bodies.bytes.Add(-int64(q.Size() + callBytes))
	timeout := min(q.Timeout, changeTimeout)
	if q.Options.Transaction {
		timeout += callstream.DecisionTime
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	a := t.node.Answer(ctx, q, t.types)
	if size := a.Size(); size > callstream.MaxAnswerBytes && q.Verb != callstream.Query {
		a = callstream.Answer{Failure: callstream.Refusal(group.Unknown, fmt.Errorf("a client takes %d bytes, and this result has %d: %w", callstream.MaxAnswerBytes, size, group.ErrResultLost))}
	}
	t.calls.Add(-1) // before the client can send the next one
	t.send(q.Number, a)
}

func (t *callStream) startWatch(q *callstream.Request) {
	ctx, cancel := context.WithCancel(t.ctx)
	if _, taken := t.watches.LoadOrStore(q.Number, cancel); taken {
		cancel()
		t.end()
		return
	}
	forget := func() { t.watches.Delete(q.Number); cancel() }
	select {
	case t.server.watches <- struct{}{}:
	default:
		forget()
		t.refuse(q, fmt.Sprintf("the admin API serves %d watches already", cap(t.server.watches)))
		return
	}
	bytes := int64(q.Size())
	if !t.reserve(q, bytes) {
		forget()
		<-t.server.watches
		return
	}
	t.tasks.Go(func() {
		defer t.endAfterPanic()
		defer func() { forget(); <-t.server.watches; t.server.bodies.bytes.Add(-bytes) }()
		for a := range t.node.Answers(ctx, q, t.types) {
			if ctx.Err() != nil || !t.send(q.Number, a) {
				return
			}
		}
	})
}

func (t *callStream) endAfterPanic() {
	if v := recover(); v != nil {
		panicked(t.server.log, t.request, v)
		t.end()
	}
}

// send waits while the client is slow. It reports whether more answers to a watch may follow.
func (t *callStream) send(number uint64, a callstream.Answer) bool {
	if size := a.Size(); size > callstream.MaxAnswerBytes {
		a = callstream.Answer{Failure: callstream.Refusal(group.Final, fmt.Errorf("the call was carried out, but its result has %d bytes, and a client takes %d: return less", size, callstream.MaxAnswerBytes))}
	} else if all := &t.server.bodies; size > callBytes {
		if all.bytes.Add(int64(size)) <= all.limit {
			defer all.bytes.Add(-int64(size))
		} else {
			all.bytes.Add(-int64(size))
			a = callstream.Answer{Failure: callstream.Refusal(group.Unknown, fmt.Errorf("too many large results wait for clients of the node: %w", group.ErrOverloaded))}
			a.Failure.Retry = true
		}
	}
	a.Number = number
	return t.answers.Put(t.ctx, a.Append) == nil && !a.EndsWatch()
}
