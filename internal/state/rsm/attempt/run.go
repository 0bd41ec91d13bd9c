package attempt

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// ErrConflict means that a call would not give the answer that its function has seen.
var ErrConflict = errors.New(typedef.Conflict)

// ErrKeyConflict means that another object has taken a unique key that the function has found free.
var ErrKeyConflict = errors.New(typedef.KeyConflict)

var errEnded = fmt.Errorf("%w: an earlier call of the transaction has ended the object", group.ErrInvalidArgument)

// An answer is what one run of a step has given.
type answer struct {
	result  []byte
	err     error
	encoded []byte
	keys    []byte // see typedef.TrialAnswer.Keys
	ended   bool   // only of a Tracked step
}

func run(d *trial.Draft, step *typedef.Step) (a answer) {
	d.BeginCall(step.Refused)
	switch {
	case d.Ended():
		a.err = errEnded
	case step.Query && step.Role != typedef.Rejected:
		a.result, a.err = d.Ask(step.Body)
	default:
		ran := d.Run(stage.Command{Body: step.Body, Token: step.Token}, d.Mark())
		a.result, a.err = ran.Result, ran.Err
	}
	a.encoded = protocol.EncodeAnswer(a.result, a.err, d.Meta.Rules)
	a.keys, a.ended = d.EndCall(a.err != nil), step.Tracked && d.Ended()
	return a
}

func (a *answer) seen() []byte {
	id := protocol.HashOf(a.encoded)
	if a.keys != nil || a.ended { // later calls in other objects depend on these
		id = protocol.HashOf(slices.Concat(id[:], a.keys, []byte{binfmt.ByteOf(a.ended)}))
	}
	return id[:]
}

func (a *answer) matches(step *typedef.Step) bool {
	if step.Role == typedef.Rejected && a.err == nil || !step.Query && a.err != nil {
		return false
	}
	return bytes.Equal(a.seen(), step.Seen)
}

// kept returns the result that a transaction keeps, for the hook OnCommand. The caller has all results already.
func (a *answer) kept(step *typedef.Step) []byte {
	if step.Query {
		return nil
	}
	return a.result
}

// runAgain runs steps until one gives another answer than before. It returns the results up to that step, and its error if it has one.
func runAgain(d *trial.Draft, steps typedef.Steps) ([][]byte, error) {
	results := make([][]byte, 0, len(steps)+1)
	for i := range steps {
		a := run(d, &steps[i])
		if !a.matches(&steps[i]) {
			return results, a.err
		}
		results = append(results, a.kept(&steps[i]))
	}
	return results, nil
}

// Repeat makes the changes of the calls that a function commits, between BeginHolding and EndHolding. It returns the results of the commands, or
// the position of a step and its error. That is ErrConflict, or a refusal that would also meet the function's next attempt.
//
// hold is the encoded lock with which the function has held the object until now, or empty.
func (rs *Records) Repeat(d *trial.Draft, steps typedef.Steps, hold string) (results [][]byte, at int, err error) {
	if len(steps) == 0 {
		return nil, 0, nil
	}
	if !steps[0].Tracked {
		return rs.repeat(d, steps, hold)
	}
	before := d.Mark()
	d.TrackKeys(true)
	defer d.TrackKeys(false)
	if results, at, err = rs.repeat(d, steps, hold); err == nil {
		if err = d.ClaimKept(before, steps[0].Moves); errors.Is(err, group.ErrDuplicate) {
			err = ErrKeyConflict
		}
		at = max(0, slices.IndexFunc(steps, func(s typedef.Step) bool { return !s.Query }))
	}
	if err != nil && !errors.Is(err, globalindex.ErrContended) {
		d.ForgetClaims(before)
	}
	return results, at, err
}

// repeat prefers to run the calls again. They then have the time of the commit, and stream items get their numbers
// without a conflict.
func (rs *Records) repeat(d *trial.Draft, steps typedef.Steps, hold string) (results [][]byte, at int, err error) {
	ticket, before := steps[0].Ticket, d.LastingMark()
	overtaken := false
	if r := rs.find(ticket); r != nil {
		overtaken = r.isOvertaken(d, hold)                 // before its own calls run
		r.expires = min(r.expires, d.Now+int64(checkTime)) // not at once, since this evaluation may be repeated
		rs.remove(r.parent)
	}
	results, err = runAgain(d, steps)
	if at = len(results); at == len(steps) {
		return results, 0, nil
	}
	d.RollBack(before)
	r, sibling := rs.valid(d, ticket, steps).ifRecent(d), d.Refused(before, globalindex.ErrSibling)
	switch {
	case sibling != nil: // no trial can see that, unless its caller tracks the keys
		return nil, at, sibling
	case r == nil:
		return nil, at, ErrConflict
	case errortable.IsRefusal(err) && !steps[at].Query:
		return nil, at, err
	case hold == "" && (err != nil && steps[at].Role == typedef.Succeeded || r.metVerdict):
		// A deadline may have passed, or a key may be free. With a hold, the record applies, so that a random answer cannot
		// conflict forever.
		return nil, at, ErrConflict
	case overtaken, d.Redo(&r.held) != nil:
		return nil, at, ErrConflict
	}
	return append([][]byte(nil), r.results...), 0, nil
}

// Try serves a trial of mode Try or Check on a draft that the caller closes afterwards. cause is the error of the new step.
func (rs *Records) Try(d *trial.Draft, t typedef.Trial) (a typedef.TrialAnswer, cause error) {
	earlier := t.Steps
	if t.Mode == typedef.Try {
		earlier = t.Steps[:len(t.Steps)-1]
	}
	var r *record
	if !t.Short {
		r = rs.valid(d, t.Ticket, earlier)
	} else if r = rs.current(d, t.Ticket); !r.takesShort(&t.Steps[0]) {
		return typedef.TrialAnswer{Status: typedef.Forgotten}, nil
	}
	if r != nil && t.Mode == typedef.Check {
		// Another pass over the function's objects may follow, and takes time in proportion to what has passed since the
		// call.
		r.expires = d.Now + min(max(4*(d.Now-r.time), int64(checkTime)), int64(KeepTime))
		return typedef.TrialAnswer{Ticket: r.ticket}, nil
	}
	r = r.ifRecent(d)
	parent := r
	rs.remove(t.Ticket)
	d.TrackKeys(t.Tracked())
	before, known := d.BeginHolding(), r != nil
	if known {
		rs.remove(parent.parent)
		r = new(*parent) // the two share notes of reads, and more of those do the parent no harm
	} else {
		r = &record{object: d.State.Object, data: d.LastingData(), version: versionOf(d)}
	}
	if d.NoteReads(&r.reads); known && d.Redo(&r.held) != nil {
		d.RollBack(before)
		known, r.index = false, 0
	}
	if !known && t.Short {
		return typedef.TrialAnswer{Status: typedef.Forgotten}, nil
	} else if !known {
		r.steps = digest(protocol.ID{}, earlier)
		if r.results, _ = runAgain(d, earlier); len(r.results) < len(earlier) {
			return typedef.TrialAnswer{Status: typedef.Conflicted}, nil
		}
	}
	a.Status, r.expires = typedef.Renewed, d.Now+int64(KeepTime)
	if t.Mode == typedef.Try {
		step := &t.Steps[len(earlier)]
		last := run(d, step)
		a, cause = last.forCaller(), last.err
		a.Tracked, a.Keys, a.Ended = step.Tracked, last.keys, last.ended
		if t.Listed && cause != nil {
			a.Result = typedef.OutcomeFormat.Append(nil,
				typedef.Outcome{Failed: true, Failure: last.encoded, Answered: errortable.KeyOf(cause) == errortable.Stored})
		}
		if known && (last.keys != nil || !step.Tracked && d.HasClaimed(before)) {
			rs.all, r.parent = append(rs.all, parent), parent.ticket
		}
		step.Settle(a)
		r.steps, r.token = digest(r.steps, t.Steps[len(earlier):]), step.Token
		r.results = append(r.results, last.kept(step))
	}
	if r.index == 0 && slices.ContainsFunc(t.Steps, func(s typedef.Step) bool { return !s.Query }) {
		r.index, r.lock = d.Meta.Index, string(holdIn(d.State.Ledger))
	}
	r.finish(d, before)
	if r.rowsOnly || r.index != 0 { // these are large or seldom checked, and must not pile up
		r.expires = d.Now + int64(redoTime)
	}
	rs.add(d, r)
	a.Ticket = r.ticket
	return a, cause
}

// holdIn returns the encoded lock if that is a hold.
func holdIn(l *ledger.Ledger) []byte {
	if !l.Holder().IsHold() {
		return nil
	}
	return l.EncodedLock()
}

// takesShort reports whether a Short trial may extend the record. Only full trials are checked against the limits of a transaction.
func (r *record) takesShort(step *typedef.Step) bool {
	return r != nil && r.token == step.Token && len(r.results) < typedef.MaxSteps && r.bytes < maxBytes
}

// finish records what the steps have changed, and takes that back.
func (r *record) finish(d *trial.Draft, before trial.Mark) {
	r.metVerdict = r.metVerdict || len(d.Refusals(before)) > 0
	r.rowsOnly = r.index == 0 && d.State.Type.TypeName() == globalindex.ShardType
	r.reads.Rows.AddChanges(d.ChangedRows(before))
	if d.Ended() {
		r.reads.Rows.AddAll()
	}
	r.held, r.time = d.Held(before, false), d.Now
	d.EndHolding(before)
	r.pending = d.Pending(&r.reads)
	r.bytes = 512 + r.reads.Rows.Bytes() + len(r.held.Change) + len(r.held.Requests)
	for _, result := range r.results {
		r.bytes += len(result)
	}
}

// forCaller returns an answer with the error as a plain call would have it.
func (a *answer) forCaller() typedef.TrialAnswer {
	result, err := protocol.DecodeResult(a.encoded)
	if err == nil {
		return typedef.TrialAnswer{Result: result, Seen: a.seen()}
	}
	failed := typedef.TrialAnswer{Status: typedef.Failed, Result: []byte(err.Error()), Seen: a.seen(), Identity: string(errorid.In(err))}
	if _, own := errors.AsType[*group.MachineError](err); !own {
		if sentinel := errors.Unwrap(err); sentinel != nil {
			err = sentinel
		}
		failed.Refusal = err.Error()
	}
	return failed
}
