package router

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/sessionclient"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

// sessionUse is how a call uses the session that its command's ID comes from.
type sessionUse struct {
	group     ident.GroupID // of the session. It stays after the ID is released
	slot      slotUse
	registers bool // the group has refused the implicit session
}

type slotUse uint8

const (
	noSlot      slotUse = iota // the command has no ID for a group
	ownSlot                    // the call must release the ID
	foreignSlot                // a client or another call has the slot of the ID
)

// needsID reports whether the command must get an ID before it goes to a route.
func (c *commandCall) needsID(route cache.Route) bool {
	return c.attempts.Safeguard() != attempts.Harmless && (c.session.slot == noSlot || c.session.group != route.Group)
}

// belongsElsewhere reports whether the command's ID is known to be of another group than g.
func (c *commandCall) belongsElsewhere(g ident.GroupID) bool {
	return c.session.slot != noSlot && c.session.group != g && c.attempts.Safeguard() != attempts.GivenID
}

// takeID gives the command an ID in the session with the group of a route. A given ID stays as it is.
func (c *commandCall) takeID(ctx context.Context, route cache.Route) error {
	if c.attempts.Safeguard() == attempts.GivenID {
		c.resumeID(route.Group)
		return nil
	}
	id, slots, err := c.router.NewID(route.Group, !c.session.registers)
	if errors.Is(err, sessionclient.ErrNoSession) {
		c.backoff.waits()
		if err := c.establish(ctx, route.Group); err != nil {
			return err
		}
		id, slots, err = c.router.NewID(route.Group, false)
	}
	if err != nil {
		return err
	}
	c.session.group, c.session.slot = route.Group, ownSlot
	c.command.ID, c.command.Slots, c.command.Owner = id, slots, c.router.ownerOf(id)
	return nil
}

// resumeID takes over the slot of a given ID, if this node has kept one in its session with a group.
func (c *commandCall) resumeID(g ident.GroupID) {
	c.releaseID(true)
	c.session.group, c.session.slot, c.command.Owner = g, foreignSlot, 0
	if c.router.resume(g, c.command.ID) {
		c.session.slot, c.command.Owner = ownSlot, c.router.ownerOf(c.command.ID)
	}
}

// releaseID ends the call's use of its ID. With keep, the application can still repeat the command.
func (c *commandCall) releaseID(keep bool) {
	if c.session.slot == ownSlot {
		c.router.release(c.session.group, c.command.ID, keep)
	}
	c.session.slot = noSlot
}

// dropID carries out attempts.Renew. If the session has expired, the next ID comes from another one.
func (c *commandCall) dropID(cause error) {
	c.releaseID(false)
	expired := errors.Is(cause, group.ErrSessionExpired)
	c.session.registers = expired && (c.session.registers || session.IsImplicit(c.command.ID))
	if expired && !session.IsImplicit(c.command.ID) {
		c.router.Registered(c.session.group).Reset(c.command.ID.Session)
	}
}

// establish registers a session. If another call is doing that already, it waits for that call.
func (c *commandCall) establish(ctx context.Context, g ident.GroupID) error {
	ctx, cancel := c.backoff.limit(ctx)
	defer cancel()
	return c.router.Registered(g).Establish(ctx, c.router.Exec, func(ctx context.Context) (uint64, error) {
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
			if err = c.router.unlessHalted(ctx, c.name, err); !Retriable(err) || c.fallsBack(err) {
				return 0, err
			}
			if e := c.pause(ctx, err); e != nil {
				return 0, fmt.Errorf("%w; last: %w", e, noLeader(c.name, err))
			}
		}
	})
}
