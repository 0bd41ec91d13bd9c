package fleet_test

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestTransactionsAndMessagesGoOnThroughRestartsAndBackups(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		j, ctx := newJars(group.DefineObject[jar], "jar", 3), patiently(t)
		f, names := fleettest.Start(t, 3, j), []string{"a", "b", "c", "d", "e"}
		n := f.Node(0)
		var clients sync.WaitGroup
		var mu sync.Mutex
		sent, stop, done := 0, make(chan struct{}), make(chan struct{}, 1)
		for range 4 {
			clients.Go(func() {
				for pick := func() string { return names[rand.IntN(len(names))] }; ; {
					if err := transact(ctx, n, j.Add.On(pick(), -3), j.Add.On(pick(), 3), j.Write.On(pick(), pick())); err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					sent++
					mu.Unlock()
					select {
					case <-stop:
						return
					case done <- struct{}{}:
					default:
					}
				}
			})
		}
		finish := sync.OnceFunc(func() { close(stop); clients.Wait() })
		defer finish()
		var backups [][]byte
		for round := range 2 {
			for range 10 {
				select {
				case <-done:
				case <-ctx.Done():
					t.Fatal("the transactions do not go on")
				}
			}
			file, _ := backUp(t, n, view.BackupOptions{})
			backups = append(backups, file)
			f.Stop(1 + round)
			if sum, err := j.Total(ctx, n, names); err != nil || sum.Coins != 0 {
				t.Fatalf("the jars have %+v, %v", sum, err)
			}
			f.Start(1 + round)
		}
		finish()
		if sum := j.AwaitLetters(ctx, t, n, names); sum.Sent != sent {
			t.Errorf("%d transactions have sent %d letters", sent, sum.Sent)
		}
		next := fleettest.Start(t, 3, j).Node(0)
		restored(t, next, view.RestoreOptions{}, backups[1])
		if sum := j.AwaitLetters(ctx, t, next, names); sum.Sent < 10 {
			t.Errorf("the backup has %+v", sum)
		}
	})
}

func TestAKeyHoldsOnAnyNodeAndAfterTheEndOfItsGroup(t *testing.T) {
	t.Parallel()
	objects, machines, ctx := newJars(group.DefineObject[jar], "object", 3), newJars(group.Define[jar], "machine", 3), patiently(t)
	f := fleettest.Start(t, 3, objects, machines)
	for _, j := range []*jars{objects, machines} {
		name := j.TypeName()
		for _, n := range f.Nodes() {
			if got, err := j.Add.Call(ctx, n, name, 5, group.WithKey("add")); got != 5 || err != nil {
				t.Fatalf("%s: %d, %v", name, got, err)
			}
			if _, err := j.Add.Call(ctx, n, name, 6, group.WithKey("add")); !errors.Is(err, group.ErrKeyReused) {
				t.Errorf("%s: %v", name, err)
			}
			if _, err := j.Write.Call(ctx, n, name, name+" reader", group.WithKey("write")); err != nil {
				t.Fatal(err)
			}
			if got, err := j.Close.Call(ctx, n, name, group.WithKey("close")); got != 5 || err != nil {
				t.Fatalf("%s: %d, %v", name, got, err)
			}
		}
		if got, err := j.Add.Call(ctx, f.Node(0), name, 1); got != 1 || err != nil {
			t.Errorf("the next %s: %d, %v", name, got, err)
		}
		for got, err := range j.Get.Watch(ctx, f.Node(1), name+" reader") {
			if err != nil || got.Letters > 1 {
				t.Fatalf("%+v, %v", got, err)
			}
			if got.Letters == 1 {
				break
			}
		}
	}
}

// lockInOrder makes the direct transactions that a node coordinates fall back to ordered ones. The first group then decides, and when a step runs,
// all groups of earlier names are locked.
func lockInOrder(n *fleet.Node) {
	n.LoseErrands(func(r protocol.Request) bool { return r.PreparesDirect() })
}

// holdPrepare stops the next transaction at the prepare of a group, until leave is called. An ordered transaction stops
// before that prepare, and a direct one after it. A step that waits would hold a mutex, and so stop virtual time.
func holdPrepare(t *testing.T, n *fleet.Node, name string, ordered bool) (held <-chan struct{}, leave func()) {
	reached, left := make(chan struct{}), make(chan struct{})
	reach, leave := sync.OnceFunc(func() { close(reached) }), sync.OnceFunc(func() { close(left) })
	t.Cleanup(leave)
	synctest.Wait() // the courier may still be resolving the last transaction
	if ordered {
		lockInOrder(n)
	}
	n.WrapPrepares(name, ordered, func(post func()) {
		if ordered {
			defer post()
		} else {
			post()
		}
		reach()
		<-left
	})
	return reached, leave
}

// startHeld begins a transaction that adds a coin to a and b, and returns before c prepares. outcome gets its error.
func startHeld(ctx context.Context, t *testing.T) (j *jars, n *fleet.Node, leave func(), outcome chan error) {
	j = newJars(group.DefineObject[jar], "jar", 0)
	n, outcome = fleettest.Start(t, 1, j).Node(0), make(chan error, 1)
	held, leave := holdPrepare(t, n, "c", true)
	for _, name := range []string{"a", "b", "c"} {
		if err := n.AddConsensusGroup(ctx, name, 1, j); err != nil {
			t.Fatal(err)
		}
	}
	go func() { outcome <- group.Transact(ctx, n, j.Add.On("a", 1), j.Add.On("b", 1), j.Add.On("c", 0)) }()
	<-held
	return j, n, leave, outcome
}

// Hazard 231: a query reads a participant whose transaction may be committed already.
func TestHazard231_QueriesWaitForTheDecision(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		ctx := patiently(t)
		j, n, leave, outcome := startHeld(ctx, t)
		brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		if got, err := j.Get.Call(brief, n, "b"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a query of a locked participant: %+v, %v", got, err)
		}
		if got, err := j.Get.Call(ctx, n, "b", group.Local()); got.Coins != 0 || err != nil {
			t.Errorf("a local query: %+v, %v", got, err)
		}
		leave()
		noErrors(t, <-outcome)
		if got, err := j.Get.Call(ctx, n, "b"); got.Coins != 1 || err != nil {
			t.Errorf("after the transaction: %+v, %v", got, err)
		}
	})
}

func TestRemovingTheCoordinatorAbortsItsTransaction(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		ctx := patiently(t)
		j, n, leave, outcome := startHeld(ctx, t)
		if err := n.RemoveConsensusGroup(ctx, "a"); err != nil {
			t.Fatal(err)
		}
		leave()
		if err := <-outcome; err == nil {
			t.Error("the transaction has succeeded")
		}
		if got, err := j.Add.Call(ctx, n, "b", 10); got != 10 || err != nil {
			t.Errorf("the participant: %d, %v", got, err)
		}
	})
}

func TestRemovingAPreparedParticipantLeavesTheOthersTheirDecision(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		ctx := patiently(t)
		j, n, leave, outcome := startHeld(ctx, t)
		if err := n.RemoveConsensusGroup(ctx, "b"); err != nil {
			t.Fatal(err)
		}
		leave()
		noErrors(t, <-outcome)
		if got, err := j.Add.Call(ctx, n, "a", 10); got != 11 || err != nil {
			t.Errorf("the coordinator: %d, %v", got, err)
		}
	})
}

func TestAMessageThatCannotBeDeliveredIsShownAndCanBeCanceled(t *testing.T) {
	t.Parallel()
	j, ctx := newJars(group.DefineObject[jar], "jar", 0), patiently(t)
	n := fleettest.Start(t, 1, j).Node(0)
	err := n.AddConsensusGroup(ctx, "a", 1, j)
	for _, to := range []string{"later", "later", "a"} {
		_, failed := j.Write.Call(ctx, n, "a", to)
		err = errors.Join(err, failed)
	}
	var list view.Messages
	for ; err == nil && (list.Total == 0 || list.Oldest[0].Waiting < 2); err = cmp.Or(err, ctx.Err()) {
		list, err = n.Messages(ctx, "later", 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	first := list.Oldest[0]
	if first.From != "a" || first.To != "later" || first.Operation != "read" || !strings.Contains(first.Error, "no such group") {
		t.Errorf("%+v", first)
	}
	awaitLetter := func(name string) {
		for got, err := range j.Get.Watch(ctx, n, name) {
			if err != nil {
				t.Fatal(err)
			} else if got.Letters > 0 {
				return
			}
		}
	}
	awaitLetter("a")
	if canceled, err := n.CancelMessages(ctx, view.MessageFilter{From: "a", To: "later", ID: first.ID}); canceled != 1 || err != nil {
		t.Errorf("%d are canceled, %v", canceled, err)
	}
	if _, err := n.CancelMessages(ctx, view.MessageFilter{From: "a", To: "later", ID: "0"}); !errors.Is(err, group.ErrInvalidArgument) {
		t.Errorf("an id that no message has: %v", err)
	}
	if err := n.AddConsensusGroup(ctx, "later", 1, j); err != nil {
		t.Fatal(err)
	}
	awaitLetter("later")
}
