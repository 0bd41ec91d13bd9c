// Package undo is what operators do with the history of objects: set its policy, list changes, rewind, and drop it. The history itself is in package
// history, whose DESIGN.md also explains rewinds.
//
//	undo.go    the requests of operators
//	plan.go    the dry run of a rewind, which is also its check
//	keys.go    the part of that check for unique global indexes
//	rewind.go  how the catalog's leader carries out a rewind
//	space.go   dropping history when a disk is short
package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// An Undoer is one node's part. Set all fields before the first call. Except for History, its methods need an active node. The caller checks the rights.
type Undoer struct {
	Exec        *scheduler.Scope
	Events      *events.Log
	Router      *router.Router
	Scanner     *scan.Scanner
	Maintenance *engine.Maintenance
	Indexes     *indexes.Service

	done stageDone // belongs to lead
}

// Declared returns the policies of the types that declare one, for router.Router.Histories.
func Declared(types map[string]group.Type) map[string]history.Policy {
	all := make(map[string]history.Policy)
	for name, t := range types {
		if d := typedef.Of(t); d != nil {
			if p, declared := d.History(); declared {
				all[name] = p
			}
		}
	}
	return all
}

// Start tells the catalog this build's policies, and carries out rewinds whenever this node leads the catalog.
func (u *Undoer) Start() {
	if len(u.Router.Histories) > 0 {
		u.Exec.Background(u.declare)
	}
	u.Exec.Background(u.lead)
	u.Exec.Background(u.freeSpace)
}

// declare keeps the catalog's policies in line with the builds. A shorter window takes effect when the last node that asked for more is
// deployed, drained or declared dead, so one attempt at the start is not enough.
func (u *Undoer) declare(ctx context.Context) {
	for {
		changed, wait := u.Router.Catalog.Changed(), time.Second
		if c := u.Router.Catalog.View(); c != nil && u.Router.Versions.FleetHas(feature.History) {
			if len(u.Router.UndeclaredHistories(c, true)) == 0 {
				wait = 0
			} else if c, err := u.catalog(ctx); err == nil {
				_ = u.Router.DeclareHistories(ctx, c, true) // the next round finds what is still missing
			}
			if !u.Exec.Sleep(ctx, declarePause) {
				return
			}
		}
		if u.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}

// declarePause limits how often declare looks at a busy catalog.
const declarePause = 250 * time.Millisecond

// table returns an up-to-date, complete copy of the catalog. The node must lead the catalog, or have called HoldTable.
func (u *Undoer) table(ctx context.Context) (*router.Complete, error) {
	if _, err := u.catalog(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := u.Router.WithTimeout(ctx)
	defer cancel()
	return u.Router.ListableCatalog(ctx)
}

// catalog returns an up-to-date view.
func (u *Undoer) catalog(ctx context.Context) (c catalog.View, err error) {
	if u.Router.Catalog.View() == nil {
		return nil, rpc.ErrNotActive
	}
	ctx, cancel := u.Router.WithTimeout(ctx)
	defer cancel()
	_, err = u.Router.Retry(ctx, func(ctx context.Context) (_ []byte, err error) {
		c, err = u.Router.HistoryCatalog(ctx)
		return nil, err
	})
	return c, err
}

// Policies returns those of the types that keep history.
func (u *Undoer) Policies(ctx context.Context) ([]view.HistoryPolicy, error) {
	c, err := u.catalog(ctx)
	if err != nil {
		return nil, err
	}
	return c.HistoryPolicies(u.Router.Clock.Now()), nil
}

// Keep overrides the policy of a type. With nil, the program's policy counts again. Each object follows with its next command or read of the past.
func (u *Undoer) Keep(ctx context.Context, typeName string, p *history.Policy) error {
	set := &catalog.SetHistory{Type: typeName, By: catalog.ByNobody}
	if p != nil {
		set.By, set.Policy = catalog.ByOperator, *p
	}
	if t := u.Scanner.Types[typeName]; t == nil {
		return fmt.Errorf("type %q: %w", typeName, group.ErrUnknownType)
	} else if !isObject(t) {
		return fmt.Errorf("%w: type %q has state machines, and only objects have a history", group.ErrInvalidArgument, typeName)
	}
	_, err := u.catalog(ctx)
	if err == nil {
		_, err = u.Router.Propose(ctx, set)
	}
	return err
}

func isObject(t group.Type) (is bool) {
	if d := typedef.Of(t); d != nil {
		is, _ = d.Object()
	}
	return is
}

// History returns a page of the changes of an object, which may have ended. allow gets its type first.
func (u *Undoer) History(ctx context.Context, name string, f view.HistoryFilter, allow func(typeName string) error) (view.History, error) {
	finding, cancel := u.Router.WithTimeout(ctx)
	defer cancel()
	found, err := u.Router.LocateNow(finding, name)
	if err == nil {
		err = allow(found.Type)
	}
	if err != nil {
		return view.History{}, err
	}
	return u.Scanner.History(ctx, name, found.Type, f)
}

// Drop deletes the history of all objects with a prefix, and returns how many it has asked. They keep history from then on. It goes on after an object
// has failed, and returns the first error.
func (u *Undoer) Drop(ctx context.Context, prefix string) (int, error) {
	v, err := u.catalog(ctx)
	if err != nil {
		return 0, err
	}
	for _, h := range v.Histories() {
		if prefix != "" {
			break
		}
		if _, err := u.Router.Propose(ctx, &catalog.SetHistory{Type: h.Type, By: catalog.ByErase}); err != nil {
			return 0, err
		}
	}
	table := u.table
	if u.Router.Catalog.Load() == nil {
		table = u.Router.BorrowTable // this node's disk may be too full for a copy
	}
	c, err := table(ctx)
	if err != nil {
		return 0, err
	}
	// An idle object may still have the history of a policy that has ended.
	all := c.AllGroupsIf(func(g *catalog.Group) bool {
		return serves(g) && strings.HasPrefix(g.Name, prefix) && c.History(g.Type) != nil
	})
	return len(all), u.each(ctx, all, func(ctx context.Context, g *catalog.Group) error {
		ctx, cancel := u.Exec.WithTimeout(ctx, objectTimeout)
		defer cancel()
		for round := 0; ; round++ {
			a, err := u.ask(ctx, g, protocol.HistoryRequest(protocol.HistoryDrop, history.Rewind{}))
			if err != nil || a.Status == protocol.StatusDone {
				return err
			}
			if u.Router.Backoff(ctx, round, nil) != nil {
				return protocol.ErrFrozen
			}
		}
	})
}

// Begin starts a rewind, which then goes on by itself. by is the name of the caller's token.
func (u *Undoer) Begin(ctx context.Context, o view.RewindOptions, by string) (view.Rewind, error) {
	release, err := u.Router.Role.HoldTable(ctx)
	if err != nil {
		return view.Rewind{}, err
	}
	defer release()
	c, err := u.table(ctx)
	if err != nil {
		return view.Rewind{}, err
	}
	begin := &catalog.BeginRewind{Rewind: rewindOf(o)}
	begin.By = by
	if _, _, err := u.selected(ctx, c, &begin.Rewind); err != nil {
		return view.Rewind{}, err
	}
	result, err := u.Router.Propose(ctx, begin)
	if err != nil {
		return view.Rewind{}, err
	}
	r, err := begin.Result(result)
	return describe(&r), err
}

// Status returns the last rewind. Its Began is zero if there was none.
func (u *Undoer) Status(ctx context.Context) (view.Rewind, error) {
	c, err := u.catalog(ctx)
	if err != nil {
		return view.Rewind{}, err
	}
	return describe(new(c.Rewind())), nil
}

// Cancel releases the objects of the rewind that began at a time. If that is applying already, some of them stay rewound. If it is releasing
// them already, it gives up those that it cannot reach.
func (u *Undoer) Cancel(ctx context.Context, began time.Time) error {
	for {
		c, err := u.catalog(ctx)
		if err != nil {
			return err
		}
		r := c.Rewind()
		if r.Number != typedef.Moment(began) || r.Stage == catalog.RewindOver || r.Stage == catalog.Releasing && r.Waits == "" {
			return fmt.Errorf("that rewind has ended, or is releasing its objects; if it still runs in 20 seconds, try again: %w", catalog.ErrRefused)
		}
		next := catalog.RewindProgress{Stage: catalog.Releasing, At: r.At, Objects: r.Objects, Failure: "it was canceled"}
		if r.Stage == catalog.Releasing {
			next.Stage, next.Failure = catalog.RewindOver, "it was canceled before all objects were released, so one that returns takes no commands until it is rewound again: "+r.Waits
		}
		if _, err := u.Router.Propose(ctx, &catalog.AdvanceRewind{Number: r.Number, From: r.Stage, To: next}); !errors.Is(err, catalog.ErrPhaseMoved) {
			return err
		}
	}
}

func rewindOf(o view.RewindOptions) catalog.Rewind {
	return catalog.Rewind{Name: o.Name, Prefix: o.Prefix, Type: o.Type, To: typedef.Moment(o.To), FireTimers: o.FireTimers}
}

func describe(r *catalog.Rewind) view.Rewind {
	v := view.Rewind{Stage: view.RewindOver}
	if r.Number == 0 {
		return v
	}
	v.RewindOptions = view.RewindOptions{Name: r.Name, Prefix: r.Prefix, Type: r.Type, To: time.Unix(0, r.To).UTC(), FireTimers: r.FireTimers}
	v.Began, v.By, v.Objects, v.Failure, v.Waits = time.Unix(0, r.Number).UTC(), r.By, r.Objects, r.Failure, r.Waits
	v.Stage = cmp.Or(map[catalog.RewindStage]string{
		catalog.Freezing: view.RewindFreezing, catalog.Applying: view.RewindApplying, catalog.Releasing: view.RewindReleasing,
	}[r.Stage], view.RewindOver)
	if r.At != 0 {
		v.Undo = time.Unix(0, r.At-1).UTC()
	}
	return v
}
