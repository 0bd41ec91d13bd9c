package coordinator

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// directWait limits how long the prepare of a direct transaction waits for a leader or in the queue for the lock. The transaction then falls back to a
// RequestBegin. Steps that have begun get as much time as they would after a RequestBegin, since to fall back would run them again.
const directWait = time.Second

// Parked is a direct transaction whose proposal the coordinator's leader keeps in memory.
type Parked struct {
	Group   ident.GroupID
	Self    Address
	ID      protocol.ID
	Request protocol.Request // a RequestDirect
	Parent  tracing.Context
	// Resume proposes a request in place of the caller's. It must be called once. then gets the answer before the caller does, and must not block.
	Resume func(next protocol.Request, then func(result []byte, err error, proposed bool))
}

// Direct takes a parked transaction to its end. It does not wait, and returns false if the node has stopped.
func (c *Courier) Direct(t *Parked) bool {
	return c.Exec.Background(func(ctx context.Context) {
		a := c.beginDirect(t)
		c.endDirect(a, t.ID, c.runDirect(ctx, a, t))
	})
}

// runDirect prepares the participant, has the coordinator decide, and releases the participant. The agents of the two groups repeat what fails.
// It returns false if the coordinator may have a decision that the participant lacks.
//
// Each request is built in a function of its own. With all of them in this frame, the goroutine's stack would have to grow in most transactions.
func (c *Courier) runDirect(ctx context.Context, a *agent, t *Parked) (resolved bool) {
	vote, err := c.prepareDirect(ctx, t)
	locked := err == nil && vote.Status == protocol.StatusDone
	ended := c.resumeDirect(a, t, vote, err)
	if !locked && group.OutcomeOf(err) != group.Unknown {
		return true
	}
	end, err := scheduler.Await(ctx, c.Exec.Exec, ended)
	if err != nil {
		return false
	}
	to := transaction.Participant{Name: t.Request.Reply}
	if !end.known {
		_ = Inquire(ctx, c.Poster, to.Name, transaction.Lock{ID: t.ID, Coordinator: t.Self.Name}) // else the participant asks
		return false
	}
	// The session answers a repeated request with the first answer, which names the lock of another prepare.
	answer, ok := answerIn(end.result)
	if ok && locked && answer.Number == vote.Number {
		to.Token = vote.Number
		if t.Request.KeyIsWithParticipant(t.Self.Name) || asksForTime(vote) { // otherwise only commits are recorded
			to.Outcome = answer.Body
			if outcome, err := typedef.OutcomeFormat.Decode(answer.Body); err != nil || outcome.Failed {
				to.Token = 0
			}
		}
	}
	for c.resolveDirect(ctx, t.ID, to, answer.Cut) != nil {
		// An abort is in no ledger, and a coordinator that hangs answers no inquiry.
		if !locked || to.MustHear() || !c.Exec.Sleep(ctx, inquireAfter) {
			return false
		}
	}
	if to.MustHear() {
		a.noteResolved(t.ID)
	}
	return true
}

// asksForTime reports whether a participant keeps history, and so needs the time of the commit.
func asksForTime(vote protocol.Answer) bool {
	o, _ := typedef.OutcomeFormat.Decode(vote.Body)
	return o.Time != 0
}

// An ending is what has become of the item of a direct transaction.
type ending struct {
	result []byte
	known  bool // the result tells whether this item has made a decision
}

func (c *Courier) resumeDirect(a *agent, t *Parked, vote protocol.Answer, err error) <-chan ending {
	next := protocol.Decline(protocol.StatusDeclined)
	if errors.Is(err, context.DeadlineExceeded) && t.Request.Reply > t.Self.Name { // see PrepareTimeout
		next = protocol.Decline(protocol.StatusAborted)
	} else if err == nil && vote.Status == protocol.StatusDone {
		next = t.Request.Voted(t.ID, vote, a.takeResolved())
		c.Stamp(&next)
	}
	ended := make(chan ending, 1)
	t.Resume(next, func(result []byte, err error, proposed bool) { ended <- ending{result, err == nil || !proposed} })
	return ended
}

// resolveDirect needs no context of its own, since the node's call timeout ends it.
func (c *Courier) resolveDirect(ctx context.Context, id protocol.ID, to transaction.Participant, cut uint64) error {
	resolve := to.Resolve(id)
	resolve.Cut = cut // the coordinator may have got it under another leader
	return unlessGone(c.Poster.Post(ctx, Address{Name: to.Name}, resolve)[0].Err)
}

func answerIn(result []byte) (a protocol.Answer, ok bool) {
	body, err := protocol.DecodeResult(result)
	if err == nil {
		a, err = protocol.DecodeAnswer(body)
	}
	return a, err == nil
}

// StepTime returns how long a group of a direct transaction may take for its steps. As in the general protocol, the group whose name sorts first has
// the caller's time. If the caller gives up, its retry finds the outcome by the key.
func StepTime(r *protocol.Request, first bool) time.Duration {
	if first {
		return max(time.Duration(r.Number), Timeout)
	}
	return PrepareTimeout
}

// prepareDirect asks for the vote. It leaves the caller most of its time to fall back. A group is created only after all earlier names have
// succeeded, see coordination.prepare.
func (c *Courier) prepareDirect(ctx context.Context, t *Parked) (protocol.Answer, error) {
	r := &t.Request
	left, first := cmp.Or(time.Duration(r.Number), Timeout), r.Reply < t.Self.Name
	prepare := r.Prepare(t.ID, t.Self.Name)
	prepare.Stamp = uint64(c.Now().Add(min(directWait, left/3)).UnixNano())
	if c.Traces != nil {
		ctx = tracing.WithParent(ctx, t.Parent)
	}
	ctx, cancel := c.Poster.WithTimeout(ctx, StepTime(r, first))
	defer cancel()
	result := c.Poster.Post(ctx, Address{Name: r.Reply, Type: r.Type, Create: first}, prepare)[0]
	return result.Value, result.Err
}

// beginDirect returns the coordinator's agent, which stays and leaves the decision alone until endDirect.
func (c *Courier) beginDirect(t *Parked) *agent {
	c.mu.Lock()
	a, _ := c.agentLocked(t.Group, t.Self)
	a.directs++
	c.lookSoonLocked(a)
	c.mu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.errands[errandKey{id: t.ID, other: a.self.Name}] = &errand{direct: true}
	return a
}

func (c *Courier) endDirect(a *agent, id protocol.ID, resolved bool) {
	a.mu.Lock()
	a.errands[errandKey{id: id, other: a.self.Name}].direct = false
	a.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.directs--; resolved {
		c.lookSoonLocked(a)
	} else {
		c.wakeLocked(a)
	}
}

// noteResolved lets the next direct transaction, or else a chore, forget a decision.
func (a *agent) noteResolved(id protocol.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.errands[errandKey{id: id, other: a.self.Name}].done = true
	a.resolved = append(a.resolved, id)
	a.settleIn(forgetPause)
}

func (a *agent) takeResolved() (ids []protocol.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := min(len(a.resolved), mostChores)
	ids, a.resolved = a.resolved[:n:n], a.resolved[n:]
	return ids
}
