package nodes_test

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

// A group gets more members, in other zones first, and fewer again. Nothing that it acknowledged is lost.
func TestSetReplicas(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		nodes := startFleet(t, 4, 3) // n1 and n4 are in one zone
		if err := nodes[0].AddConsensusGroup(t.Context(), "g", 1, counterType); err != nil {
			t.Fatal(err)
		}
		sum := int64(0)
		for _, replicas := range []int{3, 1, 4, 2} {
			if err := nodes[replicas%4].SetReplicas(t.Context(), "g", replicas); err != nil {
				t.Fatal(err)
			}
			sum++
			mustAdd(t, nodes[0], "g", 1, sum)
			eventually(t, "the group has its members", func() bool {
				s, err := nodes[0].GroupStatus(t.Context(), "g")
				zones := make(map[string]bool)
				for _, m := range s.Members {
					zones[m.Zone] = true
					if m.Role == "learner" || m.Unresponsive {
						return false
					}
				}
				return err == nil && s.Leader != "" && s.Replicas == replicas && len(s.Members) == replicas && len(zones) == min(replicas, 3)
			})
			sum++
			mustAdd(t, nodes[1], "g", 1, sum)
		}
		for _, c := range []struct {
			name     string
			replicas int
			err      error
		}{{"g", 0, group.ErrInvalidArgument}, {"g", 10, group.ErrInvalidArgument}, {"catalog", 3, group.ErrInvalidArgument}, {"nothing", 3, fleet.ErrNoGroup}} {
			if err := nodes[0].SetReplicas(t.Context(), c.name, c.replicas); !errors.Is(err, c.err) {
				t.Errorf("%s to %d: %v", c.name, c.replicas, err)
			}
		}
	})
}
