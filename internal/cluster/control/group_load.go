package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// A group that begins with a state is added in phase Loading. It has no name yet, so nobody can call it, and another group of the name
// goes on. One member gets the state, leads, and gives it to the others. When a majority has it, one command of the catalog lets the
// group serve under its name, and removes the group that it replaces. If anything fails before that, the group is removed, by this
// node or by the planner, and nothing else has changed.

// AddWithState adds a group that begins with a state of any size. state is a stream that ReadState or rsm.NewStream
// returned. It is read once, also if AddWithState fails. It works on nodes without a copy of the catalog too.
//
// The new group has a new GroupID, and no command id of the past is valid in it. The error is catalog.ErrGroupExists if a group has the
// name, also if that was added while the state moved.
func (ctl *Groups) AddWithState(ctx context.Context, r AddRequest, state io.Reader) error {
	unread := &peeked{Reader: state}
	add := func() error { return ctl.addWithState(ctx, r, unread, func() error { return nil }) }
	return ctl.addOrReuse(ctx, ReuseRequest{AddRequest: r}, add, func() (io.Reader, error) {
		if unread.begun.Load() { // the name was taken while the state moved
			return nil, catalog.ErrGroupExists
		}
		return unread, nil
	})
}

// peeked tells whether anything was read.
type peeked struct {
	io.Reader
	begun atomic.Bool
}

func (p *peeked) Read(b []byte) (int, error) {
	p.begun.Store(true)
	return p.Reader.Read(b)
}

// addWithState calls may when a majority has the state. If that returns an error, the group does not serve, and is removed.
func (ctl *Groups) addWithState(ctx context.Context, r AddRequest, state io.Reader, may func() error) error {
	r.Load = true
	g, err := ctl.addUnnamed(ctx, &r)
	if err != nil {
		return err
	}
	finished := ctl.sayWorking(g)
	defer finished()
	first := g.First()[0].Node
	if _, member := catalog.MemberOn(g.First(), ctl.ID); member && r.MadeHere {
		first = ctl.ID
	} else if g.Preferred != 0 {
		first = g.Preferred
	}
	load := func(state io.Reader) error { return ctl.states.load(ctx, g, first, state) }
	if r.Keep { // an archive is in no index
		err = load(state)
	} else {
		err = ctl.Indexes.Load(ctx, g, r.Keys, state, load)
	}
	if err == nil {
		err = may()
	}
	complete := err == nil
	if complete {
		err = ctl.serveLoaded(ctx, g, r.Keep)
	}
	if err == nil {
		return nil
	}
	dropped := ctl.dropLoading(ctx, g)
	if complete && errors.Is(dropped, catalog.ErrPhaseMoved) && undecided(err) {
		return nil // it serves, and only the answer was lost
	}
	return err
}

// addUnnamed adds a group in phase Loading.
func (ctl *Groups) addUnnamed(ctx context.Context, r *AddRequest) (*catalog.Group, error) {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	return ctl.addRecord(ctx, r)
}

// load gives a group its first state through the member on a node, and returns when a majority of the members has it.
func (ctl *States) load(ctx context.Context, g *catalog.Group, first ident.NodeID, state io.Reader) error {
	began, paced := ctl.Exec.Now(), &pacedState{ctx: ctx, ctl: ctl, state: state}
	if err := ctl.offerState(ctx, first, StateHead{Group: g.ID, Epoch: g.PhaseEpoch}, paced); err != nil {
		return fmt.Errorf("move the state to node %s: %w", first, err)
	}
	// The member leads now, and sends the state to the others. They need longer if it is large.
	ctx, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout+4*ctl.Exec.Now().Sub(began)+time.Duration(paced.bytes/MinRate)*time.Second)
	defer cancel()
	for {
		// The leader answers only when a majority has an entry of its term, and so the state before it.
		err := ctl.atLeader(ctx, g, func(node ident.NodeID) error { return ctl.confirmLeader(ctx, g.ID, node) })
		if err == nil || ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
}

// offerState sends a state. If it cannot connect, it tries again for a while, so that one short pause of a node does not fail a restore.
func (ctl *States) offerState(ctx context.Context, to ident.NodeID, head StateHead, state *pacedState) error {
	const pause = 250 * time.Millisecond
	for began := ctl.Exec.Now(); ; {
		err := ctl.sendState(ctx, to, head, wire.SlowBody{Reader: state})
		if !errors.Is(err, wire.ErrNotSent) || state.bytes > 0 || ctl.Exec.Now().Sub(began) >= rpc.ServeTimeout || !ctl.Exec.Sleep(ctx, pause) {
			return err
		}
	}
}

// serveLoaded lets a group with its first state serve, or makes it an archive.
func (ctl *Groups) serveLoaded(ctx context.Context, g *catalog.Group, archive bool) error {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	if archive {
		_, err := ctl.Router.Propose(ctx, &catalog.RemoveGroup{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch, Keep: true})
		return err
	}
	_, err := ctl.Router.Propose(ctx, &catalog.SetPhase{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch, To: catalog.Serving})
	if err == nil && ctl.Catalog.View() != nil {
		ctl.Router.CatchUpBriefly(ctx) // so that the leader hears of it at once, see addGroup
	}
	return err
}

// dropLoading removes a group that does not serve yet, also when ctx has ended. After an error the planner tries again, unless it is
// ErrPhaseMoved: then the group serves.
func (ctl *Deps) dropLoading(ctx context.Context, g *catalog.Group) error {
	ctx, cancel := ctl.Exec.WithTimeout(context.WithoutCancel(ctx), rpc.AskTimeout)
	defer cancel()
	_, err := ctl.Router.Propose(ctx, &catalog.RemoveGroup{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch})
	return err
}

// sayWorking keeps the planner from taking over the phase of a group, until finished is called.
func (ctl *Deps) sayWorking(g *catalog.Group) (finished func()) {
	ctx, cancel := scheduler.WithCancel(ctl.Exec.Context(), ctl.Exec)
	ctl.Exec.Background(func(context.Context) {
		for ctl.Exec.Sleep(ctx, planner.LoadGrace/4) {
			if _, err := ctl.Router.Propose(ctx, &catalog.SetPhase{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch, To: g.Phase}); err != nil {
				ctl.Log.Debug("the catalog does not know that work goes on", "group", g.Name, "group_id", g.ID, "error", err)
			}
		}
	})
	return cancel
}
