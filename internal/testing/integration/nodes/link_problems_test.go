package nodes_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

// cutFor is how long cutBetween silences links.
const cutFor = 25 * time.Second

// cutBetween delays all that two sets of nodes send each other, as a network does that drops packets for a while.
func cutBetween(network *memnet.Network, some, others []int) {
	for _, a := range some {
		for _, b := range others {
			network.Hold(a, b, cutFor)
			network.Hold(b, a, cutFor)
		}
	}
}

func currentStatus(t *testing.T, n *fleet.Node) view.Status {
	t.Helper()
	s, err := n.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func stateBetween(s view.Status, from, to string) string {
	if i := slices.IndexFunc(s.Links, func(l view.ZoneLink) bool { return l.From == from && l.To == to }); i >= 0 {
		return s.Links[i].State
	}
	return ""
}

func TestHazard375_EveryNodeNamesABrokenLinkAndNothingElse(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		nodes := startFleet(t, 6, 3)
		if err := nodes[0].AddConsensusGroup(t.Context(), "g", 3, counterType); err != nil {
			t.Fatal(err)
		}
		mustAdd(t, nodes[0], "g", 1, 1)
		time.Sleep(2 * time.Second)
		if s := currentStatus(t, nodes[0]); len(s.Links) != 6 || slices.ContainsFunc(s.Links, func(l view.ZoneLink) bool { return l.State != view.LinkOK || l.RoundTrip <= 0 }) {
			t.Errorf("before the fault: %+v", s.Links)
		}

		cutBetween(network, []int{0, 3}, []int{2, 5})
		time.Sleep(10 * time.Second)
		for i, n := range nodes {
			mustAdd(t, n, "g", 1, int64(2+i))
			s := currentStatus(t, n)
			if len(s.Problems) != 1 || s.Problems[0].Kind != "link_broken" || s.Problems[0].Thing != "zones zone-0 and zone-2" ||
				!strings.Contains(s.Problems[0].Reason, "n1 and n3, n1 and n6, n3 and n4, n4 and n6") {
				t.Errorf("%s reports %+v", n.Name(), s.Problems)
			}
			if stateBetween(s, "zone-0", "zone-2") != view.LinkBroken || stateBetween(s, "zone-0", "zone-1") != view.LinkOK || s.Catalog.Leader == "" {
				t.Errorf("%s shows %+v and %+v", n.Name(), s.Links, s.Catalog)
			}
			if err := n.Ready(); err != nil {
				t.Errorf("%s: %v", n.Name(), err)
			}
		}
		g, err := nodes[0].GroupStatus(t.Context(), "g")
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range g.Members {
			c, err := nodes[0].Check(t.Context(), m.Node)
			atRisk := slices.ContainsFunc(c.Groups, func(g view.GroupAtRisk) bool { return g.Group == "g" && strings.Contains(g.Reason, "broken link") })
			if err != nil || atRisk != (m.Zone == "zone-1") {
				t.Errorf("check of %s in %s: %+v, %v", m.Node, m.Zone, c, err)
			}
		}

		time.Sleep(cutFor)
		if s := currentStatus(t, nodes[0]); len(s.Problems) > 0 || stateBetween(s, "zone-0", "zone-2") != view.LinkRecovering {
			t.Errorf("after the repair: %+v, %+v", s.Problems, s.Links)
		}
	})
}

func TestOperatorsCommandsCrossABrokenLink(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		nodes := startFleet(t, 3, 3)
		if err := nodes[0].AddConsensusGroup(t.Context(), "g", 3, counterType); err != nil {
			t.Fatal(err)
		}
		mustAdd(t, nodes[0], "g", 1, 1)
		if err := nodes[0].TransferLeader(t.Context(), "g", "n1"); err != nil {
			t.Fatal(err)
		}
		cutBetween(network, []int{0}, []int{2})
		time.Sleep(10 * time.Second)
		mustAdd(t, nodes[0], "g", 1, 2)
		if _, made := backUp(t, nodes[0], view.BackupOptions{}); !isFlawless(&made) {
			t.Errorf("a backup at one end: %+v", made)
		}
		if err := nodes[0].TransferLeader(t.Context(), "g", nodes[2].Name()); err == nil || !strings.Contains(err.Error(), "broken link") {
			t.Errorf("a transfer to the other end: %v", err)
		}
		if x, err := nodes[0].Explain(t.Context(), "g"); err != nil || x.Leader != "n2" || !strings.Contains(x.Detained, "link") {
			t.Errorf("the explanation is %+v, %v", x, err)
		}
	})
}

func TestTheOnlyRelayOfANodeMustNotStop(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		nodes := startFleet(t, 6, 3)
		cutBetween(network, []int{5}, []int{0, 1, 3, 4})
		time.Sleep(10 * time.Second)
		for _, name := range []string{"n1", "n3"} {
			c, err := nodes[2].Check(t.Context(), name)
			if isolates := len(c.Problems) == 1 && c.Problems[0].Thing == "n6" && c.Critical; err != nil || isolates != (name == "n3") {
				t.Errorf("check of %s: %+v, %v", name, c, err)
			}
		}
	})
}

func TestABrokenLinkDoesNotHideThatTheCatalogHasNoQuorum(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		nodes := startFleet(t, 9, 3)
		eventually(t, "five voters", func() bool { return len(currentStatus(t, nodes[0]).Catalog.Voters) == 5 })
		s := currentStatus(t, nodes[0])
		var voters, others []int
		for i, n := range nodes {
			switch {
			case n.Name() == s.Catalog.Leader:
				voters = slices.Insert(voters, 0, i)
			case slices.Contains(s.Catalog.Voters, n.Name()):
				voters = append(voters, i)
			default:
				others = append(others, i)
			}
		}
		cutBetween(network, others[:1], others[1:2])
		for i, lost := range voters[:3] {
			cutBetween(network, []int{lost}, slices.Concat(voters[i+1:], others))
		}
		time.Sleep(10 * time.Second)
		for _, i := range others {
			if nodes[i].Ready() == nil {
				t.Errorf("%s is ready", nodes[i].Name())
			}
		}
	})
}

// Of four nodes, one does not vote in the catalog.
func TestANodeThatIsCutOffSaysSoFirst(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		nodes := startFleet(t, 4, 3)
		for i, n := range nodes {
			cutBetween(network, []int{i}, slices.Delete([]int{0, 1, 2, 3}, i, i+1))
			time.Sleep(10 * time.Second)
			if s := currentStatus(t, n); len(s.Problems) == 0 || s.Problems[0].Kind != view.ProblemIsolated || s.Problems[0].Thing != n.Name() || n.Ready() == nil {
				t.Errorf("%s is cut off, and reports %+v; ready: %v", n.Name(), s.Problems, n.Ready())
			}
			other := nodes[(i+1)%len(nodes)]
			for _, p := range currentStatus(t, other).Problems {
				if p.Kind == view.ProblemIsolated || strings.HasPrefix(p.Kind, "link_") {
					t.Errorf("%s has a majority, and reports %+v", other.Name(), p)
				}
			}
			time.Sleep(cutFor - 5*time.Second)
			if s := currentStatus(t, n); len(s.Problems) > 0 || n.Ready() != nil {
				t.Errorf("%s is back, and reports %+v; ready: %v", n.Name(), s.Problems, n.Ready())
			}
		}
	})
}

// Nodes that are back stay suspect for trust_after, and the safety hold lasts that long. Nobody needs to act on it.
func TestNodesThatAreBackAreNoProblem(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 5, counterType)
		if err := f.Node(0).AddConsensusGroup(t.Context(), "g", 5, counterType); err != nil {
			t.Fatal(err)
		}
		mustAdd(t, f.Node(0), "g", 1, 1)
		f.Stop(3, 4)
		eventually(t, "the safety hold", func() bool {
			_, held := problemOf(currentStatus(t, f.Node(0)), "repair_held")
			return held
		})
		f.Start(3, 4)
		time.Sleep(5 * time.Second)
		b, err := f.Node(0).Balance(t.Context())
		if s := currentStatus(t, f.Node(0)); len(s.Problems) > 0 || err != nil || b.State == view.BalanceHeld {
			t.Errorf("%+v; %s: %s, %v", s.Problems, b.State, b.Why, err)
		}
	})
}

func TestALossyLinkIsReportedAndMeasured(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		registry := prometheus.NewRegistry()
		cfg := testConfig(t, "n1")
		cfg.Registerer = registry
		n := activate(t, "east", cfg)
		activate(t, "west", testConfig(t, "n2", n.GossipAddr()))
		for range 20 {
			network.Hold(1, 0, 390*time.Millisecond)
			time.Sleep(time.Second)
		}
		if s := currentStatus(t, n); len(s.Problems) != 1 || s.Problems[0].Kind != "link_lossy" || stateBetween(s, "east", "west") != view.LinkLossy {
			t.Errorf("%+v, %+v", s.Problems, s.Links)
		}
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		var positive []string
		for _, f := range families {
			for _, m := range f.Metric {
				if strings.HasPrefix(f.GetName(), "raftfleet_link") && m.GetGauge().GetValue() > 0 {
					series := f.GetName()
					for _, l := range m.Label {
						series += " " + l.GetValue()
					}
					positive = append(positive, series)
				}
			}
		}
		if want := []string{"raftfleet_link_round_trip_seconds west", "raftfleet_links west lossy"}; !slices.Equal(positive, want) {
			t.Errorf("%q, want %q", positive, want)
		}
		time.Sleep(20 * time.Second)
		if s := currentStatus(t, n); len(s.Problems) > 0 {
			t.Errorf("without loss: %+v", s.Problems)
		}
	})
}

// The CA is replaced as the manual says, but n3 misses two steps for a while.
func TestHazard375_AMissedStepOfACARotationIsReported(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, _ *memnet.Network) {
		old, next := newAuthority(t), newAuthority(t)
		var nodes []*fleet.Node
		var files []fleet.TLSFiles
		for i := range 3 {
			cfg := testConfig(t, fmt.Sprintf("n%d", i+1))
			if i > 0 {
				cfg.Join = []string{nodes[0].GossipAddr()}
			}
			cfg.TLSFiles = tlsFiles(t)
			old.files(cfg.Name, cfg.TLSFiles)
			nodes, files = append(nodes, activate(t, cfg.Name, cfg)), append(files, cfg.TLSFiles)
		}
		awaitVoters(t, nodes)
		set := func(i int, signer *authority, trusted ...*authority) {
			var bundle []byte
			for _, a := range trusted {
				a.files(nodes[i].Name(), files[i])
				b, err := os.ReadFile(files[i].CA)
				if err != nil {
					t.Fatal(err)
				}
				bundle = append(bundle, b...)
			}
			signer.files(nodes[i].Name(), files[i])
			if err := os.WriteFile(files[i].CA, bundle, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(reason string) {
			t.Helper()
			time.Sleep(2 * time.Second) // the files are read once a second
			for _, n := range nodes {
				got := currentStatus(t, n).Problems
				if reason == "" && len(got) > 0 || reason != "" && (len(got) != 1 || got[0].Thing != "n3" || !strings.Contains(got[0].Reason, reason)) {
					t.Errorf("%s reports %+v, want %q", n.Name(), got, reason)
				}
				if c, err := nodes[0].Check(t.Context(), n.Name()); err != nil || c.Critical != (reason != "") || c.Critical != (len(c.Problems) == 1) {
					t.Errorf("check of %s: %+v, %v, want %q", n.Name(), c, err, reason)
				}
			}
		}
		set(0, old, old, next)
		set(1, old, next, old)
		expect("")
		set(0, next, old, next)
		set(1, next, next, old)
		expect("the certificates of nodes n1, n2 are not trusted by node n3")
		set(2, old, old, next)
		expect("")
		set(0, next, next)
		set(1, next, next)
		expect("the certificate of node n3 is not trusted by nodes n1, n2")
		set(2, next, next)
		expect("")
	})
}
