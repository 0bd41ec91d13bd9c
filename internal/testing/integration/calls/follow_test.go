package calls_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

var (
	nearType = group.DefineObject("near", func() *int { return new(int) }).OnDemand(group.OnDemand{}).LeadNearCallers()
	addNear  = group.Command(nearType, "add", func(sum *int, n int) (int, error) { *sum += n; return *sum, nil })

	anywhereType = group.DefineObject("anywhere", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	addAnywhere  = group.Command(anywhereType, "add", func(sum *int, n int) (int, error) { *sum += n; return *sum, nil })
)

// inZones runs a test in virtual time. Node i is in zone zi.
func inZones(t *testing.T, test func(*testing.T, *fleettest.Fleet)) {
	t.Parallel()
	c := fleet.Config{Types: []group.Type{nearType, anywhereType}, StabilizationWindow: 30 * time.Second} // the default outside of tests
	fleettest.Synctest(t, func(t *testing.T) { test(t, fleettest.StartWith(t, c, c, c)) })
}

func callFrom(t *testing.T, f *fleettest.Fleet, node int, name string) {
	t.Helper()
	op := addAnywhere
	if strings.HasPrefix(name, "near") {
		op = addNear
	}
	if _, err := op.Call(t.Context(), f.Node(node), name, 1); err != nil {
		t.Fatal(err)
	}
}

// draw calls a group five times a second from a node, until that node leads it or the time is over. It reports whether the node leads.
func draw(t *testing.T, f *fleettest.Fleet, node int, name string, within time.Duration) bool {
	t.Helper()
	for end := time.Now().Add(within); f.Leader(name) != node && time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		callFrom(t, f, node, name)
	}
	return f.Leader(name) == node
}

func explained(t *testing.T, f *fleettest.Fleet, name string) view.Explanation {
	t.Helper()
	x, err := f.Node(0).Explain(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func TestHazard380_ObjectsAreLedWhereTheyWereCreated(t *testing.T) {
	inZones(t, func(t *testing.T, f *fleettest.Fleet) {
		const roundTrip = 400 * time.Microsecond // of the network Memory
		var took []time.Duration
		for round := range 3 {
			for i := range 12 {
				name, from := fmt.Sprint("near", i), i/10 // ten leaders on one node are far from balanced
				began := time.Now()
				callFrom(t, f, from, name)
				took = append(took, time.Since(began))
				if leader := f.Leader(name); leader != from {
					t.Fatalf("in round %d, %s of node %d is led by node %d", round, name, from, leader)
				}
				time.Sleep(1500 * time.Millisecond) // the stabilization window ends meanwhile
			}
		}
		if slices.Sort(took); took[len(took)/2] > roundTrip*13/10 {
			t.Errorf("the median command takes %v, and a round trip %v", took[len(took)/2], roundTrip)
		}
		if err := f.Node(2).AddConsensusGroup(t.Context(), "added", 3, nearType); err != nil || f.Leader("added") != 2 {
			t.Fatalf("node %d leads a group that node 2 has added: %v", f.Leader("added"), err)
		}
	})
}

func TestHazard380_ALeaderFollowsItsCallers(t *testing.T) {
	inZones(t, func(t *testing.T, f *fleettest.Fleet) {
		for range 150 {
			callFrom(t, f, 0, "near")
			time.Sleep(200 * time.Millisecond)
		}
		for _, node := range []int{1, 0} { // the way back is within the cooldown
			if !draw(t, f, node, "near", 2*time.Minute) {
				t.Fatalf("the leader has not followed to node %d: %+v", node, explained(t, f, "near"))
			}
		}
		if x := explained(t, f, "near"); x.Home != "z0" || !strings.Contains(x.Reason, "callers are in zone z0") || !strings.Contains(x.Follows, "its type asks") {
			t.Errorf("%+v", x)
		}
		if err := f.Node(0).TransferLeader(t.Context(), "near", "n2"); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(time.Second); draw(t, f, 0, "near", 90*time.Second) {
			t.Fatal("callers have undone an operator's transfer during the cooldown")
		}
	})
}

func TestHazard380_MixedCallsMoveFewLeaders(t *testing.T) {
	integration.Only(t)
	inZones(t, func(t *testing.T, f *fleettest.Fleet) {
		objects, random := tuning.Runs(20, 300), rand.New(rand.NewPCG(1, 2))
		leaders, moves := make([]int, objects), 0
		for second := range 300 {
			next := time.Now().Add(time.Second)
			for i := range objects {
				name := fmt.Sprint("near", i)
				callFrom(t, f, random.IntN(3), name)
				if second%10 == 0 {
					leader := f.Leader(name)
					if second > 0 && leader != leaders[i] {
						moves++
					}
					leaders[i] = leader
				}
			}
			time.Sleep(time.Until(next))
		}
		if t.Logf("%d moves", moves); moves > objects/20 {
			t.Errorf("the leaders of %d objects have moved %d times", objects, moves)
		}
	})
}

func TestOperatorsSayWhichGroupsFollow(t *testing.T) {
	inZones(t, func(t *testing.T, f *fleettest.Fleet) {
		ctx := t.Context()
		set := func(r view.FollowRule, want error) {
			t.Helper()
			if err := f.Node(1).SetFollowRule(ctx, r); !errors.Is(err, want) {
				t.Fatalf("%+v: %v, want %v", r, err, want)
			}
		}
		set(view.FollowRule{Mode: view.FollowOn}, group.ErrInvalidArgument)
		set(view.FollowRule{Prefix: "eu/", Mode: "yes"}, group.ErrInvalidArgument)
		set(view.FollowRule{Type: "typo", Mode: view.FollowOn}, group.ErrUnknownType)

		callFrom(t, f, 0, "eu/old")
		callFrom(t, f, 0, "near")
		rules := []view.FollowRule{{Prefix: "eu/", Mode: view.FollowOn}, {Type: "near", Mode: view.FollowOff}}
		set(rules[0], nil)
		set(rules[1], nil)
		rules = append(rules, view.FollowRule{Type: "near", Mode: view.FollowOn, Declared: true})
		callFrom(t, f, 2, "eu/new")
		callFrom(t, f, 2, "us/new")
		for range 250 {
			callFrom(t, f, 1, "eu/old")
			time.Sleep(200 * time.Millisecond)
		}
		for name, home := range map[string]string{"eu/old": "z1", "eu/new": "z2", "us/new": "", "near": ""} {
			if x := explained(t, f, name); x.Home != home || home != "" && "z"+x.Preferred[1:] != home {
				t.Errorf("want home %q: %+v", home, x)
			}
		}

		var backup bytes.Buffer
		if _, err := f.Node(0).Backup(ctx, &backup, view.BackupOptions{}); err != nil {
			t.Fatal(err)
		}
		restored := fleettest.Start(t, 1, nearType, anywhereType).Node(0)
		if _, err := restored.Restore(ctx, &backup, view.RestoreOptions{}); err != nil {
			t.Fatal(err)
		}
		for _, n := range []*fleet.Node{f.Node(0), restored} {
			if got, err := n.FollowRules(ctx); err != nil || !slices.Equal(got, rules) {
				t.Errorf("rules %+v, %v; want %+v", got, err, rules)
			}
		}

		set(view.FollowRule{Prefix: "eu/", Mode: view.FollowReset}, nil)
		eventually(t, "an idle group loses its home", func() bool { return explained(t, f, "eu/new").Home == "" })
	})
}
