package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

const (
	parallelObjects = 32
	// objectTimeout is how long one object may hold up a stage before that counts as a failure.
	objectTimeout = 15 * time.Second
	// pause is the time between two attempts at a stage.
	pause = 500 * time.Millisecond
)

// lead carries out one stage after another while this node leads the catalog. A stage begins anew with the next leader.
func (u *Undoer) lead(ctx context.Context) {
	local := u.Router.Catalog
	for {
		changed, wait := local.Changed(), time.Duration(0)
		if c := local.Load(); c != nil && c.Rewind().Stage != catalog.RewindOver {
			if changed, wait = nil, pause; u.leads(c.Rewind()) && u.advance(ctx) == nil {
				continue
			}
		}
		if u.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}

// leads reports whether this node is responsible for the stage of a rewind.
func (u *Undoer) leads(r catalog.Rewind) bool {
	c := u.Router.Catalog.Load()
	info, _ := u.Router.Directory.Info(u.Router.Catalog.Group())
	return c != nil && info.Leader == u.Router.ID && c.Rewind().Number == r.Number && c.Rewind().Stage == r.Stage
}

var errSuperseded = errors.New("the rewind has gone on without this node")

// advance carries out the present stage, and records what has come of it.
func (u *Undoer) advance(ctx context.Context) error {
	c, err := u.table(ctx)
	if err != nil {
		return err
	}
	r := c.Rewind()
	ctx, stop := scheduler.WithCancel(ctx, u.Exec)
	defer stop()
	u.Exec.Background(func(context.Context) { // so that a canceled rewind does not wait for an object that is down
		for u.Exec.Sleep(ctx, pause) && u.leads(r) {
		}
		stop()
	})
	next, all := r.RewindProgress, objectsOf(c, &r)
	switch next.Waits = ""; r.Stage {
	case catalog.RewindOver:
		return nil
	case catalog.Freezing:
		next.Stage, next.Objects = catalog.Applying, len(all)
		if next.At, err = u.freeze(ctx, &r, all); err != nil {
			next.Stage, next.At, next.Failure = catalog.Releasing, 0, quote.Shorten(err.Error(), catalog.MaxReason)
		}
	case catalog.Applying:
		err = u.eachOf(ctx, &r, all, func(ctx context.Context, g *catalog.Group) error {
			_, err := u.finish(ctx, &r, g, requestOf(protocol.RewindApply, &r, r.Number))
			return err
		})
		next.Stage, next.Failure = catalog.Releasing, lostSince(c, &r)
	case catalog.Releasing:
		all = slices.DeleteFunc(all, func(g *catalog.Group) bool { return c.History(g.Type) == nil })
		err = u.eachOf(ctx, &r, all, func(ctx context.Context, g *catalog.Group) error { return u.release(ctx, &r, g) })
		next.Stage = catalog.RewindOver
	}
	if ctx.Err() != nil || errors.Is(err, errSuperseded) {
		return errSuperseded
	}
	if err != nil && r.Stage != catalog.Freezing {
		next = r.RewindProgress
		if next.Waits = quote.Shorten(err.Error(), catalog.MaxReason); next == r.RewindProgress {
			return err
		}
	}
	recording, cancel := u.Router.WithTimeout(ctx)
	defer cancel()
	if _, err := u.Router.Decide(recording, c.ID(), &catalog.AdvanceRewind{Number: r.Number, From: r.Stage, To: next}); err != nil {
		return err
	}
	if next.Stage == catalog.RewindOver {
		detail := fmt.Sprintf("%d objects to %s: %s", r.Objects, history.Format(r.To), cmp.Or(r.Failure, "complete"))
		if r.At != 0 { // the status may soon show another rewind
			detail += "; to undo it, rewind to " + history.Format(r.At-1)
		}
		u.Events.Add(view.Event{Kind: "rewind_ended", Group: r.Name, Detail: detail})
	}
	return nil
}

// freeze stops all objects, and checks that each can be rewound. It returns the time of their changes.
func (u *Undoer) freeze(ctx context.Context, r *catalog.Rewind, all []*catalog.Group) (at int64, err error) {
	var mu sync.Mutex
	err = u.eachOf(ctx, r, all, func(ctx context.Context, g *catalog.Group) error {
		a, err := u.repeat(ctx, r, g, requestOf(protocol.RewindFreeze, r, r.Number))
		mu.Lock()
		defer mu.Unlock()
		at = max(at, int64(a.Number))
		return err
	})
	if err != nil {
		return 0, err
	}
	c, err := u.table(ctx) // the plan must know the groups that were added meanwhile
	if err != nil {
		return 0, err
	}
	if now := objectsOf(c, r); !containsAll(all, now) { // one that was getting its first state has begun to serve
		return u.freeze(ctx, r, now)
	}
	plan, err := u.plan(ctx, c, r)
	if err == nil && plan.ProblemCount > 0 {
		err = errors.New(plan.Problems[0])
	}
	return max(at, r.To+1), err
}

func containsAll(all, some []*catalog.Group) bool {
	ids := make(map[ident.GroupID]bool, len(all))
	for _, g := range all {
		ids[g.ID] = true
	}
	return !slices.ContainsFunc(some, func(g *catalog.Group) bool { return !ids[g.ID] })
}

// release also frees an object from a rewind with a higher number. A lost catalog leaves one if its clock was ahead.
func (u *Undoer) release(ctx context.Context, r *catalog.Rewind, g *catalog.Group) error {
	held, err := u.finish(ctx, r, g, requestOf(protocol.RewindRelease, r, r.Number))
	if err != nil || held.Number == 0 {
		return err
	}
	if _, err := u.catalog(ctx); err != nil { // the other rewind may be one of this catalog. This node then hears of it, and finish stops
		return err
	}
	_, err = u.finish(ctx, r, g, requestOf(protocol.RewindRelease, r, int64(held.Number)))
	return err
}

// finish is repeat, and wakes an object that has ended, as a command that creates it would.
func (u *Undoer) finish(ctx context.Context, r *catalog.Rewind, g *catalog.Group, request protocol.Request) (protocol.Answer, error) {
	for {
		a, err := u.repeat(ctx, r, g, request)
		if err != nil || a.Status != protocol.StatusDeclined {
			return a, err
		}
		if _, err = u.Router.Propose(ctx, &catalog.SetLife{Group: g.ID, Life: a.Number + 1}); err == nil {
			_, err = u.ask(ctx, g, protocol.Wake{Life: a.Number + 1}.Request())
		}
		if err != nil {
			return a, err
		}
	}
}

// lostSince names an object that a rewind has missed, or returns "".
func lostSince(c *router.Complete, r *catalog.Rewind) string {
	for _, h := range c.Histories() {
		for _, l := range h.Losses {
			if r.Selects(l.Name, h.Type) && l.To >= r.Number {
				return fmt.Sprintf("object %q was removed, restored or recovered meanwhile, so it may not be rewound; the others are", l.Name)
			}
		}
	}
	return ""
}

func requestOf(verb protocol.HistoryVerb, r *catalog.Rewind, number int64) protocol.Request {
	return protocol.HistoryRequest(verb, history.Rewind{Number: number, To: r.To, At: r.At, FireTimers: r.FireTimers, By: r.By})
}

// repeat sends a request until it is no longer pending. Each one lets the object do a step.
func (u *Undoer) repeat(ctx context.Context, r *catalog.Rewind, g *catalog.Group, request protocol.Request) (protocol.Answer, error) {
	for u.leads(*r) {
		a, err := u.ask(ctx, g, request)
		if err != nil || a.Status != protocol.StatusPending {
			return a, err
		}
		if len(a.Body) > 0 {
			return a, errors.New(string(a.Body))
		}
	}
	return protocol.Answer{}, errSuperseded
}

// ask sends one request. A group that is gone has nothing to do for it, and a state machine has nothing to drop or release.
func (u *Undoer) ask(ctx context.Context, g *catalog.Group, request protocol.Request) (a protocol.Answer, err error) {
	ctx, cancel := u.Exec.WithTimeout(ctx, objectTimeout)
	defer cancel()
	_, err = u.Router.Retry(ctx, func(ctx context.Context) (_ []byte, err error) {
		if c := u.Router.Catalog.Load(); c != nil {
			if now, exists := c.Group(g.Name); !exists || now.ID != g.ID {
				a = protocol.Answer{}
				return nil, nil
			}
		}
		a, err = u.Router.Request(ctx, g.Name, g.ID, request)
		return nil, err
	})
	if errors.Is(err, group.ErrNoGroup) || errors.Is(err, group.ErrNoHistory) && !request.NeedsSpace() {
		return protocol.Answer{}, nil
	}
	return a, err
}

// stageDone has the groups that need no further request in a stage.
type stageDone struct {
	number int64
	stage  catalog.RewindStage
	groups *atomics.Map // by ident.GroupID
}

// eachOf is each for the groups that have not finished the stage of a rewind. While that is freezing, the first failure ends it.
func (u *Undoer) eachOf(ctx context.Context, r *catalog.Rewind, all []*catalog.Group, do func(context.Context, *catalog.Group) error) error {
	ctx, cancel := scheduler.WithCancel(ctx, u.Exec)
	defer cancel()
	if u.done.number != r.Number || u.done.stage != r.Stage || r.Stage == catalog.Freezing { // that needs all answers
		u.done = stageDone{r.Number, r.Stage, new(atomics.Map)}
	}
	return u.each(ctx, all, func(ctx context.Context, g *catalog.Group) error {
		if _, done := u.done.groups.Load(g.ID); done {
			return nil
		}
		err := do(ctx, g)
		if err == nil {
			u.done.groups.Store(g.ID, nil)
		}
		if ctx.Err() != nil {
			return nil // only the first failure counts, and the caller looks at its own context
		}
		if err != nil && r.Stage == catalog.Freezing || errors.Is(err, errSuperseded) {
			cancel()
		}
		return err
	})
}

// each calls do for all groups, and returns the error of the first one that has failed.
func (u *Undoer) each(ctx context.Context, all []*catalog.Group, do func(context.Context, *catalog.Group) error) error {
	errs := make([]error, len(all))
	_ = u.Exec.Each(len(all), parallelObjects, func(i int) error {
		if err := do(ctx, all[i]); err != nil {
			errs[i] = fmt.Errorf("object %q: %w", all[i].Name, err)
		}
		return nil
	})
	return cmp.Or(errs...)
}
