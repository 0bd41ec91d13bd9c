package queue

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// An entry ends with the transaction that locks the object, since nearly everything after it must wait for its decision. So the leader puts the
// proposals into this order, and otherwise keeps that of their arrival:
//
//  1. what need not wait for the present holder, above all its release;
//  2. commands, decisions of direct transactions, and all else that takes no lock;
//  3. the transactions that want the lock, unless the object is reserved. Those that can share it with the first one come right after that.
//
// One entry thus releases a lock, serves all that has waited for it, and takes the next lock.

// A Lock names the transaction that holds an object, if any, and those of its series that come after it.
type Lock struct {
	Holder     protocol.ID
	Successors []protocol.ID
}

func (l Lock) isHeld() bool { return l.Holder != protocol.ID{} }

func (l Lock) passes(p *Proposal) bool {
	return transaction.Passes(&p.Item, p.Request, l.Holder, l.Successors)
}

func (p *Proposal) conflicts(holder protocol.ID) bool {
	return transaction.Conflicts(&p.Item, p.Request, holder)
}

func (p *Proposal) freezes() bool {
	return p.Request.Kind == protocol.RequestHistory && protocol.Freezes(&p.Item)
}

// hasUnapplied reports whether the log has entries that may have changed the lock.
func hasUnapplied(o Object) bool {
	applied, last := o.Indexes()
	return applied != last
}

// mostOvertakes is how often a transaction that wants the lock gives way to each kind of other work. So none starves.
const mostOvertakes = 8

// WantsLock reports whether a proposal may lock the object.
func (p *Proposal) WantsLock() bool {
	return p.Request.Kind == protocol.RequestBegin || p.Request.Kind == protocol.RequestPrepare
}

// AwaitsRelease reports whether all proposals wait for the transaction that holds the object.
func (q *Queue) AwaitsRelease(o Object) bool {
	l := o.Lock()
	if !l.isHeld() || hasUnapplied(o) {
		return false
	}
	q.dropExpired(o, l)
	all := true
	for i := range q.waiting {
		p := &q.waiting[i]
		if l.passes(p) {
			return false
		}
		p.Locked = true
		if p.Request.Kind == protocol.RequestVoted && p.Direct.GivesUp(l.Holder, o.Now()) {
			q.bytes -= p.Size()
			p.Decline(o.Terms())
			q.bytes += p.Size()
			all = false
		}
	}
	return all
}

// dropExpired refuses the proposals that would lock the object for somebody who has given up: with each retry of their callers there would be more of them.
func (q *Queue) dropExpired(o Object, l Lock) {
	now := o.FleetTime()
	q.Refuse(func(_ int, p *Proposal) error {
		if p.Expires == 0 || p.Expires >= now || l.passes(p) {
			return nil
		}
		o.Dropped(p)
		return errortable.Errorf(errortable.ErrLocked, "group %q: other transactions have held it for too long", o.Name())
	})
}

// dropAbandonedHolds answers the requests for holds that nobody may wait for, since each would stop the object for a second. Those are the requests
// whose release has come already, and all of them if a hold has expired: its caller may have died with many functions. The others ask again.
func (q *Queue) dropAbandonedHolds() {
	var released []protocol.ID
	expired := false
	for i := range q.waiting {
		if head := &q.waiting[i].Request; head.Kind == protocol.RequestResolve && head.Transaction().IsHold() {
			released, expired = append(released, head.Transaction()), expired || head.HoldExpired()
		}
	}
	if len(released) == 0 {
		return
	}
	q.remove(func(_ int, p *Proposal) bool {
		id := p.Request.Transaction()
		drop := id.IsHold() && p.Request.Kind == protocol.RequestPrepare && (expired || slices.Contains(released, id))
		if drop {
			p.Done(protocol.StatusResult(protocol.StatusBusy), nil)
		}
		return drop
	})
}

// order sorts the proposals for the next entry, and returns how many of them it may have.
func (q *Queue) order(o Object) int {
	q.dropAbandonedHolds()
	l, reserved := o.Lock(), q.Open.Reserved()
	first, mayBeFree := 0, true
	if l.isHeld() {
		q.dropExpired(o, l)
		first, mayBeFree = advanceReleases(q.waiting, l)
		mayBeFree = mayBeFree || hasUnapplied(o)
		q.answerConflicts(l.Holder, mayBeFree && !reserved)
		for i := first; i < len(q.waiting); i++ {
			q.waiting[i].Locked = true
		}
		// The holder's caller gets the outcome with the entry that decides.
		first += advance(q.waiting[first:], func(p *Proposal) bool { return p.Request.Kind == protocol.RequestCollect })
		// Each transaction ahead of a freeze could wait for seconds for an object that the same rewind has frozen.
		first += advance(q.waiting[first:], (*Proposal).freezes)
	} else if reserved {
		q.dropExpired(o, l)
		q.answerConflicts(l.Holder, false)
	}
	rest := q.waiting[first:]
	others := advance(rest, func(p *Proposal) bool { return !p.WantsLock() })
	if reserved {
		return first + others
	}
	if mayBeFree && others < len(rest) {
		chooseLocker(rest, others)
	}
	return len(q.waiting)
}

// advanceReleases moves the proposals to the front that need not wait for the holder, and then the releases of its successors in their order.
// It returns their number, and whether they may leave the object free.
func advanceReleases(waiting []Proposal, l Lock) (n int, mayFree bool) {
	n = advance(waiting, func(p *Proposal) bool { return l.passes(p) && !p.conflicts(l.Holder) })
	if n == 0 {
		return 0, false
	}
	for _, id := range l.Successors {
		found := advance(waiting[n:], func(p *Proposal) bool { return p.Request.Resolves() == id })
		if found == 0 {
			return n, false
		}
		n += found
	}
	return n, true
}

// advance moves the wanted proposals to the front, and returns their number. Both kinds keep their order.
func advance(waiting []Proposal, wanted func(*Proposal) bool) (n int) {
	for n < len(waiting) && wanted(&waiting[n]) {
		n++
	}
	var passed []Proposal
	for from, i := n, n+1; i < len(waiting); i++ {
		if wanted(&waiting[i]) {
			passed = append(passed, waiting[from:i]...)
			waiting[n] = waiting[i]
			n, from = n+1, i+1
		}
	}
	copy(waiting[n:], passed)
	return n
}

// answerConflicts tells the prepares that do not wait that the object is busy. An entry for that would delay the holder's release. If the next entry
// may find the object free, the prepare whose turn it is then keeps its place.
func (q *Queue) answerConflicts(holder protocol.ID, mayBeFree bool) {
	q.remove(func(_ int, p *Proposal) bool {
		busy := !mayBeFree && p.conflicts(holder)
		if busy {
			p.Done(protocol.StatusResult(protocol.StatusBusy), nil)
		}
		mayBeFree = mayBeFree && !p.WantsLock()
		return busy
	})
}

// chooseLocker picks the transaction that locks the object next, among those from a position on. If it has had no room in several entries, it moves
// ahead of the other work, but not of a decision that relies on its reservation.
func chooseLocker(waiting []Proposal, lockers int) {
	preferPrepare(waiting[lockers:])
	gatherSeries(waiting[lockers:])
	next := waiting[lockers]
	if next.putOff < mostOvertakes {
		waiting[lockers].putOff++
		return
	}
	first := advance(waiting[:lockers], func(p *Proposal) bool {
		return p.Request.Kind == protocol.RequestVoted && p.Direct.AgainstOrder()
	})
	copy(waiting[first+1:lockers+1], waiting[first:lockers])
	waiting[first] = next
}

// gatherSeries moves the transactions that can share the lock with the first one behind it, unless they would overtake another one too often.
func gatherSeries(lockers []Proposal) {
	if len(lockers) < 3 {
		return
	}
	series := lockers[0].series
	if series == 0 {
		return
	}
	n, passed := 1, 0 // the length of the series, and how many of the others after it have been counted as overtaken
	for i := 1; i < len(lockers) && n < transaction.MaxSeries; i++ {
		p := lockers[i]
		if other := p.series != series; other && p.overtaken >= mostOvertakes {
			return
		} else if other {
			continue
		}
		for ; n+passed < i; passed++ {
			lockers[n+passed].overtaken++
		}
		copy(lockers[n+1:i+1], lockers[n:i])
		lockers[n], n = p, n+1
	}
}

// preferPrepare lets a transaction that holds other groups lock this one before a transaction that holds none yet. In the order of their arrival, each
// would wait for the other ones' whole queues while it holds its groups, and under load these waits would grow to many seconds.
func preferPrepare(lockers []Proposal) {
	if lockers[0].HoldsOthers || lockers[0].overtaken >= mostOvertakes {
		return
	}
	if i := slices.IndexFunc(lockers, func(p Proposal) bool { return p.HoldsOthers }); i > 0 {
		lockers[0].overtaken++
		p := lockers[i]
		copy(lockers[1:i+1], lockers[:i])
		lockers[0] = p
	}
}
