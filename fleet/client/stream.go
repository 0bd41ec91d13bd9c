package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

const (
	// connectTimeout is how long a node may take until its first beat, and silenceTimeout how long it may then send nothing.
	connectTimeout = 5 * time.Second
	silenceTimeout = 3 * time.Second
)

var (
	errSilent    = errors.New("the node does not answer")
	errNoStreams = errors.New("this is not the admin API of a node that serves package client: check the address and the TLS settings, or upgrade the node")
)

// stream is the HTTP request that carries all calls to one node. See package callstream.
type stream struct {
	node     *node
	ctx      context.Context // ends with the stream, and has the cause
	end      context.CancelCauseFunc
	greeted  chan struct{} // closed at the first beat
	requests *callstream.Queue
	beat     atomic.Pointer[callstream.Beat] // the last one
	stamp    atomic.Int64                    // of that beat
	patience atomic.Int32                    // beats that may still be missed
	slots    *quota.Bound                    // one for each call without an answer, also if its caller has left

	mu      sync.Mutex
	last    uint64 // number of a request
	waiting map[uint64]receiver
}

// receiver takes the answers to a request. Sending to it never blocks.
type receiver struct {
	answers chan *callstream.Answer
	watches bool
	slot    quota.Claim // empty for a watch
}

// openStream begins to open a stream to a node, and delivers its answers in the background.
func (c *Client) openStream(n *node) *stream {
	ctx, end := context.WithCancelCause(c.life)
	s := &stream{
		node: n, ctx: ctx, end: end, greeted: make(chan struct{}), requests: callstream.NewQueue(ctx.Done()),
		slots: quota.New(callstream.MaxCalls), waiting: make(map[uint64]receiver),
	}
	s.patience.Store(int32(connectTimeout / callstream.BeatEvery))
	c.tasks.Go(func() { end(s.awaitSilence()) })
	c.tasks.Go(func() {
		body, err := c.post(s)
		if err == nil {
			defer body.Close()
			err = c.receive(s, body)
		}
		n.stream.CompareAndSwap(s, nil) // before the calls look for another stream
		end(err)
	})
	return s
}

// post begins the request, and returns the body of the response.
func (c *Client) post(s *stream) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(s.ctx, http.MethodPost, s.node.url+callstream.Path, s.requests)
	if err != nil {
		return nil, err
	}
	r.ContentLength = -1
	r.Close = true // otherwise a server of HTTP/1 waits for the end of the body before it sends a refusal
	r.Header.Set("Content-Type", callstream.ContentType)
	r.Header.Set("Raftfleet-Admin", "client")
	r.Header.Set(callstream.SentHeader, "1")
	if c.name != "" {
		r.Header.Set(callstream.FleetHeader, c.name)
	}
	transport, err := c.transportFor(s, r)
	if err != nil {
		return nil, err
	}
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK && response.Header.Get("Content-Type") == callstream.ContentType {
		if c.name != "" && response.Header.Get(callstream.FleetCheckedHeader) == "" {
			response.Body.Close()
			return nil, errNameUnchecked
		}
		return response.Body, nil
	}
	defer response.Body.Close()
	var refusal struct{ Error, Remedy string }
	why := response.Status
	if json.NewDecoder(io.LimitReader(response.Body, 8<<10)).Decode(&refusal) == nil && refusal.Error != "" {
		why = refusal.Error
	} else if err := proxyError(response); err != nil {
		return nil, err
	}
	switch status := response.StatusCode; {
	case status == http.StatusUnauthorized:
		return nil, fmt.Errorf("%w: %s: set Config.Token to a token of the node", ErrForbidden, why)
	case status == http.StatusForbidden, status == http.StatusMisdirectedRequest:
		return nil, fmt.Errorf("%w: %s: %s", ErrForbidden, why, refusal.Remedy)
	case status == http.StatusTooManyRequests, status == http.StatusRequestTimeout, status >= 500,
		status == http.StatusPreconditionFailed:
		return nil, errors.New(why)
	}
	return nil, fmt.Errorf("%s: %w", why, errNoStreams)
}

// proxyError explains an answer that no node wrote, if proxies give its status. Otherwise it returns nil.
func proxyError(response *http.Response) error {
	switch response.StatusCode {
	case http.StatusRequestEntityTooLarge:
		return fmt.Errorf("a proxy answered %s: it must not limit the size of %s", response.Status, callstream.Path)
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return fmt.Errorf("a proxy answered %s: check that the nodes run, and see the proxy's log", response.Status)
	}
	return nil
}

// awaitSilence returns when the node has sent nothing for too long. It counts ticks, so a pause of this process does not count. Until the
// node has answered, it also sends a message with each tick: net/http reports a failed connection only after its read of the body has returned.
func (s *stream) awaitSilence() error {
	ticks := time.NewTicker(callstream.BeatEvery)
	defer ticks.Stop()
	for s.patience.Add(-1) >= 0 {
		select {
		case <-ticks.C:
			if s.beat.Load() == nil {
				s.cancel(math.MaxUint64)
			}
		case <-s.ctx.Done():
			return nil
		}
	}
	if s.beat.Load() == nil {
		return fmt.Errorf("%w, or a proxy holds back the stream: it needs HTTPS with HTTP/2, and in nginx grpc_pass", errSilent)
	}
	return errSilent
}

// heard takes each read as a sign of life: a beat may wait behind a large answer.
type heard struct {
	io.Reader
	stream *stream
}

func (h heard) Read(p []byte) (int, error) {
	n, err := h.Reader.Read(p)
	h.stream.patience.Store(int32(silenceTimeout / callstream.BeatEvery))
	return n, err
}

func (c *Client) receive(s *stream, body io.Reader) error {
	in := callstream.NewReader(heard{body, s})
	for {
		a, err := in.Answer()
		switch {
		case err == io.EOF:
			return errors.New("the node has closed the connection")
		case err != nil:
			return err
		case a.Beat != nil:
			c.meet(a.Beat)
		}
		foreign := c.isForeign(a.Beat)
		if a.Count != 0 && !foreign {
			c.groups.setClock(a.Count)
		}
		if a.Beat == nil {
			s.deliver(a)
			continue
		}
		s.stamp.Store(a.Stamp)
		if !foreign {
			c.keys.hasSlots.Store(a.Beat.KeySlots) // another fleet may have taken over the addresses
		}
		if former := s.beat.Swap(a.Beat); former == nil {
			close(s.greeted)
		} else if *former != *a.Beat {
			c.changed.raise()
		}
	}
}

func (s *stream) deliver(a *callstream.Answer) {
	s.mu.Lock()
	r, ok := s.waiting[a.Number]
	more := r.watches && !a.EndsWatch()
	if !more {
		delete(s.waiting, a.Number)
	}
	s.mu.Unlock()
	switch {
	case !ok:
		return
	case !r.watches:
		r.slot.Release()
	case more:
		select {
		case <-r.answers: // a slow watcher gets only the newest answer
		default:
		}
	}
	r.answers <- a
}

// send gives a request a number and queues it. If it returns an error, the request was not sent.
func (s *stream) send(ctx context.Context, q *callstream.Request) (<-chan *callstream.Answer, error) {
	r := receiver{answers: make(chan *callstream.Answer, 2), watches: q.Verb == callstream.Watch} // an answer, and the end of a watch
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if !r.watches {
		if s.ctx.Err() != nil {
			return nil, s.lost()
		}
		slot, err := s.takeSlot(ctx, q.Name)
		if err != nil {
			return nil, err
		}
		r.slot = slot
	}
	s.mu.Lock()
	s.last++
	q.Number, s.waiting[s.last] = s.last, r
	s.mu.Unlock()
	if err := s.requests.Put(ctx, q.Append); err != nil {
		if s.forget(q.Number) {
			r.slot.Release()
		}
		return nil, err
	}
	return r.answers, nil
}

func (s *stream) takeSlot(ctx context.Context, name string) (quota.Claim, error) {
	if slot := s.slots.For(quota.User{Group: name}); slot.Take(1) { // unlike Await, it does not allocate
		return slot, nil
	}
	switch slot := s.slots.For(quota.User{Group: name}); {
	case slot.Await(ctx, s.ctx.Done(), 1):
		return slot, nil
	case ctx.Err() != nil:
		return slot, ctx.Err()
	default:
		return slot, s.lost()
	}
}

// forget reports whether the request was still waiting for an answer.
func (s *stream) forget(number uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, waits := s.waiting[number]
	delete(s.waiting, number)
	return waits
}

// cancel tells the node to end a watch or a query. If there is none with the number, the node ignores it.
func (s *stream) cancel(number uint64) {
	s.requests.PutNow((&callstream.Request{Number: number, Verb: callstream.Cancel}).Append)
}

// await returns the next answer, or an error when the stream or ctx has ended. It returns neither when wake is closed, which may be nil.
func (s *stream) await(ctx context.Context, answers <-chan *callstream.Answer, wake <-chan struct{}) (a *callstream.Answer, err error) {
	select {
	case a = <-answers:
		return a, nil
	case <-wake:
	case <-s.ctx.Done():
		err = s.lost()
	case <-ctx.Done():
		err = ctx.Err()
	}
	select {
	case a = <-answers:
		return a, nil
	default:
		return nil, err
	}
}

// lost returns the error of an attempt whose stream has ended. It does not wrap the cause, which says nothing about the call.
func (s *stream) lost() error {
	return fmt.Errorf("the connection to %s was lost: %v", s.node.url, context.Cause(s.ctx))
}
