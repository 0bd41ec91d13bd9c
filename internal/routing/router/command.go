package router

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/routing/sessionclient"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// directRetryTime is how long a direct transaction is retried while nothing is proposed. Then its caller asks the first group, which can abort it.
const directRetryTime = time.Second

// errUnknownID stands for ErrSessionExpired in the error of a call that has run out of time. That error would tell the
// caller to give up the command's ID, although an earlier group of the name may still know it.
var errUnknownID = errors.New("the group did not know the command's ID")

func (r *Router) command(ctx context.Context, began time.Time, name string, body []byte, opts []group.CallOption, span tracing.Context) ([]byte, error) {
	call := commandCall{router: r, name: name, span: span, deadline: r.deadlineFrom(ctx, began), backoff: backoff{exec: r.Exec, began: began}}
	o := calloption.Resolve(opts)
	if err := call.setBody(body, &o); err != nil {
		return call.answer(nil, err)
	}
	if o.Request && protocol.RequestKind(body[0]) == protocol.RequestDirect {
		call.fallBackAt = began.Add(min(directRetryTime, call.deadline.Sub(began)/2))
	}
	result, err := call.run(ctx, o)
	r.noteRetries(began, name, body, &o, ending{timing.Command, nil, call.tries, call.delayed(began), err})
	call.discardEmpty(ctx, o, err)
	if call.repeated && !call.proposed && errors.Is(err, protocol.ErrEnded) {
		err = fmt.Errorf("%w, without the command ID", err)
	}
	return call.answer(result, err)
}

// commandCall is one call of Command, with all its attempts.
type commandCall struct {
	router      *Router
	name        string
	span        tracing.Context // of the call, zero if it is not traced
	deadline    time.Time
	fallBackAt  time.Time // zero unless it is a direct transaction
	command     engine.Proposal
	group       ident.GroupID // of the session in command.ID
	prepared    bool          // command has its id, and group is set
	registers   bool          // the group has refused the implicit session
	tries       int
	rounds      int       // tries, and lookups that found nobody to ask
	resumed     time.Time // when the last pause between two rounds, or the wait for a new group, ended
	revives     int
	unsettled   int // attempts that may have been proposed
	backoff     backoff
	proposed    bool                 // some attempt may have been proposed
	repeated    bool                 // the id was given by the application
	borrowed    bool                 // another caller repeats the command too, and frees its slot
	sessionless bool                 // see protocol.NeedsNoSession. It has no id, and never counts as proposed: any group of the name may get it
	created     bool                 // there was no group, and this call had one created
	unreadable  bool                 // the leader has refused the last attempt, since its build cannot read it
	dormant     bool                 // the group lingers, and this call cannot create the next one
	firstSend   bool                 // a client has given the ID, and no earlier call with it was proposed
	withdrawn   error                // what the call returns if no copy of its command was applied, see withdraw
	plain       bool                 // it is a request only because of its token
	creates     *calloption.OnDemand // of a client's command, whose options create nothing

	// former is set while the command asks the group that gave it its id, which has ended. It is the error of the call if
	// the fleet has forgotten that group.
	former      error
	formerRoute cache.Route
	mayBeLater  bool // the ID may be of a later group of the name than this node knows
}

// setBody makes the proposal for a command with its options.
func (c *commandCall) setBody(body []byte, o *calloption.Options) error {
	c.command.Body, c.command.Request = body, o.Request || o.Key != "" || o.Edit
	switch {
	case o.Transaction:
		return fmt.Errorf("%w: a transaction needs a call of its own", group.ErrInvalidArgument)
	case o.Request:
		c.sessionless = protocol.NeedsNoSession(body)
	case o.Key != "" || o.Edit:
		r, err := protocol.CommandRequest(body, o)
		c.command.Body = r.Encode()
		return err
	default:
		c.addToken(o.Token)
	}
	return nil
}

// addToken makes a request of a plain command, if it came with a token.
func (c *commandCall) addToken(name string) {
	if name != "" {
		r := protocol.Command{Token: name, Body: c.command.Body}.Request()
		c.command.Body, c.command.Request, c.plain = r.Encode(), true, true
	}
}

// answer returns what the caller gets. An error that is not from the group's machine becomes a group.CallError.
func (c *commandCall) answer(result []byte, err error) ([]byte, error) {
	if err == nil {
		return result, nil
	}
	var answered *group.MachineError
	if errors.As(err, &answered) {
		return nil, err
	}
	return nil, &group.CallError{
		Op: "command", Group: c.name, Attempts: c.tries, Outcome: c.outcome(err), CommandID: c.report(), Err: c.router.withNames(err),
	}
}

func (c *commandCall) outcome(err error) group.Outcome {
	if c.proposed {
		return group.Unknown
	}
	if !c.unreadable && group.OutcomeOf(err) == group.Final {
		return group.Final
	}
	if errors.Is(err, group.ErrSessionExpired) && c.repeated {
		return group.Unknown
	}
	return group.NotProposed
}

// report returns the id with which the application can repeat the command. It is zero if the command was not proposed.
func (c *commandCall) report() group.CommandID {
	if c.proposed {
		return c.command.ID
	}
	return group.CommandID{}
}

func (c *commandCall) run(ctx context.Context, o calloption.Options) ([]byte, error) {
	if id := group.CommandID(o.CommandID); !id.IsZero() {
		// The application repeats a command whose outcome it does not know, so it may have been proposed already.
		c.repeated, c.proposed, c.command.ID, c.mayBeLater = true, true, id, true
	}
	c.backoff.end = c.deadline
	between, limited := ctx, false // the context for what happens between attempts
	var last error                 // of the round before, until this one has made an attempt
	for {
		c.backoff.probeWith(c.router) // the command may have waited for a lock, and have its answer by now
		route, err := c.route(between)
		if err == nil && o.Group != 0 && route.Group != o.Group {
			if route.Group < o.Group { // the caller knows a later group of the name, and its next call must find that
				c.router.ForgetRoute(c.name, route.Group)
			}
			c.retain()
			if c.proposed {
				return nil, fmt.Errorf("group %s was replaced before it answered: %w", o.Group, rpc.ErrNoAnswer)
			}
			return nil, fmt.Errorf("group %s has been replaced: %w", o.Group, rpc.ErrNobodyToAsk)
		}
		if err == nil && o.Request {
			err = c.router.refuseRenamed(c.name, route.Group, c.command.Body)
		}
		if err == nil && c.former == nil {
			err = c.router.checkType(ctx, c.name, route, o.Type, &c.backoff)
			if errors.Is(err, group.ErrWrongType) && o.OnDemand != nil && c.revives == 0 {
				err = protocol.ErrDormant // it may just have ended, which the catalog does not know yet
			}
		}
		if err == nil {
			fresh := !c.prepared && !c.sessionless
			if err = c.prepare(ctx, route); err == nil {
				err = ctx.Err() // propose nothing for a caller that has given up
			}
			if err == nil {
				if fresh && c.backoff.avoids(route) {
					continue // the leader did not answer while the session was registered: find another route
				}
				c.tries++
				last = nil
				c.limitWait(route, &o)
				a := c.router.sendCommand(ctx, route, &c.command, c.span, c.backoff.attemptDeadline(c.deadline))
				if err = c.settle(route, &a); err == nil {
					return c.decode(a.result)
				}
			}
		}
		if !limited {
			var cancel context.CancelFunc
			between, cancel = c.backoff.limit(ctx)
			defer cancel()
			limited = true
		}
		if c.backoff.waits(); errors.Is(err, group.ErrNoGroup) {
			if err = c.withoutGroup(between, o, err); err == nil {
				continue
			}
		}
		if err = c.router.unlessHalted(between, c.name, err); !c.retriable(err) || c.fallsBack(err) {
			if c.proposed && !errors.Is(err, group.ErrSessionExpired) {
				c.retain()
			} else {
				c.finish()
			}
			return nil, withLast(c.name, err, last)
		}
		if !o.Request { // the steps of a transaction go on
			if err := c.backoff.yield(ctx, c.rounds, c.proposed, err); err != nil {
				c.retain()
				return nil, err
			}
		}
		if last = err; errors.Is(err, group.ErrSessionExpired) {
			last = errUnknownID
		}
		if c.router.Exec.Now().After(c.deadline) {
			err = context.DeadlineExceeded
		} else {
			err = c.pause(between, err)
		}
		if err != nil {
			c.retain()
			return nil, fmt.Errorf("%w; last: %w", err, noLeader(c.name, last))
		}
	}
}

// lockedPrepareRounds is after how many rounds, or about 0.3 s, a prepare gives up on an object that refuses it with ErrLocked, as one does that a
// rewind has frozen. Its transaction holds other objects meanwhile, and the same rewind may be waiting for them.
const lockedPrepareRounds = 6

// fallsBack reports whether a failed attempt ends the call, see directRetryTime. The prepare of a direct transaction
// ends when it expires, unless its steps may be running.
func (c *commandCall) fallsBack(err error) bool {
	if c.command.Request && (!c.proposed || errors.Is(err, retryable.ErrLocked)) {
		r, _ := protocol.DecodeRequest(c.command.Body)
		if r.PreparesDirect() {
			return c.router.Clock.Now().UnixNano() > r.Expires()
		}
		if r.Kind == protocol.RequestPrepare && errors.Is(err, retryable.ErrLocked) {
			return c.rounds >= lockedPrepareRounds
		}
	}
	return !c.fallBackAt.IsZero() && !c.proposed && c.router.Exec.Now().After(c.fallBackAt)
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

// settle takes the outcome of an attempt. It returns nil if the group has answered.
func (c *commandCall) settle(route cache.Route, a *attempt) error {
	if a.err == nil && c.proposed && !c.fallBackAt.IsZero() {
		if copies := protocol.RefusedCopies(a.result); copies > 0 && (c.repeated || copies <= c.unsettled) { // an attempt that the leader has not counted may commit
			return fmt.Errorf("group %q has dropped the transaction: %w", c.name, group.ErrOverloaded)
		}
	}
	if a.err == nil {
		c.finish()
		c.noteAnswer(route, a.result)
		return nil
	}
	c.backoff.note(route, a.err)
	if c.command.Request && !c.plain && errors.Is(a.err, rpc.ErrNoAnswer) && !c.router.Health.IsGone(route.Leader) {
		c.backoff.stillAsk()
	}
	c.unreadable = errors.Is(a.err, group.ErrUnknownOperation) || errors.Is(a.err, group.ErrInvalidArgument)
	// ErrSessionExpired means that this attempt applied nothing.
	if a.sent && !c.sessionless && !errors.Is(a.err, group.ErrSessionExpired) {
		c.proposed, c.unsettled = true, c.unsettled+1
	}
	c.learn(route, a.err)
	return a.err
}

// prepare gives the command an id in the session with the group of the route. Later attempts keep the id. If the name
// belongs to another group by now, the command gets a new id there, unless it may have been proposed already.
func (c *commandCall) prepare(ctx context.Context, route cache.Route) error {
	if c.sessionless {
		return nil
	}
	if c.mayBeLater && c.borrowed && route.Group > c.group {
		c.prepared = false // only an old route has suggested that the ID is of the earlier group
	}
	if c.prepared {
		if c.group != route.Group {
			if c.proposed {
				return fmt.Errorf("the group that got the command was removed, and another one is named %q: %w", c.name, group.ErrNoGroup)
			}
			c.finish()
			c.prepared, c.registers = false, false
		} else {
			return nil
		}
	}
	if c.repeated {
		c.prepared, c.group = true, route.Group
		if c.borrowed = !c.router.resume(c.group, c.command.ID); !c.borrowed {
			c.command.Owner = c.router.ownerOf(c.command.ID)
		}
		return nil
	}
	id, slots, err := c.router.NewID(route.Group, !c.registers)
	if errors.Is(err, sessionclient.ErrNoSession) {
		c.backoff.waits()
		s := c.router.Registered(route.Group)
		if err := c.establish(ctx, s, route.Group); err != nil {
			return err
		}
		id, slots, err = c.router.NewID(route.Group, false)
	}
	if err != nil {
		return err
	}
	c.prepared, c.group, c.command.ID, c.command.Slots = true, route.Group, id, slots
	c.command.Owner = c.router.ownerOf(id)
	return nil
}

// establish registers a session. If another call is doing that already, it waits for that call.
func (c *commandCall) establish(ctx context.Context, s *sessionclient.Client, g ident.GroupID) error {
	ctx, cancel := c.backoff.limit(ctx)
	defer cancel()
	return s.Establish(ctx, c.router.Exec, func(ctx context.Context) (uint64, error) {
		for {
			route, err := c.router.routeAvoiding(ctx, c.name, &c.backoff)
			if err == nil && route.Group != g {
				// The name stands for another group now. Nothing was proposed yet, so the call can go to that group.
				return 0, errStaleRoute(c.name)
			}
			if err == nil {
				c.tries++
				var id uint64
				if id, err = c.router.register(ctx, route, c.backoff.attemptDeadline(c.deadline)); err == nil {
					return id, nil
				}
				c.backoff.note(route, err)
				c.router.learn(c.name, route, err)
			}
			// If the answer to a registration is lost, the group may have a session that nobody uses. It expires, and
			// has applied no command.
			if err = c.router.unlessHalted(ctx, c.name, err); !c.retriable(err) || c.fallsBack(err) {
				return 0, err
			}
			if c.router.Exec.Now().After(c.deadline) {
				return 0, fmt.Errorf("%w; last: %w", context.DeadlineExceeded, noLeader(c.name, err))
			}
			if e := c.pause(ctx, err); e != nil {
				return 0, fmt.Errorf("%w; last: %w", e, noLeader(c.name, err))
			}
		}
	})
}

// pause waits before the next round.
func (c *commandCall) pause(ctx context.Context, err error) error {
	c.rounds++
	err = c.router.Backoff(ctx, c.backoff.level(c.rounds, err), err)
	c.resumed = c.router.Exec.Now()
	return err
}

func (c *commandCall) finish() {
	if c.prepared && !c.borrowed {
		c.router.release(c.group, c.command.ID, false)
	}
}

// retain ends the call. The id stays repeatable if the command may have been proposed.
func (c *commandCall) retain() {
	if c.prepared && !c.borrowed {
		c.router.release(c.group, c.command.ID, c.proposed)
	}
}

// retriable reports whether another attempt can help. If the session has expired, it also makes sure that the next
// attempt uses another one.
func (c *commandCall) retriable(err error) bool {
	if errors.Is(err, protocol.ErrEnded) {
		// The group has not applied the command and never will. Under a new id it can go to the next group of the name. But
		// if the id came from the application, another call may be doing so.
		c.proposed, c.former = false, nil
		return !c.repeated
	}
	if errors.Is(err, group.ErrSessionExpired) {
		if c.repeated && c.former == nil {
			c.finish()
			c.former, c.prepared = err, false // an earlier group of the name may have given the id
			return true
		}
		if c.repeated || c.proposed {
			return false // it may have been applied: under another id it could be applied again
		}
		if c.finish(); session.IsImplicit(c.command.ID) {
			c.registers = true
		} else {
			c.router.Registered(c.group).Reset(c.command.ID.Session)
		}
		c.prepared = false
		return true
	}
	return Retriable(err)
}

// sendCommand sends a command to the leader of a route and waits for the result.
func (r *Router) sendCommand(ctx context.Context, route cache.Route, c *engine.Proposal, span tracing.Context, deadline time.Time) attempt {
	if route.Leader == r.ID {
		w := r.takeWaiter()
		r.ProposeHere(route.Group, *c, span, w.done)
		if err := w.wait(ctx, r.Exec, deadline); err != nil {
			return attempt{err: unanswered(ctx, r.ID, err), sent: true}
		}
		a := answeredHere(w.result, w.err)
		r.putWaiter(w)
		return a
	}
	request := rpc.AppendTraced(make([]byte, 0, rpc.TracedHead+rpc.CommandHead+len(c.Body)), span)
	return r.ask(ctx, route, rpc.AppendCommand(request, route.Group, c), deadline)
}

// answeredHere returns the outcome of an attempt at this node's member.
func answeredHere(result []byte, err error) attempt {
	return attempt{result: result, err: err, sent: err != nil && group.OutcomeOf(err) == group.Unknown}
}

func (r *Router) register(ctx context.Context, route cache.Route, deadline time.Time) (uint64, error) {
	if route.Leader == r.ID {
		w := r.takeWaiter()
		var session uint64
		r.Calls.Register(route.Group, func(id uint64, err error) {
			session = id
			w.done(nil, err)
		})
		if err := w.wait(ctx, r.Exec, deadline); err != nil {
			return 0, unanswered(ctx, r.ID, err)
		}
		err := w.err
		r.putWaiter(w)
		return session, err
	}
	a := r.ask(ctx, route, rpc.AppendGroup(nil, rpc.OpRegister, route.Group, nil), deadline)
	return rpc.Number(a.result, a.err)
}
