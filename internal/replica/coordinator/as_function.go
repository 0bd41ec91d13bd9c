package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/txfunc"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// Listed steps run in their objects independently. That is not enough if one frees a unique key that another takes, or
// goes on after it has found a key taken. The caller's node then runs them as a transaction function, in the order of
// the list.

// A TrialPoster is a Poster that can run transaction functions.
type TrialPoster interface {
	Poster
	IndexPoster
	// Query sends a query with the caller's token. With Address.Create, an object that would be created on demand answers
	// as a new one.
	Query(ctx context.Context, to Address, query []byte) ([]byte, error)
}

// A standIn is the txfunc.Fleet of the function that stands in for listed steps.
type standIn struct {
	poster   TrialPoster
	listed   submission
	outcome  typedef.Outcome // of the listed steps, after the last run
	askedKey bool            // the last run has sent a commit
}

var (
	errStepFailed   = errors.New("a step has failed")
	errCommitFailed = errors.New("the commit has ended with a failed outcome")
)

// runAsFunction returns the outcome of listed steps. Their key stores it as usual, see typedef.Concludes.
func runAsFunction(ctx context.Context, p TrialPoster, listed submission) (typedef.Outcome, error) {
	s, first := &standIn{poster: p, listed: listed}, listed.names[0]
	f := txfunc.Function{Fleet: s, Body: func(a *txfunc.Attempt) ([]byte, error) { return s.call(ctx, a) }}
	if listed.begin.Key.ID != (protocol.ID{}) {
		hash := protocol.HashOf(listed.begin.Steps)
		f.Key = &txfunc.Key{Object: txfunc.Object{Name: first, Type: typeOf(listed.steps, first)}, Listed: string(hash[:])}
	}
	_, _, err := f.Run(ctx)
	if err == errStepFailed && f.Key != nil && s.outcome.Answered {
		_, err = s.Transact(ctx, typedef.Steps{f.Key.Step(typedef.OutcomeFormat.Append(nil, s.outcome))})
	}
	// It may have failed because another call with the key has succeeded.
	if f.Key != nil && err != nil && !s.askedKey && ctx.Err() == nil {
		if o, _, err := listed.send(ctx); err != nil || !transaction.NeedsFunction(o) && !transaction.IsContended(o) {
			return o, err
		}
	}
	if err == nil || err == errStepFailed || err == errCommitFailed {
		return s.outcome, nil
	}
	if call, is := errors.AsType[*group.CallError](err); is {
		return s.outcome, callFailed(call.Group, call.Outcome, call)
	} else if _, is := errors.AsType[txfunc.Misuse](err); is {
		return s.outcome, callFailed(first, group.Final, fmt.Errorf("%w: %w", group.ErrInvalidArgument, err))
	}
	return s.outcome, callFailed(first, group.NotProposed, fmt.Errorf("%w: %w", err, group.ErrAborted))
}

// call is the function. After a failure it goes on with the groups of earlier names, since the first failure by name
// counts. But a step may fail only because one that has failed or was skipped has not freed a key, so such a failure
// does not count.
func (s *standIn) call(ctx context.Context, a *txfunc.Attempt) (outcome []byte, err error) {
	s.askedKey = false
	results, failedIn := make([][]byte, len(s.listed.steps)), ""
	stopped := make(map[string]bool) // the groups with a step that has failed or was skipped
	for i, step := range s.listed.steps {
		if stopped[step.Group] || failedIn != "" && step.Group > failedIn {
			stopped[step.Group] = true
			continue
		}
		answer, err := a.Call(ctx, txfunc.Object{Name: step.Group, Type: step.Type}, step.Query, step.Body)
		if err != nil {
			return nil, err
		}
		if results[i] = answer.Result; answer.Status != typedef.Failed {
			continue
		}
		follows := slices.ContainsFunc(a.InTheWay(), func(owner string) bool { return stopped[owner] })
		if stopped[step.Group] = true; follows {
			continue
		}
		if s.outcome, err = typedef.OutcomeFormat.Decode(answer.Result); err != nil {
			return nil, err
		}
		s.outcome.Step, failedIn = i, step.Group
	}
	if failedIn == "" {
		s.outcome = transaction.SummarizeResults(results)
	}
	if s.outcome.Failed {
		return nil, errStepFailed
	}
	return typedef.OutcomeFormat.Append(nil, s.outcome), nil
}

func (s *standIn) Try(ctx context.Context, to txfunc.Object, t typedef.Trial) (typedef.TrialAnswer, error) {
	t.Listed = true
	answer, err := s.poster.Query(ctx, Address{Name: to.Name, Type: to.Type, Create: true}, t.Query())
	if errors.Is(err, group.ErrNoGroup) {
		return typedef.TrialAnswer{Status: typedef.Missing}, err
	} else if err != nil {
		return typedef.TrialAnswer{}, err
	}
	a, err := typedef.TrialAnswerFormat.Decode(answer)
	a.Twice = false
	return a, err
}

func (s *standIn) ReadIndex(ctx context.Context, r *globalindex.Read) (globalindex.Result, error) {
	result, err := s.poster.ReadIndex(ctx, r)
	if err != nil { // its text may name an object that the caller must not know
		result.NotReady = "the owner of a key cannot be found now"
	}
	if result.NotReady != "" {
		return result, callFailed(s.listed.names[0], group.NotProposed,
			globalindex.Unavailable(r.Shape.Name, result.NotReady))
	}
	return result, nil
}

func (s *standIn) Transact(ctx context.Context, steps typedef.Steps) ([][]byte, error) {
	if steps[0].Role.ManagesHolds() {
		o, err := manageHolds(ctx, s.poster, steps)
		if o.Failed {
			err = &txfunc.Conflict{Object: steps[0].Group}
		}
		return o.Results, err
	}
	keyed := s.listed.begin.Key.ID != protocol.ID{}
	t := submission{poster: s.poster, begin: s.listed.begin, steps: steps, names: steps.Groups(), ordered: true}
	t.begin.Steps = typedef.StepsFormat.Append(nil, steps)
	s.askedKey = true
	o, _, err := t.run(ctx)
	switch {
	case err != nil:
		return nil, err
	case !o.Failed:
		if keyed { // an earlier call with the key may have been faster
			s.outcome = o
		}
		return nil, nil
	case bytes.Equal(o.Failure, transaction.KeyConflict(0).Failure):
		return nil, &txfunc.Conflict{Object: globalindex.Reserved}
	case o.Step < 0 || o.Step >= len(steps): // only a stored outcome counts the listed steps
	case bytes.Equal(o.Failure, transaction.Conflict(0).Failure):
		return nil, &txfunc.Conflict{Object: steps[o.Step].Group}
	case !o.Answered:
		failed := &steps[o.Step]
		o.Step = max(0, slices.IndexFunc(s.listed.steps, func(l typedef.Step) bool {
			return l.Group == failed.Group && (failed.Body == nil || bytes.Equal(l.Body, failed.Body))
		}))
	}
	s.outcome = o
	return nil, errCommitFailed
}
