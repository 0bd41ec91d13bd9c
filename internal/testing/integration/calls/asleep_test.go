package calls_test

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// While a group sleeps, its leader does not notice that most members are lost. The status must still report it, and an operator can recover
// the group without waking it first.
func TestASleepingGroupLosesItsMajority(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		configs := make([]fleet.Config, 5) // so many that two of them are not the catalog's majority
		for i := range configs {
			configs[i] = fleet.Config{Types: []group.Type{counterType}, Defaults: group.Config{SleepAfter: 100 * time.Millisecond, UnloadAfter: time.Millisecond}}
		}
		f := fleettest.StartWith(t, configs...)
		ctx, asked := withTime(t), f.Node(0)
		show := func() view.GroupStatus {
			s, err := asked.GroupStatus(ctx, "orders")
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		if err := asked.AddConsensusGroup(ctx, "orders", 3, counterType); err != nil {
			t.Fatal(err)
		}
		mustAdd(t, asked, "orders", 4, 4)
		var s view.GroupStatus
		eventually(t, "the group is on disk only", func() bool { s = show(); return s.Unloaded && s.Leader != "" })
		var stop []int
		for i := range configs {
			if name := f.Node(i).Name(); name != s.Leader && slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Node == name }) {
				stop = append(stop, i)
			}
		}
		f.Stop(stop...)
		asked = f.Nodes()[0]
		eventually(t, "the status names the group", func() bool {
			status, err := asked.Status(ctx)
			return err == nil && status.GroupsWithoutLeader == 1 && slices.ContainsFunc(status.Problems, func(p view.Problem) bool { return p.Kind == "no_quorum" && p.Thing == "orders" })
		})
		if s := show(); s.Leader != "" || s.ElectsWhenCalled || len(s.Problems) == 0 {
			t.Errorf("the group is shown with leader %q, and elects one when it is called: %v; problems %v", s.Leader, s.ElectsWhenCalled, s.Problems)
		}
		for g, err := range asked.Groups(ctx, fleet.GroupFilter{}) {
			if err != nil || g.Leader != "" || g.ElectsWhenCalled {
				t.Errorf("the group is listed with leader %q, and elects one when it is called: %v; %v", g.Leader, g.ElectsWhenCalled, err)
			}
		}
		if err := asked.Recover(ctx, "orders", "orders"); err != nil {
			t.Fatal(err)
		}
		mustAdd(t, asked, "orders", 1, 5)
	})
}
