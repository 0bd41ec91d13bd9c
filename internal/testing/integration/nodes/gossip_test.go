package nodes_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// In real time, a pause of the machine can outlast the timeout of the leave, which then counts as a failure.
func TestGossipMembersTellWhoIsHeard(t *testing.T) {
	t.Parallel()
	testbed.InBubble(t, func(t *testing.T, _ *memnet.Network) {
		nodes := startFleet(t, 2, 2)
		of := func(name string) (found view.GossipMember) {
			all, err := nodes[0].GossipMembers(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range all {
				if m.Name == name {
					found = m
				}
			}
			return found
		}
		eventually(t, "both are heard", func() bool {
			one, two := of("n1"), of("n2")
			return one.Health == "alive" && two.Health == "alive" && two.Says == "active" && two.Zone == "zone-1" && one.FleetID == two.FleetID &&
				two.Gossip == nodes[1].GossipAddr() && two.Addr == nodes[1].ListenAddr() && two.ID == nodes[1].ID()
		})
		if err := nodes[1].Close(); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the leave is told", func() bool { return of("n2").Health == "left" })
		if _, err := nodes[1].GossipMembers(t.Context()); !errors.Is(err, rpc.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestGossipMembersHaveTheirAdminAddresses(t *testing.T) {
	t.Parallel()
	nodes := startFleet(t, 2, 2)
	eventually(t, "the address is heard", func() bool {
		all, err := nodes[0].GossipMembers(t.Context())
		noErrors(t, err)
		return slices.ContainsFunc(all, func(m view.GossipMember) bool {
			return m.Name == "n2" && m.Admin == nodes[1].AdminAddr()
		})
	})
}
