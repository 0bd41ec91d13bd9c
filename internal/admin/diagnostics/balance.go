package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

func (in *Inspector) balance(ctx context.Context, c *catalog.Machine, about api.About) (view.Balance, error) {
	if r := in.Reconciler.Report(); r != nil && in.Reconciler.Leads(in.Catalog.Group()) {
		return in.viewBalance(c, r, in.refused(), in.Peers.Hears), nil
	}
	unknown := view.Balance{State: view.BalanceUnknown, Queue: []view.BalanceQueue{}, Holds: []view.BalanceHold{}, Problems: []view.Problem{}}
	info, ok := in.Directory.Info(in.Catalog.Group())
	if !ok || info.Leader == 0 || info.Leader == in.ID {
		unknown.Why = "the catalog has no leader that this node knows of, so nothing is decided; " +
			"it elects one within seconds if most of its voters are up: see fleetctl doctor"
		return unknown, nil
	}
	unknown.Planner = catalog.NamesOf(c.Nodes()).Of(info.Leader)
	b, err := in.Client.Ask(ctx, info.Leader, []byte{byte(rpc.OpBalance)})
	if err != nil {
		unknown.Why = fmt.Sprintf("node %s plans and does not answer: %v", unknown.Planner, err)
		return unknown, nil
	}
	return rpc.Decoded[view.Balance](b, nil)
}

// BalanceHere answers rpc.OpBalance on the node that plans.
func (in *Inspector) BalanceHere() ([]byte, error) {
	c, r := in.Catalog.Load(), in.Reconciler.Report()
	if c == nil || r == nil {
		return nil, fmt.Errorf("node %s plans no more: %w", in.name(), rpc.ErrNoLeader)
	}
	return msgpack.Marshal(in.viewBalance(c, r, in.refused(), in.Peers.Hears))
}

func (in *Inspector) viewBalance(c *catalog.Machine, r *planner.Report, refused refusals, hears func(ident.NodeID) bool) view.Balance {
	ns := catalog.NamesOf(c.Nodes())
	v := view.Balance{Planner: ns.Of(in.ID), At: r.At.UTC(), SafetyHold: r.SafetyHold, Moving: r.Moving, MoveLimit: r.MoveLimit, Leading: r.Leading,
		Left: r.Left, Done: r.Done, DoneIn: r.DoneWithin.Seconds(), Queue: []view.BalanceQueue{}, Holds: []view.BalanceHold{}, Problems: []view.Problem{}}
	if r.Pause != nil {
		v.Pause = &view.BalancePause{By: r.Pause.By, Reason: r.Pause.Reason, Since: r.Pause.Since}
	}
	for _, at := range [...]struct {
		from time.Time
		to   *time.Time
	}{{r.StableFrom, &v.StableFrom}, {r.CooldownUntil, &v.CooldownUntil}, {r.TrustedFrom, &v.TrustedFrom}} {
		if !at.from.IsZero() {
			*at.to = at.from.UTC()
		}
	}
	v.Returned = ns.AllOf(r.Returned)
	v.Exposure = viewExposure(c.Sharing().Exposure(planner.Nodes(c, in.NodeLimits, time.Time{})))
	if r.Done > 0 && r.DoneWithin > 0 {
		v.PerMinute = math.Round(float64(r.Done)/r.DoneWithin.Minutes()*10) / 10
	}
	if v.PerMinute > 0 && r.Pause == nil && r.SafetyHold == "" { // otherwise the end cannot be estimated
		v.ETA = math.Round(float64(v.Left) / float64(r.Done) * r.DoneWithin.Seconds())
	}
	for _, kind := range slices.Sorted(maps.Keys(r.Queue)) {
		v.Queue = append(v.Queue, view.BalanceQueue{Cause: kind.String(), Groups: r.Queue[kind]})
	}
	for _, h := range planner.Holds {
		if groups := r.Held[h.Hold]; groups > 0 {
			v.Holds = append(v.Holds, view.BalanceHold{Hold: string(h.Hold), Groups: groups, Means: h.Means})
		}
	}
	v.Problems = append(v.Problems, placementProblems(r.Problems, c, ns)...)
	helpless := "" // why groups have too few members or no quorum, if no move would help
	for i := range r.Problems {
		switch r.Problems[i].Kind {
		case placement.NoQuorum, placement.TooFewNodes, placement.Stranded, placement.NoRoom:
			if p, current := placementProblem(&r.Problems[i], c, ns); current {
				helpless = cmp.Or(helpless, p.Reason)
			}
		}
	}
	if r.BrokenLimits != nil {
		v.Problems = append(v.Problems, view.Problem{Kind: "limits", Thing: "limits", Reason: strings.ReplaceAll(r.BrokenLimits.Error(), "\n", "; "),
			Remedy: "a newer program set them: run it on every node, or set them anew"})
	}
	v.State, v.Why = balanceState(&v, r, helpless)
	stranded := slices.ContainsFunc(r.Problems, func(p placement.Problem) bool { return p.Kind == placement.Stranded })
	if stranded && helpless != "" && v.State != view.BalanceStuck {
		v.Why += "; a drain cannot finish: " + helpless
	}
	var back, gone []string
	for _, node := range c.Nodes() {
		if node.State == placement.Suspect && hears(node.ID) {
			back = append(back, ns.Of(node.ID))
		} else if node.State == placement.Suspect {
			gone = append(gone, ns.Of(node.ID))
		}
	}
	if v.State == view.BalanceHeld && len(back) > 0 && planner.SafetyHold(c, onceTrusted(c.Nodes(), hears), r.Limits.SafetyHoldPercent, hears) == "" {
		v.State = view.BalanceWaiting
		v.Why = fmt.Sprintf("these nodes are back, so the safety hold ends after trust_after (%s): %s", span(r.Limits.TrustAfter), first(back, maxReturned))
	}
	refused.adviseUpgrade(v.Problems)
	lacksQuorum := v.State == view.BalanceStuck && slices.ContainsFunc(r.Problems, func(p placement.Problem) bool { return p.Kind == placement.NoQuorum })
	if len(refused) > 0 && (v.State == view.BalanceHeld || lacksQuorum) {
		v.Why = refused[0].Error()
	}
	if (v.State == view.BalanceDone || v.State == view.BalanceWaiting) && len(gone) > 0 {
		v.Why += fmt.Sprintf("; gone for less than purge_after (%s), and not replaced yet: %s", span(r.Limits.PurgeAfter), first(gone, maxReturned))
	} else if len(r.Silent) > 0 && len(refused) == 0 &&
		(v.State == view.BalanceMoving || v.State == view.BalanceStuck && !lacksQuorum) {
		v.Why += "; these nodes get no members because they do not answer: " + first(ns.AllOf(r.Silent), maxReturned)
	}
	return v
}

// maxReturned is the maximum number of returned nodes that a sentence names.
const maxReturned = 3

// balanceState describes the state in one sentence.
func balanceState(v *view.Balance, r *planner.Report, helpless string) (state, why string) {
	queued := 0
	for _, q := range v.Queue {
		queued += q.Groups
	}
	until := func(at time.Time) string { return at.Sub(r.At).Round(time.Second).String() }
	switch {
	case v.Pause != nil:
		why = "moves are paused"
		if v.Pause.By != "" {
			why += " by " + v.Pause.By
		}
		if v.Pause.Reason != "" {
			why += ": " + v.Pause.Reason
		}
		if r.Hurried > 0 {
			why += "; " + hurried(r)
		}
		return view.BalancePaused, fmt.Sprintf("%s; %s should change; to continue: fleetctl balance resume", why, count(queued, "group"))
	case v.SafetyHold != "" && v.Moving == 0:
		return view.BalanceHeld, v.SafetyHold + ", so no member is replaced: start the nodes again, or forget those that will not return"
	case v.Moving > 0:
		why = fmt.Sprintf("%s of at most %d moving, %d left", count(v.Moving, "group"), v.MoveLimit, v.Left)
		switch {
		case r.Hurried > 0 && r.Uncommitted == nil:
			why += "; " + hurried(r)
		case v.SafetyHold != "":
			why += "; no other may begin: " + v.SafetyHold
		case r.Uncommitted != nil:
			why += "; no other begins: " + uncommitted(r)
		case v.ETA > 0:
			why += fmt.Sprintf(", at %.1f a minute about %s", v.PerMinute, (time.Duration(v.ETA) * time.Second).String())
		}
		if r.Slowed && r.Hurried == 0 {
			why += "; moves are throttled because calls have become slow"
		}
		return view.BalanceMoving, why
	case queued > 0 && r.Uncommitted != nil:
		return view.BalanceWaiting, fmt.Sprintf("%s should change, but none begins: %s", count(queued, "group"), uncommitted(r))
	case v.Leading > 0:
		why = count(v.Leading, "group") + " changing to the preferred leader"
		if queued > 0 {
			why += fmt.Sprintf(", %s will change next", count(queued, "group"))
		}
		return view.BalanceMoving, why
	case r.Held[planner.HeldStabilizing] > 0:
		return view.BalanceWaiting, fmt.Sprintf("%s will change if no node comes or goes for another %s", count(queued, "group"), until(r.StableFrom))
	case r.Held[planner.HeldCooldown] > 0:
		return view.BalanceWaiting, fmt.Sprintf("%s will change after the cooldown of their last move, the first in %s", count(queued, "group"), until(r.CooldownUntil))
	case r.Held[planner.HeldNoQuorum] > 0 && r.Held[planner.HeldNoQuorum] >= queued:
		return view.BalanceStuck, fmt.Sprintf("%s cannot move, because most of their voters are gone: start those nodes again, or use fleetctl group recover", count(r.Held[planner.HeldNoQuorum], "group"))
	case queued > 0:
		return view.BalanceWaiting, fmt.Sprintf("%s will change next", count(queued, "group"))
	case !r.CooldownUntil.IsZero():
		return view.BalanceWaiting, "nodes are unevenly loaded or have too many partners, but the groups that could " +
			"move are in cooldown; the first one ends in " + until(r.CooldownUntil)
	case v.Left > 0:
		return view.BalanceWaiting, "the next plan will show whether more groups should move"
	}
	if len(v.Returned) > 0 {
		noun := "node"
		if len(v.Returned) > 1 {
			noun = "nodes"
		}
		return view.BalanceWaiting, fmt.Sprintf("%s %s came back a short while ago and will get members after trust_after (%s), the first in %s",
			noun, first(v.Returned, maxReturned), r.Limits.TrustAfter, until(r.TrustedFrom))
	}
	if helpless != "" {
		return view.BalanceStuck, "no move would help: " + helpless
	}
	if len(v.Problems) > 0 {
		return view.BalanceDone, "every group is where it should be, as far as the nodes allow: " + v.Problems[0].Reason
	}
	return view.BalanceDone, "every group is where it should be"
}

func hurried(r *planner.Report) string {
	return count(r.Hurried, "group") + " moving at full speed, away from nodes that are stopping"
}

// uncommitted says why new targets are not committed.
func uncommitted(r *planner.Report) string {
	return "the catalog did not accept the new targets: " + r.Uncommitted.Error()
}

func (in *Inspector) limits(_ context.Context, c *catalog.Machine, about api.About) ([]view.BalanceLimit, error) {
	var out []view.BalanceLimit
	for _, l := range planner.List(c.Settings(), in.NodeLimits) {
		out = append(out, view.BalanceLimit{Name: l.Name, Value: l.Value, Default: l.Default, Set: l.Set, Doc: l.Doc})
	}
	return out, nil
}

func pausedProblem(p *planner.Pause) view.Problem {
	return view.Problem{Kind: "moves_paused", Thing: "fleet", Reason: p.Describe("moves were paused") + "; members are neither replaced nor balanced", Since: p.Since,
		Remedy: "when the cause is gone: fleetctl balance resume", Command: "fleetctl balance resume"}
}
