package router

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

// Commands replicates many commands, see fleet.Node.Commands. The call began at the given time of the router's clock. If it is
// traced, it has one span.
//
// The commands go to the leader together, and one goroutine waits for all answers. A command that gets none goes on alone, with
// the id that it has. So only commandCall needs to know what to do about errors.
func (r *Router) Commands(ctx context.Context, began time.Time, name string, bodies [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	o, deadline := calloption.Resolve(opts), r.deadlineFrom(ctx, began)
	if r.Tracer != nil && len(bodies) > 0 {
		_, end := r.startSpan(ctx, spanCommand, name, bodies[0], o)
		defer end(nil)
	}
	calls := make([]oneOfMany, len(bodies))
	var refusal error
	for i, body := range bodies {
		avoid := backoff{exec: r.Exec, end: deadline}
		calls[i].commandCall = commandCall{router: r, name: name, deadline: deadline, backoff: avoid}
		refusal = calls[i].setBody(body, &o)
	}
	switch {
	case len(calls) == 0:
	case refusal != nil:
		endAll(calls, refusal)
	case o.Key != "":
		endAll(calls, fmt.Errorf("%d commands with the same key: send each in a call of its own: %w", len(calls), group.ErrInvalidArgument))
	case !group.CommandID(o.CommandID).IsZero():
		endAll(calls, fmt.Errorf("%d commands with the same id: repeat each in a call of its own: %w", len(calls), group.ErrInvalidArgument))
	case r.isReady(name):
		r.sendTogether(ctx, calls, &o)
	default:
		calls[0].goOn(ctx, &o) // finds the leader and opens a session, or creates the group
		if r.Exec.Now().Before(deadline) {
			r.sendTogether(ctx, calls[1:], &o)
		} else {
			endAll(calls[1:], context.DeadlineExceeded)
		}
	}
	var open []*oneOfMany
	for i := range calls {
		if !calls[i].step.IsOutcome() {
			open = append(open, &calls[i])
		}
	}
	_ = r.Exec.Each(len(open), len(open), func(i int) error { open[i].goOn(ctx, &o); return nil })
	if i := slices.IndexFunc(calls, func(c oneOfMany) bool { return c.delayed(began) || errors.Is(c.err, context.DeadlineExceeded) }); i >= 0 {
		c := &calls[i] // it stands for the whole batch
		r.noteRetries(began, name, bodies[i], &o, ending{timing.Command, nil, c.tries, c.delayed(began), c.err})
	}
	results := make([]group.Result[[]byte], len(calls))
	for i := range calls {
		c := &calls[i]
		c.discardEmpty(ctx, &o, c.err)
		results[i].Value, results[i].Err = c.report(c.decision)
	}
	return results
}

// oneOfMany is one command of Commands. Its decision is zero until it has an outcome.
type oneOfMany struct {
	commandCall
	decision
}

// goOn makes as many attempts as necessary, for this command alone.
func (c *oneOfMany) goOn(ctx context.Context, o *calloption.Options) { c.decision = c.run(ctx, o) }

// endAll ends commands that have made no attempt.
func endAll(calls []oneOfMany, err error) {
	for i := range calls {
		calls[i].attempts = attempts.Command{} // an ID among the options is a mistake, and repeats nothing
		calls[i].decision = calls[i].decide(attempts.OfPreparation(err, false), err)
	}
}

// isReady reports whether this node can send a command to a group at once: it knows whom to ask, and has a session or needs none.
func (r *Router) isReady(name string) bool {
	route, ok := r.cachedRoute(name)
	if !ok {
		route, ok = r.guess(name, new(backoff))
	}
	return ok && route.Leader != 0 && (r.countsImplicitly(route.Group) || r.Registered(route.Group).Session() != 0)
}

// sendTogether makes one attempt for each command. It ends those that the group answers.
func (r *Router) sendTogether(ctx context.Context, calls []oneOfMany, o *calloption.Options) {
	if len(calls) == 0 {
		return
	}
	first := &calls[0]
	route, err := first.route(ctx)
	if err != nil || r.checkType(ctx, first.name, route, o.Type, &first.backoff) != nil {
		return
	}
	deadline := first.backoff.attemptDeadline(first.deadline)
	w := r.takeWaiter()
	got := &answers{all: make([]answer, len(calls)), missing: len(calls), last: w.done}
	first.limitWait(route, o)
	sent := 0
	for ; sent < len(calls); sent++ {
		c := &calls[sent]
		if ctx.Err() != nil || (c.needsID(route) && c.takeID(ctx, route) != nil) {
			break
		}
		c.sent()
		c.command.Timeout = first.command.Timeout
		if route.Leader == r.ID {
			r.ProposeHere(route.Group, c.command, tracing.Context{}, got.done(sent))
		} else {
			request := rpc.AppendCommand(make([]byte, 0, rpc.CommandHead+len(c.command.Body)), route.Group, &c.command)
			r.Wire.CallAsync(route.Leader, request, deadline, got.done(sent))
		}
	}
	got.skip(len(calls) - sent)
	if route.Leader != r.ID {
		deadline = deadline.Add(time.Second) // see askNode
	}
	if err = w.wait(ctx, r.Exec, deadline); err == nil {
		r.putWaiter(w)
	}
	for i, answer := range got.end()[:sent] {
		a := attempt{err: unanswered(ctx, route.Leader, err), sent: true}
		switch {
		case answer.missing():
		case route.Leader == r.ID:
			a = answeredHere(answer.result, answer.err)
		default:
			a = answeredBy(route.Leader, answer.result, answer.err)
		}
		calls[i].takeFirst(route, o, &a)
	}
}

// takeFirst takes the attempt that was made together with others. After a failure, only the doubt that it leaves
// counts: the command goes on alone, and deals with the error if it meets it again.
func (c *oneOfMany) takeFirst(route cache.Route, o *calloption.Options, a *attempt) {
	if a.err == nil {
		c.decision = c.conclude(c.answered(route, o, a.result))
		return
	}
	c.noteFailure(route, o, a.err)
	if attempts.OfAttempt(a.err, a.sent, true) == attempts.NoAnswer {
		c.attempts.On(attempts.NoAnswer)
	} else {
		c.attempts.On(attempts.RefusedForNow)
	}
}

// answers collects the answers to many attempts.
type answers struct {
	last func([]byte, error) // called with the last answer

	mu      sync.Mutex
	all     []answer
	missing int
	ended   bool // nobody waits any longer
}

type answer struct {
	result []byte
	err    error
}

// missing reports whether there was no answer. An answer has at least one byte.
func (a *answer) missing() bool { return a.result == nil && a.err == nil }

// done returns the function that takes the i-th answer.
func (a *answers) done(i int) func([]byte, error) {
	return func(result []byte, err error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if !a.ended {
			a.all[i] = answer{result, err}
			a.arrived(1)
		}
	}
}

// skip counts attempts that were not made.
func (a *answers) skip(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.arrived(n)
}

func (a *answers) arrived(n int) {
	if a.missing -= n; a.missing == 0 && n > 0 {
		a.last(nil, nil)
	}
}

// end returns the answers that have arrived.
func (a *answers) end() []answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended = true
	return a.all
}
