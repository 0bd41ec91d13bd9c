package replay

import (
	"io"
	"slices"
	"strconv"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// lostTicket is in place of all tickets. A leader may forget its records at any time, and releases need not agree on
// them. So the histories have only what functions do without records.
const lostTicket = 2

// try runs a trial. The trace gets only its answer, and not how the leader has found it.
func (g *replicaSet) try(t typedef.Trial) (typedef.TrialAnswer, bool) {
	s, guard := g.leader, g.leader.Guard
	s.Guard = &tracer{trace: newTrace(io.Discard)}
	defer func() { s.Guard = guard }()
	var claims *globalindex.Claims
	l := g.withIndexes(trial.Leader{
		Rules: g.version, Created: s.Created, Members: g.members, History: g.policy, Claims: &claims,
	})
	for {
		run := t
		run.Steps = slices.Clone(t.Steps)
		a, _, err := s.Try(l, g.now, run)
		if err != nil || !g.refuses(claims, l.Verdicts) {
			g.logf("  %s tries in mode %d: status %d, %s, seen %x, %s",
				g.name, t.Mode, a.Status, show(a.Result), a.Seen, showError(err))
			return a, err == nil && (a.Status == typedef.Answered || a.Status == typedef.Failed)
		}
	}
}

// tryCalls makes the calls of a function in one object, and returns the steps for its commit.
func (g *replicaSet) tryCalls() (steps typedef.Steps) {
	for range 1 + g.below(3) {
		step := typedef.Step{Group: g.name, Type: typeName, Role: typedef.Succeeded, Body: g.newCommand()}
		if g.oneIn(8) {
			step.Query, step.Body = true, encode(client.read, g.below(4))
		} else if probe := g.newProbe(); probe != nil && probe.Shape.Unique && g.oneIn(2) {
			step.Query, step.Body = true, globalindex.Inquiry{Probe: probe}.Query()
		}
		a, answered := g.try(typedef.Trial{Steps: append(steps, step)})
		if !answered {
			break
		}
		step.Settle(a)
		steps = append(steps, step)
	}
	if len(steps) > 0 {
		steps[0].Ticket = lostTicket
		if holder := g.leader.Ledger.Holder(); holder.IsHold() {
			steps[0].Hold = holder[:]
		}
	}
	return steps
}

// runFunction plays the caller of a transaction function that begins with this group.
func (g *replicaSet) runFunction() {
	steps := g.tryCalls()
	if len(steps) == 0 {
		return
	}
	if g.oneIn(6) {
		g.lead()
		g.try(typedef.Trial{Mode: typedef.Check, Steps: steps})
		return
	}
	var others []*replicaSet
	for _, o := range g.groups {
		if o.name <= g.name || g.oneIn(3) {
			continue
		}
		if own := o.tryCalls(); len(own) > 0 {
			steps, others = append(steps, own...), append(others, o)
		}
	}
	if g.oneIn(2) {
		keeper, key := pick(g.world, append(others, g)...), "key"+strconv.Itoa(g.below(8))
		keeper.try(typedef.Trial{Mode: typedef.LookUp, Key: key})
		steps = append(steps, typedef.Step{
			Group: keeper.name, Type: typeName, Query: true, Role: typedef.KeepsValue, Key: key, Value: []byte("value"),
		})
	}
	if g.oneIn(4) {
		absent := typedef.Step{Group: "z", Type: typeName, Query: true, Role: typedef.Absent}
		if probe := g.newProbe(); probe != nil && probe.Shape.Unique {
			misses := []globalindex.Read{{Type: typeName, Shape: probe.Shape, Key: probe.Places[0].Key}}
			absent.Group, absent.Type, absent.Value = globalindex.Reserved, "", globalindex.MissesFormat.Append(nil, misses)
		}
		steps = append(steps, absent)
	}
	g.commitFunction(steps, others)
}

func (g *replicaSet) commitFunction(steps typedef.Steps, others []*replicaSet) {
	body := typedef.StepsFormat.Append(nil, steps)
	if steps.NeedsOrder() || len(others) == 0 || g.oneIn(3) {
		g.begin(protocol.Begin{Replaces: protocol.HoldRef(steps[0].Hold), Steps: body})
		return
	}
	r := protocol.DirectBegin{Steps: body}
	d, _ := transaction.NewDirect(&r, protocol.DirectID(g.random.Uint64()), g.name)
	g.poll(&d, others, nil, len(others) == 1)
}

// holdObject takes a hold or renews it. Often a function follows, whose commit takes the place of the hold.
func (g *replicaSet) holdObject() {
	r := protocol.Prepare{
		Transaction: protocol.ID(typedef.HoldID(g.random.Uint64())), Attempt: protocol.Hold, NoWait: g.oneIn(3),
	}
	if holder := g.leader.Ledger.Holder(); holder.IsHold() {
		r.Transaction[0] |= typedef.RenewedHold
		r.Replaces = protocol.HoldRef(holder[:])
	}
	g.request(r.Request(), func(protocol.Answer, error) {
		if g.oneIn(4) {
			g.holdObject()
		} else if !g.oneIn(3) {
			pick(g.world, g, g.groups[0]).runFunction()
		}
	})
}
