package group

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/data/txfunc"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A transaction is the Caller that the function of Atomically gets.
type transaction struct {
	attempt *txfunc.Attempt
	outside Caller
}

func (t *transaction) Command(ctx context.Context, group string, command []byte, opts ...CallOption) ([]byte, error) {
	switch o := calloption.Resolve(opts); {
	case o.Transaction:
		return nil, misuse("transaction", group, "group.Transact cannot run inside group.Atomically: call each operation through tx")
	case o.Key != "" || !CommandID(o.CommandID).IsZero():
		return nil, misuse("command", group, "a call inside a transaction has no key or ID of its own: use group.AtomicallyWithKey")
	default:
		return t.call(ctx, "command", group, command, o)
	}
}

func (t *transaction) Commands(ctx context.Context, group string, commands [][]byte, opts ...CallOption) []Result[[]byte] {
	results := make([]Result[[]byte], len(commands))
	for i, command := range commands {
		results[i].Value, results[i].Err = t.Command(ctx, group, command, opts...)
	}
	return results
}

func (t *transaction) Query(ctx context.Context, group string, query []byte, opts ...CallOption) ([]byte, error) {
	o := calloption.Resolve(opts)
	if o.AsOf == 0 {
		return t.call(ctx, "query", group, query, o)
	}
	if err := t.attempt.Usable(); err != nil {
		return nil, explainAttempt("query", group, err)
	}
	return t.outside.Query(stray.Own(ctx), group, query, opts...) // the past does not change
}

func (t *transaction) Watch(_ context.Context, group string, _ []byte, _ ...CallOption) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		yield(nil, misuse("watch", group, "a transaction cannot wait for changes: watch outside of group.Atomically"))
	}
}

func (t *transaction) call(ctx context.Context, op, group string, body []byte, o calloption.Options) ([]byte, error) {
	switch q := typedef.ReadQuery(body); {
	case globalindex.IsRead(group, q):
		return nil, misuse(op, group, "to use a global index in a transaction, pass tx itself, and no Caller that wraps it")
	case q.Kind == typedef.TrialQuery:
		return nil, misuse("transaction", group, "to nest a transaction, pass tx itself to group.Atomically, and no Caller that wraps it")
	case o.Type == "":
		return nil, misuse(op, group, "a transaction can call only the operations of a type")
	}
	to := txfunc.Object{Name: group, Type: o.Type, OnDemand: cmp.Or(o.OnDemand, o.Withheld)}
	a, err := t.attempt.Call(ctx, to, op == "query", bytes.Clone(body))
	if call, is := err.(*CallError); is && call.Op == "query" {
		call.Op = op
	}
	if errors.Is(err, ErrWrongType) {
		t.attempt.Doom(err)
	}
	switch {
	case err != nil:
		return nil, explainAttempt(op, group, err)
	case a.Status != typedef.Failed:
		return a.Result, nil
	case a.Refusal == "":
		return nil, errorid.Attach(&MachineError{Text: string(a.Result)}, errorid.ID(a.Identity))
	}
	refusal := &triedRefusal{text: string(a.Result)}
	for _, row := range errortable.Rows() {
		rejects := row.Own == errortable.RejectsCall || row.Own == errortable.RejectsCommand
		if rejects && row.Err.Error() == a.Refusal {
			refusal.sentinel = row.Err
		}
	}
	outcome := Final
	if OutcomeOf(refusal) == NotProposed {
		outcome = NotProposed
	}
	return nil, &CallError{Op: op, Group: group, Attempts: 1, Outcome: outcome, Err: errorid.Attach(refusal, errorid.ID(a.Identity))}
}

// lookUp makes a read of a global index a part of the transaction. o has the options of the indexed type.
func (t *transaction) lookUp(ctx context.Context, read *globalindex.Read, o calloption.Options) (globalindex.Result, error) {
	if read.Verb != globalindex.Lookup {
		return globalindex.Result{}, misuse("query", globalindex.Reserved, "only Get of a unique index can be a part of a transaction: pass the node or client for other reads")
	}
	hits, err := t.attempt.LookUp(ctx, txfunc.Object{Type: o.Type, OnDemand: o.OnDemand}, *read)
	return globalindex.Result{Hits: hits}, explainAttempt("query", globalindex.Reserved, err)
}

// A triedRefusal is an error of an operation that callers get inside a CallError.
type triedRefusal struct {
	errorid.Carrier
	text     string
	sentinel error
}

func (e *triedRefusal) Error() string { return e.text }
func (e *triedRefusal) Unwrap() error { return e.sentinel }

func misuse(op, group, why string) error {
	return &CallError{Op: op, Group: group, Outcome: Final, Err: fmt.Errorf("%w: %s", ErrInvalidArgument, why)}
}

// explainAttempt turns the errors of a txfunc.Attempt into those of this package.
func explainAttempt(op, group string, err error) error {
	if err == txfunc.ErrIndexBehind || err == txfunc.ErrTooManyTaken {
		return &CallError{Op: op, Group: group, Outcome: NotProposed, Err: fmt.Errorf("%w: %w", err, ErrIndexNotReady)}
	}
	switch err := err.(type) {
	case *txfunc.GivenTwice:
		return &CallError{Op: op, Group: group, Outcome: Final, Err: fmt.Errorf("%w: %w", err, ErrDuplicate)}
	case txfunc.Misuse:
		return misuse(op, group, string(err))
	case *txfunc.GaveUp:
		return &CallError{Op: op, Group: group, Outcome: NotProposed, Err: err.Err}
	case *txfunc.Conflict:
		return &CallError{Op: op, Group: group, Outcome: NotProposed, Err: fmt.Errorf("%v: return from the function, and it runs again", err)}
	}
	return err
}

// functionFleet is a Caller as a txfunc.Fleet.
type functionFleet struct{ Caller }

func (f functionFleet) Try(ctx context.Context, to txfunc.Object, t typedef.Trial) (typedef.TrialAnswer, error) {
	answer, err := f.Query(stray.Own(ctx), to.Name, t.Query(), func(o calloption.Options) calloption.Options {
		o.Type, o.OnDemand = to.Type, to.OnDemand
		return o
	})
	if errors.Is(err, ErrNoGroup) { // the outcome is not Final for a group that has ended and lingers
		return typedef.TrialAnswer{Status: typedef.Missing}, err
	} else if err != nil {
		return typedef.TrialAnswer{}, err
	}
	a, err := typedef.TrialAnswerFormat.Decode(answer)
	if err != nil {
		return typedef.TrialAnswer{}, fmt.Errorf("the answer to a call of a transaction cannot be read: %T must pass on its queries unchanged", f.Caller)
	}
	return a, nil
}

func (f functionFleet) ReadIndex(ctx context.Context, read *globalindex.Read) (globalindex.Result, error) {
	return readIndex(stray.Own(ctx), f.Caller, read)
}

func (f functionFleet) Transact(ctx context.Context, steps typedef.Steps) ([][]byte, error) {
	var holds CallOption
	if role := steps[0].Role; role.ManagesHolds() {
		holds = func(o calloption.Options) calloption.Options {
			if o.Holds = true; role.NamesHolds() {
				o.Timeout = typedef.HoldTime // by then they have ended by themselves
			}
			return o
		}
	}
	if err := steps.Check(); err != nil {
		return nil, misuse("transaction", steps[0].Group, err.Error())
	}
	answer, err := f.Command(ctx, steps.Groups()[0], typedef.StepsFormat.Append(make([]byte, 0, 128*len(steps)), steps), holds, asTransaction)
	call, failed := err.(*CallError)
	if failed && call.Outcome != Unknown && holds == nil && matchesAny(err, ErrNoGroup, ErrWrongType, ErrTooManyGroups) {
		return nil, &txfunc.Gone{Object: call.Group, Err: err}
	}
	if err != nil {
		return nil, err
	}
	switch o, err := typedef.OutcomeFormat.Decode(answer); {
	case err != nil, o.Step < 0, o.Step >= len(steps):
	case !o.Failed && len(o.Results) == len(steps):
		return o.Results, nil
	case o.IsConflict():
		return nil, &txfunc.Conflict{Object: steps[o.Step].Group}
	case o.IsKeyConflict():
		return nil, &txfunc.Conflict{Object: globalindex.Reserved}
	case o.Failed:
		failure := errorid.Attach(&MachineError{Op: typedef.Operation(steps[o.Step].Body), Text: string(o.Failure)}, o.Identity())
		return nil, &StepError{Step: o.Step, Group: steps[o.Step].Group, Err: failure}
	}
	return nil, fmt.Errorf("the answer to a transaction cannot be read: %T must pass on the options of its calls", f.Caller)
}
