package receipt

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

const (
	// Delay is how long receipts should gather in an Outbox.
	Delay = time.Second
	// maxWaiting is how many receipts an Outbox holds. It ignores further ones.
	maxWaiting = 1 << 17
	// slots is session.SessionSlots.
	slots = 1 << 14
)

// An Outbox gathers receipts by the nodes that lead their groups. The zero value is empty.
// Any goroutine may use it.
type Outbox struct {
	mu      sync.Mutex
	waiting map[slot]addressed
}

// A group keeps only the last answer in each slot of a session, so a busy caller needs few receipts.
type slot struct {
	group           ident.GroupID
	session, number uint64
}

type addressed struct {
	Receipt
	leader ident.NodeID
}

// A Batch is one message for a node. The receipts of each group are adjacent.
type Batch struct {
	Leader   ident.NodeID
	Receipts []Receipt
}

// Add adds a receipt. If it returns true, the outbox was empty, and the caller must call Take after Delay.
func (o *Outbox) Add(leader ident.NodeID, r Receipt) (first bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if first = o.waiting == nil; first {
		o.waiting = make(map[slot]addressed)
	}
	key := slot{r.Group, r.ID.Session, r.ID.Sequence % slots}
	if len(o.waiting) < maxWaiting && o.waiting[key].ID.Sequence <= r.ID.Sequence {
		o.waiting[key] = addressed{r, leader}
	}
	return first
}

// Take empties the outbox. The order of the result depends only on the receipts, as the simulator requires.
func (o *Outbox) Take() (batches []Batch) {
	o.mu.Lock()
	waiting := o.waiting
	o.waiting = nil
	o.mu.Unlock()
	all := slices.SortedFunc(maps.Values(waiting), func(a, b addressed) int {
		return cmp.Or(cmp.Compare(a.leader, b.leader), cmp.Compare(a.Group, b.Group),
			cmp.Compare(a.ID.Session, b.ID.Session), cmp.Compare(a.ID.Sequence, b.ID.Sequence))
	})
	for _, r := range all {
		if n := len(batches); n == 0 || batches[n-1].Leader != r.leader || len(batches[n-1].Receipts) == MaxBatch {
			batches = append(batches, Batch{Leader: r.leader})
		}
		last := &batches[len(batches)-1]
		last.Receipts = append(last.Receipts, r.Receipt)
	}
	return batches
}
