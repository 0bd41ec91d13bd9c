package reconcile

import (
	"testing"
	"time"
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
