package control

import (
	"context"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// Most states are small, and a stream for each would cost far more than the state. So a backup first asks for many of
// them in one request. This is only a shortcut: after any failure, it reads the state as a stream and gets the reason.

const (
	smallBytes    = 64 << 10
	smallAtOnce   = 64
	smallAnswer   = 1 << 20 // the answers to calls wait behind it
	parallelSmall = 8
	smallTimeout  = time.Second
)

// SmallRequest asks a node for the states of some of its members, as they belong into the backup with a cut.
type SmallRequest struct {
	Cut    uint64
	Wanted []wantedState
}

type wantedState struct {
	_msgpack struct{} `msgpack:",as_array"` //lint:ignore U1000 package msgpack reads the tag
	Group    ident.GroupID
	Least    uint64 // the index that the member must have applied
}

type smallStates struct {
	Boot   uint64
	States []smallState // in the order of the request
}

type smallState struct {
	_msgpack struct{} `msgpack:",as_array"` //lint:ignore U1000 package msgpack reads the tag
	Index    uint64   // 0 if it was saved for the cut
	Body     []byte   // empty if it must be read as a stream
}

func (ctl *States) serveSmall(ctx context.Context, r *SmallRequest) (smallStates, error) {
	if len(r.Wanted) > smallAtOnce {
		return smallStates{}, rpc.ErrMalformedRequest
	}
	ctx, cancel := ctl.Exec.WithTimeout(ctx, smallTimeout)
	defer cancel()
	all := make([]smallState, len(r.Wanted))
	_ = ctl.Exec.Each(len(all), parallelSmall, func(i int) error {
		all[i] = ctl.readSmallHere(ctx, r.Cut, r.Wanted[i])
		return nil
	})
	size := 0
	for i := range all {
		if size+len(all[i].Body) > smallAnswer {
			all[i] = smallState{}
		}
		size += len(all[i].Body)
	}
	return smallStates{ctl.Boot, all}, nil
}

func (ctl *States) readSmallHere(ctx context.Context, cut uint64, w wantedState) smallState {
	if ctl.Retired.Has(w.Group) {
		return smallState{}
	}
	switch s, err := ctl.Snapshots.ReadSmall(ctx, w.Group, cut, smallBytes); {
	case err != nil:
	case s.Saved: // it has all that came before the cut, even if the member is behind
		return smallState{Body: s.Body}
	case s.Index >= w.Least:
		return smallState{Index: s.Index, Body: s.Body}
	}
	return smallState{}
}

// smallReads gathers the reads of one backup. Each node gets one request at a time, with all reads that are waiting.
type smallReads struct {
	mu     sync.Mutex
	queues map[ident.NodeID]*smallQueue
}

type smallQueue struct {
	waiting []*smallRead
	asking  bool
	failed  bool // the node is not asked again. It may be frozen, or of a release that lacks the request
}

type smallRead struct {
	wanted wantedState
	done   chan struct{}
	state  smallState // valid when done is closed
}

// readSmall returns the state of a group from its member on a node, or the zero value.
func (s *states) readSmall(ctx context.Context, node ident.NodeID, w wantedState) smallState {
	if node == s.ID {
		ctx, cancel := s.Exec.WithTimeout(ctx, smallTimeout) // a call of the object may hang
		defer cancel()
		return s.readSmallHere(ctx, s.cut, w)
	}
	r := &smallRead{wanted: w, done: make(chan struct{})}
	queued, first := s.small.add(node, r)
	if !queued || (first && !s.Exec.Background(func(ctx context.Context) { s.askForSmall(ctx, node) })) {
		return smallState{}
	}
	if _, err := scheduler.Await(ctx, s.Exec, r.done); err != nil {
		return smallState{}
	}
	return r.state
}

// askForSmall returns when no read waits for the node any more.
func (s *states) askForSmall(ctx context.Context, node ident.NodeID) {
	for failed := false; ; {
		reads := s.small.take(node, failed)
		if len(reads) == 0 {
			return
		}
		failed = failed || s.fetchSmall(ctx, node, reads) != nil
		for _, r := range reads {
			close(r.done)
		}
	}
}

func (s *states) fetchSmall(ctx context.Context, node ident.NodeID, reads []*smallRead) error {
	request := SmallRequest{Cut: s.cut}
	for _, r := range reads {
		request.Wanted = append(request.Wanted, r.wanted)
	}
	encoded := rpc.EncodeRequest(rpc.OpForward, Request{Small: &request})
	answer, err := rpc.Decoded[smallStates](s.Client.AskFor(ctx, node, encoded, 2*smallTimeout))
	if err != nil {
		return err
	}
	if len(answer.States) != len(reads) {
		return rpc.ErrMalformedRequest
	}
	s.cuts.Heard(node, answer.Boot)
	for i, r := range reads {
		r.state = answer.States[i]
	}
	return nil
}

// add queues a read. If it is the first, the caller must begin to ask the node.
func (s *smallReads) add(node ident.NodeID, r *smallRead) (queued, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues == nil {
		s.queues = make(map[ident.NodeID]*smallQueue)
	}
	q := s.queues[node]
	if q == nil {
		q = new(smallQueue)
		s.queues[node] = q
	}
	if q.failed {
		return false, false
	}
	first = !q.asking
	q.waiting, q.asking = append(q.waiting, r), true
	return true, first
}

// take returns the reads for the next request.
func (s *smallReads) take(node ident.NodeID, failed bool) []*smallRead {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queues[node]
	n := min(len(q.waiting), smallAtOnce)
	reads := q.waiting[:n:n]
	q.waiting, q.asking, q.failed = q.waiting[n:], n > 0, failed
	return reads
}
