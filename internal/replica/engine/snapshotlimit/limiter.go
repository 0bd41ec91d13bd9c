// Package snapshotlimit limits how many snapshots a node sends and receives at a time. Any goroutine may use it.
package snapshotlimit

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// Limit is how many snapshots a node sends or receives at a time.
type Limit struct {
	Count int  // 2 at first, and at most 1000
	All   bool // also those of at most SmallBytes count. Otherwise smallStreams of them may go from one node to another
}

// smallStreams is how many small snapshots go to one node at a time, beside a large one.
const smallStreams = 6

// SmallBytes is the size up to which a snapshot is small.
const SmallBytes = 64 << 10

// Limiter has the limits of one node.
type Limiter struct {
	exec                  scheduler.Exec
	sending, receiving    *semaphore
	receivers             atomics.Map // receiver to *semaphore: how many snapshots go to each node at a time
	sendsAll, receivesAll atomic.Bool // see Limit.All
}

// NewLimiter returns one with the first limits.
func NewLimiter(x scheduler.Exec) *Limiter {
	return &Limiter{exec: x, sending: newSemaphore(2), receiving: newSemaphore(2)}
}

// Set changes how many snapshots this node sends at a time, and how many it receives.
func (l *Limiter) Set(out, in Limit) {
	l.sending.set(out.Count)
	l.sendsAll.Store(out.All)
	l.receiving.set(in.Count)
	l.receivesAll.Store(in.All)
}

// CountsAll reports whether a limit of this node also applies to small snapshots.
func (l *Limiter) CountsAll() bool { return l.sendsAll.Load() || l.receivesAll.Load() }

// receiver is a node that gets small snapshots, or others.
type receiver struct {
	node  ident.NodeID
	small bool
}

// permitsFor returns the semaphores that sending a snapshot needs. The limit of the receiver comes first. So a receiver that hangs takes only
// one permit of the sender.
func (l *Limiter) permitsFor(node ident.NodeID, size int64) []*semaphore {
	to, streams := receiver{node, size <= SmallBytes && !l.sendsAll.Load()}, 1
	if to.small {
		streams = smallStreams
	}
	own, _ := l.receivers.LoadOrStore(to, newSemaphore(streams))
	if to.small {
		return []*semaphore{own.(*semaphore)}
	}
	return []*semaphore{own.(*semaphore), l.sending}
}

// Receive lets store read the body of a snapshot. Unless all snapshots count, it takes a permit only when the body turns out to be large.
func (l *Limiter) Receive(ctx context.Context, body io.Reader, store func(io.Reader) error) error {
	var first bytes.Buffer
	if !l.receivesAll.Load() {
		if size, err := first.ReadFrom(io.LimitReader(body, SmallBytes+1)); err != nil {
			return err
		} else if size <= SmallBytes {
			return store(&first)
		}
	}
	if err := l.receiving.acquire(ctx, l.exec); err != nil {
		return err
	}
	defer l.receiving.release()
	return store(io.MultiReader(&first, body))
}

// Send calls send when it is the turn of a snapshot, unless ctx ends before.
func (l *Limiter) Send(ctx context.Context, to ident.NodeID, size int64, send func()) {
	for _, s := range l.permitsFor(to, size) {
		if s.acquire(ctx, l.exec) != nil {
			return
		}
		defer s.release()
	}
	send()
}
