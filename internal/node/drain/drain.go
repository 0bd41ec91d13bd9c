// Package drain moves the members of a node to other nodes before it leaves or stops, and waits for that.
package drain

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/bootstrap"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Drainer drains the node that it runs on.
type Drainer struct {
	ID        ident.NodeID
	Name      string
	Exec      *scheduler.Scope
	Log       *slog.Logger
	Directory *engine.Directory
	Peers     *peers.Peers
	Catalog   *catalog.Local
	Router    *router.Router
	Nodes     *control.Nodes
	Bootstrap *bootstrap.Bootstrap
	Questions api.Answers

	left atomic.Bool // ForGood has succeeded
}

// While drains the node until that is done or look returns an error. It calls look at least twice a second, with
// the progress and whether that has changed.
func (d *Drainer) While(
	ctx context.Context, how catalog.Departure, look func(p view.DrainProgress, changed bool) error,
) error {
	if err := d.Bootstrap.EndActivations(ctx); err != nil {
		return fmt.Errorf("fleet: drain node %s: %w", d.Name, err)
	}
	if !d.Bootstrap.WasActivated() {
		return nil // the node was never active
	}
	d.Bootstrap.Leaving()
	listed, drained, err := d.listedState(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("fleet: drain node %s: %w", d.Name, err)
	case !listed:
		return d.Bootstrap.Left(ctx)
	case !drained:
		if err := d.announce(ctx, how); err != nil {
			return err
		}
	}
	var last view.DrainProgress
	first := true
	for {
		changed := d.Catalog.Changed()
		p, err := api.Ask(ctx, d.Questions, api.DrainProgress, api.About{Node: d.ID.String()})
		if d.Catalog.Subscribes() && errors.Is(err, context.DeadlineExceeded) { // no holder answers now
			p, err = last, nil
		}
		if err != nil {
			return err
		}
		stop := look(p, first || !sameProgress(p, last))
		last, first = p, false
		if p.Done {
			return d.Bootstrap.Left(ctx)
		}
		if stop != nil {
			return stop
		}
		// Leaderships can move without a change of the catalog, so look again after a while in any case.
		if err := d.Exec.Await(ctx, 500*time.Millisecond, changed); err != nil {
			return fmt.Errorf("fleet: drain node %s: %d members and %d leaders are still here, the drain goes on: %w", d.Name, p.Members, p.Leaders, err)
		}
	}
}

// announce tells the catalog and gossip that this node drains.
func (d *Drainer) announce(ctx context.Context, how catalog.Departure) error {
	if err := d.Nodes.SetState(ctx,
		control.StateRequest{Node: d.ID.String(), To: placement.Draining, Departure: how}); err != nil {
		return err
	}
	return d.Peers.Gossip.UpdateMeta(func(m *gossip.Meta) { m.State = gossip.StateDraining })
}

// listedState returns whether the catalog lists this node, and whether it lists the node as inactive. After a restart,
// this node's copy of the catalog may be missing or old. So unless the copy says that the node is in service,
// listedState first brings the copy up to date.
func (d *Drainer) listedState(ctx context.Context) (listed, drained bool, err error) {
	for tries := 0; ; tries++ {
		known := false
		if c := d.Catalog.View(); c != nil {
			var node catalog.Node
			if node, known = c.Node(d.ID); known && node.State != placement.Inactive {
				return true, false, nil
			}
		}
		err := d.Router.CatchUp(ctx)
		if c := d.Catalog.View(); c != nil && (err == nil || known) {
			node, ok := c.Node(d.ID)
			return ok, ok && node.State == placement.Inactive, nil
		}
		if d.Exec.Err() != nil {
			return false, false, d.Exec.Err()
		}
		if e := d.Router.Backoff(ctx, tries, err); e != nil {
			return false, false, fmt.Errorf("%w; last: %w", e, err)
		}
	}
}

func sameProgress(a, b view.DrainProgress) bool {
	return a.Members == b.Members && a.Leaders == b.Leaders && a.Votes == b.Votes && a.Done == b.Done &&
		a.Stuck == b.Stuck && slices.Equal(a.Blocked, b.Blocked) && slices.Equal(a.Later, b.Later)
}

const (
	// stopStall is how long a drain may make no progress before the node stops anyway.
	stopStall = 10 * time.Second
	// stopStuck is the same if no other node can take any of the remaining members.
	stopStuck = 2 * time.Second
)

// errStalled ends a drain that can make no more progress.
type errStalled struct{ why string }

func (e errStalled) Error() string { return e.why }

// ForStop drains the node as long as that makes progress.
func (d *Drainer) ForStop(ctx context.Context, progress func(view.DrainProgress)) error {
	var last view.DrainProgress
	var moved, free time.Time // when a member or leadership left last, and when another one could still leave
	look := func(p view.DrainProgress, changed bool) error {
		now := d.Exec.Now()
		if changed && progress != nil {
			progress(p)
		}
		if moved.IsZero() || p.Members != last.Members || p.Leaders != last.Leaders {
			moved = now
		}
		if free.IsZero() || p.Leaders != last.Leaders || p.Stuck < p.Members || p.Members == 0 {
			free = now
		}
		last = p
		switch {
		case !d.othersActive():
			return errStalled{"no other node is active"}
		case now.Sub(free) >= stopStuck && len(p.Blocked) > 0:
			return errStalled{"no other node can take them: " + p.Blocked[0]}
		case now.Sub(moved) >= stopStall && !p.Votes: // with a vote in the catalog, wait: another node will get it soon
			return errStalled{fmt.Sprintf("nothing moved for %s", stopStall)}
		}
		return nil
	}
	if d.Catalog.View() != nil && !d.othersActive() {
		d.Log.Info("members stay here and resume with the node: no other node is active")
		return nil
	}
	err := d.While(ctx, catalog.Stopping, look)
	var stalled errStalled
	if errors.As(err, &stalled) {
		d.Log.Warn("members stay here and resume with the node", "members", last.Members, "leaders", last.Leaders, "reason", stalled.why)
		return nil
	}
	if err == nil {
		d.Log.Info("drained: no members are left here")
	}
	return err
}

// othersActive reports whether there is another node that could take members and votes, now or soon. Gossip may lose a
// node for a moment, and then the node is suspect for a while.
func (d *Drainer) othersActive() bool {
	c := d.Catalog.View()
	if c == nil {
		return true // nothing is known
	}
	for _, node := range c.Nodes() {
		if node.ID != d.ID && (node.State == placement.Active || node.State == placement.Suspect) && d.Peers.HeardLately(node.ID) {
			return true
		}
	}
	return false
}
