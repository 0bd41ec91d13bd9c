package reconcile

import (
	"cmp"
	"container/heap"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// queue holds the groups to look at. It hands out one look at a group at a time.
type queue struct {
	mu      sync.Mutex
	due     map[ident.GroupID]look
	order   looks // those of due, and some that an earlier one has replaced
	running map[ident.GroupID]bool
	added   scheduler.Signal
}

// look is a look at a group that is due.
type look struct {
	group    ident.GroupID
	at       time.Time
	pause    time.Duration // since the last look, if nothing but time has passed
	reported bool          // it is due only because the member here has changed
	awaits   bool          // the group's leader asks for an earlier one when a step is possible
}

// looks is a heap, the earliest first.
type looks []look

func (l looks) Len() int      { return len(l) }
func (l looks) Swap(i, j int) { l[i], l[j] = l[j], l[i] }
func (l looks) Less(i, j int) bool {
	return cmp.Or(l[i].at.Compare(l[j].at), cmp.Compare(l[i].group, l[j].group)) < 0
}
func (l *looks) Push(one any) { *l = append(*l, one.(look)) }
func (l *looks) Pop() any {
	last := (*l)[len(*l)-1]
	*l = (*l)[:len(*l)-1]
	return last
}

func newQueue() *queue {
	return &queue{due: make(map[ident.GroupID]look), running: make(map[ident.GroupID]bool)}
}

// add schedules the next look at a group for the given time, unless it is due earlier.
func (q *queue) add(g ident.GroupID, at time.Time) { q.schedule(look{group: g, at: at}) }

// await schedules the next look at a group whose leader asks for an earlier one when a step is possible. Until then, changes of its member are no reason
// for a look.
func (q *queue) await(g ident.GroupID, atLatest time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if old, ok := q.due[g]; !ok || old.reported || old.awaits || atLatest.Before(old.at) {
		q.due[g] = look{group: g, at: atLatest, awaits: true}
		q.list(q.due[g])
	}
}

// report is add for a change of the member here.
func (q *queue) report(g ident.GroupID, at time.Time) {
	q.schedule(look{group: g, at: at, reported: true})
}

// again schedules another look at a group that waits for something of which its leader cannot tell. The first pauses are short.
func (q *queue) again(last look, now time.Time) {
	pause := min(stepRetry, max(firstRetry, 2*last.pause))
	q.schedule(look{group: last.group, at: now.Add(pause), pause: pause})
}

func (q *queue) schedule(next look) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch old, ok := q.due[next.group]; {
	case !ok:
	case old.awaits && next.reported:
		return
	case next.at.Before(old.at):
		next.reported = next.reported && old.reported
	case old.reported && !next.reported:
		next = look{group: old.group, at: old.at}
	default:
		return
	}
	q.due[next.group] = next
	q.list(next)
}

// list adds a look to the order, unless another one at its group runs. The caller holds mu.
func (q *queue) list(l look) {
	if q.running[l.group] {
		return
	}
	if heap.Push(&q.order, l); q.order[0] == l {
		q.added.Raise()
	}
}

// take removes and returns the looks that are due. The caller must call done for each. next is when another one may be due; zero if none is left.
func (q *queue) take(now time.Time) (ready []look, next time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.order) > 0 {
		l := q.order[0]
		valid := q.due[l.group] == l && !q.running[l.group]
		if valid && l.at.After(now) {
			return ready, l.at
		}
		if heap.Pop(&q.order); valid {
			delete(q.due, l.group)
			q.running[l.group] = true
			ready = append(ready, l)
		}
	}
	return ready, time.Time{}
}

// room returns by how many looks those that were taken and are not done fall short of a limit.
func (q *queue) room(limit int, now time.Time) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.order) > 0 && len(q.running) > 0 && !q.order[0].at.After(now) { // others still wait to be taken
		return 0
	}
	return max(0, limit-len(q.running))
}

// done ends a look that take has returned.
func (q *queue) done(g ident.GroupID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.running, g)
	if l, ok := q.due[g]; ok {
		q.list(l)
	}
}
