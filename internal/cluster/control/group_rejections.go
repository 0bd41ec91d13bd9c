package control

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// When a new group finds its type at MaxLingering, the node that places it asks the oldest groups that keep only
// rejections to forget them. Each group decides by itself whether that is safe, see rsm.RejectionTime. So nothing here
// is stored, and several nodes may ask at the same time.

const (
	// makeRoomTime is how long one request makes room. Its callers then try again.
	makeRoomTime = rpc.ServeTimeout / 2
	// rescanTime is the least time between two searches of the catalog, and between two requests to a silent group.
	rescanTime = 10 * time.Second
	// forgetAtOnce is how many groups are asked side by side.
	forgetAtOnce = 128
	// goneTime is how long the catalog gets to hear that they have ended, and gonePoll how often it is read meanwhile.
	goneTime, gonePoll = time.Second, 10 * time.Millisecond
)

// rejectionQueues has a rejectionQueue for each type that has been full. The zero value is ready for use.
type rejectionQueues struct {
	mu        sync.Mutex
	byType    map[string]*rejectionQueue
	forgotten map[string]int64 // groups that have ended at this node's request, by type
}

// A rejectionQueue has the groups of one type that keep only rejections. One goroutine at a time uses it.
type rejectionQueue struct {
	released  chan struct{}           // nil while it is not in use; guarded by rejectionQueues.mu
	waiting   []candidate             // ordered by due
	postponed map[ident.GroupID]int64 // nil before the first scan
	nextScan  int64                   // monotonic
}

type candidate struct {
	id   ident.GroupID
	name string
	due  int64 // it forgets nothing before this time of the fleet
}

// ForgottenRejections returns, by type, how many groups have forgotten their rejections because this node needed room.
func (ctl *Groups) ForgottenRejections() map[string]int64 {
	ctl.rejections.mu.Lock()
	defer ctl.rejections.mu.Unlock()
	return maps.Clone(ctl.rejections.forgotten)
}

// makeRoom is roomToEnd after old rejections were forgotten. If that takes too long, the error is retryable.
func (ctl *Groups) makeRoom(ctx context.Context, c *catalog.Machine, r *AddRequest) error {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, makeRoomTime)
	defer cancel()
	unfinished := fmt.Errorf("type %q has reached OnDemand.MaxLingering, and is still forgetting old rejections: %w",
		r.Type, rpc.ErrNobodyToAsk)
	q, inUse := ctl.rejections.acquire(r.Type)
	for ; q == nil; q, inUse = ctl.rejections.acquire(r.Type) {
		if ctl.Exec.Await(ctx, 0, inUse) != nil {
			return unfinished
		}
	}
	defer ctl.rejections.release(q)
	for {
		full := roomToEnd(c, r)
		if full == nil {
			return nil
		}
		if ctx.Err() != nil {
			return unfinished
		}
		// Up to 1% more than needed, so that few calls have to wait for this.
		wanted := min(c.NumLingering(r.Type)-r.MaxLingering+1+r.MaxLingering/100, forgetAtOnce)
		now := ctl.Clock.Now().UnixNano()
		due := q.take(c, now, wanted)
		if len(due) == 0 && (q.postponed == nil || ctl.Exec.Monotonic() >= q.nextScan) {
			q.scan(c, r.Type)
			q.nextScan = ctl.Exec.Monotonic() + int64(rescanTime)
			due = q.take(c, now, wanted)
		}
		if len(due) == 0 {
			return full
		}
		ended := ctl.forgetAll(ctx, q, due)
		ctl.rejections.count(r.Type, len(ended))
		ctl.awaitGone(ctx, c, ended)
	}
}

// forgetAll asks some groups to forget their rejections. It returns those that have ended, and postpones the others.
func (ctl *Groups) forgetAll(ctx context.Context, q *rejectionQueue, all []candidate) (ended []ident.GroupID) {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, rpc.AskTimeout)
	defer cancel()
	_ = ctl.Exec.Each(len(all), len(all), func(i int) error {
		all[i].due = ctl.forget(ctx, all[i])
		return nil
	})
	for _, g := range all {
		if g.due == 0 {
			ended = append(ended, g.id)
		} else {
			q.postponed[g.id] = g.due
		}
	}
	return ended
}

// forget returns when to ask a group again, or 0 if it has ended.
func (ctl *Groups) forget(ctx context.Context, g candidate) (due int64) {
	r := protocol.ForgetRejections{}.Request()
	toGroup := func(calloption.Options) calloption.Options { return calloption.Options{Request: true, Group: g.id} }
	result, err := ctl.Router.Command(ctx, ctl.Exec.Now(), g.name, r.Encode(), toGroup)
	var a protocol.Answer
	if err == nil {
		a, err = protocol.DecodeAnswer(result)
	}
	if err != nil {
		ctl.Log.Debug("a group was asked in vain to forget its rejections", "group", g.name, "error", err)
		return ctl.Clock.Now().Add(rescanTime).UnixNano()
	}
	return int64(a.Number)
}

// awaitGone waits briefly until this node's catalog has dropped some groups. Their leaders tell it.
func (ctl *Groups) awaitGone(ctx context.Context, c *catalog.Machine, ended []ident.GroupID) {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, goneTime)
	defer cancel()
	isListed := func(id ident.GroupID) bool { _, listed := c.GroupByID(id); return listed }
	for slices.ContainsFunc(ended, isListed) && ctl.Exec.Sleep(ctx, gonePoll) {
		ctl.Router.CatchUpBriefly(ctx)
	}
}

// acquire returns the queue of a type. If that is in use, it returns nil, and a channel that is closed afterward.
func (all *rejectionQueues) acquire(typeName string) (q *rejectionQueue, inUse chan struct{}) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byType == nil {
		all.byType, all.forgotten = make(map[string]*rejectionQueue), make(map[string]int64)
	}
	if all.byType[typeName] == nil {
		all.byType[typeName] = new(rejectionQueue)
	}
	q = all.byType[typeName]
	if q.released != nil {
		return nil, q.released
	}
	q.released = make(chan struct{})
	return q, nil
}

func (all *rejectionQueues) release(q *rejectionQueue) {
	all.mu.Lock()
	defer all.mu.Unlock()
	close(q.released)
	q.released = nil
}

func (all *rejectionQueues) count(typeName string, forgotten int) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.forgotten[typeName] += int64(forgotten)
}

// scan fills the queue from the catalog.
func (q *rejectionQueue) scan(c *catalog.Machine, typeName string) {
	known := q.postponed
	q.waiting, q.postponed = nil, make(map[ident.GroupID]int64)
	for g := range c.EachGroup() {
		if g.Type != typeName || !mayForget(g) {
			continue
		}
		due, postponed := known[g.ID]
		if postponed {
			q.postponed[g.ID] = due
		}
		q.waiting = append(q.waiting, candidate{g.ID, g.Name, max(due, g.Created+int64(rsm.RejectionTime))})
	}
	slices.SortFunc(q.waiting, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.id, b.id))
	})
}

// take removes up to n groups that are due, the oldest first.
func (q *rejectionQueue) take(c *catalog.Machine, now int64, n int) (due []candidate) {
	for ; len(due) < n && len(q.waiting) > 0 && q.waiting[0].due <= now; q.waiting = q.waiting[1:] {
		if g, listed := c.GroupByID(q.waiting[0].id); listed && mayForget(g) {
			due = append(due, q.waiting[0])
		}
	}
	return due
}

func mayForget(g *catalog.Group) bool { return g.OnlyRejections && g.Phase == catalog.Serving }
