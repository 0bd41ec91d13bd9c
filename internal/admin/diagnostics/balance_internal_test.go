package diagnostics

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

func TestHowBalancingStands(t *testing.T) {
	at := time.Unix(1000, 0)
	queue := func(kind placement.Kind, groups int, hold planner.Hold) *planner.Report {
		r := &planner.Report{At: at, StableFrom: at.Add(3 * time.Second), CooldownUntil: at.Add(time.Minute), Queue: map[placement.Kind]int{kind: groups}}
		if hold != "" {
			r.Held = map[planner.Hold]int{hold: groups}
		}
		return r
	}
	for _, c := range []struct {
		what     string
		report   *planner.Report
		view     view.Balance
		helpless string
		state    string
		says     string
	}{
		{"a drain does not wait for stable nodes", queue(placement.Drain, 14, planner.HeldMoveLimit), view.Balance{}, "", view.BalanceWaiting, "14 groups will change next"},
		{"balancing does", queue(placement.Balance, 2, planner.HeldStabilizing), view.Balance{}, "", view.BalanceWaiting, "no node comes or goes for another 3s"},
		{"a group is in cooldown", queue(placement.Balance, 1, planner.HeldCooldown), view.Balance{}, "", view.BalanceWaiting, "cooldown of their last move, the first in 1m0s"},
		{"a node is back", &planner.Report{At: at, TrustedFrom: at.Add(20 * time.Second)}, view.Balance{Returned: []string{"a", "b", "c", "d"}}, "too few nodes", view.BalanceWaiting, "a, b, c and 1 more came back"},
		{"a group has no quorum", queue(placement.Drain, 2, planner.HeldNoQuorum), view.Balance{}, "", view.BalanceStuck, "2 groups cannot move"},
		{"moves go on during a safety hold", &planner.Report{At: at}, view.Balance{Moving: 2, MoveLimit: 4, Left: 9, SafetyHold: "3 of 9 nodes are gone"}, "", view.BalanceMoving, "2 groups of at most 4 moving, 9 left; no other may begin: 3 of 9 nodes are gone"},
		{"only leaders are on their way", &planner.Report{At: at}, view.Balance{Leading: 10}, "", view.BalanceMoving, "10 groups changing to the preferred leader"},
		{"as many leaders as may, and more to come", queue(placement.Lead, 100, planner.HeldMoveLimit), view.Balance{Leading: 64}, "", view.BalanceMoving, "64 groups changing to the preferred leader, 100 groups will change next"},
		{"the catalog takes no targets", &planner.Report{At: at, Uncommitted: group.ErrOverloaded, Queue: map[placement.Kind]int{placement.Repair: 1}}, view.Balance{MoveLimit: 4}, "", view.BalanceWaiting, "1 group should change, but none begins: the catalog did not accept the new targets: "},
		{"decided, and not committed yet", &planner.Report{At: at, Queue: map[placement.Kind]int{placement.Repair: 1}}, view.Balance{MoveLimit: 4}, "", view.BalanceWaiting, "1 group will change next"},
		{"all that could move are in cooldown", &planner.Report{At: at, CooldownUntil: at.Add(time.Hour)},
			view.Balance{}, "", view.BalanceWaiting, "could move are in cooldown; the first one ends in 1h0m0s"},
		{"between two plans", &planner.Report{At: at}, view.Balance{Left: 1}, "", view.BalanceWaiting, "the next plan"},
		{"too few nodes", &planner.Report{At: at}, view.Balance{Problems: []view.Problem{{Reason: "zone c is small"}}}, "too few nodes", view.BalanceStuck, "too few nodes"},
		{"an uneven zone", &planner.Report{At: at}, view.Balance{Problems: []view.Problem{{Reason: "zone c is small"}}}, "", view.BalanceDone, "zone c is small"},
		{"a group without a quorum that was removed meanwhile", &planner.Report{At: at, Problems: []placement.Problem{{Kind: placement.NoQuorum}}}, view.Balance{}, "", view.BalanceDone, "every group"},
	} {
		v := c.view
		for kind, groups := range c.report.Queue {
			v.Queue = append(v.Queue, view.BalanceQueue{Cause: kind.String(), Groups: groups})
		}
		if state, why := balanceState(&v, c.report, c.helpless); state != c.state || !strings.Contains(why, c.says) {
			t.Errorf("%s: %s: %s", c.what, state, why)
		}
	}
}

func TestABalancedFleetNamesItsLostNodes(t *testing.T) {
	c := catalogOf(t, append(nodesIn(4), &catalog.SetNodeState{ID: 2, To: placement.Suspect})...)
	r := &planner.Report{Limits: planner.Limits{PurgeAfter: 10 * time.Minute}}
	hears := func(id ident.NodeID) bool { return id != 2 }
	if v := (&Inspector{}).viewBalance(c, r, nil, hears); v.State != view.BalanceDone || !strings.HasSuffix(v.Why, "; gone for less than purge_after (10m), and not replaced yet: n2") {
		t.Errorf("%s: %s", v.State, v.Why)
	}
	applyTo(t, c, &catalog.SetNodeState{ID: 3, To: placement.Suspect})
	r.Returned = []ident.NodeID{3}
	if v := (&Inspector{}).viewBalance(c, r, nil, hears); v.State != view.BalanceWaiting || !strings.Contains(v.Why, "trust_after") || !strings.HasSuffix(v.Why, "not replaced yet: n2") {
		t.Errorf("while it waits for another node: %s: %s", v.State, v.Why)
	}
}

// Nodes that were only cut off do not register again, so the planner does not list them as returned.
func TestNodesThatAreHeardAgainEndTheSafetyHold(t *testing.T) {
	c := catalogOf(t, append(nodesIn(3), &catalog.SetNodeState{ID: 2, To: placement.Suspect}, &catalog.SetNodeState{ID: 3, To: placement.Suspect})...)
	r := &planner.Report{SafetyHold: "2 of 3 nodes are gone", Limits: planner.Limits{SafetyHoldPercent: 20}}
	for heard, want := range map[bool]string{true: view.BalanceWaiting, false: view.BalanceHeld} {
		if v := (&Inspector{}).viewBalance(c, r, nil, func(id ident.NodeID) bool { return heard || id == 1 }); v.State != want {
			t.Errorf("heard %t: %s: %s", heard, v.State, v.Why)
		}
	}
}

func TestNoEndIsForetoldWhileNothingMayMove(t *testing.T) {
	n := &Inspector{}
	report := func() *planner.Report {
		return &planner.Report{At: time.Unix(1000, 0), Done: 5, DoneWithin: 10 * time.Minute, MoveLimit: 4, Left: 100, Queue: map[placement.Kind]int{placement.Repair: 100}}
	}
	paused, held := report(), report()
	paused.Pause, held.SafetyHold = &planner.Pause{By: "ana"}, "all 3 nodes of zone z1 are gone"
	for _, r := range []*planner.Report{paused, held} {
		if v := n.viewBalance(catalog.New(), r, nil, nil); v.ETA != 0 || v.PerMinute != 0.5 {
			t.Errorf("%s: %s: it goes on for %v s at %v a minute", v.State, v.Why, v.ETA, v.PerMinute)
		}
	}
	if v := n.viewBalance(catalog.New(), report(), nil, nil); v.ETA != 12000 {
		t.Errorf("100 groups at one in two minutes take %v s", v.ETA)
	}
}

// catalogOf returns a catalog after the given commands. All have the log time of one hour.
func catalogOf(t testing.TB, commands ...catalog.Command) *catalog.Machine {
	t.Helper()
	c := catalog.New()
	applyTo(t, c, commands...)
	return c
}

func applyTo(t testing.TB, c *catalog.Machine, commands ...catalog.Command) {
	t.Helper()
	for _, command := range commands {
		b, err := catalog.Encode(command)
		if err == nil {
			_, err = c.Apply(c.Index()+1, int64(time.Hour), b)
			c.AppliedUpTo(c.Index() + 1)
		}
		if err != nil {
			t.Fatalf("%T: %v", command, err)
		}
	}
}

// nodesIn returns the commands that add active nodes in one zone.
func nodesIn(nodes int) []catalog.Command {
	var out []catalog.Command
	for i := range nodes {
		id := ident.NodeID(i + 1)
		out = append(out, &catalog.RegisterNode{ID: id, Name: "n" + string(rune('1'+i)), Zone: "z", Weight: 1},
			&catalog.SetNodeState{ID: id, To: placement.Active})
	}
	return out
}

// A safety hold does not stop drains, so it is not named as the reason why a drain waits.
func TestWhatIsSaidToHoldAGroupBackDoes(t *testing.T) {
	commands := append(nodesIn(5), &catalog.AddGroup{Name: "g", Type: "t", Replicas: 3, Members: []ident.NodeID{1, 2, 3}, Preferred: 1})
	commands = append(commands, &catalog.AddGroup{Name: "h", Type: "t", Replicas: 1, Members: []ident.NodeID{4}})
	for id := range ident.NodeID(3) {
		commands = append(commands, &catalog.SetNodeState{ID: id + 2, To: placement.Suspect})
	}
	c := catalogOf(t, commands...)
	g, _ := c.Group("g")
	says := func(kind placement.Kind, alone bool) string {
		return heldBack(planner.HolderOf(c, planner.Defaults(), time.Unix(0, 0).Add(time.Hour), func(ident.NodeID) bool { return true }), g, kind, alone)
	}
	if why := says(placement.Drain, true); why != "" {
		t.Errorf("a drain is held back: %s", why)
	}
	if why := says(placement.Repair, true); !strings.Contains(why, "3 of 5 nodes are gone") {
		t.Errorf("a repair is held back by %q", why)
	}
	if why := says(placement.Repair, false); why != "too much of the fleet is gone at once" {
		t.Errorf("many are held back by %q", why)
	}
}

func TestMoreNodesThanThereCanBeAreRefused(t *testing.T) {
	for _, add := range [][]view.WhatIfNode{
		{{Zone: "z", Count: maxAdded + 1}},
		{{Zone: "z", Count: 1}, {Zone: "z", Count: math.MaxInt}},
		{{Zone: "z", Count: maxAdded}, {Zone: "z"}},
	} {
		if _, err := changeOf(catalog.New(), &view.WhatIf{Add: add}, catalog.Names{}); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("%+v: %v", add, err)
		}
	}
}

// A node without a quota has no ratio, whatever it holds.
func TestANodeWithoutAShareIsNoTimesIt(t *testing.T) {
	row := placement.NodeLoad{Node: placement.Node{ID: 1, State: placement.Active}, Members: placement.Load{Have: 30, Quota: 30}, Leaders: placement.Load{Have: 8}}
	v := viewSkew(placement.Skew{Nodes: []placement.NodeLoad{row}}, catalog.Names{})
	if v.MemberMax != 1 || v.LeaderMax != 0 || v.Nodes[0].LeaderRatio != 0 {
		t.Errorf("%+v", v)
	}
}

// Each of these questions needs memory for all groups, so callers with few rights must not be able to ask many at a time.
func TestQuestionsAboutAllGroupsWaitForEachOther(t *testing.T) {
	n := &Inspector{Exec: scheduler.NewScope(scheduler.System), Planning: scheduler.NewLock()}
	inside := make(chan struct{})
	ask := oneByOne(n, func(context.Context, *catalog.Machine, api.About) (int, error) {
		inside <- struct{}{}
		<-inside
		return 1, nil
	})
	first := make(chan error)
	go func() {
		_, err := ask(t.Context(), nil, api.About{})
		first <- err
	}()
	<-inside
	ended, end := context.WithCancel(t.Context())
	end()
	if _, err := ask(ended, nil, api.About{}); !errors.Is(err, context.Canceled) {
		t.Errorf("the second question did not wait: %v", err)
	}
	inside <- struct{}{}
	if err := <-first; err != nil {
		t.Error(err)
	}
}

func TestAMoveUnderWayHasAStep(t *testing.T) {
	if idle, busy := moveStep("nothing to do"), moveStep("change members: add"); !strings.HasPrefix(idle, "wait: ") || busy != "change members: add" {
		t.Errorf("%q, %q", idle, busy)
	}
}
