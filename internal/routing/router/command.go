package router

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

// directRetryTime is how long a direct transaction is retried while nothing is proposed. Then its caller asks the first group, which can abort it.
const directRetryTime = time.Second

func (r *Router) command(ctx context.Context, began time.Time, name string, body []byte, opts []group.CallOption, span tracing.Context) ([]byte, error) {
	call := commandCall{router: r, name: name, span: span, deadline: r.deadlineFrom(ctx, began), backoff: backoff{exec: r.Exec, began: began}}
	o := calloption.Resolve(opts)
	if err := call.setBody(body, &o); err != nil {
		return call.report(call.refuse(err))
	}
	if o.Request && protocol.RequestKind(body[0]) == protocol.RequestDirect {
		call.fallBackAt = began.Add(min(directRetryTime, call.deadline.Sub(began)/2))
	}
	end := call.run(ctx, &o)
	r.noteRetries(began, name, body, &o, ending{timing.Command, nil, call.tries, call.delayed(began), end.err})
	call.discardEmpty(ctx, &o, end.err)
	return call.report(end)
}

// A commandCall is one call of Command. It decides nothing about the outcome: it tells the state machine in attempts
// what has happened, and carries out the step that it gets back.
type commandCall struct {
	router     *Router
	name       string
	span       tracing.Context // of the call, zero if it is not traced
	deadline   time.Time
	fallBackAt time.Time // zero unless it is a direct transaction
	command    engine.Proposal

	attempts attempts.Command
	session  sessionUse  // see command_id.go
	former   formerGroup // see command_group.go
	created  bool        // there was no group, and this call had one created or woken

	backoff backoff
	tries   int
	rounds  int       // tries, and lookups that found nobody to ask
	wakes   int       // how often the call has tried to wake its group
	resumed time.Time // when the last pause between two rounds, or the wait for a new group, ended
	last    error     // of the round before, until this one has made an attempt
}

// A decision is a step of the state machine, with the result or the error that has led to it.
type decision struct {
	step   attempts.Step
	result []byte
	err    error
}

// setBody makes the proposal for a command with its options, and begins its state machine.
func (c *commandCall) setBody(body []byte, o *calloption.Options) error {
	plan := attempts.Plan{Creates: o.OnDemand != nil}
	if id := group.CommandID(o.CommandID); !id.IsZero() {
		plan.Safeguard, c.command.ID = attempts.GivenID, id
	} else if o.Request && protocol.NeedsNoSession(body) {
		plan.Safeguard = attempts.Harmless
	}
	c.attempts = attempts.Begin(plan)
	c.command.Body, c.command.Request = body, isRequest(o)
	switch {
	case o.Transaction:
		return fmt.Errorf("%w: a transaction needs a call of its own", group.ErrInvalidArgument)
	case o.Request:
	case o.Key != "" || o.Edit:
		r, err := protocol.CommandRequest(body, o)
		c.command.Body = r.Encode()
		return err
	default:
		c.addToken(o.Token)
	}
	return nil
}

// isRequest reports whether a command travels as a request even without a token.
func isRequest(o *calloption.Options) bool { return o.Request || o.Key != "" || o.Edit }

// addToken makes a request of a plain command, if it came with a token.
func (c *commandCall) addToken(name string) {
	if name != "" {
		r := protocol.Command{Token: name, Body: c.command.Body}.Request()
		c.command.Body, c.command.Request = r.Encode(), true
	}
}

// run makes attempts until the command has its outcome.
func (c *commandCall) run(ctx context.Context, o *calloption.Options) decision {
	c.backoff.end = c.deadline
	for {
		d := c.try(ctx, o)
		if !d.step.IsOutcome() {
			d = c.follow(ctx, o, d)
		}
		if d.step.IsOutcome() {
			return c.conclude(d)
		}
	}
}

func (c *commandCall) decide(e attempts.Event, err error) decision {
	return decision{step: c.attempts.On(e), err: err}
}

// refuse ends a call that is wrong, before it has made an attempt.
func (c *commandCall) refuse(err error) decision { return c.decide(attempts.RefusedForGood, err) }

// try finds the leader, and makes one attempt.
func (c *commandCall) try(ctx context.Context, o *calloption.Options) decision {
	c.backoff.probeWith(c.router) // the command may have waited for a lock, and have its answer by now
	route, err := c.route(ctx)
	if err == nil {
		if d, wrong := c.checkGroup(route, o); wrong {
			return d
		}
		err = c.checkRoute(ctx, route, o)
	}
	if err == nil && c.needsID(route) {
		if err = c.takeID(ctx, route); err == nil && c.backoff.avoids(route) {
			return c.try(ctx, o) // the leader did not answer while the session was registered: find another route
		}
	}
	if err == nil {
		err = ctx.Err() // propose nothing for a caller that has given up
	}
	if err == nil && o.Key != "" && c.router.Exec.Now().After(c.deadline) {
		err = context.DeadlineExceeded // after a pause of the process, ctx ends a moment later; see rsm.RejectionTime
	}
	if err != nil {
		err = c.explainMissing(ctx, o, err)
		return c.decide(attempts.OfLookup(err, Retriable(err)), withRefusal(c.name, err, c.last))
	}

	c.limitWait(route, o)
	c.sent()
	proposal := c.command
	if c.attempts.State() == attempts.Withdrawing {
		proposal.Request, proposal.Body = true, withdrawal()
	}
	a := c.router.sendCommand(ctx, route, &proposal, c.span, c.backoff.attemptDeadline(c.deadline))
	if a.err != nil {
		return c.failed(ctx, route, o, &a)
	}
	o.NoteLeader(route.Leader)
	return c.answered(route, o, a.result)
}

func (c *commandCall) sent() {
	c.attempts.On(attempts.Sent)
	c.tries++
	c.last = nil
}

// limitWait tells the leader for how long the caller waits, so that it proposes nothing after that. The fleet's own requests have no limit:
// a decision or a message is of use however late it comes.
//
// A node that starts among nodes of release 4 registers before it has recognized them. They would reject a timeout, and the node would then fail
// with that error instead of saying which nodes are too old. So a node without a catalog sends a timeout only to other groups.
func (c *commandCall) limitWait(route cache.Route, o *calloption.Options) {
	c.command.Timeout = 0
	versions := c.router.Versions
	known := versions.FleetHas(feature.CommandTimeouts) || !route.Group.IsCatalog() && versions.Assumes(feature.CommandTimeouts)
	if !o.Request && (route.Leader == c.router.ID || known) {
		c.command.Timeout = max(c.deadline.Sub(c.backoff.now()), 1)
	}
}

// answered takes the encoded answer of the group.
func (c *commandCall) answered(route cache.Route, o *calloption.Options, answer []byte) decision {
	result, err := protocol.DecodeResult(answer)
	d := decision{result: result, err: err}
	copies := c.droppedCopies(answer)
	switch {
	case c.isWithdrawal(o, err):
		d = c.decide(attempts.Withdrawn, protocol.ErrDormant)
	case copies > 0:
		d.step = c.attempts.OnDropped(copies)
	default:
		d.step = c.attempts.On(attempts.OfAnswer(err))
	}
	if !d.step.IsOutcome() {
		d.result, d.err = nil, fmt.Errorf("group %q has dropped the transaction: %w", c.name, group.ErrOverloaded)
		return d
	}
	c.noteAnswer(route, answer)
	return d
}

// droppedCopies returns how many copies of a direct transaction the leader has dropped, if that matters.
func (c *commandCall) droppedCopies(answer []byte) int {
	if c.fallBackAt.IsZero() || !c.attempts.Doubtful() {
		return 0
	}
	return protocol.RefusedCopies(answer)
}

// failed takes an attempt that the group has not answered.
func (c *commandCall) failed(ctx context.Context, route cache.Route, o *calloption.Options, a *attempt) decision {
	c.noteFailure(route, o, a.err)
	ctx, cancel := c.backoff.limit(ctx)
	defer cancel()
	err := c.router.unlessHalted(ctx, c.name, a.err)
	event := attempts.OfAttempt(err, a.sent, Retriable(err))
	if event == attempts.SessionExpired {
		if stale := c.checkNewest(ctx, route); stale != nil {
			return c.decide(attempts.OfPreparation(stale, Retriable(stale)), withLast(c.name, stale, errUnknownID))
		}
	}
	return c.decide(event, err)
}

// noteFailure remembers what the error of an attempt says about the node and the leader.
func (c *commandCall) noteFailure(route cache.Route, o *calloption.Options, err error) {
	c.backoff.note(route, err)
	mayWaitForLock := isRequest(o) && errors.Is(err, rpc.ErrNoAnswer) && !c.router.Health.IsGone(route.Leader)
	if mayWaitForLock {
		c.backoff.stillAsk()
	}
	c.learn(route, err)
}

// follow carries out a step that comes before the next attempt. It returns an outcome if the call ends instead.
func (c *commandCall) follow(ctx context.Context, o *calloption.Options, d decision) decision {
	c.backoff.waits()
	ctx, cancel := c.backoff.limit(ctx)
	defer cancel()
	switch d.step {
	case attempts.Renew:
		c.dropID(d.err)
	case attempts.AskFormer:
		c.turnToFormer(o, d.err)
	case attempts.Create, attempts.Wake:
		err := c.create(ctx, o, d.step)
		if err == nil {
			return d
		}
		if d = c.decide(attempts.OfPreparation(err, Retriable(err)), err); d.step.IsOutcome() {
			return d
		}
		return c.awaitRetry(ctx, o, d)
	}
	if turnsElsewhere := d.step != attempts.Retry && errors.Is(d.err, group.ErrNoGroup); turnsElsewhere {
		return d // the next attempt has another group or another request, so it need not wait
	}
	return c.awaitRetry(ctx, o, d)
}

// errUnknownID stands for ErrSessionExpired in the error of a call that has run out of time. That error would tell the
// caller to give up the command's ID, although an earlier group of the name may still know it.
var errUnknownID = errors.New("the group did not know the command's ID")

// awaitRetry pauses after a round that has failed, or gives up.
func (c *commandCall) awaitRetry(ctx context.Context, o *calloption.Options, d decision) decision {
	if c.fallsBack(d.err) {
		return c.decide(attempts.DeadlinePassed, d.err)
	}
	if !o.Request { // the steps of a transaction go on
		if err := c.backoff.yield(ctx, c.rounds, c.attempts.Doubtful(), d.err); err != nil {
			return c.decide(attempts.DeadlinePassed, err)
		}
	}
	c.last = d.err
	if errors.Is(d.err, group.ErrSessionExpired) {
		c.last = errUnknownID
	}
	if err := c.pause(ctx, d.err); err != nil {
		return c.decide(attempts.DeadlinePassed, fmt.Errorf("%w; last: %w", err, noLeader(c.name, c.last)))
	}
	return d
}

// pause waits before the next round, unless the call's time is over.
func (c *commandCall) pause(ctx context.Context, err error) error {
	if c.router.Exec.Now().After(c.deadline) {
		return context.DeadlineExceeded
	}
	c.rounds++
	err = c.router.Backoff(ctx, c.backoff.level(c.rounds, err), err)
	c.resumed = c.router.Exec.Now()
	return err
}

// lockedPrepareRounds is after how many rounds, or about 0.3 s, a prepare gives up on an object that refuses it with ErrLocked, as one does that a
// rewind has frozen. Its transaction holds other objects meanwhile, and the same rewind may be waiting for them.
const lockedPrepareRounds = 6

// fallsBack reports whether a failed attempt ends the call, see directRetryTime. The prepare of a direct transaction
// ends when it expires, unless its steps may be running.
func (c *commandCall) fallsBack(err error) bool {
	certain, locked := !c.attempts.Doubtful(), errors.Is(err, errortable.ErrLocked)
	if c.command.Request && (certain || locked) {
		r, _ := protocol.DecodeRequest(c.command.Body)
		if r.PreparesDirect() {
			return c.router.Clock.Now().UnixNano() > r.Expires()
		}
		if r.Kind == protocol.RequestPrepare && locked {
			return c.rounds >= lockedPrepareRounds
		}
	}
	return certain && !c.fallBackAt.IsZero() && c.router.Exec.Now().After(c.fallBackAt)
}

// conclude releases the ID of a command that has its outcome, and chooses the words for a group that is gone.
func (c *commandCall) conclude(d decision) decision {
	c.releaseID(c.attempts.KeepsID(d.err))
	switch {
	case d.step == attempts.NotProposed && c.attempts.Safeguard() == attempts.GivenID:
		d.err = errortable.ErrEndedWithoutID
	case d.step == attempts.Final && errors.Is(d.err, protocol.ErrDormant):
		d.err = fmt.Errorf("group %q has ended: %w", c.name, group.ErrNoGroup)
	}
	return d
}

// report returns what the caller gets. An error that is not from the group's machine becomes a group.CallError.
func (c *commandCall) report(d decision) ([]byte, error) {
	if d.err == nil {
		return d.result, nil
	}
	if _, answered := errors.AsType[*group.MachineError](d.err); answered && d.step == attempts.Answer {
		return nil, d.err
	}
	failure := &group.CallError{
		Op: "command", Group: c.name, Attempts: c.tries, Outcome: c.attempts.Conclude(d.err), Err: c.router.withNames(d.err),
	}
	if c.attempts.Doubtful() {
		failure.CommandID = c.command.ID
	}
	return nil, failure
}
