package reconcile

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const (
	// planEvery is how often the planner runs if nothing changes.
	planEvery = time.Second
	// damagedEvery is how often the nodes are asked for damaged members. If there were some, it is planEvery.
	damagedEvery = 10 * time.Second
	// planDelay is how long changes are collected before the planner runs.
	planDelay = 20 * time.Millisecond
)

// runPlanner plans for as long as this node leads the catalog.
func (r *Reconciler) runPlanner(ctx context.Context) {
	var p *planning
	for {
		changed, gossip, leaders := r.Catalog.Changed(), r.Peers.Changed(), r.leadersChanged.Wait()
		wait := planEvery
		if c := r.Catalog.Current(); c != nil && r.Leads(c.ID()) {
			if p == nil {
				p = &planning{Reconciler: r, surveyedAt: r.Exec.Now()} // nodes that have just started may not know their members yet
			}
			if info, _ := r.Directory.Info(c.ID()); info.Term == p.term {
				wait = p.once(ctx, c)
			} else if r.Router.CatchUp(ctx) == nil { // a new leader may not have applied what the former one has decided
				p.term = info.Term
				continue
			}
		} else if p != nil {
			p = nil
			r.plan.Store(nil)
		}
		if r.Exec.Await(ctx, wait, gossip, changed, leaders) != nil {
			return
		}
		if !r.Exec.Sleep(ctx, planDelay) {
			return
		}
	}
}

// planning is the planner's work during one leadership of the catalog.
type planning struct {
	*Reconciler
	term      uint64 // in which the catalog here has caught up
	planner   planner.Planner
	took      time.Duration
	damaged   map[ident.GroupID][]catalog.Member
	damagedAt time.Time
	inspect   []ident.GroupID // Inspect of the last decision; confirm is its Confirm
	confirm   []ident.NodeID
	measure   []ident.GroupID // and its Measure
	calls     callWatch
	failed    error       // why targets of the last decision could not be committed
	held      string      // the reason for the safety hold in the last event; empty if it ended
	finishing atomic.Bool // FinishAbandoned of an earlier decision still runs

	surveyor   planner.Surveyor // belongs to the survey that runs
	surveying  atomic.Bool
	surveyedAt time.Time
}

// once gathers what the planner needs to know, and carries out its decision. It returns how long to wait.
func (p *planning) once(ctx context.Context, c *catalog.Machine) time.Duration {
	v := planner.View{Catalog: c, Limits: p.Limits, Hearing: p.hearing(c), Took: p.took,
		Missed: p.missed(ctx, c, p.confirm), Copying: p.copying(ctx, c, p.inspect), Sizes: p.sizes(ctx, c, p.measure),
		Calls: p.calls.take(), Transferred: int(p.transferred.Swap(0))}
	v.Lag, v.Lagging = p.lag(ctx, c, p.inspect)
	if now := p.Exec.Now(); now.Sub(p.damagedAt) >= damagedEvery || len(p.damaged) > 0 && now.Sub(p.damagedAt) >= planEvery {
		p.damaged, p.damagedAt = p.damagedMembers(ctx), now
	}
	v.Damaged = p.damaged
	v.Now, v.Real, v.Clock = p.Exec.Now(), p.Clock.Now(), p.Exec.Now
	d := p.planner.Decide(v)
	p.took = p.Exec.Now().Sub(v.Now)
	if len(d.Targets) > 0 {
		d.Report.Uncommitted = p.failed
	}
	p.plan.Store(d.Report)
	p.confirm, p.inspect, p.measure = d.Confirm, d.Inspect, d.Measure
	longest := min(planEvery, p.watchCalls(d.Report, v.Transferred > 0))
	p.queue.add(p.Catalog.Group(), p.Exec.Now()) // its voters depend on which nodes are heard
	p.survey(c, d.Report)
	p.reportHold(d.Report.SafetyHold)
	p.Control.Cuts.WatchCut()
	if len(d.Abandoned) > 0 && p.finishing.CompareAndSwap(false, true) {
		p.Exec.Background(func(ctx context.Context) {
			defer p.finishing.Store(false)
			p.Control.Removals.FinishAbandoned(ctx, d.Abandoned)
		})
	}
	if p.failed = p.CarryOut(ctx, c, &d); p.failed != nil {
		p.Log.Warn("new targets could not be committed", "targets", len(d.Targets), "error", p.failed)
		report := *d.Report
		report.Uncommitted = p.failed
		p.plan.Store(&report)
	}
	switch {
	case len(d.Confirm) > 0 && len(v.Missed) == 0:
		return time.Millisecond // ask the other nodes, and decide again
	case d.Next.IsZero():
		return longest
	}
	return min(longest, max(d.Next.Sub(p.Exec.Now()), time.Millisecond))
}

// CarryOut commits a decision. It returns an error only if targets could not be committed. Whatever fails is not tried
// again here: next time, the planner decides from the state that it finds.
func (r *Reconciler) CarryOut(ctx context.Context, c *catalog.Machine, d *planner.Decision) error {
	ns := c.Names()
	for i := range d.States {
		s := &d.States[i]
		if _, err := r.Router.Decide(ctx, c.ID(), s); err != nil {
			r.Log.Warn("a node's state could not be changed", "about", ns.Of(s.ID), "to", s.To, "error", err)
			continue
		}
		r.Events.Add(view.Event{Kind: "node_" + s.To.String(), Node: ns.Of(s.ID), Detail: s.Reason})
	}
	for i := range d.Forget {
		if _, err := r.Router.Decide(ctx, c.ID(), &d.Forget[i]); err != nil {
			r.Log.Debug("a node that is gone stays in the list", "about", ns.Of(d.Forget[i].ID), "error", err)
			continue
		}
		r.Events.Add(view.Event{Kind: "node_forgotten", Node: ns.Of(d.Forget[i].ID), Detail: "it was gone for long and had no members"})
	}
	if d.EndedWait != nil {
		if _, err := r.Router.Decide(ctx, c.ID(), d.EndedWait); err != nil {
			r.Log.Debug("the wait for groups that have ended is not saved yet", "error", err)
		}
	}
	if d.DropEnded != 0 {
		if _, err := r.Router.Decide(ctx, c.ID(), &catalog.DropEnded{By: d.DropEnded}); err != nil {
			r.Log.Debug("groups that have ended are not forgotten yet", "error", err)
		}
	}
	for batch := range slices.Chunk(d.Targets, catalog.MaxTargets) {
		set := &catalog.SetTargets{Targets: batch, Now: d.Time}
		result, err := r.Router.Decide(ctx, c.ID(), set)
		var outcomes []catalog.TargetOutcome
		if err == nil {
			outcomes, err = set.Result(result)
		}
		if err != nil {
			return err
		}
		for i, t := range batch {
			if i < len(outcomes) && (outcomes[i].Err != nil || outcomes[i].Epoch == t.IfEpoch) {
				continue // the group was removed or changed meanwhile
			}
			e := view.Event{Kind: "move_started", Detail: t.Cause.Kind.String() + ": " + planner.CauseText(t.Cause, ns)}
			if t.Back && t.Cooldown == 0 {
				e.Kind, e.Detail = "move_failed", "its receiver is unavailable: the move is taken back"
			} else if t.Back {
				e.Kind, e.Detail = "move_failed", fmt.Sprintf("no progress for %s: the move is taken back; see the members of the group for the reason", d.Report.Limits.StuckAfter)
			}
			if g, ok := c.GroupByID(t.Group); ok {
				e.Group = g.Name
				r.Events.Add(e)
			}
		}
	}
	return nil
}

// reportHold adds an event when the safety hold begins or ends.
func (p *planning) reportHold(reason string) {
	switch {
	case p.held == "" && reason != "":
		p.Events.Add(view.Event{Kind: "moves_held", Detail: reason})
	case p.held != "" && reason == "":
		p.Events.Add(view.Event{Kind: "moves_released", Detail: "enough nodes are back, or were given up"})
	}
	p.held = reason
}

// hearing is what gossip says about the nodes. A node that gossip had no time to hear yet counts as heard: it must not
// become suspect because it has just entered.
func (r *Reconciler) hearing(c *catalog.Machine) map[ident.NodeID]planner.Hearing {
	out := make(map[ident.NodeID]planner.Hearing)
	nodes := c.Nodes()
	for i := range nodes {
		if r.Peers.Starting(&nodes[i]) {
			out[nodes[i].ID] = planner.Hearing{Alive: true, Since: r.Exec.Now(), Presumed: true}
		}
	}
	for _, m := range r.Peers.Gossip.Members() {
		if _, starting := out[m.Node]; !starting {
			out[m.Node] = planner.Hearing{Alive: m.Alive, Since: m.Since, Silent: r.isSilent(m.Node)}
		}
	}
	self := out[r.ID]
	self.Alive = true
	out[r.ID] = self
	return out
}

// isSilent reports whether the heartbeats of another node have stopped, and not only on its link to this one.
func (r *Reconciler) isSilent(id ident.NodeID) bool {
	return id != r.ID && r.Health.IsGone(id) && !r.Health.Links().Vouches(id)
}

// answering returns this node and the active nodes that are not silent. Asking a silent one would hold up the planner
// until a timeout.
func (r *Reconciler) answering() []ident.NodeID {
	return append(slices.DeleteFunc(r.Peers.Active(), r.isSilent), r.ID)
}

// lag asks the leaders of groups how far behind their new members are, and on which nodes. Leaders that do not answer
// are left out.
func (r *Reconciler) lag(
	ctx context.Context, c *catalog.Machine, groups []ident.GroupID,
) (map[ident.GroupID]uint64, map[ident.GroupID][]ident.NodeID) {
	if len(groups) == 0 {
		return nil, nil
	}
	var mu sync.Mutex
	lag, lagging := make(map[ident.GroupID]uint64), make(map[ident.GroupID][]ident.NodeID)
	_ = r.Exec.Each(len(groups), replicastatus.Parallel, func(i int) error {
		g, ok := c.GroupByID(groups[i])
		if !ok {
			return nil
		}
		report, leads := r.Members.AskLeader(ctx, g)
		if !leads {
			return nil
		}
		var largest uint64
		var nodes []ident.NodeID
		for _, m := range report.Members {
			if _, wanted := catalog.MemberOn(g.Target, m.Node); wanted && m.Role == "learner" && m.Lag > 0 {
				largest, nodes = max(largest, m.Lag), append(nodes, m.Node)
			}
		}
		mu.Lock()
		defer mu.Unlock()
		lag[g.ID], lagging[g.ID] = largest, nodes
		return nil
	})
	return lag, lagging
}
