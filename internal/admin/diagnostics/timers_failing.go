package diagnostics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

func viewFailure(f timers.Failure) view.TimerFailure {
	return view.TimerFailure{Count: int(f.Count), Since: time.Unix(0, f.Since).UTC(), Error: f.Error, Final: f.Final}
}

// FailingTimersHere answers rpc.OpFailingTimers for the objects that this node answers for.
func (in *Inspector) FailingTimersHere(q api.About) (v view.FailingTimers) {
	for _, t := range in.Reports.TimerTroubles() {
		if t.Group <= q.After || (q.Group != "" && q.Group != t.Group) || (q.Type != "" && q.Type != t.Type) {
			continue
		}
		v.Total, v.Failing, v.Failed = v.Total+1, v.Failing+t.Failing.Timers, v.Failed+t.Failed.Timers
		if len(v.Objects) < listLimit(q.Limit) {
			first := cmp.Or(t.Failed, t.Failing)
			v.Objects = append(v.Objects, view.FailingObject{
				Group: t.Group, Type: t.Type, Failing: t.Failing.Timers, Failed: t.Failed.Timers,
				Operation: first.Operation, Key: first.Key, Failure: viewFailure(first.Failure),
			})
		}
	}
	return v
}

func (in *Inspector) failingTimers(ctx context.Context, c *catalog.Machine, q api.About) (view.FailingTimers, error) {
	v := view.FailingTimers{Objects: []view.FailingObject{}}
	listed := make(map[string]bool) // two nodes may disagree about the leader
	here := func() view.FailingTimers { return in.FailingTimersHere(q) }
	answers := make(answered)
	take := func(node ident.NodeID, there view.FailingTimers, err error) {
		if err == nil || in.Peers.Hears(node) { // other voters answer for a node that is down
			answers[node] = err == nil
		}
		v.Total, v.Failing, v.Failed = v.Total+there.Total, v.Failing+there.Failing, v.Failed+there.Failed
		for _, o := range there.Objects {
			if listed[o.Group] {
				v.Total, v.Failing, v.Failed = v.Total-1, v.Failing-o.Failing, v.Failed-o.Failed
				continue
			}
			listed[o.Group], o.Failure.Since = true, o.Failure.Since.UTC()
			v.Objects = append(v.Objects, o)
		}
	}
	askAll(ctx, in, rpc.EncodeRequest(rpc.OpFailingTimers, q), here, take)
	v.Unanswered = answers.missing(c, q.Group, q.Type)
	slices.SortFunc(v.Objects, func(a, b view.FailingObject) int { return cmp.Compare(a.Group, b.Group) })
	v.Objects = v.Objects[:min(len(v.Objects), listLimit(q.Limit))]
	return v, nil
}
