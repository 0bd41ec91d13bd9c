package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// The leader of a direct transaction's coordinator parks the caller's proposal while the courier prepares the participant. Nothing of that is in the
// log, so an inquiry that went through the log would abort a transaction that may still commit. Three rules prevent that, and need no clock:
//
//   - The transaction is open from before its prepare until its item is proposed or refused.
//   - Only the member that has opened it can propose it, and only in the same term.
//   - That member answers an inquiry about an open transaction itself, with "pending".
//
// So any inquiry in the log comes after the item, or else the item is never committed.

const (
	// lockTimeout is how long an item waits behind one holder of the coordinator's lock, while it keeps its participant locked.
	lockTimeout = time.Second
	// deadlockTimeout is that for a coordinator whose name comes first. Its item waits against the order of names, perhaps in a circle.
	deadlockTimeout = 250 * time.Millisecond
	// parkedOverhead is about what a parked proposal costs beside its body, mostly for the stack of a goroutine.
	parkedOverhead = 4 << 10
)

// A direct is the state of a direct transaction in its coordinator's leader.
type direct struct {
	parent      tracing.Context
	id          rsm.ID
	participant string
	term        uint64
	size        int
	proposed    bool

	holder    rsm.ID // the last one that the item has waited for
	timedOut  bool   // behind that holder
	stopTimer func() bool
}

// openDirects are the open transactions of a member.
type openDirects struct {
	byID  map[rsm.ID]*direct
	bytes int
}

func (q *proposalQueue) isOpen(id rsm.ID) bool { return q.open != nil && q.open.byID[id] != nil }

// close ends the time in which a transaction is open.
func (q *proposalQueue) close(d *direct) {
	if d.stopTimer != nil {
		d.stopTimer()
	}
	if !q.isOpen(d.id) {
		return
	}
	delete(q.open.byID, d.id)
	if q.open.bytes -= d.size; len(q.open.byID) == 0 {
		q.open = nil
	}
}

// intercepts takes the proposals that do not join the queue because of direct transactions.
func (q *proposalQueue) intercepts(m *member, p *proposal) bool {
	switch p.request {
	case rsm.RequestDirect:
		return q.park(m, p)
	case rsm.RequestVoted:
		if p.direct == nil || !q.isOpen(p.direct.id) { // another member has opened it
			p.done(nil, m.notLeader())
			return true
		}
	case rsm.RequestInquire:
		if _, r, _ := rsm.ReadItem(p.item.Body); q.isOpen(r.ID) {
			p.done(rsm.StatusResult(rsm.StatusPending), nil)
			return true
		}
	}
	return false
}

// park opens a transaction and passes it to the courier. If it returns false, it has declined the proposal, which must join the queue.
func (q *proposalQueue) park(m *member, arrived *proposal) bool {
	h, k := m.host, m.applier.Kind()
	if h.config.OnDirect == nil || arrived.direct == nil || m.core.Role() != consensus.Leader || k != nil && !k.Evaluates() ||
		m.applier.Ledger().Dormant || m.applier.Sealed() != 0 {
		m.decline(arrived, rsm.StatusDeclined)
		return false
	}
	if q.open == nil {
		q.open = &openDirects{byID: make(map[rsm.ID]*direct)}
	}
	if q.open.bytes > maxQueuedBytes {
		arrived.done(nil, fmt.Errorf("group %q: too many of its transactions wait for other groups: %w", m.spec.Name, group.ErrOverloaded))
		return true
	}
	p, d := *arrived, arrived.direct
	_, r, _ := rsm.ReadItem(p.item.Body) // admit has read it
	m.loop.directs++
	// The count begins again with the process, which may go on in the same term.
	d.id = rsm.DirectID(uint64(m.spec.Group), m.core.Term(), m.loop.directs, uint64(h.exec.Now().UnixNano()), uint64(h.config.Rand(1<<30)))
	d.participant, d.term, d.size = r.Reply, m.core.Term(), len(p.item.Body)+parkedOverhead
	q.open.byID[d.id], q.open.bytes = d, q.open.bytes+d.size
	resume := func(next rsm.Request, then func(result []byte, err error, proposed bool)) {
		answer := p.done
		p.done = func(result []byte, err error) {
			if !d.proposed {
				m.loop.call(func() { q.close(d) })
			}
			then(result, err, d.proposed)
			answer(result, err)
		}
		p.item.Body, p.hasTerms = next.Encode(), false // the terms must have the cut of the vote
		h.Calls.offer(m.spec.Group, &p)
	}
	self := coordinator.Address{Name: m.spec.Name, Type: m.spec.Type}
	if !h.config.OnDirect(&coordinator.Parked{Group: m.spec.Group, Self: self, ID: d.id, Request: r, Parent: d.parent, Resume: resume}) {
		q.close(d)
		p.done(nil, ErrStopped)
	}
	return true
}

// decline makes a proposal tell its caller that nothing was done.
func (m *member) decline(p *proposal, status rsm.Status) {
	r := rsm.Decline(status)
	p.item.Body, p.request, p.expires = m.terms().Item(r.Encode()), r.Kind, 0
}

// givesUp declines a voted item that has waited too long for the lock, or whose participant the holder needs. It reports whether it did.
func (m *member) givesUp(p *proposal, l *applier.Ledger) bool {
	d, timeout, status := p.direct, lockTimeout, rsm.StatusDeclined
	againstOrder := m.spec.Name < d.participant
	if againstOrder {
		timeout, status = deadlockTimeout, rsm.StatusBusy
	}
	switch {
	case d.holder == l.Holder && !d.timedOut:
		return false
	case d.holder == l.Holder, againstOrder && l.HolderNeeds(d.participant):
		m.decline(p, status)
		return true
	}
	if d.stopTimer != nil {
		d.stopTimer()
	}
	d.holder, d.timedOut = l.Holder, false
	d.stopTimer = m.host.exec.AfterFunc(timeout, func() {
		m.whileRunning(func() {
			d.timedOut = d.timedOut || d.holder == l.Holder
			m.loop.touch(m)
		})
	})
	return false
}

// dropEarlierTerms refuses the voted items that were opened in an earlier term. Another leader may have told their participants to abort.
func (q *proposalQueue) dropEarlierTerms(m *member) {
	if q.open == nil {
		return
	}
	q.waiting = slices.DeleteFunc(q.waiting, func(p proposal) bool {
		earlier := p.request == rsm.RequestVoted && p.direct.term != m.core.Term()
		if earlier {
			p.done(nil, m.notLeader())
		}
		return earlier
	})
}

// preferVoted moves the voted items ahead of the next transaction that locks the object. They take no lock, so it can follow them in the same entry. If
// the object is free and it has had no room in several entries, it keeps its place.
func (q *proposalQueue) preferVoted(from int, free bool) {
	if q.open == nil {
		return
	}
	waiting := q.waiting[from:]
	next := slices.IndexFunc(waiting, func(p proposal) bool { return p.request == rsm.RequestBegin || p.request == rsm.RequestPrepare })
	if next < 0 || free && waiting[next].overtaken >= mostOvertakes {
		return
	}
	first := next
	for i := next + 1; i < len(waiting); i++ {
		if p := waiting[i]; p.request == rsm.RequestVoted {
			copy(waiting[next+1:i+1], waiting[next:i])
			waiting[next], next = p, next+1
		}
	}
	if free && next > first {
		waiting[next].overtaken++
	}
}
