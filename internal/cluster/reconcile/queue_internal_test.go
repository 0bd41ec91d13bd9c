package reconcile

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Two looks at a group at the same time would each ask the catalog, and each report the end of its move.
func TestALookWaitsForTheLastOneAtItsGroup(t *testing.T) {
	q, now := newQueue(), time.Unix(1000, 0)
	later := now.Add(time.Second)
	q.add(7, later)
	q.add(7, now)
	q.add(8, later)
	if ready, next := q.take(now); len(ready) != 1 || ready[0].group != 7 || next != later {
		t.Fatalf("%v are due, the next at %v", ready, next)
	}
	q.add(7, now)
	if ready, _ := q.take(later); len(ready) != 1 || ready[0].group != 8 {
		t.Fatalf("%v are due while a look at 7 runs", ready)
	}
	added := q.added.Wait()
	q.done(7)
	<-added
	if ready, next := q.take(later); len(ready) != 1 || ready[0].group != 7 || !next.IsZero() {
		t.Fatalf("%v are due after it, the next at %v", ready, next)
	}
}

// Each change of members is reported, and a look at a group that waits for its commit would be in vain.
func TestAGroupThatAwaitsItsLeaderIsLeftAlone(t *testing.T) {
	q, now := newQueue(), time.Unix(1000, 0)
	later := now.Add(time.Second)
	for _, g := range []ident.GroupID{7, 8} {
		q.report(g, now)
		q.await(g, later)
		q.report(g, now)
	}
	if ready, next := q.take(now); len(ready) != 0 || next != later {
		t.Fatalf("%v are due, the next at %v", ready, next)
	}
	q.add(7, now)
	if ready, _ := q.take(now); len(ready) != 1 || ready[0].group != 7 {
		t.Fatalf("%v are due after the leader of 7 has asked", ready)
	}
	if ready, _ := q.take(later); len(ready) != 1 || ready[0].group != 8 {
		t.Fatalf("%v are due after the leader of 8 has not asked", ready)
	}
	q.report(9, now)
	q.add(9, now) // its target has changed
	q.await(9, later)
	if ready, _ := q.take(now); len(ready) != 1 || ready[0].group != 9 {
		t.Fatalf("%v are due after a change of the catalog", ready)
	}
}

func TestAQueueHasNoRoomWhileLooksWait(t *testing.T) {
	q, now := newQueue(), time.Unix(1, 0)
	q.add(2, now)
	q.add(3, now.Add(time.Second))
	q.take(now)
	if early, late := q.room(10, now), q.room(10, now.Add(time.Second)); early != 9 || late != 0 {
		t.Errorf("the queue has room for %d looks, and for %d when the next one is due", early, late)
	}
}
