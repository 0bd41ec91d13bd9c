package router

import (
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/calloption"
	"github.com/raftfleet/raftfleet/internal/engine"
	"github.com/raftfleet/raftfleet/internal/exec"
	"github.com/raftfleet/raftfleet/internal/typed"
)

// A name can stand for one group after another. A command that may have been proposed in one of them must never be applied in
// another. So it asks the old group, whose members still know which commands they applied.

// route finds the group to ask, and its leader.
func (c *commandCall) route(ctx context.Context) (cache.Route, error) {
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
	case c.former != nil:
		return err
	case c.proposed:
		if c.former = err; c.repeated && o.OnDemand != nil {
			c.former = group.ErrSessionExpired // as the next group of the name would answer
		}
		return nil
	case o.OnDemand == nil:
		return err
	}
	ctx, cancel := exec.WithDeadline(ctx, c.router.Exec, c.deadline)
	defer cancel()
	c.rounds, c.created = 0, true
	return c.router.Create(ctx, c.name, o.Type, o.OnDemand)
}

// discardEmpty ends the object that this call has created, if its command failed with err and no other one has succeeded there.
func (c *commandCall) discardEmpty(ctx context.Context, o calloption.Options, err error) {
	if c.created && !o.Request && o.OnDemand.Object && err != nil && c.outcome(err) == group.Final && c.group != 0 {
		discard := commandCall{router: c.router, name: c.name, deadline: c.deadline, backoff: backoff{exec: c.router.Exec}}
		discard.command.Body = []byte(typed.Discard)
		_, _ = discard.run(ctx, calloption.Options{Group: c.group}) // at worst an empty group stays
	}
}
