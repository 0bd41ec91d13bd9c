package parked

import "slices"

// reservations keep transactions from locking an object while it coordinates others that hold later names. Any number of transactions can have one
// at a time, and commands and queries ignore them. They only prevent deadlocks, so a new leader need not know them.
//
// The transactions that want a reservation take turns with those that want the lock, so neither kind starves.
type reservations struct {
	held     int
	wanting  []*Transaction
	lockNext bool // it is the turn of a transaction that wants the lock
}

// reserve calls granted once the transaction has a reservation.
func (d *Transaction) reserve(granted func()) {
	g := d.group
	if g == nil {
		return
	}
	if g.queue == nil {
		g.queue = &reservations{}
	}
	d.granted, g.queue.wanting = granted, append(g.queue.wanting, d)
	d.coordinator.Revisit()
}

// unreserve ends the reservation of a transaction, or its wait for one.
func (d *Transaction) unreserve() {
	switch {
	case d.reserved:
		d.group.queue.held--
	case d.granted != nil:
		q := d.group.queue
		q.wanting = slices.DeleteFunc(q.wanting, func(other *Transaction) bool { return other == d })
	default:
		return
	}
	d.reserved, d.granted = false, nil
	d.coordinator.Revisit()
}

// Wanted reports whether a transaction waits for a reservation.
func (g *Group) Wanted() bool { return g.queue != nil && len(g.queue.wanting) > 0 }

// Grant gives a reservation to all that wait, if it is their turn. Call it only if they are Wanted, the object is not locked, and no entry that may
// lock it is in flight. lockWanted says that a transaction waits for the lock.
func (g *Group) Grant(lockWanted bool) {
	q := g.queue
	if lockWanted && q.lockNext {
		return
	}
	for _, d := range q.wanting {
		d.granted()
		d.reserved, d.granted = true, nil
	}
	clear(q.wanting)
	q.held, q.wanting, q.lockNext = q.held+len(q.wanting), q.wanting[:0], true
}

// Reserved reports whether the transactions that want the lock must wait.
func (g *Group) Reserved() bool {
	q := g.queue
	return q != nil && (q.held > 0 || len(q.wanting) > 0 && !q.lockNext)
}

// Locking is called when an entry may lock the object.
func (g *Group) Locking() {
	if g.queue != nil {
		g.queue.lockNext = false
	}
}
