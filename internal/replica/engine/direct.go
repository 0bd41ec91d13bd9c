package engine

import (
	"fmt"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/parked"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The direct transactions that are open are kept in package parked. This file has what they change in a member's queue of proposals.

// directCoordinator is a member as the parked.Coordinator of its transactions.
type directCoordinator member

func (c *directCoordinator) Evaluates() bool { return c.queue.evaluation != nil }
func (c *directCoordinator) Revisit()        { c.loop.touch((*member)(c)) }

// parkedProposal is a proposal as a parked.Item.
type parkedProposal inProposal

func (p *parkedProposal) Resume(request []byte, done func([]byte, error)) {
	p.Item.Body, p.Done, p.HasTerms = request, done, false // the terms must have the cut of the vote
	p.member.host.Calls.offer(p.member.spec.Group, &p.Proposal)
}

// Expire refuses the item of a transaction, which then frees its participants. A decline would need an entry, and the apply worker may hang.
func (c *directCoordinator) Expire(d *parked.Transaction, why error) {
	m, q := (*member)(c), &c.queue
	i := q.Withdraw((*queueObject)(m), d, why)
	if i < 0 {
		return
	}
	if e := q.evaluation; e != nil {
		e.intact = min(e.intact, i)
	}
	m.loop.touch(m)
}

// Confirm holds back all proposals until a majority has answered, if the leader may have lost it. An item that is proposed without a majority
// keeps its participants locked until there is one again. The round runs beside the prepare, which takes longer.
func (c *directCoordinator) Confirm() {
	m, q, l := (*member)(c), &c.queue, c.loop
	if q.confirming || l.now()-m.inflight.ProposedAt() < int64(parked.ConfirmAfter) &&
		!liveness.HalfDown(l.down, m.core.Configuration().Voters) {
		return
	}
	q.confirming = true
	m.reads.Add((*reader)(m), reads.Probe, func(ReadGrant, error) { // a member that no longer leads refuses the proposals
		q.confirming = false
		l.touch(m)
	})
}

// intercepts takes the proposals that do not join the queue because of direct transactions.
func (q *proposer) intercepts(m *member, p *queue.Proposal) bool {
	switch p.Request.Kind {
	case protocol.RequestDirect:
		return q.park(m, p)
	case protocol.RequestVoted, protocol.RequestDecline:
		if !q.Open.Has(p.Direct) { // another member has opened it
			p.Done(nil, m.notLeader())
			return true
		}
		p.Direct.Queued(m.loop.now())
	case protocol.RequestInquire:
		if m.loop.parked.IsOpen(&q.Open, p.Request.Transaction()) {
			p.Done(protocol.StatusResult(protocol.StatusPending), nil)
			return true
		}
	}
	return false
}

// park opens a transaction. If it returns false, it has declined the proposal, which must join the queue.
func (q *proposer) park(m *member, p *queue.Proposal) bool {
	table, item := &m.loop.parked, &p.Item
	key := parked.Key{Group: m.spec.Group, Term: m.core.Term(), Owner: item.Owner, Command: group.CommandID{Session: item.Session, Sequence: item.Sequence}}
	if table.Join(key, p.Done) {
		return true
	}
	if err := m.applier.Busy(); err != nil {
		p.Done(nil, err)
		return true
	}
	if table.Courier == nil || p.Direct == nil || !(*directCoordinator)(m).takesTransactions() {
		p.Decline(m.terms())
		return false
	}
	if q.Open.Bytes() > maxQueuedBytes {
		p.Done(nil, fmt.Errorf("group %q: too many of its transactions wait for other groups: %w", m.spec.Name, group.ErrOverloaded))
		return true
	}
	table.Open(p.Direct, &q.Open, (*directCoordinator)(m), parked.Request{
		Key: key, Self: coordinator.Address{Name: m.spec.Name, Type: m.spec.Type}, Body: item.Body,
		Item: &parkedProposal{*p, m}, Done: p.Done, Passing: m.passes(),
	})
	return true
}

func (c *directCoordinator) takesTransactions() bool {
	return c.core.Role() == consensus.Leader && c.applier.MayCoordinate() && (*member)(c).reaches(feature.DirectTransactions)
}

// dropEarlierTerms refuses the voted items that were opened in an earlier term. Another leader may have told their participants to abort.
func (q *proposer) dropEarlierTerms(m *member) {
	if q.Open.Bytes() == 0 {
		return
	}
	q.Refuse(func(_ int, p *queue.Proposal) error {
		if p.Request.Kind == protocol.RequestVoted && p.Direct.Term() != m.core.Term() {
			return m.notLeader()
		}
		return nil
	})
}
