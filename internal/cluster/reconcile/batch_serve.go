package reconcile

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/held"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

const (
	// holdTimeout is how long members stay held after the last request of their batch.
	holdTimeout = 2 * roundTimeout
	// startTimeout is how long a batch waits until this node has started its new members.
	startTimeout = 600 * time.Millisecond
)

// BatchRequest is the body of rpc.OpBatch. The first request of a batch has Hold, the last one End, and those in between Messages.
type BatchRequest struct {
	Number   uint64      `msgpack:"n"` // tells the batches of a node apart
	Hold     []store.Key `msgpack:"h,omitempty"`
	Messages []byte      `msgpack:"m,omitempty"`
	End      *held.Moved `msgpack:"e,omitempty"`
}

// BatchAnswer is the answer to a BatchRequest.
type BatchAnswer struct {
	Held     []ident.GroupID `msgpack:"h,omitempty"`
	Messages []byte          `msgpack:"m,omitempty"`
}

var errBatchOver = errors.New("the batch of moves has expired on this node")

// ServeBatch does this node's part in a batch that another node drives.
func (r *Reconciler) ServeBatch(ctx context.Context, from ident.NodeID, request BatchRequest) (answer BatchAnswer, _ error) {
	key := batchKey{from, request.Number}
	cores := r.takeJoined(key)
	switch {
	case cores != nil:
	case len(request.Hold) == 0:
		return answer, errBatchOver
	case len(request.Hold) > batchGroups:
		return answer, rpc.ErrMalformedRequest
	default:
		r.awaitStarted(ctx, request.Hold)
		cores = r.Lifecycle.Hold(ctx, from, request.Hold)
		answer.Held = cores.Groups()
	}
	if request.End != nil {
		cores.Release(*request.End)
		return answer, nil
	}
	defer r.await(key, cores)
	cores.Step(from, request.Messages)
	messages, err := cores.Flush()
	answer.Messages = messages[from]
	return answer, err
}

// awaitStarted waits until this node has members of the groups. It hears of new ones from the catalog, at about the same time as the batch begins.
func (r *Reconciler) awaitStarted(ctx context.Context, members []store.Key) {
	ctx, cancel := r.Exec.WithTimeout(ctx, startTimeout)
	defer cancel()
	for len(members) > 0 && r.Lifecycle.HasRoom() { // without room, none of them is held
		started := r.started.Wait()
		_, unhosted := r.unhosted.Load(members[0].Group)
		if _, here := r.Directory.Info(members[0].Group); here || unhosted {
			members = members[1:]
		} else if r.Exec.Await(ctx, 0, started) != nil {
			return
		}
	}
}

type batchKey struct {
	driver ident.NodeID
	number uint64
}

// joinedBatch has the members that this node holds for another, between two requests. Whoever stops its timer owns the members.
type joinedBatch struct {
	held *held.Batch
	stop func() bool
}

// joinedBatches has the batches of other nodes that wait for their next request.
type joinedBatches struct {
	mu    sync.Mutex
	byKey map[batchKey]joinedBatch
}

func (j *joinedBatches) put(key batchKey, b joinedBatch) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.byKey == nil {
		j.byKey = make(map[batchKey]joinedBatch)
	}
	j.byKey[key] = b
}

func (j *joinedBatches) take(key batchKey) (joinedBatch, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	b, ok := j.byKey[key]
	delete(j.byKey, key)
	return b, ok
}

// await keeps the members of a batch for its next request, and releases them if none comes.
func (r *Reconciler) await(key batchKey, cores *held.Batch) {
	r.joined.put(key, joinedBatch{cores, r.Exec.AfterFunc(holdTimeout, func() {
		r.joined.take(key)
		r.Exec.Background(func(context.Context) { cores.Release(held.Moved{}) })
	})})
}

// takeJoined returns the members of a batch, or nil if it has not begun or has expired.
func (r *Reconciler) takeJoined(key batchKey) *held.Batch {
	if b, ok := r.joined.take(key); ok && b.stop() {
		return b.held
	}
	return nil
}
