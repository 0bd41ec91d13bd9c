// Package cleanup remembers for which groups an event loop has to drop stored answers. It holds the receipts that wait
// for an entry, and the time at which to look at each group again. It has no clock, lock or goroutine.
//
// Nothing here is durable, and a full Table ignores what is added. Either way, an answer only stays longer.
package cleanup

import (
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/duequeue"
)

// These limits keep a Table below about 10 MB.
const (
	maxGroups   = 1 << 16
	maxReceipts = 1 << 17
)

// A Table belongs to one event loop. All its times are monotonic. The zero value is empty.
type Table struct {
	groups   map[ident.GroupID]*Record
	due      duequeue.Queue[*Record]
	receipts int
}

// A Record is what a Table has for one group.
type Record struct {
	Group ident.GroupID
	// Expires is when all sessions of the group have expired unless it is used again, or 0 if they keep too little to
	// be worth an entry.
	Expires int64

	receipts []group.CommandID
	ticket   duequeue.Ticket
}

// Receipts returns the receipts that wait, the oldest first. r may be nil.
func (r *Record) Receipts() []group.CommandID {
	if r == nil {
		return nil
	}
	return r.receipts
}

// Find returns the record of a group, or nil.
func (t *Table) Find(g ident.GroupID) *Record { return t.groups[g] }

// open returns the record of a group, which it adds if there is room.
func (t *Table) open(g ident.GroupID) *Record {
	r := t.groups[g]
	if r != nil || len(t.groups) >= maxGroups {
		return r
	}
	if t.groups == nil {
		t.groups = make(map[ident.GroupID]*Record)
	}
	r = &Record{Group: g}
	r.ticket = duequeue.Add(&t.due, r, duequeue.Never)
	t.groups[g] = r
	return r
}

// Add adds receipts. The group is due at the given time, unless earlier receipts wait already.
func (t *Table) Add(g ident.GroupID, ids []group.CommandID, due int64) {
	if len(ids) == 0 || t.receipts+len(ids) > maxReceipts {
		return
	}
	r := t.open(g)
	if r == nil {
		return
	}
	if len(r.receipts) == 0 {
		duequeue.Move(&t.due, r.ticket, due)
	}
	r.receipts = append(r.receipts, ids...)
	t.receipts += len(ids)
}

// Expect sets the Expires of a group. It is due then, unless receipts wait.
func (t *Table) Expect(g ident.GroupID, expires int64) {
	r := t.open(g)
	if r == nil {
		return
	}
	if r.Expires = expires; len(r.receipts) == 0 {
		duequeue.Move(&t.due, r.ticket, expires)
	}
}

// Pop removes the first n receipts of a group.
func (t *Table) Pop(r *Record, n int) {
	t.receipts -= n
	if r.receipts = slices.Delete(r.receipts, 0, n); len(r.receipts) == 0 {
		r.receipts = nil
	}
}

// First returns the record that is due first, if it is due by now. The caller must postpone or remove it.
func (t *Table) First(now int64) (r *Record, due bool) { return duequeue.First(&t.due, now) }

// Postpone makes a group due at another time.
func (t *Table) Postpone(r *Record, until int64) { duequeue.Move(&t.due, r.ticket, until) }

// Remove forgets a group.
func (t *Table) Remove(r *Record) {
	t.receipts -= len(r.receipts)
	duequeue.Remove(&t.due, r.ticket)
	delete(t.groups, r.Group)
	if len(t.groups) == 0 {
		t.groups = nil // a map never shrinks
	}
}
