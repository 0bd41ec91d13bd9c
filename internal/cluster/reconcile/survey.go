package reconcile

import (
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// survey asks the nodes for their usage if that is due, and records what has changed. A node that hangs must not delay decisions, so
// it works in the background.
func (p *planning) survey(c *catalog.Machine, report *planner.Report) {
	now := p.Exec.Now()
	if now.Sub(p.surveyedAt) < planner.SurveyEvery || !p.surveying.CompareAndSwap(false, true) {
		return
	}
	p.surveyedAt = now
	limits := report.Limits
	request := p.surveyor.Request(c, &limits, report.Problems, now)
	p.Exec.Background(func(ctx context.Context) {
		defer p.surveying.Store(false)
		nodes := append(p.Peers.Active(), p.ID)
		s := planner.Survey{Nodes: make(map[ident.NodeID]traffic.Usage, len(nodes)), Now: p.Clock.Now()}
		askAll(ctx, p.Reconciler, nodes, rpc.EncodeRequest(rpc.OpUsage, request), func(from ident.NodeID, u traffic.Usage) { s.Nodes[from] = u })
		s.Complete = len(s.Nodes) == len(nodes)
		if set := p.surveyor.Add(c, &limits, s); set != nil {
			if _, err := p.Router.Decide(ctx, c.ID(), set); err != nil {
				p.Log.Debug("the sizes and loads of groups are not recorded yet", "error", err)
			}
		}
	})
}

// copying returns those of the groups whose state is being copied, or may wait for its turn behind a copy that makes progress.
func (r *Reconciler) copying(ctx context.Context, c *catalog.Machine, groups []ident.GroupID) map[ident.GroupID]bool {
	if len(groups) == 0 {
		return nil
	}
	limits, _ := planner.FromSettings(c.Settings(), r.Limits)
	sends, receives := make(map[ident.NodeID]bool), make(map[ident.NodeID]bool)
	askAll(ctx, r, r.answering(), rpc.EncodeRequest(rpc.OpCopying, limits.InspectEvery()),
		func(from ident.NodeID, copies []traffic.Copy) {
			for _, one := range copies {
				sends[from], receives[one.To] = true, true
			}
		})
	copying := make(map[ident.GroupID]bool)
	for _, id := range groups {
		if g, ok := c.GroupByID(id); ok {
			copying[id] = slices.ContainsFunc(g.Configured(), func(m catalog.Member) bool { return sends[m.Node] }) ||
				slices.ContainsFunc(g.Target, func(m catalog.Member) bool { return receives[m.Node] && !slices.Contains(g.Configured(), m) })
		}
	}
	return copying
}
