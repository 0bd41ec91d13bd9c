package nodes_test

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// Requests about balancing that go through the admin API reach the node, whichever node is asked, and wrong ones get
// the right kind of error.
func TestBalancingThroughTheAdminAPI(t *testing.T) {
	t.Parallel()
	nodes := startFleet(t, 3, 3)
	ctx := t.Context()
	if err := nodes[0].AddConsensusGroup(ctx, "orders", 3, counterType); err != nil {
		t.Fatal(err)
	}
	c, err := httpapi.NewClient(nodes[2].AdminAddr(), httpapi.ClientOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	eventually(t, "the fleet to be balanced", func() bool {
		b, err := httpapi.Ask(ctx, c, api.Balance, api.About{})
		return err == nil && b.State == "balanced" && b.Planner != ""
	})
	if plan, err := httpapi.Ask(ctx, c, api.Plan, api.About{Limit: 5}); err != nil || len(plan) > 0 {
		t.Errorf("planned: %+v, %v", plan, err)
	}
	if moves, err := httpapi.Ask(ctx, c, api.Moves, api.About{Limit: 5}); err != nil || len(moves) > 0 {
		t.Errorf("on the move: %+v, %v", moves, err)
	}
	if err := httpapi.Pause.Send(ctx, c, "", httpapi.PauseBody{By: "ann", Reason: "switch"}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the pause to be told", func() bool {
		b, err := httpapi.Ask(ctx, c, api.Balance, api.About{})
		return err == nil && b.Pause != nil && b.Pause.By == "ann" && b.Pause.Reason == "switch"
	})
	if err := httpapi.Resume.Send(ctx, c, "", httpapi.ResumeBody{By: "ann"}); err != nil {
		t.Fatal(err)
	}
	if err := httpapi.SetLimits.Send(ctx, c, "", httpapi.LimitsBody{Values: map[string]string{"moves": "7"}}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the limit to be told", func() bool {
		limits, err := httpapi.Ask(ctx, c, api.Limits, api.About{})
		return err == nil && len(limits) > 5 && limits[0].Name == "moves" && limits[0].Value == "7" && limits[0].Set
	})
	for name, value := range map[string]string{"moves": "-7", "mvoes": "7"} {
		if err := httpapi.SetLimits.Send(ctx, c, "", httpapi.LimitsBody{Values: map[string]string{name: value}}); httpapi.KindOf(err) != httpapi.KindInvalid || !strings.Contains(err.Error(), name) {
			t.Errorf("%s=%s: %v", name, value, err)
		}
	}
}

// A node shows a change at once to the client that made it there, even if its copy of the catalog was behind.
func TestTheAskedNodeShowsWhatItChanged(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	for _, n := range startFleet(t, 3, 3) {
		c := clientOf(t, n)
		if err := c.AddGroup(ctx, "g", "counter", 1, false); err != nil {
			t.Fatal(err)
		}
		if err := httpapi.RemoveGroup.Send(ctx, c, "g", httpapi.RemoveBody{Keep: true}); err != nil {
			t.Fatal(err)
		}
		if kept, err := httpapi.Ask(ctx, c, api.Archives, api.About{}); err != nil || len(kept) != 1 {
			t.Errorf("%s: kept are %v, %v", n.Name(), kept, err)
		}
		if err := httpapi.DropArchive.Send(ctx, c, "g", httpapi.NothingBody{}); err != nil {
			t.Fatal(err)
		}
		if kept, err := httpapi.Ask(ctx, c, api.Archives, api.About{}); err != nil || len(kept) != 0 {
			t.Errorf("%s: after the drop, kept are %v, %v", n.Name(), kept, err)
		}
	}
}
