package engine

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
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

// mostOvertakes is how often a transaction that wants the lock gives way to each kind of other work. So none starves.
const mostOvertakes = 8

// wantsLock reports whether a proposal may lock the object.
func (p *proposal) wantsLock() bool {
	return p.request == protocol.RequestBegin || p.request == protocol.RequestPrepare
}

// series returns protocol.Request.SeriesOf for a proposal that wants the lock.
func (p *proposal) series() string {
	_, r, _ := protocol.ReadItem(p.item.Body)
	return r.SeriesOf()
}

// awaitsRelease reports whether all proposals wait for the transaction that holds the object.
func (q *proposalQueue) awaitsRelease(m *member) bool {
	l := m.applier.Ledger()
	if l.Holder == (protocol.ID{}) || m.appliedAt != m.core.LastIndex() {
		return false
	}
	q.dropExpired(m, l)
	all := true
	for i := range q.waiting {
		p := &q.waiting[i]
		if l.Passes(&p.item) {
			return false
		}
		p.locked = true
		if p.request == protocol.RequestVoted && p.direct.GivesUp(l.Holder, m.loop.now()) {
			p.decline(m.terms())
			all = false
		}
	}
	return all
}

// dropExpired refuses the proposals that would lock the object for somebody who has given up: with each retry of their callers there would be more of them.
func (q *proposalQueue) dropExpired(m *member, l *applier.Ledger) {
	now := m.host.Clock.Now().UnixNano()
	q.waiting = slices.DeleteFunc(q.waiting, func(p proposal) bool {
		expired := p.expires != 0 && p.expires < now && !l.Passes(&p.item)
		if expired {
			q.reportDropped(m, &p)
			p.done(nil, retryable.Errorf(retryable.ErrLocked, "group %q: other transactions have held it for too long", m.spec.Name))
		}
		return expired
	})
}

// dropAbandonedHolds answers the requests for holds that nobody may wait for, since each would stop the object for a second. Those are the requests
// whose release has come already, and all of them if a hold has expired: its caller may have died with many functions. The others ask again.
func (q *proposalQueue) dropAbandonedHolds() {
	var released []protocol.ID
	expired := false
	for i := range q.waiting {
		if p := &q.waiting[i]; p.hold && p.request == protocol.RequestResolve {
			head := protocol.Peek(&p.item)
			released, expired = append(released, head.ID), expired || head.Brief
		}
	}
	if len(released) == 0 {
		return
	}
	q.waiting = slices.DeleteFunc(q.waiting, func(p proposal) bool {
		drop := p.hold && p.request == protocol.RequestPrepare && (expired || slices.Contains(released, protocol.Peek(&p.item).ID))
		if drop {
			p.done(protocol.StatusResult(protocol.StatusBusy), nil)
		}
		return drop
	})
}

// renewsHold answers a proposal if it renews a hold. That needs no entry, because only the leader's courier ends a hold
// that is overdue.
func (m *member) renewsHold(p *proposal) bool {
	_, r, _ := protocol.ReadItem(p.item.Body)
	if !r.RenewsHold() {
		return false
	}
	status := protocol.StatusBusy
	if renew := m.host.config.OnRenewHold; renew != nil && m.applier.Ledger().Holder == r.ID {
		status = renew(m.spec.Group, r.ID)
	}
	p.done(protocol.StatusResult(status), nil)
	return true
}

// order sorts the proposals for the next entry, and returns how many of them it may have.
func (q *proposalQueue) order(m *member) int {
	q.dropAbandonedHolds()
	l, reserved := m.applier.Ledger(), q.open.Reserved()
	first, mayBeFree := 0, true
	if l.Holder != (protocol.ID{}) {
		q.dropExpired(m, l)
		first, mayBeFree = advanceReleases(q.waiting, l)
		mayBeFree = mayBeFree || m.appliedAt != m.core.LastIndex()
		q.answerConflicts(l.Holder, mayBeFree && !reserved)
		for i := first; i < len(q.waiting); i++ {
			q.waiting[i].locked = true
		}
		// The holder's caller gets the outcome with the entry that decides.
		first += advance(q.waiting[first:], func(p *proposal) bool { return protocol.Collects(&p.item) })
		// Each transaction ahead of a freeze could wait for seconds for an object that the same rewind has frozen.
		first += advance(q.waiting[first:], func(p *proposal) bool { return protocol.Freezes(&p.item) })
	} else if reserved {
		q.dropExpired(m, l)
		q.answerConflicts(l.Holder, false)
	}
	rest := q.waiting[first:]
	others := advance(rest, func(p *proposal) bool { return !p.wantsLock() })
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
func advanceReleases(waiting []proposal, l *applier.Ledger) (n int, mayFree bool) {
	n = advance(waiting, func(p *proposal) bool { return l.Passes(&p.item) && !transaction.Conflicts(&p.item, l.Holder) })
	if n == 0 {
		return 0, false
	}
	for _, id := range l.Successors {
		found := advance(waiting[n:], func(p *proposal) bool { return transaction.Resolves(&p.item) == id })
		if found == 0 {
			return n, false
		}
		n += found
	}
	return n, true
}

// advance moves the wanted proposals to the front, and returns their number. Both kinds keep their order.
func advance(waiting []proposal, wanted func(*proposal) bool) (n int) {
	for n < len(waiting) && wanted(&waiting[n]) {
		n++
	}
	var passed []proposal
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
func (q *proposalQueue) answerConflicts(holder protocol.ID, mayBeFree bool) {
	q.waiting = slices.DeleteFunc(q.waiting, func(p proposal) bool {
		busy := !mayBeFree && p.request == protocol.RequestPrepare && transaction.Conflicts(&p.item, holder)
		if busy {
			p.done(protocol.StatusResult(protocol.StatusBusy), nil)
		}
		mayBeFree = mayBeFree && !p.wantsLock()
		return busy
	})
}

// chooseLocker picks the transaction that locks the object next, among those from a position on. If it has had no room in several entries, it moves
// ahead of the other work, but not of a decision that relies on its reservation.
func chooseLocker(waiting []proposal, lockers int) {
	preferPrepare(waiting[lockers:])
	gatherSeries(waiting[lockers:])
	next := waiting[lockers]
	if next.putOff < mostOvertakes {
		waiting[lockers].putOff++
		return
	}
	first := advance(waiting[:lockers], func(p *proposal) bool { return p.request == protocol.RequestVoted && p.direct.AgainstOrder() })
	copy(waiting[first+1:lockers+1], waiting[first:lockers])
	waiting[first] = next
}

// gatherSeries moves the transactions that can share the lock with the first one behind it, unless they would overtake another one too often.
func gatherSeries(lockers []proposal) {
	if len(lockers) < 3 {
		return
	}
	series := lockers[0].series()
	if series == "" {
		return
	}
	n, passed := 1, 0 // the length of the series, and how many of the others after it have been counted as overtaken
	for i := 1; i < len(lockers) && n < transaction.MaxSeries; i++ {
		p := lockers[i]
		if other := p.series() != series; other && p.overtaken >= mostOvertakes {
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
func preferPrepare(lockers []proposal) {
	if lockers[0].holdsOthers || lockers[0].overtaken >= mostOvertakes {
		return
	}
	if i := slices.IndexFunc(lockers, func(p proposal) bool { return p.holdsOthers }); i > 0 {
		lockers[0].overtaken++
		p := lockers[i]
		copy(lockers[1:i+1], lockers[:i])
		lockers[0] = p
	}
}
