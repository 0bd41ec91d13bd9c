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
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

// A name can stand for one group after another. This file finds the right one for a command, and carries out the steps
// that create it, wake it, or settle the command after it has ended.

// formerGroup is what a call knows in the state attempts.AskingFormer.
type formerGroup struct {
	route   cache.Route // zero while its leader is not known
	missing error       // the error of the call if the fleet has forgotten the group
}

// route finds the group to ask, and its leader.
func (c *commandCall) route(ctx context.Context) (cache.Route, error) {
	if c.attempts.State() != attempts.AskingFormer {
		return c.router.routeAvoiding(ctx, c.name, &c.backoff)
	}
	if c.former.route.Leader != 0 && !c.backoff.avoids(c.former.route) {
		return c.former.route, nil
	}
	ctx, cancel := c.backoff.limit(ctx)
	defer cancel()
	reply, err := c.router.LocateEnded(ctx, c.name, c.command.ID)
	if errors.Is(err, group.ErrNoGroup) || (err == nil && c.belongsElsewhere(reply.Group)) {
		return cache.Route{}, c.former.missing
	}
	if err == nil {
		c.former.route, _ = c.router.choose(reply, &c.backoff)
	}
	return c.former.route, err
}

// checkGroup reports whether a route leads to another group than the caller has asked for, or than that of the ID.
func (c *commandCall) checkGroup(route cache.Route, o *calloption.Options) (d decision, wrong bool) {
	switch {
	case o.Group != 0 && route.Group != o.Group:
		c.forgetOlder(route, o.Group)
		if c.attempts.Doubtful() {
			err := fmt.Errorf("group %s was replaced before it answered: %w", o.Group, rpc.ErrNoAnswer)
			return c.decide(attempts.Refused, err), true
		}
		return c.decide(attempts.Refused, fmt.Errorf("group %s has been replaced: %w", o.Group, rpc.ErrNobodyToAsk)), true
	case c.belongsElsewhere(route.Group):
		c.forgetOlder(route, c.session.group)
		err := fmt.Errorf("the group that got the command was removed, and another one is named %q: %w", c.name,
			group.ErrNoGroup)
		return c.decide(attempts.OtherGroup, err), true
	}
	return decision{}, false
}

// forgetOlder drops a route if the caller knows a later group of the name, so that its next call finds that one.
func (c *commandCall) forgetOlder(route cache.Route, known ident.GroupID) {
	if route.Group < known {
		c.router.ForgetRoute(c.name, route.Group)
	}
}

// checkRoute returns an error if the group of a route must not get the command.
func (c *commandCall) checkRoute(ctx context.Context, route cache.Route, o *calloption.Options) error {
	if o.Request {
		if err := c.router.refuseRenamed(c.name, route.Group, c.command.Body); err != nil {
			return err
		}
	}
	if c.attempts.State() == attempts.AskingFormer {
		return nil
	}
	err := c.router.checkType(ctx, c.name, route, o.Type, &c.backoff)
	if errors.Is(err, group.ErrWrongType) && o.OnDemand != nil && c.wakes == 0 {
		return protocol.ErrDormant // it may just have ended, which the catalog does not know yet
	}
	return err
}

// explainMissing applies Router.explainMissing to the error of a lookup, if the call would end with it.
func (c *commandCall) explainMissing(ctx context.Context, o *calloption.Options, err error) error {
	nameIsFree := errors.Is(err, group.ErrNoGroup) && !errors.Is(err, protocol.ErrDormant)
	if !nameIsFree || o.Withheld == nil || c.attempts.Doubtful() {
		return err
	}
	ctx, cancel := c.backoff.limit(ctx)
	defer cancel()
	return c.router.explainMissing(ctx, c.name, o, err)
}

// checkNewest is called when a group does not know a given ID. It returns an error unless that group is the newest of
// its name, because an old route may have led to a group that is older than the ID.
func (c *commandCall) checkNewest(ctx context.Context, asked cache.Route) error {
	if c.attempts.Safeguard() != attempts.GivenID || c.attempts.State() == attempts.AskingFormer {
		return nil
	}
	now, err := c.router.LocateNow(ctx, c.name)
	switch {
	case now.Group > asked.Group:
		c.router.ForgetRoute(c.name, asked.Group)
		return errStaleRoute(c.name)
	case now.Group != 0, errors.Is(err, group.ErrNoGroup):
		return nil
	}
	return err
}

// learn remembers what the error of an attempt says about the leader.
func (c *commandCall) learn(asked cache.Route, err error) {
	if c.attempts.State() != attempts.AskingFormer {
		c.router.learn(c.name, asked, err)
		return
	}
	c.former.route = cache.Route{}
	if nl, ok := errors.AsType[*engine.NotLeaderError](err); ok {
		c.former.route = cache.Route{Group: asked.Group, Type: asked.Type, Leader: nl.Leader, Term: nl.Term}
	}
}

// turnToFormer carries out attempts.AskFormer.
func (c *commandCall) turnToFormer(o *calloption.Options, cause error) {
	c.former = formerGroup{missing: cause}
	switch {
	case errors.Is(cause, group.ErrSessionExpired):
		c.releaseID(false)
	case c.attempts.Safeguard() == attempts.GivenID && o.OnDemand != nil:
		c.former.missing = group.ErrSessionExpired // as the next group of the name would answer
	}
}

// create carries out attempts.Create and attempts.Wake.
func (c *commandCall) create(ctx context.Context, o *calloption.Options, step attempts.Step) (err error) {
	ctx, cancel := scheduler.WithDeadline(ctx, c.router.Exec, c.deadline)
	defer cancel()
	if step == attempts.Wake {
		return c.wake(ctx, o)
	}
	created, err := c.router.Groups.Create(ctx, c.name, o.Type, o.OnDemand)
	c.created = c.created || created           // an old route may have hidden the group that an earlier round has created
	if !errors.Is(err, errortable.ErrLocked) { // while a rewind holds up the creation, the pauses grow
		c.rounds, c.backoff.past = 0, 0
	}
	c.resumed = c.router.Exec.Now()
	return err
}

func (c *commandCall) wake(ctx context.Context, o *calloption.Options) (err error) {
	if c.wakes++; c.wakes > 1 { // it has ended again, or was not woken
		if err := c.pause(ctx, protocol.ErrDormant); err != nil {
			return err
		}
	}
	created, err := c.router.Groups.Revive(ctx, c.name, o.Type, o.OnDemand)
	c.created = c.created || created
	if err == nil {
		c.backoff.revived(c.rounds, created)
	}
	c.resumed = c.router.Exec.Now()
	return err
}

// withdrawal returns the request of attempts.Withdraw. It asks for the outcome of a transaction that never was, so a
// lingering group serves it, and stores ErrSessionExpired as the answer to its ID.
func withdrawal() []byte {
	nothing := protocol.Collect{}.Request()
	return nothing.Encode()
}

// isWithdrawal reports whether the group has stored err as the answer to a withdrawal, which another node or an earlier
// call may have sent. Among the fleet's own requests, others can get the same answer.
func (c *commandCall) isWithdrawal(o *calloption.Options, err error) bool {
	return err == group.ErrSessionExpired && (!o.Request || c.attempts.State() == attempts.Withdrawing)
}

// discardEmpty ends the object that this call has created, if no command has succeeded there.
func (c *commandCall) discardEmpty(ctx context.Context, o *calloption.Options, err error) {
	if !c.created || o.OnDemand == nil || !o.OnDemand.Object || c.session.group == 0 {
		return
	}
	r, name, g := c.router, c.name, c.session.group
	discard := func(ctx context.Context, deadline time.Time) {
		call := commandCall{router: r, name: name, deadline: deadline, backoff: backoff{exec: r.Exec}}
		call.command.Body = []byte(typedef.Discard)
		call.run(ctx, &calloption.Options{Group: g}) // at worst an empty group stays
	}
	switch failed := !o.Request && err != nil; {
	case failed && c.attempts.Conclude(err) == group.Final:
		discard(ctx, c.deadline)
	case failed && c.attempts.Conclude(err) == group.NotProposed, // it must return at once, and its time may be over
		o.Request && err == nil && locks(c.command.Body): // a transaction may fail or only read, which shows when its lock is released
		r.Exec.Background(func(ctx context.Context) { discard(ctx, r.Exec.Now().Add(3*r.Timeout)) })
	}
}

func locks(request []byte) bool {
	r, err := protocol.DecodeRequest(request)
	return err == nil && r.Locks()
}
