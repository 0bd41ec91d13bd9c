package control

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Effects retries and cancels pending effects.
type Effects struct{ *Deps }

// effectsRequest asks a node to change the effects of a group that it leads or, if Group is 0, of all that it leads.
type effectsRequest struct {
	Group  ident.GroupID
	Change effects.Change
}

// effectsAnswer has a count also after a failure.
type effectsAnswer struct {
	Changed int
	Failure string
}

// effectsRetry is the pause before the members of a group are asked again which of them leads.
const effectsRetry = 100 * time.Millisecond

// ChangeEffects retries or cancels effects, and returns how many. It can be repeated after an error.
func (ctl *Effects) ChangeEffects(ctx context.Context, c effects.Change) (changed int, err error) {
	return rpc.Decoded[int](ctl.forward(ctx, Request{Effects: &c}, true))
}

// changeEffects is ChangeEffects on a node that has the catalog.
func (ctl *Effects) changeEffects(ctx context.Context, change effects.Change) (changed int, err error) {
	c, err := ctl.Router.CurrentCatalog(ctx)
	if err != nil {
		return 0, err
	}
	name := change.Filter.Group
	if name == "" {
		return ctl.changeEffectsEverywhere(ctx, c, change)
	}
	g, exists := c.Find(name)
	if exists && !g.Unused() {
		if changed, err = ctl.changeEffectsOf(ctx, g.ID, nodesOf(slices.Concat(g.Configured(), g.Target)), change); err != nil {
			return changed, err
		}
	}
	ended := c.EndedAs(name)
	if (!exists || g.Unused()) && len(ended) == 0 {
		now, err := ctl.Router.GroupNow(ctx, name) // this copy may not be complete
		if err != nil || now.Unused() {
			return 0, err
		}
		return ctl.changeEffects(ctx, change) // it was adopted or has begun meanwhile
	}
	more, err := ctl.changeEffectsOfEnded(ctx, ended, change)
	return changed + more, err
}

func (ctl *Effects) changeEffectsOfEnded(ctx context.Context, ended []*catalog.Ended, change effects.Change) (changed int, err error) {
	for _, e := range ended {
		if e.Effects {
			n, err := ctl.changeEffectsOf(ctx, e.ID, e.Nodes, change)
			if changed += n; err != nil {
				return changed, err
			}
		}
	}
	return changed, nil
}

// changeEffectsOf asks the nodes of a group until the leader has made the change. The router does not find groups that have ended.
func (ctl *Effects) changeEffectsOf(ctx context.Context, g ident.GroupID, nodes []ident.NodeID, change effects.Change) (changed int, err error) {
	for {
		for _, node := range nodes {
			if node != ctl.ID && !ctl.Peers.Hears(node) {
				continue
			}
			n, err := ctl.askEffects(ctx, node, effectsRequest{g, change})
			if changed += n; err == nil {
				return changed, nil
			}
		}
		if !ctl.Exec.Sleep(ctx, effectsRetry) {
			return changed, fmt.Errorf("group %q has no leader that changes its effects: %w", change.Filter.Group, context.DeadlineExceeded)
		}
	}
}

// changeEffectsEverywhere asks all nodes that are heard. Groups that have no leader at that moment are left out.
func (ctl *Effects) changeEffectsEverywhere(ctx context.Context, c *catalog.Machine, change effects.Change) (changed int, err error) {
	nodes := slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(ctl.Peers.Active()), ctl.ID))))
	counts, failures := make([]int, len(nodes)), make([]error, len(nodes))
	err = ctl.Exec.Each(len(nodes), len(nodes), func(i int) error {
		counts[i], failures[i] = ctl.askEffects(ctx, nodes[i], effectsRequest{Change: change})
		return nil
	})
	for i, node := range nodes {
		if changed += counts[i]; failures[i] != nil {
			err = fmt.Errorf("node %s: %v: %w", catalog.NamesOf(c.Nodes()).Of(node), failures[i], context.DeadlineExceeded)
		}
	}
	if err != nil {
		return changed, fmt.Errorf("%d effects were changed, but perhaps not all: %w", changed, err)
	}
	return changed, nil
}

func (ctl *Effects) askEffects(ctx context.Context, node ident.NodeID, r effectsRequest) (int, error) {
	a, err := rpc.Decoded[effectsAnswer](ctl.Client.Ask(ctx, node, rpc.EncodeRequest(rpc.OpChangeEffects, r)))
	if err == nil && a.Failure != "" {
		err = errors.New(a.Failure)
	}
	return a.Changed, err
}

func (ctl *Effects) serveEffects(ctx context.Context, r effectsRequest) (a effectsAnswer, err error) {
	if r.Group == 0 {
		postponed := ctl.Calls.Postponed()
		a.Changed, err = ctl.EffectRunner.Change(ctx, r.Change)
		if err == nil && postponed > 0 {
			err = fmt.Errorf("it has yet to load %d groups since its start: try again later, "+
				"and first free space if its disk is full", postponed)
		}
	} else {
		a.Changed, err = ctl.Calls.ChangeEffects(ctx, r.Group, r.Change)
	}
	if err != nil {
		a.Failure = err.Error()
	}
	return a, nil
}

// removeEnded cancels the effects of the groups that have ended under a name, so that their members are deleted. It returns noGroup if none
// has effects.
func (ctl *Effects) removeEnded(ctx context.Context, name string, noGroup error) error {
	c := ctl.Catalog.Load()
	if c == nil {
		return noGroup
	}
	ended := c.EndedAs(name)
	canceled, err := ctl.changeEffectsOfEnded(ctx, ended, effects.Change{Filter: effects.Filter{Group: name}, Cancel: true})
	switch {
	case err != nil:
		return fmt.Errorf("cancel the effects of the group, which has ended: %w", err)
	case canceled == 0:
		return noGroup
	}
	ctl.Events.Add(view.Event{Kind: "group_removed", Group: name, Detail: fmt.Sprintf("it had ended; effects canceled: %d", canceled)})
	return nil
}
