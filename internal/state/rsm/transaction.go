package rsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/delta"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
)

// A transaction is a two-phase commit, whose coordinator is the first of its groups by name. Each group runs its steps, and holds the result back in a
// lock. The coordinator does so first, and its leader then prepares the others, see Attempt. It waits for a group only while it holds none of a later
// name, so transactions never wait for each other in a circle. One entry of the coordinator decides, and applies or drops its own result.
// It keeps the decision until all participants have heard it.
//
// Each lock of a participant has a token, and a decision commits only the locks whose tokens it names. So a late copy of a prepare, which makes another
// lock, is never committed. A participant that waits for long asks the coordinator. If that has neither the lock nor the decision, it has aborted.
//
// Most transactions of two groups take a shorter way, see transaction_direct.go.

const (
	// maxHeldBytes limits what a lock holds back. An entry must have room for it.
	maxHeldBytes = 6 << 20
	// maxOutcomeBytes is the size of the outcomes that nobody has collected, at which a group begins no more transactions.
	maxOutcomeBytes = 64 << 20
)

// A Lock is a prepared transaction.
type Lock struct {
	ID          ID
	Coordinator string // empty in the coordinator itself
	Token       uint64
	Attempt     Attempt  // that has the lock. In the coordinator: that may decide
	Results     [][]byte // of the steps of this group
	Change      []byte   // of the state, see package delta
	Requests    []byte   // see requestSchedule
	Steps       []byte   // all of them, in typedef.StepsFormat; only in the coordinator, like Conflict
	Key         []byte   // its ID and the fingerprint, if the caller gave one, and one more byte if rememberBrief takes it. Only in the first group
	KeyTime     time.Duration
	Conflict    string // the participant at which the parallel attempt has ended, if it has
	// Time and Label are only in an object that keeps history: the earliest time at which it can commit, and an encoded history.Label.
	Time  int64
	Label []byte

	// A transient lock is never stored. So it can keep a small state, and the machine that has it, in place of a Change.
	transient bool
	data      []byte
	next      *decoded
}

// A Decision ends a transaction.
type Decision struct {
	Attempt      Attempt
	Outcome      typedef.Outcome
	Participants []Participant // that may have a lock
	Forget       []ID          // earlier transactions, as with ChoreForget
}

// A Participant is a group of a transaction other than its coordinator.
type Participant struct {
	Name  string
	Token uint64 // 0 if the transaction is aborted
	// Outcome is the encoded one of a direct transaction, if the participant keeps the caller's key. It is also there if it has a Time.
	Outcome []byte
}

// MustHear reports whether the participant would lose something if it found no decision, and aborted.
func (p Participant) MustHear() bool { return p.Token != 0 || len(p.Outcome) > 0 }

// Resolve returns the request that tells the participant the decision.
func (p Participant) Resolve(id ID) Request {
	return Request{Kind: RequestResolve, ID: id, Number: p.Token, Body: p.Outcome}
}

var lockKey = keyOf(recordLock, "")

// Failure returns the outcome of a transaction that fails at a step.
func Failure(step int, err error) typedef.Outcome {
	return typedef.Outcome{Failed: true, Step: step, Failure: EncodeRefusal(err)}
}

// Holder returns the transaction that has locked the object, or zero.
func (l *Ledger) Holder() ID {
	if l != nil && len(l.lock) >= lockHead {
		return ID(l.lock)
	}
	return ID{}
}

func (l *Ledger) decidesItself() bool { return l.lock[len(ID{})]&lockDecides != 0 }

// Lock returns the lock, if a transaction holds it.
func (l *Ledger) Lock(id ID) (Lock, bool) {
	if id == (ID{}) || l.Holder() != id {
		return Lock{}, false
	}
	return decodeLock(l.lock)
}

// Decisions yields the transactions that were decided here, and whose participants may not know it yet. See Participants.
func (l *Ledger) Decisions() iter.Seq[ID] {
	return func(yield func(ID) bool) {
		for id := range l.scan(keyOf(recordDecision, ""), "") {
			if !yield(ID([]byte(id))) {
				return
			}
		}
	}
}

// Participants returns those of a transaction among the Decisions.
func (l *Ledger) Participants(id ID) []Participant {
	all, _ := decodeParticipants(l.get(id.key(recordDecision)))
	return all
}

// SummarizeResults returns the outcome of steps that have succeeded, unless their results are too large.
func SummarizeResults(results [][]byte) typedef.Outcome {
	size := 0
	for i, r := range results {
		if size += len(r); size > maxKeptResult {
			return Failure(i, fmt.Errorf("the results of a transaction have at most %d bytes: %w", maxKeptResult, group.ErrStateTooLarge))
		}
	}
	return typedef.Outcome{Results: results}
}

// NoObject returns the error of a transaction with a step for a state machine.
func NoObject(name string) error {
	return fmt.Errorf("%w: group %q is a state machine, and only objects take part in transactions: use group.DefineObject", group.ErrInvalidArgument, name)
}

// hold runs steps, and locks the object with their result if all succeed.
func (c *clerk) hold(l *Lock, steps typedef.Steps) typedef.Outcome {
	if c.object == nil {
		return Failure(0, NoObject(c.Name))
	}
	outcome := c.object.rehearse(l, steps)
	if !outcome.Failed {
		l.Results = outcome.Results
		c.recorder.labelLock(l, steps, c.Name)
		c.lock(l)
		c.object.noteRehearsal(l, steps)
	}
	return outcome
}

// lock gives a lock its token, and stores it.
func (c *clerk) lock(l *Lock) {
	id := c.newID("")
	if l.Token = binary.LittleEndian.Uint64(id[:]) | 1; l.Coordinator == "" {
		l.ID = id
	}
	c.set(lockKey, l.encode())
}

// rehearse runs steps, puts what they did into a lock, and takes it back.
func (e *evaluator) rehearse(l *Lock, steps typedef.Steps) typedef.Outcome {
	before := e.lastingMark()
	if e.holding = true; e.tables != nil {
		e.tables.NewCommand()
	}
	defer func() {
		e.rollBack(before)
		e.holding = false
	}()
	results, size := make([][]byte, len(steps)), 0
	for i, step := range steps {
		var err error
		switch name := e.state.Type.TypeName(); {
		case step.Type != name:
			err = fmt.Errorf("group %q is of type %q and not of type %q: %w", e.state.Name, name, step.Type, group.ErrWrongType)
			return Failure(i, err)
		case e.ended:
			return Failure(i, fmt.Errorf("%w: an earlier step has ended the group", group.ErrInvalidArgument))
		case step.Query:
			results[i], err = e.ask(step.Body)
		default:
			results[i], err = e.tryStep(step)
		}
		if err != nil {
			e.last = Run{Command: step.Body, Err: err}
			return typedef.Outcome{Failed: true, Step: i, Failure: EncodeAnswer(nil, err, e.meta.Rules), Answered: e.meta.Rules >= AnswerRules && !retryable.Is(err)}
		}
		if size += len(results[i]); size > maxKeptResult {
			return SummarizeResults(results) // it fails
		}
	}
	l.Requests = bytes.Clone(e.requests[before.requests:])
	if l.transient && len(e.data) <= BatchBytes {
		l.data, l.next = e.data, e.next
	} else if !bytes.Equal(before.data, e.data) {
		l.Change = delta.Append(nil, before.data, e.data)
	}
	if changes := e.changedRows(before); len(changes) > 0 {
		l.Requests = appendBytes(append(l.Requests, requestRows), changes)
	}
	if size := len(l.Change) + len(l.Requests); size > maxHeldBytes {
		return Failure(len(steps)-1, fmt.Errorf("the steps of a group change %d bytes, and a transaction allows %d: %w", size, maxHeldBytes, group.ErrStateTooLarge))
	}
	return SummarizeResults(results)
}

// ask runs a query on the state that the commands so far have left.
func (e *evaluator) ask(query []byte) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			result, err = nil, newPanic(query, p)
		}
	}()
	_ = e.state.before(0, query)
	work := e.takeMachine()
	if work.drift != nil && work.drift.Queries != nil {
		return nil, work.drift.Queries
	}
	meta := e.meta
	if e.state.Build.Schema() != nil {
		meta = e.state.queryMeta(meta, e.journal(), &e.usage)
	}
	work.at(meta)
	return work.query(meta, query)
}

// release removes a lock. With commit, what it has held back takes effect. at is the Time of the transaction's outcome.
func (c *clerk) release(l *Lock, commit bool, at int64) {
	if c.remove(lockKey); commit {
		c.recorder.commitAt(l, at)
	}
	if c.object != nil {
		c.object.endRehearsal(l, commit)
	}
	if e := c.object; commit && e != nil && len(l.Change)+len(l.Requests) > 0 {
		c.wake(c.Ledger.Life() + 1)
		e.commit(l)
	}
}

// commit carries out what rehearse has put into a lock. The state, the timers and the backlog have not grown since.
func (e *evaluator) commit(l *Lock) {
	var err error
	if len(l.data) > 0 {
		e.setData(l.data, false)
		e.next = l.next
	} else if len(l.Change) > 0 {
		var data []byte
		if data, err = delta.Apply(e.data, l.Change, maxObjectBytes); err == nil {
			e.setUndecoded(data)
		}
	}
	if err = errors.Join(err, carryOut(l.Requests, &e.trial)); err != nil {
		e.broken = fmt.Errorf("the result of a transaction does not fit the object: %v: %w", err, ErrDiffers)
	}
}

func outcomeAnswer(o typedef.Outcome) Answer {
	return Answer{Body: typedef.OutcomeFormat.Append(make([]byte, 0, 64), o)}
}

// begin locks the coordinator. The answer has the outcome, or else the transaction's ID for a RequestCollect.
func (c *clerk) begin(r *Request) (Answer, error) {
	steps, err := typedef.StepsFormat.Decode(r.Body)
	if err != nil || steps.Check() != nil || steps.Groups()[0] != c.Name {
		return Answer{}, errBadRequest
	}
	l := Lock{Steps: withToken(steps, r)}
	if c.Rules >= AnswerRules && len(steps) > 2 && len(steps.Groups()) > 2 {
		l.Attempt = Parallel
	}
	if r.ID != (ID{}) {
		if first, err := c.takeKey(&l, r); err != nil || first != nil {
			return Answer{Body: first}, err
		}
	}
	if c.Ledger.bytes(recordOutcome)-c.Ledger.briefBytes() >= maxOutcomeBytes {
		return Answer{}, fmt.Errorf("too many callers of its transactions have not waited for the outcome: %w", group.ErrOverloaded)
	}
	if c.object != nil && c.staysDormant() {
		return Answer{}, errDormant
	}
	own, positions := steps.Of(c.Name)
	outcome := c.hold(&l, own)
	switch {
	case outcome.Failed:
		outcome.Step = positions[outcome.Step]
	case len(own) < len(steps):
		return Answer{Status: StatusPending, Body: l.ID[:]}, nil
	default:
		c.release(&l, true, 0)
	}
	return Answer{Body: c.conclude(&l, outcome)}, nil
}

// takeKey puts the key of a RequestBegin into a lock, and looks it up.
func (c *clerk) takeKey(l *Lock, r *Request) (first []byte, err error) {
	fingerprint, lookUp := fingerprintOf(r), c.lookUp
	l.Key, l.KeyTime = append(bytes.Clone(r.ID[:]), fingerprint[:]...), c.keyTime(r)
	if r.Brief && c.Rules >= AnswerRules {
		l.Key, lookUp = append(l.Key, 1), c.lookUpBrief
	}
	return lookUp(r, fingerprint)
}

// conclude encodes the outcome, and remembers it for the caller's key. A transaction that failed for another reason than the answer of an operation can
// be tried again.
func (c *clerk) conclude(l *Lock, o typedef.Outcome) []byte {
	encoded := outcomeAnswer(o).Body
	switch {
	case len(l.Key) < 2*len(ID{}) || !isAnswered(o):
	case len(l.Key) > 2*len(ID{}):
		c.rememberBrief(ID(l.Key), ID(l.Key[len(ID{}):]), encoded)
	default:
		c.remember(ID(l.Key).key(recordKey), l.KeyTime, ID(l.Key[len(ID{}):]), encoded)
	}
	return encoded
}

// isAnswered reports whether an outcome is an answer, see package retryable. Before AnswerRules only its text tells.
func isAnswered(o typedef.Outcome) bool {
	if !o.Failed || o.Answered {
		return true
	}
	_, err := DecodeResult(o.Failure)
	_, ran := errors.AsType[*group.MachineError](err)
	return ran && !retryable.Is(err)
}

// prepare locks a participant. The answer has the token, and the outcome of its steps.
func (c *clerk) prepare(r *Request) (Answer, error) {
	l, again := c.Ledger.Lock(r.ID)
	outcome, attempt := typedef.Outcome{Results: l.Results}, Attempt(r.Number)
	switch {
	case again && l.Attempt == Parallel && attempt == Ordered: // from now on, a late release must not drop it
		l.Attempt = Ordered
		c.set(lockKey, l.encode())
	case again:
	case r.Brief && c.Ledger.Holder() != ID{}, attempt == Parallel && c.object != nil && c.Rules < AnswerRules:
		return Answer{Status: StatusBusy}, nil
	default:
		steps, err := typedef.StepsFormat.Decode(r.Body)
		if err != nil || len(steps) == 0 || r.Name == "" || r.ID == (ID{}) {
			return Answer{}, errBadRequest
		}
		if c.object != nil && c.staysDormant() {
			return Answer{}, errDormant
		}
		l = Lock{ID: r.ID, Coordinator: r.Name, Attempt: attempt}
		outcome = c.hold(&l, steps)
	}
	return voteOf(&l, outcome), nil
}

// voteOf returns the answer to a prepare.
func voteOf(l *Lock, o typedef.Outcome) Answer {
	o.Time = l.Time
	a := outcomeAnswer(o)
	a.Number = l.Token
	return a
}

// decide ends a transaction in its coordinator, unless that has happened before, or the attempt is over.
func (c *clerk) decide(id ID, d Decision) {
	for _, known := range d.Forget {
		c.remove(known.key(recordDecision))
	}
	l, held := c.Ledger.Lock(id)
	if !held || l.Coordinator != "" || l.Attempt != d.Attempt {
		return
	}
	at := c.recorder.commitTime(d.Outcome.Time)
	if c.release(&l, !d.Outcome.Failed, at); d.Outcome.Time != 0 {
		for i := range d.Participants {
			d.Participants[i].Outcome = outcomeAnswer(typedef.Outcome{Time: at}).Body
		}
	}
	c.remember(id.key(recordOutcome), briefTime, ID{}, c.conclude(&l, d.Outcome))
	if len(d.Participants) > 0 {
		c.set(id.key(recordDecision), appendParticipants(nil, d.Participants))
	}
}

// collect returns the outcome of a transaction, once. See Passes for how it waits.
func (c *clerk) collect(id ID) (Answer, error) {
	outcome := c.recall(id.key(recordOutcome))
	if outcome == nil {
		return Answer{}, group.ErrSessionExpired
	}
	c.remove(id.key(recordOutcome))
	return Answer{Body: outcome.answer()}, nil
}

// resolve ends a transaction in a participant.
func (c *clerk) resolve(id ID, token uint64, outcome []byte) {
	if l, held := c.Ledger.Lock(id); held && l.Coordinator != "" {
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
func (c *clerk) inquire(id ID, participant string) Answer {
	if c.Ledger.Holder() == id {
		l, _ := c.Ledger.Lock(id)
		return Answer{Status: StatusPending, Body: []byte(l.Conflict)}
	}
	for _, p := range c.Ledger.Participants(id) {
		if p.Name == participant {
			return Answer{Number: p.Token, Body: p.Outcome}
		}
	}
	return Answer{}
}
