package reconcile

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// ServePlant answers rpc.OpPlant with the groups whose members it has planted. It skips the groups that no longer await
// that, so a late or repeated request does no harm.
func (r *Reconciler) ServePlant(ctx context.Context, request control.PlantRequest) ([]ident.GroupID, error) {
	c, err := r.lockHostingWith(ctx, request.Newest)
	if err != nil {
		return nil, err
	}
	defer r.hosting.Unlock()
	var specs []engine.Spec
	var states []resting.FirstState
	for _, state := range request.States {
		g, exists := c.GroupByID(state.Group)
		if !exists || !g.AwaitsPlanting() {
			continue
		}
		if m, listed := catalog.MemberOn(g.First(), r.ID); listed {
			specs, states = append(specs, specOf(g, m)), append(states, state)
		}
	}
	if err := r.BeforeStart(ctx); err != nil {
		return nil, err
	}
	return r.Lifecycle.Plant(specs, states)
}

// lockHostingWith waits until hostMembers follows a view that has heard of a group, and returns it with r.hosting
// locked. An older view could list a member that was deleted here since.
func (r *Reconciler) lockHostingWith(ctx context.Context, g ident.GroupID) (catalog.View, error) {
	for {
		changed, started := r.Catalog.Changed(), r.started.Wait()
		if err := r.hosting.Lock(ctx, r.Exec); err != nil {
			return nil, err
		}
		if c := r.Catalog.CurrentView(); c != nil && c == r.followed && !c.OnlyHead() && c.NextGroup() > g {
			return c, nil
		}
		r.hosting.Unlock()
		if err := r.Exec.Await(ctx, hostRetry, changed, started); err != nil {
			return nil, err
		}
	}
}

// firstStateRetry is the pause before a member that still lacks its group's first state asks for it again.
const firstStateRetry = time.Second

// fetchFirstStates wakes the groups whose planting this node has missed, so that their leaders send the state. An empty
// member cannot ask by itself, because it knows no configuration. The other members believe that it has everything.
func (r *Reconciler) fetchFirstStates(ctx context.Context) {
	for {
		started := r.startedEmpty.Wait()
		empty := r.Directory.LoadedIf(func(info *engine.Info) bool {
			return info.ConfigIndex == 0 && info.Failed == nil && !info.Group.IsCatalog()
		})
		if len(empty) == 0 {
			if r.Exec.Await(ctx, 0, started) != nil {
				return
			}
		} else if c := r.Catalog.CurrentView(); c != nil {
			_ = r.Exec.Each(len(empty), replicastatus.Parallel, func(i int) error {
				r.fetchFirstState(ctx, c, empty[i].Group)
				return nil
			})
		}
		if !r.Exec.Sleep(ctx, firstStateRetry) {
			return
		}
	}
}

func (r *Reconciler) fetchFirstState(ctx context.Context, c catalog.View, id ident.GroupID) {
	info, here := r.Directory.Info(id)
	g, exists := c.GroupByID(id)
	if !here || !exists || info.ConfigIndex != 0 || info.Leader != 0 || g.Phase == catalog.Loading {
		return
	}
	if !slices.Contains(g.First(), catalog.Member{ID: info.Member, Node: r.ID}) {
		return // the leader knows that a new member is empty
	}
	if err := r.Control.Wake(ctx, g); err != nil {
		r.Log.Debug("a member still lacks the first state of its group", "group", g.Name, "error", err)
	}
}
