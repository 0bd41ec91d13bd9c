package coordinator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// directWait limits how long a direct transaction waits for a leader, a lock or a reservation. The transaction then falls back to a RequestBegin.
// Steps that have begun then get as much time as they would after a RequestBegin, since to fall back would run them again.
const directWait = time.Second

// roundTimeout limits the requests that go to many participants at once. A group that takes longer counts as a conflict, so it does not keep those of
// later names locked.
const roundTimeout = 500 * time.Millisecond

// StepTime returns how long a group of a direct transaction may take for its steps. As in an ordered transaction, the group whose name sorts first has
// the caller's time. If the caller gives up, its retry finds the outcome by the key.
func StepTime(r *protocol.DirectBegin, name string) time.Duration {
	if name == r.First {
		return max(r.Patience, Timeout)
	}
	return PrepareTimeout
}

// A reserver keeps other transactions from locking the coordinator, which goes on with all other work. A transaction needs a reservation before it
// locks a later name. Otherwise its decision would wait for the coordinator's lock against the order of names, perhaps in a circle.
type reserver interface {
	// reserve returns an error if the transaction has no reservation within a time.
	reserve(ctx context.Context, within time.Duration) error
	unreserve()
}

// A ballot is what a poll knows about one participant.
type ballot struct {
	transaction.Vote             // its Token is 0 unless it is locked
	failed           bool        // its steps have
	predecessor      protocol.ID // in its series, or zero
	mayBeLocked      bool
}

// A poll collects the votes of a direct transaction.
type poll struct {
	transaction.Direct
	poster   Poster
	each     Each
	reserver reserver
	now      func() time.Time // the fleet's time

	ballots  []ballot // by name
	reserved bool
}

// A refusal is why a poll has ended without the votes.
type refusal struct {
	status protocol.Status
	by     string
}

// run locks the participants, up to the first one whose steps fail. With several, it first asks all at once, and waits for no lock. After a conflict it
// keeps only the earlier names, and asks for the others one after another.
func (p *poll) run(ctx context.Context) (votes []transaction.Vote, _ *refusal) {
	p.ballots = make([]ballot, 0, len(p.Names)-1)
	for _, name := range p.Names {
		if name != p.Coordinator {
			p.ballots = append(p.ballots, ballot{Vote: transaction.Vote{Name: name}})
		}
	}
	if len(p.ballots) > 1 {
		if !p.reserveFor(ctx, p.Names[len(p.Names)-1]) {
			return nil, &refusal{protocol.StatusDeclined, p.Coordinator}
		}
		p.askAll(ctx)
	}
	for i := range p.ballots {
		b := &p.ballots[i]
		if b.Token == 0 {
			if refused := p.await(ctx, b, i > 0); refused != nil {
				return nil, refused
			}
		}
		if votes = append(votes, b.Vote); b.failed {
			break
		}
	}
	return votes, nil
}

// wait returns how long one group may keep the transaction waiting. A caller with little time then still has some left to fall back.
func (p *poll) wait() time.Duration {
	return min(directWait, cmp.Or(p.Begin.Patience, Timeout)/3)
}

// reserveFor gets the reservation if the lock of a group needs it, and reports whether the transaction may go on.
func (p *poll) reserveFor(ctx context.Context, name string) bool {
	if p.reserved || name <= p.Coordinator {
		return true
	}
	p.reserved = p.reserver.reserve(ctx, p.wait()) == nil
	return p.reserved
}

// askAll leaves the transaction with the locks before the first conflict or up to the first failure, and with nothing after that.
func (p *poll) askAll(ctx context.Context) {
	p.round(ctx, p.ballots, func(ctx context.Context, b *ballot) {
		_ = p.ask(ctx, b, false, p.Prepare(b.Name, false, false)) // any error is a conflict
	})
	last := slices.IndexFunc(p.ballots, func(b ballot) bool { return b.Token == 0 || b.failed })
	if last < 0 {
		return
	}
	if p.reserved && p.ballots[last].Name < p.Coordinator {
		p.reserver.unreserve()
		p.reserved = false
	}
	p.round(ctx, p.ballots[last+1:], func(ctx context.Context, b *ballot) {
		if b.Token, b.failed = 0, false; b.mayBeLocked {
			b.mayBeLocked = release(ctx, p.poster, p.ID, b.Name) != nil
		}
	})
}

// round calls f for some participants at once.
func (p *poll) round(ctx context.Context, some []ballot, f func(context.Context, *ballot)) {
	ctx, cancel := p.poster.WithTimeout(ctx, roundTimeout)
	defer cancel()
	_ = p.each(len(some), len(some), func(i int) error {
		f(ctx, &some[i])
		return nil
	})
}

// await prepares a participant, and waits for its lock. A group is created only after all earlier names have succeeded, see coordination.prepare.
func (p *poll) await(ctx context.Context, b *ballot, holdsOthers bool) *refusal {
	callerHasLeft := holdsOthers && p.Begin.Expires != 0 && uint64(p.now().UnixNano()) > uint64(p.Begin.Expires)
	if callerHasLeft || !p.reserveFor(ctx, b.Name) {
		return &refusal{protocol.StatusDeclined, p.Coordinator}
	}
	ctx, cancel := p.poster.WithTimeout(ctx, StepTime(&p.Begin, b.Name))
	defer cancel()
	err := p.ask(ctx, b, b.Name < p.Coordinator, p.Prepare(b.Name, true, holdsOthers || p.reserved))
	switch {
	case b.Token != 0:
		return nil
	case errors.Is(err, context.DeadlineExceeded) && b.Name != p.Names[0]: // see PrepareTimeout
		return &refusal{protocol.StatusAborted, b.Name}
	}
	return &refusal{protocol.StatusDeclined, b.Name}
}

// ask sends a prepare, and notes the vote if there is one.
func (p *poll) ask(ctx context.Context, b *ballot, create bool, prepare protocol.Request) error {
	to := addressOf(firstStepOf(p.Steps, b.Name), create)
	prepare.SetTimeout(p.now(), p.wait())
	result := p.poster.Post(ctx, to, prepare)[0]
	if result.Err != nil || result.Value.Status != protocol.StatusDone {
		b.mayBeLocked = b.mayBeLocked || group.OutcomeOf(result.Err) == group.Unknown
		return result.Err
	}
	b.Token, b.Outcome, b.mayBeLocked = result.Value.Number, result.Value.Body, true
	outcome, err := typedef.OutcomeFormat.Borrow(b.Outcome)
	b.failed = err != nil || outcome.Failed
	b.predecessor, _ = transaction.Predecessor(outcome)
	return nil
}

// verdicts returns what to tell each participant that may have a lock, given the answer to the item that followed the poll.
func (p *poll) verdicts(votes []transaction.Vote, answer protocol.Answer) []transaction.Participant {
	all := p.Verdicts(votes, answer)
	for _, b := range p.ballots[len(votes):] {
		if b.mayBeLocked {
			all = append(all, transaction.Participant{Name: b.Name})
		}
	}
	return all
}

// hasVoted reports whether a participant is known to have a lock.
func (p *poll) hasVoted(name string) bool {
	return slices.ContainsFunc(p.ballots, func(b ballot) bool { return b.Name == name && b.Token != 0 })
}
