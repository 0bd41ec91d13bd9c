package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// ErrLeftUndecided is among the causes if a caller has given up while the coordinator was waiting for the votes of the other groups.
var ErrLeftUndecided = errors.New("the transaction had begun, and was waiting for its other groups")

// A ScheduledPoster is a Poster on a node, where calls run side by side and can wait.
type ScheduledPoster interface {
	Scope() *scheduler.Scope
	// Rand returns a number from 0 to n-1.
	Rand(n int) int
}

func eachOf(p Poster) Each {
	if node, ok := p.(ScheduledPoster); ok {
		return node.Scope().Each
	}
	return inTurn
}

// callFailed returns the error of a transaction.
func callFailed(name string, outcome group.Outcome, err error) error {
	failure := &group.CallError{Op: "transaction", Group: name, Outcome: outcome, Err: err}
	if call, ok := errors.AsType[*group.CallError](err); ok { // its id is that of only a part
		failure.Attempts, failure.Err = call.Attempts, call.Err
	}
	return failure
}

// Transact is the caller's part of a transaction whose steps are encoded in body. It returns the encoded typedef.Outcome, or a *group.CallError.
func Transact(ctx context.Context, p Poster, key string, body []byte) ([]byte, error) {
	steps, err := typedef.StepsFormat.Borrow(body)
	if err == nil {
		err = steps.Check()
	}
	if err != nil {
		return nil, callFailed("", group.Final, fmt.Errorf("%w: %w", group.ErrInvalidArgument, err))
	}
	if steps[0].Role.ManagesHolds() {
		outcome, err := manageHolds(ctx, p, steps)
		if err != nil {
			return nil, callFailed(steps.Groups()[0], group.NotProposed, err)
		}
		return typedef.OutcomeFormat.Append(nil, outcome), nil
	}
	t := submission{poster: p, begin: protocol.Begin{Steps: body}, steps: steps, names: steps.Groups()}
	if t.begin.Key, err = protocol.TransactionKey(key); err != nil {
		return nil, callFailed(t.names[0], group.Final, err)
	}
	if t.begin.Key.Brief && !slices.ContainsFunc(steps, func(s typedef.Step) bool { return !s.Query }) {
		t.begin.Key = protocol.Key{} // to read again does no harm
	}
	outcome, encoded, err := t.run(ctx)
	if trials, ok := p.(TrialPoster); ok && err == nil && transaction.NeedsFunction(outcome) {
		outcome, err = runAsFunction(ctx, trials, t)
		encoded = nil
	}
	switch {
	case err != nil:
		return nil, err
	case outcome.Step < 0 || outcome.Step >= len(steps):
		return nil, callFailed(t.names[0], group.Unknown, binfmt.ErrMalformed)
	case outcome.Failed:
		return failureForCaller(outcome, steps[outcome.Step].Group)
	case outcome.Time != 0 || encoded == nil:
		return typedef.OutcomeFormat.Append(nil, typedef.Outcome{Results: outcome.Results}), nil
	}
	return encoded, nil
}

// failureForCaller returns what Transact does for an outcome that has failed in a group.
func failureForCaller(o typedef.Outcome, name string) ([]byte, error) {
	_, err := protocol.DecodeResult(o.Failure)
	if own, is := errors.AsType[*group.MachineError](err); is {
		return typedef.OutcomeFormat.Append(nil, o.ForCaller(own.Text, errorid.In(own))), nil
	}
	if group.OutcomeOf(err) == group.Final {
		return nil, callFailed(name, group.Final, err)
	}
	return nil, callFailed(name, group.NotProposed, err)
}

// A submission is a transaction on its caller's node.
type submission struct {
	poster  Poster
	begin   protocol.Begin
	steps   typedef.Steps
	names   []string
	ordered bool // it must not be direct
}

// Listed steps whose keys are contended are sent at least contendedTries times, and for at least contendedTime.
const contendedTries, contendedTime = 8, 2 * time.Second

// run sends the transaction, and deals with contended keys. Two transactions may have given way to each other, so each
// pauses for a random time in proportion to its attempt. Listed steps are then sent again, and a function gets a
// conflict.
func (t *submission) run(ctx context.Context) (o typedef.Outcome, encoded []byte, err error) {
	node, canWait := t.poster.(ScheduledPoster)
	if !canWait {
		return t.send(ctx)
	}
	x := node.Scope()
	for tries, first := 1, x.Monotonic(); ; tries++ {
		began := x.Monotonic()
		if o, encoded, err = t.send(ctx); err != nil || !transaction.IsContended(o) {
			return o, encoded, err
		}
		longest := min(time.Duration(x.Monotonic()-began+int64(time.Millisecond))*time.Duration(min(tries, 4)), time.Second)
		pause := time.Duration(1 + node.Rand(int(longest)))
		if t.steps[0].Role != typedef.Listed {
			tellHolds(ctx, t.poster, t.steps, typedef.Release)
			x.Sleep(ctx, pause)
			return transaction.KeyConflict(o.Step), nil, nil
		}
		if tries >= contendedTries && x.Monotonic()-first > int64(contendedTime) || !x.Sleep(ctx, pause) {
			return o, encoded, nil
		}
		t.ordered = true // two of its own objects may have claimed the key at the same time
	}
}

// send sends the transaction once, and returns its outcome as the groups have it.
func (t *submission) send(ctx context.Context) (o typedef.Outcome, encoded []byte, err error) {
	p := t.poster
	var name string
	var result group.Result[protocol.Answer]
	if !t.ordered {
		name, result = transactDirectly(ctx, p, &t.begin, t.steps, t.names)
	}
	if name == "" {
		name = t.names[0]
		own, _ := t.steps.Of(name)
		begin := t.begin
		begin.Replaces = protocol.HoldRef(own[0].Hold)
		result = p.Post(ctx, addressOf(&own[0], true), begin.Request())[0]
	}
	if errors.Is(result.Err, group.ErrSessionExpired) { // also from a brief key that has not kept the results
		return o, nil, callFailed(name, group.Unknown, result.Err)
	}
	if result.Err != nil {
		return o, nil, callFailed(name, group.OutcomeOf(result.Err), result.Err)
	}
	if id := result.Value.Body; result.Value.Status == protocol.StatusPending && len(id) == len(protocol.ID{}) {
		result = p.Post(ctx, Address{Name: name}, protocol.Collect{Transaction: protocol.ID(id)}.Request())[0]
		if result.Err != nil {
			if call, ok := errors.AsType[*group.CallError](result.Err); ok && (ctx.Err() != nil || errors.Is(call, context.DeadlineExceeded)) {
				call.Err = fmt.Errorf("%w; %w", call.Err, ErrLeftUndecided)
			}
			return o, nil, callFailed(name, group.Unknown, result.Err)
		}
	}
	if o, err = typedef.OutcomeFormat.Borrow(result.Value.Body); err != nil {
		return o, nil, callFailed(name, group.Unknown, binfmt.ErrMalformed)
	}
	return o, result.Value.Body, nil
}
