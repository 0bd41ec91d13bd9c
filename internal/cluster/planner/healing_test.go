package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
	"github.com/raftfleet/raftfleet/placement"
)

// While a group moves, grows or shrinks, members are damaged and nodes are lost. As long as the group keeps its quorum, the catalog must
// accept each new target, and the group must end with as many intact members as the fleet can hold.
func TestHazard139_AGroupWithAQuorumHealsFromAnyMixOfFaults(t *testing.T) {
	for seed := range uint64(tuning.Runs(500, 20_000)) {
		h := newHealing(t, seed)
		for round := range 40 {
			if round < 3 {
				h.harm()
			}
			h.plan()
			if round >= 3 && h.canReachTarget() {
				h.settle()
			}
			h.after(time.Duration(1+round) * 10 * time.Second)
		}
		g := h.group("g")
		if g.Settled != g.Epoch || slices.ContainsFunc(g.Target, h.isDamaged) || h.intact(g.Target) != min(g.Replicas, h.nodes-len(h.missed)) {
			t.Fatalf("%s: it ends with %v and the target %v", h.story, g.Configured(), g.Target)
		}
	}
}

// healing is a fleet with one group, which has begun a random move.
type healing struct {
	*fleet
	rand  *rand.Rand
	nodes int
	story string // for failures
}

func newHealing(t *testing.T, seed uint64) *healing {
	r := rand.New(rand.NewPCG(seed, 0))
	nodes := 3 + r.IntN(5)
	some := func(n int) (ids []ident.NodeID) {
		for _, i := range r.Perm(nodes)[:min(n, nodes)] {
			ids = append(ids, ident.NodeID(i+1))
		}
		return ids
	}
	from, to := some(3+2*r.IntN(2)), some(1+r.IntN(5))
	h := &healing{newFleet(t, nodes, nodes, 0), r, nodes, fmt.Sprintf("seed %d: %d nodes, from %v to %v", seed, nodes, from, to)}
	h.damaged, h.missed = make(map[ident.GroupID][]catalog.Member), make(map[ident.NodeID]bool)
	h.limits.SafetyHoldPercent = 100
	h.apply(&catalog.AddGroup{Name: "g", Type: "t", Replicas: len(to), Members: from})
	h.settle()
	g := h.group("g")
	h.apply(&catalog.SetTargets{Targets: []catalog.Target{
		{Group: g.ID, IfEpoch: g.Epoch, Members: to, Preferred: to[0], Cause: placement.Cause{Kind: placement.Resize}},
	}})
	return h
}

func (h *healing) isDamaged(m catalog.Member) bool {
	return slices.Contains(h.damaged[h.group("g").ID], m)
}

func (h *healing) intact(members []catalog.Member) (n int) {
	for _, m := range members {
		if h.hears(m.Node) && !h.isDamaged(m) {
			n++
		}
	}
	return n
}

// harm damages a member, or stops or forgets its node, unless that could cost the group its quorum.
func (h *healing) harm() {
	g := h.group("g")
	all := slices.Concat(g.Target, g.Configured())
	m := all[h.rand.IntN(len(all))]
	if !h.hears(m.Node) || slices.Contains(g.Configured(), m) && 2*(h.intact(g.Configured())-1) <= len(g.Configured()) {
		return
	}
	fault := []string{"damaged", "damaged", "stopped", "forgotten", "forced out"}[h.rand.IntN(5)]
	h.story += fmt.Sprintf(", %v %s", m, fault)
	if fault == "damaged" {
		h.damaged[g.ID] = append(h.damaged[g.ID], m)
		return
	}
	h.silence(m.Node)
	h.missed[m.Node] = true
	h.apply(&catalog.SetNodeState{ID: m.Node, To: placement.Suspect})
	if fault != "stopped" {
		h.apply(&catalog.ForgetNode{ID: m.Node, Force: fault == "forced out"})
	}
	if h.rand.IntN(2) == 0 {
		h.harm() // before the planner has seen the first fault
	}
}

func (h *healing) plan() {
	for _, target := range h.do().Targets {
		h.story += fmt.Sprintf(", target %v", target.Members)
		if !target.Back && h.group("g").Epoch == target.IfEpoch {
			h.t.Fatalf("%s: the catalog has not accepted that target", h.story)
		}
	}
}

func (h *healing) canReachTarget() bool {
	g := h.group("g")
	cannotJoin := func(m catalog.Member) bool {
		return !slices.Contains(g.Configured(), m) && (!h.hears(m.Node) || h.isDamaged(m))
	}
	return 2*h.intact(g.Target) > len(g.Target) && !slices.ContainsFunc(g.Target, cannotJoin)
}

func TestADrainKeepsItsVoterIfTheOnlyReplacementIsLost(t *testing.T) {
	for _, loss := range []catalog.Command{
		&catalog.SetNodeState{ID: 4, To: placement.Dead}, &catalog.ForgetNode{ID: 4}, &catalog.ForgetNode{ID: 4, Force: true},
	} {
		f := newFleet(t, 4, 4, 0)
		f.apply(&catalog.AddGroup{Name: "g", Type: "t", Replicas: 3, Members: []ident.NodeID{1, 2, 3}})
		f.settle()
		f.apply(&catalog.SetNodeState{ID: 3, To: placement.Draining})
		f.do()
		if got := f.group("g").TargetNodes(); !slices.Equal(got, []ident.NodeID{1, 2, 4}) {
			t.Fatalf("the drain has the target %v", got)
		}
		f.silence(4)
		f.apply(&catalog.SetNodeState{ID: 4, To: placement.Suspect})
		f.apply(loss)
		f.finish()
		if got := f.group("g").TargetNodes(); !slices.Equal(got, []ident.NodeID{1, 2, 3}) {
			t.Errorf("after %+v, the target is %v", loss, got)
		}
	}
}
