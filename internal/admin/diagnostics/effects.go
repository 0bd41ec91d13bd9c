package diagnostics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Effects asks for the oldest effects that match.
type Effects struct {
	Filter  effects.Filter
	Limit   int
	Failing bool `msgpack:",omitempty"`
}

// EffectsReply is the answer to Effects.
type EffectsReply struct {
	effects.List `msgpack:",inline"`
	Crowded      bool `msgpack:",omitempty"` // see residency.Memory.Crowded; release 8 leaves it out
}

// EffectsHere answers rpc.OpEffects: those of the groups that this node leads.
func (in *Inspector) EffectsHere(r Effects) EffectsReply {
	list := in.EffectRunner.List
	if r.Failing {
		list = in.EffectRunner.ListFailing
	}
	return EffectsReply{List: list(r.Filter, listLimit(r.Limit)), Crowded: in.Reports.Memory().Crowded()}
}

// ConsumerBacklog is consumers.Visitor.Backlog. It leaves out the nodes that do not answer.
func (in *Inspector) ConsumerBacklog(ctx context.Context, c appversion.Consumer) (batches int, crowded bool) {
	r := Effects{Filter: effects.Filter{Type: c.Type, Action: c.Name}, Limit: 1}
	here := func() EffectsReply { return in.EffectsHere(r) }
	askAll(ctx, in, rpc.EncodeRequest(rpc.OpEffects, r), here, func(_ ident.NodeID, reply EffectsReply, err error) {
		if err == nil {
			batches, crowded = max(batches, reply.Total), crowded || reply.Crowded
		}
	})
	return batches, crowded
}

func (in *Inspector) effects(ctx context.Context, c *catalog.Machine, about api.About) (view.Effects, error) {
	filter := effects.Filter{Group: about.Group, Type: about.Type, Action: about.Action, ID: about.Effect}
	r := Effects{Filter: filter, Limit: listLimit(about.Limit), Failing: about.Failing}
	ns, now := catalog.NamesOf(c.Nodes()), in.Exec.Now()
	v, answers := view.Effects{Oldest: []view.PendingEffect{}}, make(answered)
	listed := make(map[string]bool) // a former leader may not know yet that it is one
	here := func() effects.List { return in.EffectsHere(r).List }
	askAll(ctx, in, rpc.EncodeRequest(rpc.OpEffects, r), here, func(node ident.NodeID, l effects.List, err error) {
		answers[node] = err == nil
		if err != nil {
			return
		}
		v.Total += l.Total
		for _, s := range l.Oldest {
			if listed[s.ID] {
				v.Total--
				continue
			}
			listed[s.ID] = true
			_, ended := c.Ended(s.Of.ID)
			if g, ok := c.GroupByID(s.Of.ID); ok {
				ended = g.Lingers()
			}
			v.Oldest = append(v.Oldest, view.PendingEffect{
				Group: s.Of.Group, Type: s.Of.Type, Ended: ended, Node: ns.Of(node), State: string(s.State), Since: now.Add(-s.Age).UTC().Truncate(time.Millisecond),
				Effect: view.Effect{Action: s.Action, Key: s.Key, ID: s.ID, Failures: s.Failures, Error: s.Error},
			})
		}
	})
	v.Unanswered = answers.missing(c, about.Group, about.Type)
	slices.SortStableFunc(v.Oldest, func(a, b view.PendingEffect) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Group, b.Group))
	})
	v.Oldest = v.Oldest[:min(len(v.Oldest), r.Limit)]
	return v, nil
}
