package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// Parked is a direct transaction whose proposal the coordinator's leader keeps in memory.
type Parked struct {
	Group   ident.GroupID
	Self    Address
	ID      protocol.ID
	Request protocol.DirectBegin
	Parent  tracing.Context
	// Passing says that the coordinator is in memory only for this transaction, and that no other is likely to follow.
	Passing bool
	// Reserve asks that no other transaction locks the coordinator until Unreserve or Resume. granted is called when none has the lock, and must
	// not block.
	Reserve   func(granted func())
	Unreserve func()
	// Resume proposes a request in place of the caller's. It must be called once. then gets the answer before the caller does, and must not block.
	Resume func(next protocol.Request, then func(result []byte, err error, proposed bool))
}

// Direct takes a parked transaction to its end. It does not wait, and returns false if the node has stopped.
func (c *Courier) Direct(t *Parked) bool {
	return c.Exec.Background(func(ctx context.Context) {
		scheduler.GrowStack()
		queued := make(chan struct{})
		a := c.beginDirect(t, queued)
		resolved := c.runDirect(ctx, a, t, queued)
		c.endDirect(a, t.ID, resolved && !t.Passing)
	})
}

// parkedReserver is a parked transaction as the reserver of its poll.
type parkedReserver struct {
	*Parked
	courier *Courier
}

func (r parkedReserver) unreserve() { r.Unreserve() }

func (r parkedReserver) reserve(ctx context.Context, within time.Duration) error {
	ctx, cancel := r.courier.Poster.WithTimeout(ctx, within)
	defer cancel()
	granted := make(chan struct{})
	r.Reserve(func() { close(granted) })
	_, err := scheduler.Await(ctx, r.courier.Exec.Exec, granted)
	return err
}

// runDirect prepares the participants, has the coordinator decide, and releases the participants. The agents of the groups repeat what fails.
// It returns false if the coordinator may have a decision that a participant lacks.
func (c *Courier) runDirect(ctx context.Context, a *agent, t *Parked, queued chan<- struct{}) (resolved bool) {
	p := &poll{poster: c.Poster, each: c.Exec.Each, reserver: parkedReserver{t, c}, now: c.Now}
	votes, refused := c.collectVotes(ctx, t, p)
	if refused == nil {
		a.awaitQueued(ctx, p.ballots[0].predecessor, p.wait())
	}
	ended := c.resumeDirect(a, t, p, votes, refused)
	close(queued)
	end, err := scheduler.Await(ctx, c.Exec.Exec, ended)
	if err != nil {
		return false
	}
	answer := answerIn(end.result)
	verdicts := p.verdicts(votes, answer)
	tell := func(i int) error {
		if !end.known {
			return Inquire(ctx, c.Poster, verdicts[i].Name, transaction.Lock{ID: t.ID, Coordinator: t.Self.Name}) // else the participant asks
		}
		return c.resolveDirect(ctx, t.ID, verdicts[i], answer.Cut, p.hasVoted(verdicts[i].Name))
	}
	if p.each(len(verdicts), len(verdicts), tell) != nil || !end.known {
		return false
	}
	if slices.ContainsFunc(verdicts, transaction.Participant.MustHear) {
		a.noteResolved(t)
	}
	return true
}

func (c *Courier) collectVotes(ctx context.Context, t *Parked, p *poll) ([]transaction.Vote, *refusal) {
	var readable bool
	if p.Direct, readable = transaction.NewDirect(&t.Request, t.ID, t.Self.Name); !readable {
		return nil, &refusal{status: protocol.StatusDeclined}
	}
	if c.Traces != nil {
		ctx = tracing.WithParent(ctx, t.Parent)
	}
	return p.run(ctx)
}

// An ending is what has become of the item of a direct transaction.
type ending struct {
	result []byte
	known  bool // the result tells whether this item has made a decision
}

func (c *Courier) resumeDirect(a *agent, t *Parked, p *poll, votes []transaction.Vote, refused *refusal) <-chan ending {
	var next protocol.Request
	if refused != nil {
		next = protocol.Decline{Status: refused.status, Cause: refused.by}.Request()
	} else {
		next = p.Voted(votes, a.takeResolved())
		c.Stamp(&next)
	}
	ended := make(chan ending, 1)
	t.Resume(next, func(result []byte, err error, proposed bool) { ended <- ending{result, err == nil || !proposed} })
	return ended
}

// resolveDirect tells a participant the decision. It needs no context of its own, since the node's call timeout ends each request.
//
// An abort is in no ledger, and a coordinator that hangs answers no inquiry. So it is repeated until a participant that has voted hears it.
func (c *Courier) resolveDirect(ctx context.Context, id protocol.ID, to transaction.Participant, cut uint64, hasVoted bool) error {
	resolve := to.Resolve(id)
	resolve.Cut = cut // the coordinator may have got it under another leader
	for {
		err := unlessGone(c.Poster.Post(ctx, Address{Name: to.Name}, resolve)[0].Err)
		if err == nil || !hasVoted || to.MustHear() || !c.Exec.Sleep(ctx, inquireAfter) {
			return err
		}
	}
}

// answerIn returns an answer without a Number if the result is an error.
func answerIn(result []byte) (a protocol.Answer) {
	if body, err := protocol.DecodeResult(result); err == nil {
		a, _ = protocol.DecodeAnswer(body)
	}
	return a
}

// beginDirect returns the coordinator's agent, which stays and leaves the decision alone until endDirect.
func (c *Courier) beginDirect(t *Parked, queued <-chan struct{}) *agent {
	c.mu.Lock()
	a, _ := c.agentLocked(t.Group, t.Self)
	a.directs++
	c.lookSoonLocked(a)
	c.mu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.errands[errandKey{id: t.ID, other: a.self.Name}] = &errand{direct: true, queued: queued}
	return a
}

// endDirect has the agent look at its group, soon if mayWait is true, and else at once.
func (c *Courier) endDirect(a *agent, id protocol.ID, mayWait bool) {
	a.mu.Lock()
	a.errands[errandKey{id: id, other: a.self.Name}].direct = false
	a.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.directs--; mayWait {
		c.lookSoonLocked(a)
	} else {
		c.wakeLocked(a)
	}
}

// awaitQueued waits until the item of a predecessor is in the coordinator's queue. An item that overtook it would have to start over.
func (a *agent) awaitQueued(ctx context.Context, predecessor protocol.ID, limit time.Duration) {
	if predecessor == (protocol.ID{}) {
		return
	}
	a.mu.Lock()
	e := a.errands[errandKey{id: predecessor, other: a.self.Name}]
	a.mu.Unlock()
	if e != nil && e.queued != nil {
		_ = a.courier.Exec.Await(ctx, limit, e.queued) // the coordinator checks the order itself
	}
}

// noteResolved lets the next direct transaction, or else a chore, forget a decision. A passing coordinator does not
// wait for that transaction, since the decision keeps it in memory.
func (a *agent) noteResolved(t *Parked) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.errands[errandKey{id: t.ID, other: a.self.Name}].done = true
	a.resolved = append(a.resolved, t.ID)
	if t.Passing {
		a.settleIn(0)
	} else {
		a.settleIn(forgetPause)
	}
}

func (a *agent) takeResolved() (ids []protocol.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := min(len(a.resolved), mostChores)
	ids, a.resolved = a.resolved[:n:n], a.resolved[n:]
	return ids
}
