package effects

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// Each action has its own limits on a node, so attempts that hang never hold up another action.
const (
	// sharedAttempts is how many attempts run at a time, whatever their groups. Groups that wait take turns.
	sharedAttempts = 256
	// ownAttempts is how many a group can run even if other groups use all shared ones.
	ownAttempts = 4
	// maxAttempts bounds both kinds together.
	maxAttempts = 1024
)

// action limits the attempts of one action.
type action struct {
	failures atomic.Int64
	queued   atomic.Int32 // calls of acquire that have not returned
	unloaded groupQueue   // whose suspended runs wait for a slot

	mu      sync.Mutex
	running int
	shares  map[ident.GroupID]*share // of the groups that run or wait
	// The shares that wait, in the order of their turns: those that run fewer than ownAttempts, and the others.
	few, many list.List
	began     list.List // of the monotonic times of the running attempts, the oldest first
}

// begin notes the start of an attempt, also for the time after its group has left this node. The caller must call end when it has returned.
func (a *action) begin(now int64) (end func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	attempt := a.began.PushBack(now)
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.began.Remove(attempt)
	}
}

// longest returns how long the oldest running attempt has run, 0 if there is none.
func (a *action) longest(now int64) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if oldest := a.began.Front(); oldest != nil {
		return time.Duration(now - oldest.Value.(int64))
	}
	return 0
}

// share is what one group has of an action.
type share struct {
	running int
	waiting list.List // of chan struct{}, which is closed when its attempt may begin
	queue   *list.List
	place   *list.Element // in queue, if it waits
}

// acquire waits until a group may make an attempt. Unless it returns an error, the caller must call release.
func (a *action) acquire(ctx context.Context, x scheduler.Exec, g ident.GroupID) error {
	a.queued.Add(1)
	defer a.queued.Add(-1)
	granted := make(chan struct{})
	a.mu.Lock()
	s := a.shares[g]
	if s == nil {
		s = &share{}
		a.shares[g] = s
	}
	place := s.waiting.PushBack(granted)
	a.changed(g, s)
	a.mu.Unlock()
	if _, err := scheduler.Await(ctx, x, granted); err == nil && ctx.Err() == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	select {
	case <-granted:
		a.running--
		s.running--
	default:
		s.waiting.Remove(place)
	}
	a.changed(g, s)
	return ctx.Err()
}

func (a *action) release(g ident.GroupID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.shares[g]
	a.running--
	s.running--
	a.changed(g, s)
}

// changed lets all attempts begin that can, after a share has changed.
func (a *action) changed(g ident.GroupID, s *share) {
	if a.enqueue(s); s.running+s.waiting.Len() == 0 {
		delete(a.shares, g)
	}
	for a.running < maxAttempts {
		next := a.few.Front()
		if next == nil && a.running < sharedAttempts {
			next = a.many.Front()
		}
		if next == nil {
			return
		}
		s := next.Value.(*share)
		close(s.waiting.Remove(s.waiting.Front()).(chan struct{}))
		a.running++
		s.running++
		s.queue.MoveToBack(s.place)
		a.enqueue(s)
	}
}

// enqueue puts a share into the queue that it belongs in. If it is there already, it keeps its place.
func (a *action) enqueue(s *share) {
	var queue *list.List
	switch {
	case s.waiting.Len() == 0:
	case s.running < ownAttempts:
		queue = &a.few
	default:
		queue = &a.many
	}
	if queue == s.queue {
		return
	}
	if s.queue != nil {
		s.queue.Remove(s.place)
	}
	if s.queue, s.place = queue, nil; queue != nil {
		s.place = queue.PushBack(s)
	}
}
