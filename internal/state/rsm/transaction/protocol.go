package transaction

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// maxOutcomeBytes is the size of the outcomes that nobody has collected, at which a group begins no more transactions.
const maxOutcomeBytes = 64 << 20

func outcomeAnswer(o typedef.Outcome) protocol.Answer {
	return protocol.Answer{Body: typedef.OutcomeFormat.Append(make([]byte, 0, 64), o)}
}

// begin locks the coordinator. The answer has the outcome, or else the transaction's ID for a RequestCollect.
func (c *call) begin(r *protocol.Begin) (protocol.Answer, error) {
	steps, err := typedef.StepsFormat.Decode(r.Steps)
	c.groups = steps.Groups()
	if err != nil || steps.Check() != nil || c.groups[0] != c.Name {
		return protocol.Answer{}, protocol.ErrBadRequest
	}
	l := Lock{Steps: withToken(steps, r)}
	if r.Key.ID != (protocol.ID{}) {
		hash := protocol.HashOf(r.Steps)
		if listed := standIn(steps); listed != nil {
			hash = protocol.ID(listed.Seen)
		}
		if first, err := l.Take(c.Context, r.Key, hash); err != nil || first != nil {
			return protocol.Answer{Body: first}, err
		}
	}
	if c.Bytes(ledger.RecordOutcome)-c.BriefBytes() >= maxOutcomeBytes {
		return protocol.Answer{}, fmt.Errorf("too many callers of its transactions have not waited for the outcome: %w", group.ErrOverloaded)
	}
	if err := c.Refusal(); err != nil && c.IsObject {
		return protocol.Answer{}, err
	}
	own, positions := steps.Of(c.Name)
	outcome := c.hold(&l, own)
	switch {
	case outcome.Failed:
		outcome.Step = positions[outcome.Step]
	case len(own) < len(steps):
		return protocol.Answer{Status: protocol.StatusPending, Body: l.ID[:]}, nil
	default:
		c.release(&l, true, 0)
	}
	return protocol.Answer{Body: c.concludeOrdered(&l, outcome)}, nil
}

// conclude encodes the outcome, and remembers it for the caller's key. A transaction that failed for another reason than the answer of an operation can
// be tried again.
func (c *call) conclude(l *Lock, o typedef.Outcome) []byte {
	encoded := outcomeAnswer(o).Body
	if l.Taken() && isAnswered(o) {
		l.Remember(c.Context, encoded, o.Failed)
	}
	return encoded
}

// isAnswered reports whether an outcome is an answer, see errortable.Key. Without feature.RetryableErrors only its
// text tells.
func isAnswered(o typedef.Outcome) bool {
	if !o.Failed || o.Answered {
		return true
	}
	_, err := protocol.DecodeResult(o.Failure)
	_, ran := errors.AsType[*group.MachineError](err)
	return ran && errortable.KeyOf(err) == errortable.Stored
}

// prepare locks a participant. The answer has the token, and the outcome of its steps.
func (c *call) prepare(r *protocol.Prepare) (protocol.Answer, error) {
	l, again := LockOf(c.Ledger, r.Transaction)
	outcome, attempt := typedef.Outcome{Results: l.Results}, r.Attempt
	switch {
	case again && l.Attempt == protocol.Parallel && attempt == protocol.Ordered: // from now on, a late release must not drop it
		l.Attempt = protocol.Ordered
		c.Set(ledger.LockKey, l.encode())
	case again:
	case r.NoWait && c.Locked(), attempt == protocol.Parallel && c.IsObject: // a leader of release 5 asks, and falls back
		return protocol.Answer{Status: protocol.StatusBusy}, nil
	default:
		steps, err := typedef.StepsFormat.Decode(r.Steps)
		if err != nil || len(steps) == 0 || r.Coordinator == "" || r.Transaction == (protocol.ID{}) {
			return protocol.Answer{}, protocol.ErrBadRequest
		}
		if err := c.Refusal(); err != nil && c.IsObject {
			return protocol.Answer{}, err
		}
		l, c.groups = Lock{ID: r.Transaction, Coordinator: r.Coordinator}, steps[0].Groups
		outcome = c.hold(&l, steps)
	}
	return voteOf(&l, outcome), nil
}

// voteOf returns the answer to a prepare.
func voteOf(l *Lock, o typedef.Outcome) protocol.Answer {
	o.Time = l.Time
	a := outcomeAnswer(o)
	a.Number = l.Token
	return a
}

// decide ends a transaction in its coordinator, unless that has happened before, or the attempt is over.
func (c *call) decide(id protocol.ID, d Decision) {
	for _, known := range d.Forget {
		c.Remove(ledger.KeyFor(ledger.RecordDecision, known))
	}
	l, held := LockOf(c.Ledger, id)
	if !held || !l.decides() || l.Attempt != d.Attempt {
		return
	}
	at := c.Timeline.CommitTime(d.Outcome.Time)
	if c.release(&l, !d.Outcome.Failed, at); d.Outcome.Time != 0 {
		for i := range d.Participants {
			d.Participants[i].Outcome = outcomeAnswer(typedef.Outcome{Time: at}).Body
		}
	}
	outcome := c.concludeOrdered(&l, d.Outcome)
	c.RememberOutcome(ledger.KeyFor(ledger.RecordOutcome, id), keys.BriefTime, protocol.ID{}, outcome, d.Outcome.Failed)
	if len(d.Participants) > 0 {
		c.Set(ledger.KeyFor(ledger.RecordDecision, id), appendParticipants(nil, d.Participants))
	}
}

// collect returns the outcome of a transaction, once. See Passes for how it waits.
func (c *call) collect(id protocol.ID) (protocol.Answer, error) {
	outcome := c.Recall(ledger.KeyFor(ledger.RecordOutcome, id), c.Now)
	if outcome == nil {
		return protocol.Answer{}, group.ErrSessionExpired
	}
	c.Remove(ledger.KeyFor(ledger.RecordOutcome, id))
	return protocol.Answer{Body: outcome.Answer()}, nil
}

// resolve ends a transaction in a participant.
func (c *call) resolve(id protocol.ID, token uint64, outcome []byte) {
	if l, held := LockOf(c.Ledger, id); held && !l.decides() {
		if len(outcome) == 0 {
			c.release(&l, l.Token == token, 0)
			return
		}
		o, err := typedef.OutcomeFormat.Decode(outcome)
		if c.release(&l, l.Token == token, o.Time); err == nil {
			c.conclude(&l, o)
		}
	}
}

// inquire tells a participant the token and the outcome for its RequestResolve. Before the decision, the body is the Conflict.
func (c *call) inquire(id protocol.ID, participant string) protocol.Answer {
	if c.Holder() == id {
		l, _ := LockOf(c.Ledger, id)
		return protocol.Answer{Status: protocol.StatusPending, Body: []byte(l.Conflict)}
	}
	for _, p := range Participants(c.Ledger, id) {
		if p.Name == participant {
			return protocol.Answer{Number: p.Token, Body: p.Outcome}
		}
	}
	return protocol.Answer{}
}

// fallBack ends the parallel attempt in the coordinator. The first conflict counts, since its sender relies on the locks of earlier names. The answer is
// that of an inquiry.
func (c *call) fallBack(id protocol.ID, conflict string) protocol.Answer {
	if l, held := LockOf(c.Ledger, id); held && l.decides() && l.Attempt == protocol.Parallel {
		l.Attempt, l.Conflict = protocol.Ordered, conflict
		c.Set(ledger.LockKey, l.encode())
	}
	return c.inquire(id, "")
}

// releaseAttempt drops a participant's lock, unless another attempt has it.
func (c *call) releaseAttempt(id protocol.ID, attempt protocol.Attempt) {
	if l, held := LockOf(c.Ledger, id); held && !l.decides() && l.Attempt == attempt {
		c.release(&l, false, 0)
	}
}
