package nodes_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func TestDoctorWarnsBeforeATypeReachesMaxGroups(t *testing.T) {
	seats := group.DefineObject("seat", func() *int { return new(int) }).OnDemand(group.OnDemand{MaxGroups: 10})
	take := group.Command0(seats, "take", func(n *int) (int, error) { *n++; return *n, nil })
	fleettest.Synctest(t, func(t *testing.T) {
		node := fleettest.StartWith(t, fleet.Config{Types: []group.Type{seats}}).Node(0)
		for taken := 1; taken <= 10; taken++ {
			if _, err := take.Call(t.Context(), node, fmt.Sprint("seat/", taken)); err != nil {
				t.Fatal(err)
			}
			status, err := node.Status(t.Context())
			warns := slices.ContainsFunc(status.Problems, func(p view.Problem) bool {
				return p.Kind == "groups_limit" && p.Thing == "seat"
			})
			if err != nil || warns != (taken >= 9) {
				t.Errorf("with %d of 10 groups: %v, %v", taken, status.Problems, err)
			}
		}
	})
}
