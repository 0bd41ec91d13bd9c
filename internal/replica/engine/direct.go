package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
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
	// queueTimeout is how long an item waits for its entry while no step or command runs. Its caller then has the time for a RequestBegin that is aborted.
	queueTimeout = 1800 * time.Millisecond
	// confirmAfter is the time without an entry after which a leader confirms that it still has a majority, see confirm.
	confirmAfter = 500 * time.Millisecond
	// lockTimeout is how long an item waits behind one holder of the coordinator's lock, while it keeps its participant locked.
	lockTimeout = time.Second
	// deadlockTimeout is that for a coordinator whose name comes first. Its item waits against the order of names, perhaps in a circle.
	deadlockTimeout = 250 * time.Millisecond
	// parkedOverhead is about what a parked proposal costs beside its body, mostly for the stack of a goroutine.
	parkedOverhead = 4 << 10
)

// A direct is the state of a direct transaction in its coordinator's leader.
type direct struct {
	member      *member // nil unless the transaction is open
	parent      tracing.Context
	id          rsm.ID
	participant string
	term        uint64
	size        int
	proposed    bool   // as a RequestVoted, so it may commit
	holder      rsm.ID // the last one that the item has waited for
	givesUpAt   int64  // behind that holder. It is monotonic, like the next
	parkedAt    int64
	queuedAt    int64         // 0 until the item has come back from the courier
	patience    time.Duration // how long the item may wait from then on

	mu      sync.Mutex
	callers []func([]byte, error) // one for each copy of the request, nil once they are answered
}

// A directKey is the same for all copies of a request that reach a leader.
type directKey struct {
	group   ident.GroupID
	term    uint64
	owner   uint32
	command group.CommandID
}

// isOpen reports whether the member has an open transaction with an ID.
func (m *member) isOpen(id rsm.ID) bool {
	return m.queue.openBytes > 0 && slices.ContainsFunc(m.loop.parked, func(d *direct) bool { return d.member == m && d.id == id })
}

func (d *direct) answered() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.callers == nil
}

// join lets a copy of the request wait for the same answer, and reports whether it does. A caller sends copies while a slow step runs, and each
// would run the participant's steps again.
func (d *direct) join(done func([]byte, error)) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.callers != nil {
		d.callers = append(d.callers, done)
	}
	return d.callers != nil
}

// answer answers all copies. An error would not tell their caller that the earlier ones were dropped too, so it becomes an rsm.Refusal if they were.
func (d *direct) answer(result []byte, err error) {
	d.mu.Lock()
	callers := d.callers
	d.callers = nil
	d.mu.Unlock()
	if errors.Is(err, group.ErrAborted) && !d.proposed {
		result, err = rsm.Refusal(rsm.StatusAborted, len(callers)), nil
	} else if err != nil && !d.proposed {
		result, err = rsm.Refusal(rsm.StatusDeclined, len(callers)), nil
	}
	for _, done := range callers {
		done(result, err)
	}
}

// close ends the time in which a transaction is open.
func (d *direct) close() {
	if d.member != nil {
		d.member.queue.openBytes -= d.size
		d.member = nil
	}
}

// checkParked runs at each tick, so that no transaction needs a timer.
func (l *eventLoop) checkParked() {
	l.parked = slices.DeleteFunc(l.parked, func(d *direct) bool { return d.member == nil })
	maps.DeleteFunc(l.joinable, func(_ directKey, d *direct) bool { return d.answered() })
	for _, d := range l.parked {
		switch q, waited := &d.member.queue, time.Duration(l.now()-d.queuedAt); {
		case d.queuedAt == 0:
		case waited >= d.patience:
			q.expire(d.member, d, group.ErrAborted)
		case waited >= queueTimeout && q.evaluation == nil:
			q.expire(d.member, d, group.ErrOverloaded)
		}
		if d.givesUpAt != 0 && l.now() >= d.givesUpAt {
			l.touch(d.member)
		}
	}
}

// expire refuses the item of a transaction, which then frees its participant. A decline would need an entry, and the apply worker may hang.
func (q *proposalQueue) expire(m *member, d *direct, why error) {
	i := slices.IndexFunc(q.waiting, func(p proposal) bool { return p.direct == d })
	if i < 0 {
		return
	}
	p := q.waiting[i]
	q.waiting, q.waitingBytes = slices.Delete(q.waiting, i, i+1), q.waitingBytes-len(p.item.Body)-rsm.ItemOverhead
	if e := q.evaluation; e != nil {
		e.intact = min(e.intact, i)
	}
	q.reportDropped(m, &p)
	p.done(nil, why)
	m.loop.touch(m)
}

// confirm holds back all proposals until a majority has answered, if the leader may have lost it. An item that is proposed without a majority
// keeps its participant locked until there is one again. The round runs beside the prepare, which takes longer.
func (q *proposalQueue) confirm(m *member) {
	l := m.loop
	if q.confirming || l.now()-m.inflight.ProposedAt() < int64(confirmAfter) && !l.halfDown(m.core.Configuration().Voters) {
		return
	}
	q.confirming = true
	m.reads.startRound(m, []func(ReadGrant, error){func(ReadGrant, error) { // a member that no longer leads refuses the proposals
		q.confirming = false
		l.touch(m)
	}}, readProbe)
}

// intercepts takes the proposals that do not join the queue because of direct transactions.
func (q *proposalQueue) intercepts(m *member, p *proposal) bool {
	switch p.request {
	case rsm.RequestDirect:
		return q.park(m, p)
	case rsm.RequestVoted, rsm.RequestDecline:
		if p.direct == nil || p.direct.member != m { // another member has opened it
			p.done(nil, m.notLeader())
			return true
		}
		if p.direct.queuedAt = m.loop.now(); p.direct.queuedAt-p.direct.parkedAt >= int64(confirmAfter) {
			q.confirm(m) // the majority may have been lost during a slow prepare
		}
	case rsm.RequestInquire:
		if _, r, _ := rsm.ReadItem(p.item.Body); m.isOpen(r.ID) {
			p.done(rsm.StatusResult(rsm.StatusPending), nil)
			return true
		}
	}
	return false
}

// park opens a transaction and passes it to the courier. If it returns false, it has declined the proposal, which must join the queue.
func (q *proposalQueue) park(m *member, arrived *proposal) bool {
	item := &arrived.item
	key := directKey{m.spec.Group, m.core.Term(), item.Owner, group.CommandID{Session: item.Session, Sequence: item.Sequence}}
	if first := m.loop.joinable[key]; first != nil && first.join(arrived.done) {
		return true
	}
	if err := m.applier.Busy(); err != nil {
		arrived.done(nil, err)
		return true
	}
	h, k := m.host, m.applier.Kind()
	if h.config.OnDirect == nil || arrived.direct == nil || m.core.Role() != consensus.Leader || k != nil && !k.Evaluates() ||
		m.applier.Ledger().Dormant || m.applier.Sealed() != 0 {
		m.decline(arrived, rsm.StatusDeclined)
		return false
	}
	if q.openBytes > maxQueuedBytes {
		arrived.done(nil, fmt.Errorf("group %q: too many of its transactions wait for other groups: %w", m.spec.Name, group.ErrOverloaded))
		return true
	}
	p, d := *arrived, arrived.direct
	_, r, _ := rsm.ReadItem(p.item.Body) // admit has read it
	m.loop.directs++
	// The count begins again with the process, which may go on in the same term.
	d.id = rsm.DirectID(uint64(m.spec.Group), m.core.Term(), m.loop.directs, uint64(h.exec.Now().UnixNano()), uint64(h.config.Rand(1<<30)))
	d.participant, d.term, d.size = r.Reply, m.core.Term(), len(p.item.Body)+parkedOverhead
	d.member, d.parkedAt, d.callers = m, m.loop.now(), append(d.callers, p.done)
	d.patience = coordinator.StepTime(&r, m.spec.Name < d.participant)
	if !key.command.IsZero() {
		m.loop.joinable[key] = d
	}
	m.loop.parked, q.openBytes = append(m.loop.parked, d), q.openBytes+d.size
	q.confirm(m)
	resume := func(next rsm.Request, then func(result []byte, err error, proposed bool)) {
		p.done = func(result []byte, err error) {
			if !d.proposed {
				m.loop.call(d.close)
			}
			then(result, err, d.proposed)
			d.answer(result, err)
		}
		p.item.Body, p.hasTerms = next.Encode(), false // the terms must have the cut of the vote
		h.Calls.offer(m.spec.Group, &p)
	}
	self := coordinator.Address{Name: m.spec.Name, Type: m.spec.Type}
	if !h.config.OnDirect(&coordinator.Parked{Group: m.spec.Group, Self: self, ID: d.id, Request: r, Parent: d.parent, Resume: resume}) {
		d.close()
		d.answer(nil, ErrStopped)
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
	if d.holder != l.Holder {
		d.holder, d.givesUpAt = l.Holder, m.loop.now()+int64(timeout)
	}
	if m.loop.now() >= d.givesUpAt || againstOrder && l.HolderNeeds(d.participant) {
		m.decline(p, status)
		return true
	}
	return false
}

// dropEarlierTerms refuses the voted items that were opened in an earlier term. Another leader may have told their participants to abort.
func (q *proposalQueue) dropEarlierTerms(m *member) {
	if q.openBytes == 0 {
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
	if q.openBytes == 0 {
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
