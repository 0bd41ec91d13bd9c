package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A name can stand for one group after another. A command that may have been proposed in one of them must never be applied in
// another. So it asks the old group, whose members still know which commands they applied.

// route finds the group to ask, and its leader.
func (c *commandCall) route(ctx context.Context) (cache.Route, error) {
	if c.former != nil && c.mayBeLater && !c.prepared && c.group != 0 {
		now, err := c.router.LocateNow(ctx, c.name)
		if err != nil && now.Group == 0 && !errors.Is(err, group.ErrNoGroup) {
			return cache.Route{}, err
		}
		c.mayBeLater = false
		if now.Group > c.group { // an old route has led to a group that cannot know the ID
			c.router.ForgetRoute(c.name, c.group)
			c.former = nil
		}
	}
	if c.former == nil {
		return c.router.routeAvoiding(ctx, c.name, &c.backoff)
	}
	if c.formerRoute.Leader != 0 && !c.backoff.avoids(c.formerRoute) {
		return c.formerRoute, nil
	}
	reply, err := c.router.LocateEnded(ctx, c.name, c.command.ID)
	if errors.Is(err, group.ErrNoGroup) || err == nil && c.prepared && reply.Group != c.group {
		return cache.Route{}, c.former
	}
	if err == nil {
		c.formerRoute, _ = c.router.choose(reply, &c.backoff)
	}
	return c.formerRoute, err
}

// learn remembers what the error of an attempt says about the leader.
func (c *commandCall) learn(asked cache.Route, err error) {
	if c.former == nil {
		c.router.learn(c.name, asked, err)
		return
	}
	c.formerRoute = cache.Route{}
	var nl *engine.NotLeaderError
	if errors.As(err, &nl) {
		c.formerRoute = cache.Route{Group: asked.Group, Type: asked.Type, Leader: nl.Leader, Term: nl.Term}
	}
}

// withoutGroup continues after err, which says that no group has the name. It returns nil if the call can go on at once.
func (c *commandCall) withoutGroup(ctx context.Context, o calloption.Options, err error) error {
	switch {
	case errors.Is(err, protocol.ErrDormant):
		return c.revive(ctx, cmp.Or(o.OnDemand, c.creates), o.Type)
	case c.former != nil:
		return err
	case c.proposed:
		if c.former = err; c.repeated && o.OnDemand != nil {
			c.former = group.ErrSessionExpired // as the next group of the name would answer
		}
		return nil
	case o.OnDemand == nil:
		return c.router.explainMissing(ctx, c.name, &o, err)
	}
	ctx, cancel := scheduler.WithDeadline(ctx, c.router.Exec, c.deadline)
	defer cancel()
	c.created, err = c.router.Groups.Create(ctx, c.name, o.Type, o.OnDemand)
	if !errors.Is(err, retryable.ErrLocked) { // while a rewind holds up the creation, the pauses grow
		c.rounds, c.backoff.past = 0, 0
	}
	c.resumed = c.router.Exec.Now()
	return err
}

// revive continues after the group of the name has said that it lingers. The command keeps its id, since the group may be woken.
func (c *commandCall) revive(ctx context.Context, o *calloption.OnDemand, typeName string) (err error) {
	if o == nil {
		c.dormant = true
		return c.withdraw(fmt.Errorf("group %q has ended: %w", c.name, group.ErrNoGroup))
	}
	ctx, cancel := scheduler.WithDeadline(ctx, c.router.Exec, c.deadline)
	defer cancel()
	if c.revives++; c.revives > 1 { // it has ended again, or was not woken
		if err := c.pause(ctx, protocol.ErrDormant); err != nil {
			return err
		}
	}
	c.created, err = c.router.Groups.Revive(ctx, c.name, typeName, o)
	if err == nil {
		c.backoff.revived(c.rounds, c.created)
	}
	c.resumed = c.router.Exec.Now()
	return err
}

// withdraw returns the error of a call whose group has ended, or nil if the call must first make its outcome certain.
// An attempt that has waited long for a lock is unanswered, and could still be applied if the group were woken. So the
// call uses up its ID with a request that does nothing: it asks for the outcome of a transaction that never was.
func (c *commandCall) withdraw(ended error) error {
	if !c.proposed || c.repeated && !c.firstSend || c.withdrawn != nil {
		return ended
	}
	nothing := protocol.Collect{}.Request()
	c.withdrawn, c.command.Request, c.command.Body = ended, true, nothing.Encode()
	return nil
}

// decode returns the answer of the group.
func (c *commandCall) decode(answer []byte) ([]byte, error) {
	result, err := protocol.DecodeResult(answer)
	if c.withdrawn != nil && err == group.ErrSessionExpired { // else the session had the command's own answer
		c.proposed = false
		return nil, c.withdrawn
	}
	return result, err
}

// discardEmpty ends the object that this call has created, if no command has succeeded there.
func (c *commandCall) discardEmpty(ctx context.Context, o calloption.Options, err error) {
	if !c.created || o.OnDemand == nil || !o.OnDemand.Object || c.group == 0 {
		return
	}
	r, name, g := c.router, c.name, c.group
	discard := func(ctx context.Context, deadline time.Time) {
		call := commandCall{router: r, name: name, deadline: deadline, backoff: backoff{exec: r.Exec}}
		call.command.Body = []byte(typedef.Discard)
		_, _ = call.run(ctx, calloption.Options{Group: g}) // at worst an empty group stays
	}
	switch failed := !o.Request && err != nil; {
	case failed && c.outcome(err) == group.Final:
		discard(ctx, c.deadline)
	case failed && c.outcome(err) == group.NotProposed, // a refusal must come at once, and the caller's time may be over
		o.Request && err == nil && locks(c.command.Body): // a transaction may fail or only read, which shows when its lock is released
		r.Exec.Background(func(ctx context.Context) { discard(ctx, r.Exec.Now().Add(3*r.Timeout)) })
	}
}

func locks(request []byte) bool {
	r, err := protocol.DecodeRequest(request)
	return err == nil && r.Locks()
}
