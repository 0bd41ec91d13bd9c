package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

const (
	// attemptTimeout is how long the first node may try. It may be cut off from the others. The time doubles with each attempt that uses it
	// up, to 24 s. A query goes on beyond it while a leader is working on it.
	attemptTimeout = 3 * time.Second
	// reportTime is the most that a node stops before the deadline of a call, so that the caller learns the reason and the outcome.
	reportTime = 200 * time.Millisecond
)

// Query returns the answer of a group's machine, which is linearizable unless an option asks for less. "This node" in [group.Local],
// [group.Stale] and [group.AnyMember] is the node that the client asks: the leader, if the client knows it and has its address (but see
// [Config].Zone). The query is tried again, at other nodes, until ctx ends or, if ctx has no deadline, until [Config].CallTimeout is over.
func (c *Client) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	stray.Read(ctx, name)
	a, err := c.admit("query", name, nil)
	if err != nil {
		return nil, err
	}
	result, err := c.query(ctx, name, query, opts)
	c.leave(&a, err)
	return result, err
}

func (c *Client) query(ctx context.Context, name string, query []byte, opts []group.CallOption) ([]byte, error) {
	k := c.newCall("query", callstream.Query, name, query, opts)
	return k.run(ctx, func(ctx context.Context) ([]byte, error) {
		a, _, err := k.send(ctx, &k.request, &k.attempts)
		if err != nil {
			return nil, err
		}
		return a.Body, nil
	})
}

// call is one call, with all its attempts.
type call struct {
	client  *Client
	op      string // as in group.CallError
	request callstream.Request
	entry   *entry
	leader  ident.NodeID
	stop    time.Time // when nodes stop trying

	attempts attempts.Command // decides the outcome
	id       group.CommandID  // repeats a command that is in doubt

	tries    int
	rounds   int   // attempts that have failed
	timeouts int   // attempts that have used up their time
	node     *node // of the last attempt, if that has failed
	last     error // of that attempt

	created bool // a node has created the group for this command, so the object must not stay if the command fails
}

func (c *Client) newCall(op string, verb callstream.Verb, name string, body []byte, opts []group.CallOption) *call {
	o := calloption.Resolve(opts)
	if verb == callstream.Query || verb == callstream.Watch {
		body = typedef.AsOf(body, o.AsOf)
	}
	k := &call{client: c, op: op, request: callstream.Request{
		Verb: verb, Name: name, Options: o, OnDemand: o.OnDemand != nil, Body: body,
	}}
	if verb != callstream.Command {
		k.request.Options.Key, k.request.Options.CommandID = "", group.CommandID{}
		k.attempts = attempts.Begin(attempts.Plan{Safeguard: attempts.Harmless})
	}
	return k
}

// run calls do within the time of the call, and returns what the caller gets.
func (k *call) run(ctx context.Context, do func(context.Context) ([]byte, error)) ([]byte, error) {
	if err := k.checkSize(); err != nil {
		return nil, k.failed(err)
	}
	now := time.Now()
	deadline, ok := ctx.Deadline()
	if !ok {
		var cancel context.CancelFunc
		deadline = now.Add(cmp.Or(k.request.Options.Timeout, k.client.timeout))
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	k.stop = deadline.Add(-min(deadline.Sub(now)/10, reportTime))
	k.entry, k.leader = k.client.groups.use(k.request.Name)
	if k.leader == 0 && k.request.Name != "" {
		k.client.missRoute()
	}
	result, err := do(ctx)
	k.client.groups.leave(k.entry, k.leader)
	if err != nil {
		return nil, k.failed(err)
	}
	return result, nil
}

func (k *call) checkSize() error {
	size := k.request.Size()
	if size <= callstream.MaxRequestBytes {
		return nil
	}
	k.attempts.On(attempts.RefusedForGood)
	return fmt.Errorf("it has %d bytes, and a client sends at most 16 MiB: %w", size, group.ErrCommandTooLarge)
}

// failed wraps an error that is not the group's answer.
func (k *call) failed(err error) error {
	if isAnswer(err) {
		return err
	}
	e := &group.CallError{Op: k.op, Group: k.request.Name, Attempts: k.tries, Outcome: k.attempts.Conclude(err), Err: err}
	if k.attempts.Doubtful() {
		e.CommandID = k.id
	}
	return e
}

// isAnswer reports whether an error comes from a group's machine.
func isAnswer(err error) bool {
	_, ok := errors.AsType[*group.MachineError](err)
	return ok
}

// send makes attempts for as long as the state machine c says Retry, and returns its next step. If a node has answered
// with a failure, it returns the answer too.
func (k *call) send(
	ctx context.Context, q *callstream.Request, c *attempts.Command,
) (*callstream.Answer, attempts.Step, error) {
	for {
		q.Proposed = c.Doubtful()
		a, step, err := k.attempt(ctx, q, c)
		if step != attempts.Retry {
			k.node = nil
			return a, step, err
		}
		if ctx.Err() == nil || a != nil {
			k.last = err
		}
		if err := k.pause(ctx); err != nil {
			return nil, c.On(attempts.DeadlinePassed), err
		}
	}
}

// attempt asks one node, which it notes in k.node. It returns an answer, an error, or both.
func (k *call) attempt(
	ctx context.Context, q *callstream.Request, c *attempts.Command,
) (*callstream.Answer, attempts.Step, error) {
	zone := k.client.zone
	if q.Verb == callstream.Query && q.Options.Read == calloption.Local {
		zone = "" // only the leader is known to have a replica
	}
	preferred := k.leader
	mayCreate := preferred == 0 && q.Verb == callstream.Open && q.Options.OnDemand != nil
	if mayCreate {
		preferred = k.client.creator.current()
	}
	s, err := k.client.awaitStream(ctx, zone, preferred, k.node)
	if err != nil {
		return nil, c.On(withoutStream(ctx, err)), err
	}
	if mayCreate {
		k.client.creator.use(s.beat.Load().Node)
	}
	k.node = s.node
	left := time.Until(k.stop)
	if left <= 0 {
		<-ctx.Done()
		return nil, c.On(attempts.RefusedForNow), ctx.Err()
	}
	q.Timeout = min(attemptTimeout<<min(k.timeouts, 3), left)
	if q.Verb == callstream.Query {
		q.Overtime = left - q.Timeout
	}
	if q.Verb == callstream.Command {
		q.Sent = s.stamp.Load()
	}
	answers, err := s.send(ctx, q)
	if err != nil {
		return nil, c.On(attempts.RefusedForNow), err
	}
	c.On(attempts.Sent)
	if q.Verb != callstream.Open || k.rounds > 0 {
		k.tries++
	}
	a, err := s.await(ctx, answers, nil)
	if err != nil {
		if q.Verb == callstream.Query && s.ctx.Err() == nil {
			s.cancel(q.Number)
		}
		k.leader = 0
		return nil, c.On(attempts.NoAnswer), err
	}
	k.leader = a.Leader
	step := a.Judge(q, c)
	if a.Failure == nil {
		return a, step, nil
	}
	if err = a.Failure.Err(); errors.Is(err, context.DeadlineExceeded) {
		k.timeouts++
	}
	return a, step, err
}

// withoutStream returns the event for a call that has found no node to ask.
func withoutStream(ctx context.Context, err error) attempts.Event {
	if errors.Is(err, ErrForbidden) && ctx.Err() == nil {
		return attempts.RefusedForGood
	}
	return attempts.Refused
}

// pause waits before the next attempt: not after the first one, and then longer each time, up to 250 ms.
func (k *call) pause(ctx context.Context) error {
	err := ctx.Err()
	if k.rounds++; k.rounds > 1 && err == nil {
		err = sleep(ctx, min(2*time.Millisecond<<min(k.rounds, 7), 250*time.Millisecond))
	}
	switch {
	case err == nil || k.last == nil:
		return err
	case errors.Is(k.last, err):
		return k.last
	}
	return fmt.Errorf("%w; last: %w", err, k.last)
}
