package engine

import (
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine/parked"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The direct transactions that are open are kept in package parked. This file has what they change in a member's queue of proposals.

// directCoordinator is a member as the parked.Coordinator of its transactions.
type directCoordinator member

func (c *directCoordinator) Evaluates() bool { return c.queue.evaluation != nil }
func (c *directCoordinator) Revisit()        { c.loop.touch((*member)(c)) }

// parkedProposal is a proposal as a parked.Item.
type parkedProposal proposal

func (p *parkedProposal) Resume(request []byte, done func([]byte, error)) {
	p.item.Body, p.done, p.hasTerms = request, done, false // the terms must have the cut of the vote
	p.member.host.Calls.offer(p.member.spec.Group, (*proposal)(p))
}

// Expire refuses the item of a transaction, which then frees its participants. A decline would need an entry, and the apply worker may hang.
func (c *directCoordinator) Expire(d *parked.Transaction, why error) {
	m, q := (*member)(c), &c.queue
	i := slices.IndexFunc(q.waiting, func(p proposal) bool { return p.direct == d })
	if i < 0 {
		return
	}
	p := q.waiting[i]
	q.waiting, q.waitingBytes = slices.Delete(q.waiting, i, i+1), q.waitingBytes-len(p.item.Body)-logentry.ItemOverhead
	if e := q.evaluation; e != nil {
		e.intact = min(e.intact, i)
	}
	q.reportDropped(m, &p)
	p.done(nil, why)
	m.loop.touch(m)
}

// Confirm holds back all proposals until a majority has answered, if the leader may have lost it. An item that is proposed without a majority
// keeps its participants locked until there is one again. The round runs beside the prepare, which takes longer.
func (c *directCoordinator) Confirm() {
	m, q, l := (*member)(c), &c.queue, c.loop
	if q.confirming || l.now()-m.inflight.ProposedAt() < int64(parked.ConfirmAfter) && !l.halfDown(m.core.Configuration().Voters) {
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
	case protocol.RequestDirect:
		return q.park(m, p)
	case protocol.RequestVoted, protocol.RequestDecline:
		if !q.open.Has(p.direct) { // another member has opened it
			p.done(nil, m.notLeader())
			return true
		}
		p.direct.Queued(m.loop.now())
	case protocol.RequestInquire:
		if _, r, _ := protocol.ReadItem(p.item.Body); m.loop.parked.IsOpen(&q.open, r.ID) {
			p.done(protocol.StatusResult(protocol.StatusPending), nil)
			return true
		}
	}
	return false
}

// park opens a transaction. If it returns false, it has declined the proposal, which must join the queue.
func (q *proposalQueue) park(m *member, p *proposal) bool {
	table, item := &m.loop.parked, &p.item
	key := parked.Key{Group: m.spec.Group, Term: m.core.Term(), Owner: item.Owner, Command: group.CommandID{Session: item.Session, Sequence: item.Sequence}}
	if table.Join(key, p.done) {
		return true
	}
	if err := m.applier.Busy(); err != nil {
		p.done(nil, err)
		return true
	}
	if table.Courier == nil || p.direct == nil || !(*directCoordinator)(m).takesTransactions() {
		p.decline(m.terms())
		return false
	}
	if q.open.Bytes() > maxQueuedBytes {
		p.done(nil, fmt.Errorf("group %q: too many of its transactions wait for other groups: %w", m.spec.Name, group.ErrOverloaded))
		return true
	}
	table.Open(p.direct, &q.open, (*directCoordinator)(m), parked.Request{
		Key: key, Self: coordinator.Address{Name: m.spec.Name, Type: m.spec.Type}, Body: item.Body, Item: new(parkedProposal(*p)), Done: p.done,
	})
	return true
}

func (c *directCoordinator) takesTransactions() bool {
	return c.core.Role() == consensus.Leader && c.applier.MayCoordinate() && (*member)(c).reaches(feature.DirectTransactions)
}

// decline makes a proposal tell its caller that nothing was done.
func (p *proposal) decline(terms protocol.Terms) {
	r := protocol.Decline(protocol.StatusDeclined, "")
	p.item.Body, p.request, p.expires = terms.Item(r.Encode()), r.Kind, 0
}

// dropEarlierTerms refuses the voted items that were opened in an earlier term. Another leader may have told their participants to abort.
func (q *proposalQueue) dropEarlierTerms(m *member) {
	if q.open.Bytes() == 0 {
		return
	}
	q.waiting = slices.DeleteFunc(q.waiting, func(p proposal) bool {
		earlier := p.request == protocol.RequestVoted && p.direct.Term() != m.core.Term()
		if earlier {
			p.done(nil, m.notLeader())
		}
		return earlier
	})
}

// grantReservations lets the parked transactions go on that wait until the object is not locked.
func (q *proposalQueue) grantReservations(m *member) {
	if !q.open.Wanted() || m.applier.Ledger().Holder != (protocol.ID{}) {
		return
	}
	if q.evaluation != nil && q.evaluation.locks || m.appliedAt < min(q.lockedAt, m.core.LastIndex()) {
		return
	}
	q.open.Grant(slices.ContainsFunc(q.waiting, func(p proposal) bool { return p.wantsLock() }))
}
