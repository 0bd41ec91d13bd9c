package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The name of a group that lingers is free, but the next group of the name must keep its keys, and go on with its messages and decisions. A command
// that would create the same group again wakes it in place. In all other cases it is sealed, and replaced by a group that begins with a state, which
// inherits all that. If the node stops before, the planner cancels the replacement like a recovery.

// ReuseRequest asks for the name of a group that may linger.
type ReuseRequest struct {
	AddRequest
	Wake  bool // the group may be woken, if it is as the request says
	Blank bool // the next group has no state to begin with
}

// lifeTimeout is how long a group's leader has to say that it has just ended.
const lifeTimeout = time.Second

// ReportLife tells the catalog that a group lingers, or no longer does.
func (ctl *Deps) ReportLife(ctx context.Context, g ident.GroupID, life uint64, onlyRejections bool) error {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	var report catalog.Command = &catalog.SetLife{Group: g, Life: life}
	if onlyRejections { // only under rules that all nodes know
		report = &catalog.LingerForRejections{Group: g, Life: life}
	}
	_, err := ctl.Router.Propose(ctx, report)
	return err
}

func newState(t group.Type) func() (io.Reader, error) {
	return func() (io.Reader, error) { return rsm.NewSnapshot(t) }
}

// addOrReuse calls add. If the name has a group that has ended, it gets the name from that.
func (ctl *Groups) addOrReuse(ctx context.Context, r ReuseRequest, add func() error, state func() (io.Reader, error)) error {
	for {
		err := add()
		if !errors.Is(err, catalog.ErrGroupExists) || r.Keep || !ctl.Versions.Assumes(feature.Lives) {
			return err
		}
		if err = ctl.reuse(ctx, r, state); !errors.Is(err, errNameFree) || ctx.Err() != nil {
			return err
		}
	}
}

var errNameFree = fmt.Errorf("the group that had the name is gone: %w", group.ErrNoGroup)

// reuse adds a group in place of one that lingers. The error is ErrGroupExists if that has not ended, and errNameFree if it is gone.
func (ctl *Groups) reuse(ctx context.Context, r ReuseRequest, state func() (io.Reader, error)) error {
	limited, cancel := ctl.Router.WithTimeout(ctx)
	defer cancel()
	old, err := rpc.Decoded[*catalog.Group](ctl.Router.AtCatalog(limited, rpc.EncodeRequest(rpc.OpForward, Request{Reuse: &r}), true, rpc.ServeTimeout))
	switch {
	case errors.Is(err, group.ErrNoGroup):
		return errNameFree
	case err != nil, old == nil: // it was woken
		return err
	}
	finished := ctl.sayWorking(old)
	defer finished()
	if err = ctl.inherit(ctx, limited, old, r.AddRequest, state); err != nil {
		_ = ctl.cancel(ctx, old) // else the planner does
	}
	return err
}

// inherit replaces a group that lingers. limited bounds all but the move of the new state.
func (ctl *Groups) inherit(ctx, limited context.Context, old *catalog.Group, r AddRequest, state func() (io.Reader, error)) error {
	if err := ctl.Seal(limited, old); errors.Is(err, catalog.ErrRefused) || errors.Is(err, group.ErrNoGroup) {
		return errNameFree // it has ended for good meanwhile
	} else if err != nil {
		return err
	}
	var remains *rsm.Remains
	err := ctl.states.ReadState(limited, old, func(h StateHead, snapshot io.Reader) (err error) {
		if h.Sealed != old.PhaseEpoch {
			return fmt.Errorf("the group that had the name goes on: try again: %w", catalog.ErrPhaseMoved)
		}
		remains, err = rsm.ReadRemains(snapshot, old.Name)
		return err
	})
	switch {
	case errors.Is(err, rsm.ErrAwake):
		return catalog.ErrGroupExists
	case err != nil:
		return fmt.Errorf("read the keys and messages of the group that had the name: %w", err)
	case old.Type != r.Type && remains.NeedType():
		return fmt.Errorf("the group of type %q that had the name has ended, and still has effects or messages (see fleetctl doctor): %w", old.Type, group.ErrWrongType)
	}
	next, err := state()
	if err == nil {
		next, err = remains.Inherit(next, old.Type == r.Type)
	}
	if errors.Is(err, rsm.ErrCannotInherit) {
		return fmt.Errorf("%w: %w", err, catalog.ErrRefused)
	} else if err != nil {
		return err
	}
	archive, epoch := r.Replaces, r.ReplacesEpoch
	r.Replaces, r.ReplacesEpoch = old.ID, old.PhaseEpoch
	if err := ctl.addWithState(ctx, r, next, func() error { return nil }); err != nil || archive == 0 {
		return err
	}
	if _, err := ctl.Router.Propose(ctx, &catalog.RemoveGroup{Name: r.Name, IfID: archive, IfPhaseEpoch: epoch}); err != nil {
		ctl.Log.Warn("the archive of a restored group is left: drop it", "group", r.Name, "error", err)
	}
	return nil
}

// claimName serves a ReuseRequest on a node that has the catalog. It returns the group that the caller must replace, or nil if it has woken it.
func (ctl *Groups) claimName(ctx context.Context, r *ReuseRequest) (*catalog.Group, error) {
	g, err := ctl.Router.GroupNow(ctx, r.Name)
	if err != nil {
		return nil, err
	}
	life, err := ctl.endedLife(ctx, g)
	if err != nil {
		return nil, err
	}
	keepsHistory := false // which a group loses if it is replaced
	if c := ctl.Catalog.View(); c != nil && r.Recovered == "" {
		keepsHistory = c.History(g.Type).Kept()
		if err := awaitRestore(c, r.Name, r.Type); err != nil {
			return nil, err
		}
	}
	alike := g.Replicas == r.Replicas && g.Labels == r.Labels && g.Config == string(r.Config)
	wakes := g.Type == r.Type && (r.Wake && (alike || keepsHistory) || r.Blank && alike && keepsHistory)
	set := &catalog.SetLife{Group: g.ID, Life: life, MaxOfType: r.MaxOfType, Replace: !wakes}
	if wakes {
		set.Life++
	} else {
		set.MaxOfType = 0 // it is checked when the new group is added, perhaps for another type
	}
	g, err = ctl.changeGroup(ctx, set)
	if errors.Is(err, catalog.ErrPhaseMoved) {
		return nil, fmt.Errorf("%v: %w", err, rpc.ErrNobodyToAsk)
	}
	if err != nil || !wakes {
		return g, err
	}
	return nil, ctl.wake(ctx, g, set.Life)
}

// endedLife returns the life in which a group lingers. The catalog hears of an end a moment after the caller does, so it also asks the leader.
func (ctl *Groups) endedLife(ctx context.Context, g *catalog.Group) (uint64, error) {
	if g.Lingers() {
		return g.Life, nil
	}
	if g.Unused() || g.Phase != catalog.Serving {
		return 0, catalog.ErrGroupExists
	}
	limited, cancel := ctl.Exec.WithTimeout(ctx, lifeTimeout)
	defer cancel()
	switch life, err := ctl.askLife(limited, g); {
	case errors.Is(err, group.ErrNoGroup):
		return 0, err
	case err != nil:
	case life == engine.LifeOver:
		return 0, fmt.Errorf("group %q has just ended: %w", g.Name, rpc.ErrNobodyToAsk)
	case life%2 == 0:
	case life > g.Life:
		return life, nil
	default: // the node that had it woken has stopped in between
		if err := ctl.wake(ctx, g, g.Life); err != nil {
			return 0, err
		}
	}
	return 0, catalog.ErrGroupExists
}

func (ctl *Deps) askLife(ctx context.Context, g *catalog.Group) (uint64, error) {
	return rpc.Number(ctl.askLeader(ctx, g, rpc.OpLife, nil))
}

// ConfirmAlive returns ErrNoGroup if the leader of a group says that it has ended.
func (ctl *Deps) ConfirmAlive(ctx context.Context, name string, g ident.GroupID) error {
	if !ctl.Versions.Assumes(feature.Lives) {
		return nil
	}
	life, err := ctl.askLife(ctx, &catalog.Group{ID: g, Name: name})
	if life%2 == 1 {
		return fmt.Errorf("group %q has ended: %w", name, group.ErrNoGroup)
	}
	return err
}

// wake lets a group that lingers begin the life that the catalog has given it.
func (ctl *Groups) wake(ctx context.Context, g *catalog.Group, life uint64) error {
	r := protocol.Wake{Life: life}.Request()
	_, err := ctl.Router.Command(ctx, ctl.Exec.Now(), g.Name, r.Encode(), func(calloption.Options) calloption.Options {
		return calloption.Options{Request: true, Group: g.ID}
	})
	if err != nil && !errors.Is(err, group.ErrNoGroup) { // it can be repeated, whatever has become of it
		if call, ok := errors.AsType[*group.CallError](err); ok {
			err = call.Err // its outcome is not that of the caller's command
		}
		return fmt.Errorf("wake group %q: %v: %w", g.Name, err, rpc.ErrNobodyToAsk)
	}
	return err
}

// roomToEnd refuses a new group while too many of its type linger. It is not exact: groups that exist may end at any time. With history all of them
// linger, and that must not make a command fail.
func roomToEnd(c *catalog.Machine, r *AddRequest) error {
	if n := c.NumLingering(r.Type); r.MaxLingering > 0 && n >= r.MaxLingering && !c.History(r.Type).Kept() {
		return fmt.Errorf("%d groups of type %q have ended and still keep keys or messages, and OnDemand.MaxLingering allows %d: raise it, or shorten KeepKeys: %w",
			n, r.Type, r.MaxLingering, group.ErrTooManyGroups)
	}
	return nil
}
