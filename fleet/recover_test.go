package fleet_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// moved is a group that has other members than its leader last reported. That is the state between the end of a move
// and its report, which lasts as long as the catalog cannot accept the report.
type moved struct {
	nodes  map[ident.NodeID]*fleet.Node
	stay   [2]ident.NodeID // members before and after
	comes  ident.NodeID
	leaves ident.NodeID // still hosts its former member
}

func movedUnreported(t *testing.T) moved {
	t.Helper()
	list := startFleet(t, 7, 1) // so many that two of them are not the catalog's majority
	m := moved{nodes: make(map[ident.NodeID]*fleet.Node)}
	for _, n := range list {
		m.nodes[n.NodeID()] = n
	}
	if err := list[0].AddConsensusGroup(t.Context(), "g", 3, counterType); err != nil {
		t.Fatal(err)
	}
	mustAdd(t, list[0], "g", 4, 4)
	eventually(t, "nothing moves", func() bool { b := balance(t, list[0]); return b.State == "balanced" && b.Left == 0 })
	if err := list[0].Pause(t.Context(), "a test", "moves by hand"); err != nil {
		t.Fatal(err)
	}
	propose := func(c catalog.Command) {
		t.Helper()
		if err := list[0].ProposeToCatalog(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	g, _ := list[0].GroupRecord("g")
	// Reports of the move are older than this one, and change nothing.
	propose(&catalog.Report{Group: g.ID, Index: 1 << 40, Members: g.Configured()})
	var stay []ident.NodeID
	for _, id := range g.TargetNodes() {
		if id == g.Preferred || m.leaves != 0 {
			stay = append(stay, id)
		} else {
			m.leaves = id
		}
	}
	m.stay = [2]ident.NodeID(stay)
	for id := range m.nodes {
		if !slices.Contains(g.TargetNodes(), id) {
			m.comes = id
		}
	}
	propose(&catalog.SetTargets{Targets: []catalog.Target{{Group: g.ID, IfEpoch: g.Epoch, Members: append(stay, m.comes), Preferred: g.Preferred}}})
	eventually(t, "the members are as targeted", func() bool {
		s, err := m.nodes[m.comes].GroupStatus(t.Context(), "g")
		if err != nil || len(s.Members) != 3 {
			return false
		}
		for _, member := range s.Members {
			if member.Role == "learner" || member.Role == "outgoing" || member.Node == m.nodes[m.leaves].Name() {
				return false
			}
		}
		return true
	})
	mustAdd(t, list[0], "g", 100, 104) // acknowledged by the present members
	return m
}

func (m moved) end(t *testing.T, ids ...ident.NodeID) {
	t.Helper()
	for _, id := range ids {
		if err := m.nodes[id].Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// recovers calls Recover until the nodes that have stopped are no longer heard.
func recovers(t *testing.T, n *fleet.Node) {
	t.Helper()
	eventually(t, "the group is recovered", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		err := n.Recover(ctx, "g", "g")
		if err != nil && !errors.Is(err, fleet.ErrRefused) {
			t.Fatal(err)
		}
		return err == nil
	})
}

func TestRecoverTakesAMemberThatIsNotReportedYetAndNotOneThatLeft(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		m := movedUnreported(t)
		m.end(t, m.stay[:]...)
		n := m.nodes[m.comes]
		old, _ := n.GroupRecord("g")
		if _, _, err := m.nodes[m.leaves].StatusOfMember(t.Context(), old.ID); err != nil {
			t.Fatalf("the member that left must be there to be taken by mistake: %v", err)
		}
		recovers(t, n)
		ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
		defer cancel()
		if v, err := add.Call(ctx, n, "g", 0); err != nil || v != 104 {
			t.Errorf("104 was acknowledged and node %s has it; after the recovery the value is %d, %v", n.Name(), v, err)
		}
	})
}

func TestRecoverIsRefusedWhileAMajorityOfTheTrueVotersIsThere(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		m := movedUnreported(t)
		m.end(t, m.stay[0], m.leaves) // two of the three that were reported; one of the three that vote
		ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
		defer cancel()
		n := m.nodes[m.comes]
		if v, err := add.Call(ctx, n, "g", 1); err != nil || v != 105 {
			t.Fatalf("the group does not serve: %d, %v", v, err)
		}
		for _, id := range []ident.NodeID{m.stay[1], m.comes} {
			if err := m.nodes[id].Recover(ctx, "g", "g"); !errors.Is(err, fleet.ErrRefused) {
				t.Errorf("a group that serves is recovered: %v", err)
			}
		}
		if v, err := add.Call(ctx, n, "g", 1); err != nil || v != 106 {
			t.Errorf("after the refusal: %d, %v", v, err)
		}
	})
}

// heap is a state of any size.
type heap struct{ Data []byte }

var (
	heapType = group.Define("heap", func() *heap { return &heap{} })
	grow     = group.Command(heapType, "grow", func(h *heap, by int) (int, error) {
		h.Data = append(h.Data, make([]byte, by)...)
		return len(h.Data), nil
	})
)

// quorumLost starts a group "g" of three members with a state of size bytes, and stops two of their nodes. It returns
// the node with the remaining member, another running node, and the configuration to start one of the stopped nodes
// again.
func quorumLost(t *testing.T, size int, before func(n *fleet.Node)) (left, other *fleet.Node, gone fleet.Config) {
	t.Helper()
	return quorumLostAfter(t, size, before, func(*fleet.Node) {})
}

// quorumLostAfter is like quorumLost, and calls last when the group has its state and all nodes run.
func quorumLostAfter(t *testing.T, size int, before, last func(n *fleet.Node)) (left, other *fleet.Node, gone fleet.Config) {
	t.Helper()
	configs := make(map[string]fleet.Config)
	var nodes []*fleet.Node
	for _, name := range []string{"n1", "n2", "n3", "n4", "n5"} {
		cfg := testConfig(t, name)
		cfg.Types = []group.Type{heapType}
		if len(nodes) > 0 {
			cfg.Join = []string{nodes[0].GossipAddr()}
		}
		nodes, configs[name] = append(nodes, activate(t, "zone-0", cfg)), cfg
	}
	eventually(t, "all nodes vote in the catalog, so that it outlives any two", func() bool {
		s, err := nodes[0].Status(t.Context())
		return err == nil && len(s.Catalog.Voters) == len(nodes) && s.MovesInFlight == 0
	})
	if before != nil {
		before(nodes[0])
	}
	if err := nodes[0].AddConsensusGroup(t.Context(), "g", 3, heapType); err != nil {
		t.Fatal(err)
	}
	if _, err := grow.Call(t.Context(), nodes[0], "g", size); err != nil {
		t.Fatal(err)
	}
	if err := nodes[0].Pause(t.Context(), "a test", "nothing moves"); err != nil {
		t.Fatal(err)
	}
	s, err := nodes[0].GroupStatus(t.Context(), "g")
	if err != nil {
		t.Fatal(err)
	}
	last(nodes[0])
	var ended []*fleet.Node
	for _, n := range nodes {
		switch at := slices.IndexFunc(s.Members, func(m view.Member) bool { return m.Node == n.Name() }); {
		case at < 0:
			other = n
		case len(ended) < 2:
			ended, gone = append(ended, n), configs[n.Name()]
		default:
			left = n
		}
	}
	gone.Join = []string{left.GossipAddr(), other.GossipAddr()}
	for _, n := range ended {
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return left, other, gone
}

// refusedFor waits until Recover is refused for the given reason.
func refusedFor(t *testing.T, n *fleet.Node, why string) {
	t.Helper()
	eventually(t, "recovery is refused for "+why, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		err := n.Recover(ctx, "g", "g")
		if !errors.Is(err, fleet.ErrRefused) {
			t.Fatalf("recovery ended with %v", err)
		}
		return strings.Contains(err.Error(), why)
	})
}

// The catalog refuses the new group after the survivor was fenced.
func TestRecoverThatFailsAtItsLastStepStopsNothing(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		left, other, gone := quorumLost(t, 10, nil)
		eventually(t, "recovery fails at its last step", func() bool {
			err := other.RecoverBadly(t.Context(), "g")
			if err == nil {
				t.Fatal("it did not fail")
			}
			return errors.Is(err, group.ErrInvalidArgument)
		})
		activate(t, "zone-0", gone)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if v, err := grow.Call(ctx, left, "g", 1); err != nil || v != 11 {
			t.Errorf("the missing node is back: %d, %v", v, err)
		}
	})
}

// The group still exists, so a second call of Recover finds it and completes the recovery.
func TestRecoverThatIsKilledHalfWayIsRepeated(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		left, other, _ := quorumLost(t, 10, nil)
		eventually(t, "the survivor is fenced", func() bool { return other.RecoverHalfWay(t.Context(), "g") == nil })
		recovers(t, left) // while the member is still fenced
		if v, err := grow.Call(t.Context(), left, "g", 1); err != nil || v != 11 {
			t.Errorf("after the second try: %d, %v", v, err)
		}
	})
}

// The command that replaces the group may commit long after Recover has returned, for example if the catalog had no
// quorum for a while. The group must keep what it has acknowledged meanwhile.
func TestRecoverThatCommitsLateReplacesNothing(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		left, other, gone := quorumLost(t, 10, nil)
		eventually(t, "the survivor is fenced", func() bool { return other.RecoverHalfWay(t.Context(), "g") == nil })
		var g *catalog.Group
		eventually(t, "it is recorded", func() bool { g, _ = other.GroupRecord("g"); return g.Phase == catalog.Recovering })
		// The recovery is canceled, and the missing node returns.
		if err := other.ProposeToCatalog(t.Context(), &catalog.SetPhase{Name: "g", IfPhaseEpoch: g.PhaseEpoch}); err != nil {
			t.Fatal(err)
		}
		activate(t, "zone-0", gone)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if v, err := grow.Call(ctx, left, "g", 1); err != nil || v != 11 {
			t.Fatalf("the missing node is back: %d, %v", v, err)
		}
		if err := other.ReplaceLate(ctx, g); !errors.Is(err, fleet.ErrRefused) {
			t.Errorf("the late command: %v", err)
		}
		if v, err := grow.Call(ctx, left, "g", 1); err != nil || v != 12 {
			t.Errorf("after the late command: %d, %v", v, err)
		}
	})
}

// A state may be larger than any message between nodes.
func TestALargeStateIsKeptAndRestored(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	cfg := testConfig(t, "n")
	cfg.Types = []group.Type{heapType}
	n := activate(t, "zone-0", cfg)
	const size = 10 << 20
	state, err := heapType.EncodeState(&heap{Data: make([]byte, size)})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.AddConsensusGroup(t.Context(), "g", 1, heapType, fleet.WithInitialStateFrom(bytes.NewReader(state))); err != nil {
		t.Fatal(err)
	}
	for round := range 2 {
		if v, err := grow.Call(t.Context(), n, "g", 1); err != nil || v != size+1+round {
			t.Fatalf("%d, %v", v, err)
		}
		if err := n.RemoveConsensusGroup(t.Context(), "g", fleet.Keep()); err != nil {
			t.Fatal(err)
		}
		if _, err := grow.Call(t.Context(), n, "g", 1); !errors.Is(err, fleet.ErrNoGroup) {
			t.Errorf("a group that was removed is called: %v", err)
		}
		if err := n.AddConsensusGroup(t.Context(), "g", 1, heapType, fleet.Restore()); err != nil {
			t.Fatal(err)
		}
	}
}

// An archive takes no commands, so one of its members has everything. The others may be gone for good.
func TestAnArchiveIsRestoredFromOneMember(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		keep := func(n *fleet.Node) {
			if err := n.RemoveConsensusGroup(t.Context(), "g", fleet.Keep()); err != nil {
				t.Fatal(err)
			}
		}
		left, other, _ := quorumLostAfter(t, 10, nil, keep)
		eventually(t, "the status says what to do", func() bool {
			s, err := left.Status(t.Context())
			return err == nil && slices.ContainsFunc(s.Problems, func(p view.Problem) bool {
				return p.Kind == "archive_at_risk" && p.Command == "fleetctl group add --restore g" && strings.HasPrefix(p.Reason, "2 of the 3 nodes")
			})
		})
		if err := left.AddConsensusGroup(t.Context(), "g", 1, heapType, fleet.Restore()); err != nil {
			t.Fatal(err)
		}
		if v, err := grow.Call(t.Context(), other, "g", 1); err != nil || v != 11 {
			t.Errorf("%d, %v", v, err)
		}
	})
}

func TestRecoverLeavesWhatWasKeptUnderTheName(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		var kept []view.Archive
		left, other, _ := quorumLost(t, 10, func(n *fleet.Node) {
			if err := n.AddConsensusGroup(t.Context(), "g", 1, heapType); err != nil {
				t.Fatal(err)
			}
			if err := n.RemoveConsensusGroup(t.Context(), "g", fleet.Keep()); err != nil {
				t.Fatal(err)
			}
			var err error
			if kept, err = n.Archives(t.Context()); err != nil || len(kept) != 1 {
				t.Fatal(kept, err)
			}
		})
		recovers(t, left)
		if v, err := grow.Call(t.Context(), other, "g", 1); err != nil || v != 11 {
			t.Errorf("%d, %v", v, err)
		}
		if now, err := left.Archives(t.Context()); err != nil || !slices.Equal(now, kept) {
			t.Errorf("the archive was %+v and is %+v, %v", kept, now, err)
		}
	})
}

func TestRecoveryCanBeTracedAndRepeated(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		left, other, _ := quorumLost(t, 10, nil)
		recovers(t, other)
		var told string
		events, err := other.Events(t.Context(), 0, false)
		for _, e := range events {
			if e.Kind == "group_recovered" && e.Group == "g" {
				told = e.Detail
			}
		}
		for _, part := range []string{"by an operator through node " + other.Name(), "from the member on node " + left.Name(), "not reached: n", " at index "} {
			if err != nil || !strings.Contains(told, part) {
				t.Errorf("the event says %q, not %q; %v", told, part, err)
			}
		}
		// On every node, and when the one that did it is gone.
		eventually(t, "the group says so of itself", func() bool {
			x, err := left.Explain(t.Context(), "g")
			return err == nil && x.Reason == told && !x.Since.IsZero()
		})
		if s, err := left.GroupStatus(t.Context(), "g"); err != nil || !strings.HasSuffix(s.Recovered, ": "+told) {
			t.Errorf("its status says %q, want %q; %v", s.Recovered, told, err)
		}
		refusedFor(t, left, "needs no recovery")
		if v, err := grow.Call(t.Context(), left, "g", 1); err != nil || v != 11 {
			t.Errorf("after a second recovery: %d, %v", v, err)
		}
	})
}
