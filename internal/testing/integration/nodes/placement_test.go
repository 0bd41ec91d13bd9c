package nodes_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

var (
	fastType = group.Define("fast", func() *counter { return &counter{} }).OnDemand(group.OnDemand{
		Replicas: 2, Placement: group.Placement{Require: map[string]string{"disk": "ssd"}},
	})
	addFast = group.Command(fastType, "add", func(c *counter, by int64) (int64, error) { c.N += by; return c.N, nil })
)

// Members are only on nodes with the required labels, also of groups that are created on first use. When labels change, members
// move. If too few nodes have them, members stay, and the fleet says so.
func TestPlacement(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		var nodes []*fleet.Node
		for i, disk := range []string{"ssd", "ssd", "hdd", "hdd"} {
			var join []string
			if i > 0 {
				join = []string{nodes[0].GossipAddr()}
			}
			cfg := testConfig(t, []string{"n1", "n2", "n3", "n4"}[i], join...)
			cfg.Labels, cfg.Types = map[string]string{"disk": disk}, append(cfg.Types, fastType)
			nodes = append(nodes, activate(t, []string{"z1", "z2", "z3", "z4"}[i], cfg))
		}
		ctx := t.Context()
		await := func(name, members, leader string) {
			t.Helper()
			eventually(t, name+" is on "+members, func() bool {
				s, err := nodes[0].GroupStatus(ctx, name)
				var on []string
				for _, m := range s.Members {
					on = append(on, m.Node)
				}
				slices.Sort(on)
				return err == nil && strings.Join(on, " ") == members && (leader == "" || s.Leader == leader)
			})
		}
		if _, err := addFast.Call(ctx, nodes[3], "on demand", 1); err != nil {
			t.Fatal(err)
		}
		await("on demand", "n1 n2", "")
		on := func(disk string) group.Placement { return group.Placement{Require: map[string]string{"disk": disk}} }
		if err := nodes[2].AddConsensusGroup(ctx, "g", 2, counterType, fleet.WithPlacement(on("hdd"))); err != nil {
			t.Fatal(err)
		}
		await("g", "n3 n4", "")
		mustAdd(t, nodes[0], "g", 1, 1)

		p := on("ssd")
		p.PreferLeader = map[string]string{"zone": "z2"}
		if err := nodes[3].SetPlacement(ctx, "g", p); err != nil {
			t.Fatal(err)
		}
		await("g", "n1 n2", "n2")
		mustAdd(t, nodes[0], "g", 1, 2)
		if err := nodes[0].TransferLeader(ctx, "g", "n1"); !errors.Is(err, fleet.ErrRefused) {
			t.Errorf("a leader where none should be: %v", err)
		}

		if err := nodes[0].SetPlacement(ctx, "g", on("tape")); err != nil { // no node has it
			t.Fatal(err)
		}
		if x, err := nodes[0].Explain(ctx, "g"); err != nil || x.Unmet != "2 members should be on nodes with disk=tape, and no active node has it" {
			t.Errorf("%q, %v", x.Unmet, err)
		}
		eventually(t, "the fleet says what cannot be met", func() bool {
			s, err := nodes[0].Status(ctx)
			for _, p := range s.Problems {
				if strings.Contains(p.Reason, "1 group should have 2 members on nodes with disk=tape, and no active node has it") {
					return true
				}
			}
			return err != nil
		})
		await("g", "n1 n2", "")
		mustAdd(t, nodes[0], "g", 1, 3)
		if err := nodes[0].AddConsensusGroup(ctx, "h", 1, counterType, fleet.WithPlacement(on("tape"))); !errors.Is(err, fleet.ErrRefused) || !strings.Contains(err.Error(), "disk=tape") {
			t.Errorf("a group for which there is no node: %v", err)
		}
		if err := nodes[0].SetPlacement(ctx, "g", group.Placement{Require: map[string]string{"": "x"}}); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("a label without a key: %v", err)
		}
	})
}
