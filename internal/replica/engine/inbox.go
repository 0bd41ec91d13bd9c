package engine

import (
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
)

// maxQueuedBytes limits the inbox of one event loop. When it is full, proposals are refused, and messages are dropped.
// Raft sends them again.
const maxQueuedBytes = 64 << 20

// inbox holds the events of one iteration.
type inbox struct {
	calls     []func()
	proposals []inProposal
	reads     []readRequest
	messages  []inMessage
	persisted []*pendingWrites
	applied   []reached
	tick      bool
	arrived   int64 // see noteArrival
	bytes     int   // its part of eventLoop.queued
}

// inProposal is a proposal in the inbox.
type inProposal struct {
	queue.Proposal
	member *member
}

type readRequest struct {
	member *member
	done   func(ReadGrant, error)
	kind   reads.Kind
	at     int64 // monotonic time at which it was posted
}

type inMessage struct {
	member *member // nil if it is a record. The body then still has its header
	from   ident.NodeID
	boot   uint64 // see residency.Message
	body   []byte
	memory *bufpool.Buffer // that body is in, with a user for this message, or nil
}

// reached says how far a member has come: an index that is applied, or the ticket of a write.
type reached struct {
	member *member
	number uint64
}

// post adds events of the given size to the inbox, unless it is full or the loop has ended.
func (l *eventLoop) post(bytes int, add func(*inbox)) error {
	l.mu.Lock()
	if l.queued+bytes > maxQueuedBytes && bytes > 0 {
		l.mu.Unlock()
		return group.ErrOverloaded
	}
	if l.closed {
		l.mu.Unlock()
		return ErrStopped
	}
	l.queued += bytes
	l.inbox.bytes += bytes
	add(&l.inbox)
	l.mu.Unlock()
	l.signal()
	return nil
}

func (l *eventLoop) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// call runs f on the event loop, in order with other calls. It returns false if the loop has ended and f will not run.
func (l *eventLoop) call(f func()) bool {
	return l.post(0, func(in *inbox) { in.calls = append(in.calls, f) }) == nil
}

// whileRunning runs f on the member's event loop, unless the member has stopped by then.
func (m *member) whileRunning(f func()) {
	m.loop.call(func() {
		if m.running() {
			f()
		}
	})
}

// callWait is like call, but waits until f has returned.
func (l *eventLoop) callWait(f func()) bool {
	returned := make(chan struct{})
	if !l.call(func() { f(); close(returned) }) {
		return false
	}
	if l.host.config.Manual {
		l.iterate()
	}
	<-returned
	return true
}

// ask runs f on an event loop, and returns its answer.
func ask[T any](ctx context.Context, l *eventLoop, f func() (T, error)) (T, error) {
	return workers.Await(ctx, l.host.exec, func(done func(T, error)) {
		if !l.call(func() { done(f()) }) {
			done(*new(T), ErrStopped)
		}
	})
}

func (l *eventLoop) propose(m *member, p *queue.Proposal) error {
	if l.host.Directory.LeavesToOthers(m.spec.Group) {
		return &NotLeaderError{Group: m.spec.Name}
	}
	return l.post(p.Size(), func(in *inbox) {
		in.noteArrival(m)
		in.proposals = append(in.proposals, inProposal{*p, m})
	})
}

func (l *eventLoop) read(r readRequest) error {
	if l.host.Directory.LeavesToOthers(r.member.spec.Group) {
		return &NotLeaderError{Group: r.member.spec.Name}
	}
	r.at = scheduler.Elapsed(l.host.exec)
	return l.post(logentry.ItemOverhead, func(in *inbox) {
		in.noteArrival(r.member)
		in.reads = append(in.reads, r)
	})
}

func (l *eventLoop) deliver(ms []inMessage) {
	size := 0
	for i := range ms {
		size += len(ms[i].body)
	}
	_ = l.post(size, func(in *inbox) { in.messages = append(in.messages, ms...) })
}

// eachMember calls f for every running member, on the member's event loop.
func (h *shared) eachMember(f func(*member)) {
	for _, l := range h.loops {
		l.call(func() {
			for _, m := range l.inOrder() {
				if m.running() {
					f(m)
				}
			}
		})
	}
}

func (in *inbox) empty() bool {
	return len(in.calls)+len(in.proposals)+len(in.reads)+len(in.messages)+len(in.persisted)+len(in.applied) == 0 && !in.tick
}

// reset empties the inbox. It keeps the memory unless that is large.
func (in *inbox) reset() {
	const keep = 4096
	if cap(in.messages) > keep || cap(in.proposals) > keep {
		*in = inbox{}
		return
	}
	*in = inbox{
		calls: emptied(in.calls), proposals: emptied(in.proposals), reads: emptied(in.reads),
		messages: emptied(in.messages), persisted: emptied(in.persisted), applied: emptied(in.applied),
	}
}

// emptied returns the memory of a slice for reuse.
func emptied[T any](s []T) []T { return slices.Delete(s, 0, len(s)) }
