package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/cancellation"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

const routeCalls = "POST " + callstream.Path

const (
	// callBytes is about the memory of a call without its request.
	callBytes = 8 << 10
	// streamWriteTimeout is how long a client may take to receive 32 KiB.
	streamWriteTimeout = 10 * time.Second
	// idleWorkers is how many goroutines of a stream wait for more calls. Their stacks have grown already.
	idleWorkers = 256
)

// StreamNode is a Node that serves package client. Its methods check the rights of the client.
type StreamNode interface {
	// Beat returns an answer with a callstream.Beat.
	Beat() callstream.Answer
	// Answer answers a request other than a watch. It may change the request.
	Answer(ctx context.Context, q *callstream.Request, rights Rights) callstream.Answer
	// Answers answers a watch. It may change the request.
	Answers(ctx context.Context, q *callstream.Request, rights Rights) iter.Seq[callstream.Answer]
}

// callStream serves one client. When it ends, the client repeats the calls that have no answer.
type callStream struct {
	server  *Server
	node    StreamNode
	request *http.Request
	who     *caller
	ctx     context.Context
	end     context.CancelFunc
	tasks   sync.WaitGroup
	answers *callstream.Queue
	out     io.Writer // of the answers

	// Only the goroutine that reads uses these.
	body     *arrivingRequest
	requests callstream.Reader

	inline inlining

	next        chan streamCall // to an idle worker
	calls, idle atomic.Int32
	watches     atomics.Map      // number of the request → context.CancelFunc
	gaveUp      cancellation.Log // queries, by the numbers of their requests
}

// streamCalls serves the protocol of package callstream.
func (s *Server) streamCalls(w http.ResponseWriter, r *http.Request) error {
	node, ok := s.node.(StreamNode)
	if !ok || r.Header.Get("Content-Type") != callstream.ContentType {
		return newError(KindInvalid, "use the Go package fleet/client, or "+routeCall, "this path takes only "+callstream.ContentType).withStatus(http.StatusUnsupportedMediaType)
	}
	if r.Header.Get(callstream.SentHeader) == "" {
		// Old clients give up at once on this status, and show the message and the remedy.
		return newError(KindRefused, "build the program with a newer version of package fleet/client",
			"the client is of release 7 or older, and this node serves only clients of release 8 or later").
			withStatus(http.StatusForbidden)
	}
	control := http.NewResponseController(w)
	if err := control.EnableFullDuplex(); err != nil {
		return fmt.Errorf("the HTTP server cannot answer while it reads: %w", err)
	}
	ctx, end := context.WithCancel(r.Context())
	defer context.AfterFunc(s.life, end)()
	t := &callStream{server: s, node: node, request: r, who: callerOf(r), ctx: ctx, end: end, answers: callstream.NewQueue(ctx.Done()), next: make(chan streamCall)}
	t.ctx = quota.WithCrowding(ctx, quota.Crowding{Crowded: t.crowded, Repeats: true})
	t.out = flushing{r.Context(), w, control}
	t.body = newArrivingRequest(r.Body, s.memory.For(t.user(routeCalls)), end)
	t.requests = callstream.NewReader(t.body)
	defer t.body.done()
	defer t.tasks.Wait()
	defer end()
	w.Header().Set("Content-Type", callstream.ContentType)
	w.Header().Set("X-Accel-Buffering", "no")
	w.WriteHeader(http.StatusOK)
	t.send(&callstream.Request{}, node.Beat())
	t.tasks.Go(t.beat)
	t.tasks.Go(func() {
		t.answers.Drain(t.out) // an error means that the client has gone
		end()
		control.SetReadDeadline(time.Now()) // ends read
	})
	t.tasks.Go(t.serveRequests)
	<-ctx.Done()
	return nil
}

// serveRequests reads until the stream ends, or another goroutine takes over.
func (t *callStream) serveRequests() {
	defer t.endAfterPanic()
	err := io.ErrUnexpectedEOF // if a query ends this goroutine
	defer func() {
		if err != nil {
			t.end()
		}
	}()
	if err = t.read(); errors.Is(err, callstream.ErrMalformed) {
		t.server.log.Warn("a client has sent a malformed call", "from", t.request.RemoteAddr, "error", err)
	}
}

// crowded reports whether half of the room for the calls of this client is used.
func (t *callStream) crowded() bool {
	return t.calls.Load() > callstream.MaxCalls/2 || t.server.crowded()
}

// flushing sends each write at once.
type flushing struct {
	ctx     context.Context // of the request
	w       io.Writer
	control *http.ResponseController
}

func (f flushing) Write(b []byte) (int, error) {
	f.control.SetWriteDeadline(time.Now().Add(streamWriteTimeout))
	if err := f.ctx.Err(); err != nil { // see eventStream.write
		f.control.SetWriteDeadline(time.Now().Add(farewellTime))
		return 0, err
	}
	if _, err := f.w.Write(b); err != nil {
		return 0, err
	}
	return len(b), f.control.Flush()
}

// beat sends beats until the stream ends.
func (t *callStream) beat() {
	ticks := time.NewTicker(callstream.BeatEvery)
	defer ticks.Stop()
	for {
		select {
		case <-ticks.C:
			t.send(&callstream.Request{}, t.node.Beat())
		case <-t.ctx.Done():
			return
		}
	}
}

// read starts the requests of the client, until the stream ends. It returns nil if another goroutine has taken over.
func (t *callStream) read() error {
	writing := new(lazyTimeout) // stands for the writes of this goroutine in inlining.running
	for {
		if reads, err := t.flushInline(writing); !reads || err != nil {
			return err
		}
		q, err := t.requests.Request()
		if err == nil {
			err = t.answers.AwaitRoom(t.ctx) // a client that takes no answers gets no more work done
		}
		if t.body.done(); err != nil {
			return err
		}
		if t.ctx.Err() != nil { // its token may have been taken away
			return t.ctx.Err()
		}
		switch q.Verb {
		case callstream.Cancel:
			if cancel, ok := t.watches.Load(q.Number); ok {
				cancel.(context.CancelFunc)()
			} else {
				t.gaveUp.Add(cancellation.Ticket{Number: q.Number})
			}
		case callstream.Watch:
			t.startWatch(q)
		default:
			if reads := t.startCall(q); !reads {
				return nil
			}
		}
	}
}

// streamCall is a request with its memory.
type streamCall struct {
	*callstream.Request
	bytes quota.Claim
	ctx   context.Context // ends with the stream
}

func (t *callStream) user(group string) quota.User {
	if !strings.HasPrefix(group, t.who.Prefix) { // its refusals must not count as failures of another tenant's group
		group = routeCalls
	}
	return quota.User{Group: group, Token: t.who.sharer}
}

// admit returns the memory of a request. If there is none, or the token has used up its rate, it refuses the request and returns false.
func (t *callStream) admit(q *callstream.Request) (bytes quota.Claim, ok bool) {
	err := t.server.pace(t.who, t.user(q.Name).Group, q.Prepares())
	if err != nil {
		t.refuse(q, err.Error(), q.Proposed) // the caller must slow down, but only another attempt tells the outcome of an earlier one
		return bytes, false
	}
	if bytes = t.server.memory.For(t.user(q.Name)); !bytes.Take(int64(q.Size() + callBytes)) {
		t.server.options.Refusals.Add(time.Now(), t.user(q.Name), quota.Memory)
		t.refuse(q, "the node's memory for requests has no room for this caller now", true)
		return bytes, false
	}
	return bytes, true
}

// overloaded matches group.ErrOverloaded, whose text would name another cause.
type overloaded string

func (e overloaded) Error() string { return string(e) }
func (overloaded) Unwrap() error   { return group.ErrOverloaded }

// refuse answers a request that was not begun. With retry, the client asks another node.
func (t *callStream) refuse(q *callstream.Request, why string, retry bool) {
	f := callstream.Refusal(group.NotProposed, overloaded(why))
	f.Retry = retry
	t.send(q, callstream.Answer{Failure: f})
}

// startCall reports whether this goroutine still is the one that reads.
func (t *callStream) startCall(q *callstream.Request) (reads bool) {
	if t.calls.Load() >= callstream.MaxCalls {
		t.refuse(q, fmt.Sprintf("the client has %d calls under way at this node", callstream.MaxCalls), true)
		return true
	}
	bytes, ok := t.admit(q)
	if !ok {
		return true
	}
	t.calls.Add(1)
	ctx := t.contextOf(q)
	if t.answersInline(q) {
		return t.query(streamCall{q, bytes, ctx}, true)
	}
	select {
	case t.next <- streamCall{q, bytes, ctx}:
	default:
		t.tasks.Go(func() { t.work(streamCall{q, bytes, ctx}) })
	}
	return true
}

// contextOf lets a query go on after the Timeout of its request, until the client gives up.
func (t *callStream) contextOf(q *callstream.Request) context.Context {
	if q.Verb != callstream.Query {
		return t.ctx
	}
	caller := t.gaveUp.Caller(t.ctx, cancellation.Ticket{Number: q.Number})
	caller.Overtime = min(max(q.Overtime, 0), longestChange)
	return &caller
}

// work answers a request, and then others.
func (t *callStream) work(q streamCall) {
	defer t.endAfterPanic()
	for {
		if q.Verb == callstream.Query {
			t.query(q, false)
		} else {
			t.call(q)
		}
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

// query answers a query. If it does so inline, it reports whether this goroutine still is the one that reads.
func (t *callStream) query(c streamCall, inline bool) (reads bool) {
	defer c.bytes.Release()
	began := time.Now()
	ctx := newLazyTimeout(c.ctx, began.Add(min(c.Timeout, changeTimeout)))
	if inline {
		ctx.onWait = t.takeOver
		t.beginInline(ctx)
		defer t.endInline(ctx) // after a panic, nobody must take over a stream that has ended
	}
	a := t.answer(ctx, c.Request)
	t.inline.judge(time.Since(began), ctx.end())
	t.calls.Add(-1) // before the client can send the next one
	if reads = inline && t.endInline(ctx); reads && a.Size() <= callBytes {
		a.Number, t.inline.held = c.Number, true
		t.answers.Hold(t.ctx, a.Append) // an error means that the stream has ended
	} else {
		t.send(c.Request, a)
	}
	return reads
}

func (t *callStream) call(c streamCall) {
	defer c.bytes.Release()
	q := c.Request
	timeout := min(q.Timeout, changeTimeout)
	if q.Options.Transaction {
		timeout += callstream.DecisionTime
	}
	ctx := newLazyTimeout(c.ctx, time.Now().Add(timeout))
	defer ctx.end()
	a := t.answer(ctx, q)
	if size := a.Size(); size > callstream.MaxAnswerBytes {
		a = callstream.Answer{Failure: callstream.Refusal(group.Unknown, fmt.Errorf("a client takes %d bytes, and this result has %d: %w", callstream.MaxAnswerBytes, size, group.ErrResultLost))}
	}
	t.calls.Add(-1) // before the client can send the next one
	t.send(q, a)
}

func (t *callStream) answer(ctx context.Context, q *callstream.Request) callstream.Answer {
	if takesTurn(q.NeedsLeader(), len(q.Body)) {
		turn, err := t.awaitTurn(ctx, q)
		if err != nil {
			f := callstream.Refusal(group.NotProposed, err)
			f.Retry = true
			return callstream.Answer{Failure: f}
		}
		defer turn.end()
	}
	return t.node.Answer(ctx, q, t.who.Rights)
}

// awaitTurn takes the wait from the time within which a transaction must begin. The rest of its context is for the decision.
func (t *callStream) awaitTurn(ctx context.Context, q *callstream.Request) (turn, error) {
	if q.Options.Transaction {
		latest := time.Now().Add(min(q.Timeout, changeTimeout))
		limited, cancel := context.WithDeadline(ctx, latest)
		defer func() { cancel(); q.Timeout = time.Until(latest) }()
		ctx = limited
	}
	return t.server.awaitTurn(ctx, t.user(q.Name), len(q.Body))
}

func (t *callStream) startWatch(q *callstream.Request) {
	ctx, cancel := context.WithCancel(t.ctx)
	if _, taken := t.watches.LoadOrStore(q.Number, cancel); taken {
		cancel()
		t.end()
		return
	}
	forget := func() { t.watches.Delete(q.Number); cancel() }
	bytes, ok := t.admit(q)
	if !ok {
		forget()
		return
	}
	place, err := t.server.takePlace(t.server.watches, t.user(q.Name))
	if err != nil {
		forget()
		bytes.Release()
		t.refuse(q, err.Error(), true)
		return
	}
	t.tasks.Go(func() {
		defer t.endAfterPanic()
		defer func() { forget(); place.Release(); bytes.Release() }()
		for a := range t.node.Answers(ctx, q, t.who.Rights) {
			if ctx.Err() != nil || !t.send(q, a) {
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
func (t *callStream) send(q *callstream.Request, a callstream.Answer) bool {
	if size := a.Size(); size > callstream.MaxAnswerBytes {
		a = callstream.Answer{Failure: callstream.Refusal(group.Final, fmt.Errorf("the call was carried out, but its result has %d bytes, and a client takes %d: return less", size, callstream.MaxAnswerBytes))}
	} else if size > callBytes {
		bytes := t.server.memory.For(t.user(q.Name))
		defer bytes.Release()
		if !bytes.Take(int64(size)) {
			t.server.options.Refusals.Add(time.Now(), t.user(q.Name), quota.Memory)
			t.server.undelivered(t.user(q.Name))
			a = callstream.Answer{Failure: callstream.Refusal(group.Unknown, fmt.Errorf("too many large results wait for clients of the node: %w", group.ErrOverloaded))}
			a.Failure.Retry = true
		}
	}
	a.Number = q.Number
	return t.answers.Put(t.ctx, a.Append) == nil && !a.EndsWatch()
}
