package parked

import (
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Coordinator is what an open transaction needs from the member that has opened it.
type Coordinator interface {
	// Confirm holds back all proposals until a majority has answered, if the leader may have lost it.
	Confirm()
	// Evaluates reports whether a step or command runs.
	Evaluates() bool
	// Expire refuses the item of a transaction, if that still waits in the queue.
	Expire(d *Transaction, why error)
	// Revisit makes the member look at its queue again, see Transaction.GivesUp.
	Revisit()
}

// An Item is the caller's proposal while it is parked.
type Item interface {
	// Resume offers it to the group again, with another encoded request. Any goroutine may call it.
	Resume(request []byte, done func(result []byte, err error))
}

// A Group counts the open transactions of one member.
type Group struct {
	bytes int
	queue *reservations // nil while bytes is 0, and until a transaction has asked for one
}

// Bytes returns about how much memory they need. It is 0 if there are none.
func (g *Group) Bytes() int { return g.bytes }

// Has reports whether a transaction is open, and this member has opened it. d may be nil.
func (g *Group) Has(d *Transaction) bool { return d != nil && d.group == g }

// A Key is the same for all copies of a request that reach a leader.
type Key struct {
	Group   ident.GroupID
	Term    uint64
	Owner   uint32
	Command group.CommandID
}

// A Table has the transactions of one event loop. Set its exported fields before the first use.
type Table struct {
	Exec    scheduler.Exec
	Rand    func(n int) int
	Now     func() int64                   // the monotonic time of the event loop's iteration
	Call    func(func()) bool              // runs a function on the event loop later, never before it returns
	Courier func(*coordinator.Parked) bool // prepares the participants, and reports whether it takes the transaction

	count    uint64
	open     []*Transaction       // those that are open, or were at the last tick
	joinable map[Key]*Transaction // those that were not over at the last tick
}

// A Request is what opens a transaction.
type Request struct {
	Key  Key
	Self coordinator.Address
	Body []byte // of a protocol.RequestDirect that is known to be well-formed
	Item Item
	Done func(result []byte, err error)

	Passing bool // see coordinator.Parked
}

// Join gives a copy of a request the answer of the first one, and reports whether it does.
func (t *Table) Join(key Key, done func([]byte, error)) bool {
	first := t.joinable[key]
	return first != nil && first.join(done)
}

// Open opens a transaction for a member, and passes it to the courier. Request.Done is called exactly once.
func (t *Table) Open(d *Transaction, g *Group, c Coordinator, opening Request) {
	key, item := opening.Key, opening.Item
	_, request, _ := protocol.ReadItem(opening.Body)
	r := request.DirectBegin()
	t.count++
	// The count begins again with the process, which may go on in the same term.
	d.id = protocol.DirectID(uint64(key.Group), key.Term, t.count, uint64(t.Exec.Now().UnixNano()), uint64(t.Rand(1<<30)))
	d.term, d.size = key.Term, len(opening.Body)+parkedOverhead
	d.group, d.coordinator, d.parkedAt, d.callers = g, c, t.Now(), append(d.callers, opening.Done)
	d.patience = coordinator.StepTime(&r, opening.Self.Name)
	if !key.Command.IsZero() {
		if t.joinable == nil {
			t.joinable = make(map[Key]*Transaction)
		}
		t.joinable[key] = d
	}
	t.open = append(t.open, d)
	g.bytes += d.size
	c.Confirm()
	resume := func(next protocol.Request, then func(result []byte, err error, proposed bool)) {
		item.Resume(next.Encode(), func(result []byte, err error) {
			if !d.proposed {
				t.Call(d.close)
			}
			then(result, err, d.proposed)
			d.answer(result, err, t.Exec.Monotonic())
		})
	}
	if !t.Courier(&coordinator.Parked{
		Group: key.Group, Self: opening.Self, ID: d.id, Request: r, Parent: d.parent, Resume: resume,
		Passing:   opening.Passing,
		Reserve:   func(granted func()) { t.Call(func() { d.reserve(granted) }) },
		Unreserve: func() { t.Call(d.unreserve) },
	}) {
		d.close()
		d.answer(nil, applier.ErrStopped, t.Now())
	}
}

// IsOpen reports whether a member has an open transaction with an ID.
func (t *Table) IsOpen(g *Group, id protocol.ID) bool {
	return g.bytes > 0 && slices.ContainsFunc(t.open, func(d *Transaction) bool { return d.group == g && d.id == id })
}

// Tick ends the waits that have lasted too long. It runs at each tick, so that no transaction needs a timer.
func (t *Table) Tick() {
	t.open = slices.DeleteFunc(t.open, func(d *Transaction) bool { return d.group == nil })
	maps.DeleteFunc(t.joinable, func(_ Key, d *Transaction) bool { return d.isOver(t.Now()) })
	for _, d := range t.open {
		switch waited := time.Duration(t.Now() - d.queuedAt); {
		case d.queuedAt == 0:
		case waited >= d.patience:
			d.coordinator.Expire(d, group.ErrAborted)
		case waited >= queueTimeout && !d.coordinator.Evaluates():
			d.coordinator.Expire(d, group.ErrOverloaded)
		}
		if d.reserved || d.givesUpAt != 0 && t.Now() >= d.givesUpAt { // those that wait for a reservation to end may expire
			d.coordinator.Revisit()
		}
	}
}
