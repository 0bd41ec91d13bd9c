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
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// A client that is no node holds its sessions itself, so that it can repeat a command at any node. A session belongs to one group, and
// not to its name. A node never gives such a command another id, and never sends it to another group: only the client knows all
// attempts.

// maxClientLead is maxLead for clients. It is larger, because they read the clocks of different nodes.
const maxClientLead = 2 * maxLead

// Count returns the fleet's clock as implicit sessions count it, or 0 if they cannot be used now.
func (r *Router) Count() uint64 {
	if !r.Versions.KnowsImplicitSessions() {
		return 0
	}
	return session.CountAt(r.Clock.RoughNow())
}

// OpenSession answers callstream.Open. count is not 0 if the session is implicit.
func (r *Router) OpenSession(ctx context.Context, q *callstream.Request) (s callstream.Session, count uint64, err error) {
	o := &q.Options
	r.ForgetRoute(q.Name, q.Session.Group)
	if o.OnDemand != nil && o.Group == 0 && r.seemsFree(q.Name) {
		if s.Created, err = r.Groups.Create(ctx, q.Name, o.Type, o.OnDemand); err != nil {
			return s, 0, cmp.Or(ctx.Err(), err)
		}
	}
	for {
		err = r.AtLeader(ctx, q.Name, func(ctx context.Context, route cache.Route) (err error) {
			if o.Group != 0 && o.Group != route.Group {
				return fmt.Errorf("group %s has been replaced: %w", o.Group, group.ErrInvalidArgument)
			}
			if err := r.checkType(ctx, q.Name, route, o.Type, nil); err != nil {
				return err
			}
			count, s.Group = r.Count(), route.Group
			if s.Registered = count == 0 || q.Session.Registered && q.Session.Group == route.Group; s.Registered {
				s.ID, err = r.register(ctx, route, r.deadline(ctx))
			} else {
				s.ID = session.ImplicitSession(q.Token, route.Group)
			}
			return err
		})
		if !errors.Is(err, group.ErrNoGroup) {
			return s, count, err
		}
		if o.OnDemand == nil {
			return s, count, r.explainMissing(ctx, q.Name, o, err)
		}
		create := r.Groups.Create
		if errors.Is(err, protocol.ErrDormant) {
			create = r.Groups.Revive
		}
		created, err := create(ctx, q.Name, o.Type, o.OnDemand)
		if err != nil || ctx.Err() != nil {
			return s, 0, cmp.Or(ctx.Err(), err)
		}
		s.Created = s.Created || created
	}
}

// seemsFree reports whether this node's copy of the catalog has no group of a name, and no reason to wait for one. The
// copy may be behind. That is good enough to create the group, since the catalog skips a name that is taken.
func (r *Router) seemsFree(name string) bool {
	c := r.Catalog.Current()
	if c == nil || name == catalog.GroupName || len(c.Restores().Incomplete()) > 0 {
		return false
	}
	if _, taken := c.Find(name); taken || r.lacksCatalogLeader() { // without the catalog, a search may still find it
		return false
	}
	_, incomplete := r.checkComplete(c)
	_, routed := r.Table.Get(name)
	return incomplete == nil && !routed
}

// SessionCommand answers callstream.SessionCommand.
func (r *Router) SessionCommand(
	ctx context.Context, began time.Time, q *callstream.Request,
) (result []byte, renew callstream.Renewal, err error) {
	g, id := q.Session.Group, q.CommandID()
	c := commandCall{
		router: r, name: q.Name, deadline: r.deadlineFrom(ctx, began), backoff: backoff{exec: r.Exec, began: began},
		session: sessionUse{group: g, slot: foreignSlot}, created: q.Session.Created,
	}
	o := calloption.Options{Type: q.Options.Type, Group: q.Options.Group, OnDemand: q.Options.OnDemand}
	o.Leader = q.Options.Leader
	plan := attempts.Plan{Safeguard: attempts.ClientID, Creates: o.OnDemand != nil, Resumes: q.Proposed}
	c.attempts = attempts.Begin(plan)
	c.command.Body, c.command.ID, c.command.Slots = q.Body, id, int(q.Slots)
	if session.IsImplicit(id) && r.sendsOwners() {
		c.command.Owner = uint32(q.Token)
	}
	c.addToken(q.Options.Token)
	if r.Tracer != nil {
		span, end := r.startSpan(ctx, spanCommand, q.Name, q.Body, q.Options)
		c.span = span
		defer func() { end(err) }()
	}
	if q.Proposed {
		r.catchUpWith(ctx, q.Name, g)
	}
	var end decision
	switch now := r.Count(); {
	case g == 0 || id.Session == 0 || id.Sequence == 0 || q.Slots > session.SessionSlots:
		end = c.refuse(fmt.Errorf("the command has no valid session: %w", group.ErrInvalidArgument))
	case !q.Proposed && now != 0 && id.Sequence>>callstream.SlotBits > now+maxClientLead:
		ahead := fmt.Errorf("the client counts ahead of the fleet's clock: %w", group.ErrSessionExpired)
		end = c.decide(attempts.SessionExpired, ahead)
	default:
		end = c.run(ctx, &o)
		r.noteRetries(began, q.Name, q.Body, &o, ending{timing.Command, nil, c.tries, c.delayed(began), end.err})
	}
	if end.step == attempts.HandBack {
		renew = callstream.Renewal{Needed: true, Created: c.created} // the client's next request must discard it
		r.ForgetRoute(q.Name, g)
	} else {
		c.discardEmpty(ctx, &o, end.err)
	}
	result, err = c.report(end)
	return result, renew, err
}

// catchUpWith drops the route of a name if a client knows a later group of it.
func (r *Router) catchUpWith(ctx context.Context, name string, later ident.GroupID) {
	if route, found, _ := r.knownRoute(name, new(backoff)); found && route.Group < later {
		r.Table.Drop(name, route)
		r.CatchUpBriefly(ctx)
	}
}
