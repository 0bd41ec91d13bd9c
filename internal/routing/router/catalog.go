package router

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Propose replicates a command of the catalog, from any node, and returns its result. If the catalog is recovered meanwhile, the command
// may go to the new one.
func (r *Router) Propose(ctx context.Context, command catalog.Command) ([]byte, error) {
	return r.ProposeTo(ctx, 0, command)
}

// ProposeTo is like Propose for a command that must not reach a catalog which has replaced the given one, because it relies on what that
// one has. The error is then retriable, and the caller must look at the new catalog first.
func (r *Router) ProposeTo(ctx context.Context, to ident.GroupID, command catalog.Command) ([]byte, error) {
	b, err := catalog.Encode(command)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", group.ErrInvalidArgument, err)
	}
	only := func(o calloption.Options) calloption.Options { o.Group = to; return o }
	answer, err := r.Command(ctx, r.Exec.Now(), catalog.GroupName, b, only)
	if err != nil {
		return nil, err
	}
	return catalog.DecodeAnswer(answer)
}

// Decide replicates a command of a catalog only if this node leads it. It never goes to another node or to a later catalog: the
// planner of another leader makes its own decisions, and they could contradict this one.
func (r *Router) Decide(ctx context.Context, of ident.GroupID, command catalog.Command) ([]byte, error) {
	b, err := catalog.Encode(command)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", group.ErrInvalidArgument, err)
	}
	here := cache.Route{Group: of, Leader: r.ID}
	a := r.sendCommand(ctx, here, &engine.Proposal{Body: b}, tracing.Context{}, r.deadline(ctx))
	if a.err != nil {
		return nil, a.err
	}
	answer, err := protocol.DecodeResult(a.result)
	if err != nil {
		return nil, err
	}
	return catalog.DecodeAnswer(answer)
}

// CatchUp returns once this node's catalog has everything that was committed before the call. If that takes longer than
// rpc.AskTimeout, but ctx has time left, the error is rpc.ErrNoAnswer, and the caller may try again.
func (r *Router) CatchUp(ctx context.Context) error {
	asking, cancel := r.Exec.WithTimeout(ctx, rpc.AskTimeout)
	defer cancel()
	round, err := r.catchUps.join(r.Exec, r.catchUp)
	if err == nil {
		if _, err = scheduler.Await(asking, r.Exec, round.done); err == nil {
			err = round.err
		}
	}
	// This may be the timeout of the round, which can end a moment before that of asking.
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = fmt.Errorf("%w (%v)", rpc.ErrNoAnswer, err)
	}
	if errors.Is(err, context.Canceled) && r.Exec.Err() != nil { // the round has ended with the node
		err = rpc.ErrClosed
	}
	if err != nil {
		return fmt.Errorf("ask the leader of the catalog: %w", err)
	}
	return nil
}

// catchUps lets calls of CatchUp share their work when there are many. The zero value is ready for use.
type catchUps struct {
	mu      sync.Mutex
	next    *catchUp // the round that begins when the present one has ended, nil if nobody waits
	running bool
}

type catchUp struct {
	done chan struct{}
	err  error // valid when done is closed
}

// join returns the next round. The one that runs may not see what was committed just before the call.
func (all *catchUps) join(x *scheduler.Scope, do func(context.Context) error) (*catchUp, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if !all.running {
		if !x.Background(func(ctx context.Context) { all.run(ctx, do) }) {
			return nil, rpc.ErrClosed
		}
		all.running = true
	}
	if all.next == nil {
		all.next = &catchUp{done: make(chan struct{})}
	}
	return all.next, nil
}

func (all *catchUps) run(ctx context.Context, do func(context.Context) error) {
	for {
		all.mu.Lock()
		round := all.next
		all.next, all.running = nil, round != nil
		all.mu.Unlock()
		if round == nil {
			return
		}
		round.err = do(ctx)
		close(round.done)
	}
}

func (r *Router) catchUp(ctx context.Context) error {
	ctx, cancel := r.Exec.WithTimeout(ctx, rpc.AskTimeout)
	defer cancel()
	return r.AtLeader(ctx, catalog.GroupName, func(ctx context.Context, route cache.Route) error {
		if r.Catalog.Subscribes() {
			return r.Feed.CatchUp(ctx, route.Leader)
		}
		index, err := r.readIndex(ctx, route, r.deadline(ctx))
		if err != nil {
			return err
		}
		err = r.Calls.AwaitApplied(ctx, route.Group, index)
		if r.Catalog.Subscribes() { // the view that has just replaced the copy may be older
			return ErrNoTable
		}
		if err == nil {
			r.noteCurrent(route.Group)
		}
		return err
	})
}

// AwaitCopy is like CatchUp, but waits until ctx ends. After a crash, this node first has to replay its log of the
// catalog, which can take long.
func (r *Router) AwaitCopy(ctx context.Context) error {
	if r.Catalog.Subscribes() {
		_, err := r.Retry(ctx, func(ctx context.Context) ([]byte, error) { return nil, r.CatchUp(ctx) })
		return err
	}
	var index uint64
	var of ident.GroupID
	_, err := r.Retry(ctx, func(ctx context.Context) ([]byte, error) {
		asking, cancel := r.Exec.WithTimeout(ctx, rpc.AskTimeout)
		defer cancel()
		return nil, r.AtLeader(asking, catalog.GroupName, func(ctx context.Context, route cache.Route) (err error) {
			of = route.Group
			index, err = r.readIndex(ctx, route, r.deadline(ctx))
			return err
		})
	})
	if err != nil {
		return fmt.Errorf("ask the catalog's leader what is committed: %w", err)
	}
	if err := r.Calls.AwaitApplied(ctx, of, index); err != nil {
		at := uint64(0)
		if c := r.Catalog.Load(); c != nil {
			at = c.Index()
		}
		return fmt.Errorf("wait for this node's copy of the catalog, which is at %d, to reach %d: %w", at, index, err)
	}
	r.noteCurrent(of)
	return nil
}

// briefly limits how long CatchUpBriefly waits.
const briefly = time.Second

// CatchUpBriefly is like CatchUp, but gives up soon, for instance if the catalog has no leader. The caller then uses
// this node's copy as it is.
func (r *Router) CatchUpBriefly(ctx context.Context) {
	ctx, cancel := r.Exec.WithTimeout(ctx, briefly)
	defer cancel()
	if err := r.CatchUp(ctx); err != nil {
		r.Log.Debug("a check looks at a copy of the catalog that may be old", "error", err)
	}
}

// CurrentCatalog returns this node's copy of the catalog with everything that was committed before the call.
// It fails on a subscriber: use CurrentView, Records or HoldTable there.
func (r *Router) CurrentCatalog(ctx context.Context) (*catalog.Machine, error) {
	if r.Catalog.Subscribes() {
		return nil, ErrNoTable
	}
	if err := r.CatchUp(ctx); err != nil {
		return nil, fmt.Errorf("%w: %w", rpc.ErrNobodyToAsk, err)
	}
	c := r.Catalog.Load()
	if c == nil { // the copy is being replaced
		return nil, rpc.ErrNobodyToAsk
	}
	return c, nil
}

// CurrentView returns this node's view of the catalog with everything that was committed before the call.
func (r *Router) CurrentView(ctx context.Context) (catalog.View, error) {
	if err := r.CatchUp(ctx); err != nil {
		return nil, fmt.Errorf("%w: %w", rpc.ErrNobodyToAsk, err)
	}
	v := r.Catalog.View()
	if v == nil { // the copy is being replaced
		return nil, rpc.ErrNobodyToAsk
	}
	return v, nil
}
