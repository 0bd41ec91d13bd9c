package planner

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

func TestALeaderThatHasMovedStaysWhileGroupsAreAdded(t *testing.T) {
	c, moved := catalog.New(), time.Unix(1000, 0)
	for i, command := range []catalog.Command{
		&catalog.RegisterNode{ID: 1, Name: "n", Weight: 1},
		&catalog.SetNodeState{ID: 1, To: placement.Active},
		&catalog.AddGroup{Name: "g", Type: "t", Replicas: 1, Members: []ident.NodeID{1}},
		&catalog.SetTargets{Targets: []catalog.Target{
			{Group: 2, IfEpoch: 1, Members: []ident.NodeID{1}, Preferred: 1, Cause: placement.Cause{Kind: placement.Lead}},
		}},
	} {
		b, _ := catalog.Encode(command)
		if _, err := c.Apply(uint64(i+1), moved.UnixNano(), b); err != nil {
			t.Fatal(err)
		}
	}
	g, _ := c.Group("g")
	var d decision
	var fleet growth
	d.Catalog, d.limits.Cooldown = c, time.Hour
	for _, step := range []struct {
		after time.Duration
		next  ident.GroupID
		stays bool
	}{{0, 3, false}, {time.Second, 4, true}, {time.Second + growthPause, 4, false}, {leaderCooldown, 5, false}} {
		d.Now, d.log = moved.Add(step.after), moved.Add(step.after)
		d.growsUntil = fleet.until(step.next, d.Now)
		if d.keepsLeader(g) != step.stays {
			t.Errorf("wrong decision at %+v", step)
		}
	}
}
