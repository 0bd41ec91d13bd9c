package fleet_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestACommandThatWasAppliedDoesNotLookFailed(t *testing.T) {
	t.Parallel()
	type ring struct{ Next *ring }
	machines := group.Define("machine", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	loop := group.Command(machines, "loop", func(n *int, _ group.None) (*ring, error) { *n++; r := new(ring); r.Next = r; return r, nil })
	busy := group.Command0(machines, "busy", func(n *int) (int, error) { *n++; return 0, fmt.Errorf("mail: %w", group.ErrOverloaded) })
	count := group.Query0(machines, "count", func(n *int) (int, error) { return *n, nil })
	objects := group.DefineObject("object", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	group.Command0(objects, "mean", func(n *int) (float64, error) { *n++; return math.NaN(), nil })
	n, ctx := fleettest.StartWith(t, fleet.Config{Types: []group.Type{machines, objects}, Admin: "127.0.0.1:0"}).Node(0), patiently(t)

	for _, r := range loop.CallAll(ctx, n, "m", make([]group.None, 2)) {
		if !errors.Is(r.Err, group.ErrResultLost) || group.OutcomeOf(r.Err) != group.Unknown {
			t.Errorf("a result that cannot be encoded: %v", r.Err)
		}
	}
	if _, err := busy.Call(ctx, n, "m"); group.OutcomeOf(err) != group.Final {
		t.Errorf("a command that passes on an error of the library: %v", err)
	}
	if got, err := count.Call(ctx, n, "m"); got != 3 || err != nil {
		t.Errorf("%d commands were applied, %v", got, err)
	}
	for path, body := range map[string]string{
		"types/object/groups/o/call/mean": "",
		"transactions":                    `{"steps":[{"group":"o","type":"object","operation":"mean"}]}`,
	} {
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		response, err := client.Post("http://"+n.AdminAddr()+"/v1/"+path, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		answer, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if text := string(answer); !strings.Contains(text, `"unknown"`) || !strings.Contains(text, "it was applied") {
			t.Errorf("%s: %s", path, text)
		}
	}
}

// startApart starts nodes that have their number as the label "n", and adds groups with one member each on the given ones.
func startApart(t *testing.T, j *jars, nodes int, homes map[string]int, opts ...fleet.GroupOption) *fleettest.Fleet {
	configs := make([]fleet.Config, nodes)
	for i := range configs {
		configs[i] = fleet.Config{Types: []group.Type{j}, DataDir: t.TempDir(), Labels: map[string]string{"n": fmt.Sprint(i)}}
	}
	f := fleettest.StartWith(t, configs...)
	for name, home := range homes {
		on := fleet.WithPlacement(group.Placement{Require: map[string]string{"n": fmt.Sprint(home)}})
		if err := f.Node(0).AddConsensusGroup(patiently(t), name, 1, j, append(opts, on)...); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func TestATransactionEndsWhenCallersHaveTakenAllSessions(t *testing.T) {
	t.Parallel()
	j, ctx := newJars(group.DefineObject[jar], "jar", 0), patiently(t)
	f := startApart(t, j, 2, map[string]int{"a": 1}, fleet.WithConfig(group.Config{MaxSessions: 1}))
	n := f.Node(0)
	if err := n.AddConsensusGroup(ctx, "b", 1, j); err != nil {
		t.Fatal(err)
	}
	if err := transact(ctx, n, j.Add.On("a", -1), j.Add.On("b", 1)); err != nil {
		t.Fatal(err)
	}
	if _, err := j.Add.Call(ctx, f.Node(1), "a", 1); !errors.Is(err, group.ErrTooManySessions) {
		t.Errorf("the node of the coordinator has a session: %v", err)
	}
}

func TestRemovingASenderDeliversItsMessagesOrIsRefused(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		j, ctx := newJars(group.DefineObject[jar], "jar", 1), patiently(t)
		manual := newJars(group.DefineObject[jar], "manual", 0)
		n := fleettest.Start(t, 1, j, manual).Node(0)
		_, err := j.Write.Call(ctx, n, "a", "b")
		noErrors(t, err, n.RemoveConsensusGroup(ctx, "a"))
		if got, err := j.Get.Call(ctx, n, "b"); got.Letters != 1 || err != nil {
			t.Fatalf("the receiver has %+v, %v", got, err)
		}

		if err := n.AddConsensusGroup(ctx, "c", 1, manual); err != nil {
			t.Fatal(err)
		}
		for _, ends := range []bool{false, true} {
			if _, err := manual.Write.Call(ctx, n, "c", "nobody"); err != nil {
				t.Fatal(err)
			}
			if ends {
				if _, err := manual.Close.Call(ctx, n, "c"); err != nil {
					t.Fatal(err)
				}
			}
			if err := n.RemoveConsensusGroup(ctx, "c"); !errors.Is(err, fleet.ErrRefused) || !strings.Contains(err.Error(), "nobody") {
				t.Fatalf("lingers %t: %v", ends, err)
			}
		}
		if err := n.RemoveConsensusGroup(ctx, "c", fleet.ForceRemoval()); err != nil {
			t.Error(err)
		}
		_, err = j.Close.Call(ctx, n, "b")
		for ; err == nil && !n.EndsByItself("b"); err = ctx.Err() {
			time.Sleep(10 * time.Millisecond)
		}
		if err != nil {
			t.Errorf("the receiver waits for the sender that was removed: %v", err)
		}
	})
}

func TestRemovingACoordinatorLeavesNoTransactionHalfDone(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	t.Run("ordered", func(t *testing.T) { removeCoordinator(t, "a") })
	t.Run("direct", func(t *testing.T) { removeCoordinator(t, "c") })
}

func removeCoordinator(t *testing.T, coordinator string) {
	fleettest.Synctest(t, func(t *testing.T) {
		j, ctx := newJars(group.DefineObject[jar], "jar", 0), patiently(t)
		f := startApart(t, j, 3, map[string]int{"a": 1, "b": 2, "c": 0})
		n, outcome := f.Node(0), make(chan error, 1)
		if coordinator == "a" {
			lockInOrder(n)
		}
		go func() { outcome <- group.Transact(ctx, n, j.Add.On("a", 1), j.Add.On("b", 1), j.Hold.On("c")) }()
		<-j.Entered
		f.Stop(2)
		close(j.Leave)
		if err := <-outcome; err != nil {
			t.Fatal(err)
		}
		if err := n.RemoveConsensusGroup(ctx, coordinator); !errors.Is(err, fleet.ErrRefused) {
			t.Fatalf("while a participant is away: %v", err)
		}
		f.Start(2)
		if got, err := j.Get.Call(ctx, n, "b"); got.Coins != 1 || err != nil {
			t.Errorf("the participant has %+v, %v", got, err)
		}
		if err := n.RemoveConsensusGroup(ctx, coordinator); err != nil {
			t.Errorf("when it is back: %v", err)
		}
	})
}

func TestRemovingACoordinatorWithoutALeaderNeedsForceWhileOthersWait(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		j, ctx := newJars(group.DefineObject[jar], "jar", 0), patiently(t)
		f := startApart(t, j, 3, map[string]int{"a": 2, "b": 1, "c": 0})
		n := f.Node(0)
		calling, cancel := context.WithCancel(ctx)
		defer cancel()
		lockInOrder(n)
		go group.Transact(calling, n, j.Add.On("a", 1), j.Add.On("b", 1), j.Hold.On("c"))
		<-j.Entered
		f.Stop(2)
		close(j.Leave)
		if err := n.RemoveConsensusGroup(ctx, "a"); !errors.Is(err, fleet.ErrRefused) {
			t.Fatalf("without force: %v", err)
		}
		if err := n.RemoveConsensusGroup(ctx, "a", fleet.ForceRemoval()); err != nil {
			t.Fatal(err)
		}
		if got, err := j.Get.Call(ctx, n, "b"); got.Coins != 0 || err != nil {
			t.Errorf("the participant has %+v, %v", got, err)
		}
	})
}

func TestAnArchiveLacksNoPartOfATransaction(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		ctx := patiently(t)
		j, n, leave, outcome := startHeld(ctx, t)
		refusal := n.RemoveConsensusGroup(ctx, "b", fleet.Keep())
		leave()
		if err := <-outcome; err != nil || !errors.Is(refusal, fleet.ErrRefused) {
			t.Fatalf("the transaction: %v; the removal: %v", err, refusal)
		}
		if got, err := j.Get.Call(ctx, n, "b"); got.Coins != 1 || err != nil {
			t.Errorf("the participant has %+v, %v", got, err)
		}
	})
}

func TestAnInterruptedBackupKeepsNoGroupForLong(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		j, ctx := newJars(group.DefineObject[jar], "jar", 3), patiently(t)
		n := fleettest.Start(t, 3, j).Node(0)
		n.HearOfBackup()
		if err := group.Transact(ctx, n, j.Add.On("a", 1), j.Close.On("a")); err != nil {
			t.Fatal(err)
		}
		for lingered := false; ; time.Sleep(50 * time.Millisecond) {
			g, found := n.GroupRecord("a")
			if lingered = lingered || found && g.Lingers(); lingered && !found {
				return
			}
			if ctx.Err() != nil {
				t.Fatalf("it has lingered: %t; it is still there: %t", lingered, found)
			}
		}
	})
}
