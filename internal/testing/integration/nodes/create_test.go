package nodes_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/daemon/ports"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

func freeAddrs(t *testing.T, count int) []string {
	t.Helper()
	addrs := make([]string, count)
	for i := range addrs {
		addrs[i] = ports.ForTest(t)
	}
	return addrs
}

// listed returns the configuration of a node with a list of join addresses. gossip is one of them, or another address.
func listed(t *testing.T, name, gossip string, list []string) fleet.Config {
	cfg := testConfig(t, name, list...)
	cfg.Gossip = gossip
	return cfg
}

// foundTogether starts nodes with the same list, each in another order, and returns when all are active. Nodes beyond
// the size of the list only join.
func foundTogether(t *testing.T, count, size int) []*fleet.Node {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var (
		nodes []*fleet.Node
		wg    sync.WaitGroup
	)
	addrs := freeAddrs(t, count)
	random := seed.Rand(t)
	for _, i := range random.Perm(count) {
		list := slices.Clone(addrs[:size])
		random.Shuffle(size, func(i, j int) { list[i], list[j] = list[j], list[i] })
		cfg := listed(t, fmt.Sprintf("n%d", i+1), addrs[i], list)
		cfg.InMemory, cfg.DataDir = true, ""
		n, err := fleet.Open(ctx, cfg)
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, n)
		wg.Go(func() {
			if err := n.Activate(ctx, fmt.Sprintf("zone-%d", i%3)); err != nil {
				t.Errorf("node %s: %v", n.Name(), err)
			}
		})
	}
	wg.Wait()
	return nodes
}

// All nodes get the same list, and create one fleet, whichever starts first.
func TestHazard39_FreshNodesWithOneListFoundOneFleet(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	rounds := tuning.Runs(5, 10)
	if testing.Short() {
		rounds = 3
	}
	for round := range rounds {
		size := 1 + round%5
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			t.Parallel() // each round mostly waits for gossip
			nodes := foundTogether(t, size+round%2, size)
			defer func() {
				var wg sync.WaitGroup
				for _, n := range nodes {
					wg.Go(func() {
						if err := n.Close(); err != nil {
							t.Error(err)
						}
					})
				}
				wg.Wait()
			}()
			fleets := make(map[fleet.FleetID]int)
			for _, n := range nodes {
				s, err := n.Status(t.Context())
				if err != nil {
					t.Errorf("node %s: %v", n.Name(), err)
					continue
				}
				fleets[s.FleetID]++
			}
			if len(fleets) != 1 {
				t.Errorf("%d nodes with a list of %d are in fleets %v", len(nodes), size, fleets)
			}
		})
	}
}

// A listed node that gossip hears, but that does not answer, does not prevent the others from creating a fleet.
func TestANodeThatDoesNotAnswerHoldsUpNoFounding(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections and never answers
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var nodes []*fleet.Node
	list := freeAddrs(t, 3)
	for i := range 3 {
		cfg := listed(t, fmt.Sprintf("n%d", i+1), list[i], list)
		if i == 0 {
			cfg.AdvertiseListen = silent.Addr().String()
		}
		n, err := fleet.Open(ctx, cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		nodes = append(nodes, n)
	}
	var wg sync.WaitGroup
	for _, n := range nodes[1:] {
		wg.Go(func() {
			if err := n.Activate(ctx, "z"); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

// A minority of the list creates no fleet, and says what is missing. A node that is not in the list creates none
// either.
func TestAMinorityOfTheListFoundsNothing(t *testing.T) {
	t.Parallel()
	list := freeAddrs(t, 3)
	for _, c := range []struct{ gossip, reason, remedy string }{
		{list[0], "1 of 3 listed nodes are there and fresh, it takes 2", "same --join"},
		{"127.0.0.1:0", "not in its list of join addresses", "add 127.0.0.1:"},
	} {
		n := open(t, listed(t, "n1", c.gossip, list), "z")
		eventually(t, c.reason, func() bool {
			s, err := n.Status(t.Context())
			p, ok := problemOf(s, "not_joined")
			return err == nil && ok && strings.Contains(p.Reason, c.reason) && strings.Contains(p.Remedy, c.remedy)
		})
	}
}

// A node that lost its data, and starts with the same configuration, joins the fleet that it once created, with or
// without a list: the other nodes look for it.
func TestAFounderThatLostItsDataJoinsItsFleet(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for name, list := range map[string][]string{"with a list": freeAddrs(t, 3), "without a list": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addrs := list
			if list == nil {
				addrs = freeAddrs(t, 3)
			}
			var nodes []*fleet.Node
			var wg sync.WaitGroup
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			for i, addr := range addrs {
				join := list
				if list == nil && i > 0 {
					join = addrs[:1]
				}
				n, err := openNode(t, listed(t, fmt.Sprintf("n%d", i+1), addr, join))
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { n.Close() })
				nodes = append(nodes, n)
				wg.Go(func() {
					if err := n.Activate(ctx, "z"); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			// Until the others vote on the catalog, the creator's copy is the only one.
			eventually(t, "a catalog of three voters", func() bool {
				s, err := nodes[0].GroupStatus(ctx, "catalog")
				return err == nil && len(s.Members) == 3 && !slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Role == "learner" })
			})
			before, err := nodes[1].Status(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if err := nodes[0].Close(); err != nil {
				t.Fatal(err)
			}
			again, err := openNode(t, listed(t, "n1", addrs[0], list)) // in another folder
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { again.Close() })
			if err := again.Activate(ctx, "z"); err != nil {
				t.Fatal(err)
			}
			if s, err := again.Status(ctx); err != nil || s.FleetID != before.FleetID {
				t.Errorf("it is in fleet %s, the others in %s: %v", s.FleetID, before.FleetID, err)
			}
		})
	}
}
