package fleet_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Nodes restart while rooms end and are entered again. No call fails, and each command is applied once, in one group.
func TestRoomsEndWhileNodesRestart(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	room := newRoomType(group.OnDemand{})
	f := fleettest.Start(t, 3, room)
	ctx, caller := withTime(t), f.Node(2) // this one runs all the time
	stop := make(chan struct{})
	var visitors sync.WaitGroup
	for i := range 4 {
		who, name := fmt.Sprint("visitor", i), fmt.Sprint("room/", i%2)
		visitors.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					t.Logf("%s entered %d times", who, n)
					return
				default:
				}
				if got, err := room.Enter.Call(ctx, caller, name, who); err != nil || got != 1 {
					t.Errorf("%s enters: %d, %v", who, got, err)
					return
				}
				if got, err := room.Visit.Call(ctx, caller, name, who); err != nil || got != 1 {
					t.Errorf("%s is in the room %d times, %v", who, got, err)
					return
				}
				if _, err := room.Leave.Call(ctx, caller, name, who); err != nil {
					t.Errorf("%s leaves: %v", who, err)
					return
				}
			}
		})
	}
	for _, n := range []int{0, 1, 0} {
		f.Stop(n)
		f.Start(n)
	}
	close(stop)
	visitors.Wait()
}

// An ended group answers a repeated command also after all nodes were stopped.
func TestAnEndedGroupAnswersAfterARestart(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		room := newRoomType(group.OnDemand{})
		f := fleettest.Start(t, 3, room)
		ctx := withTime(t)
		if _, err := room.Enter.Call(ctx, f.Node(0), "room", "ana"); err != nil {
			t.Fatal(err)
		}
		id, err := f.Node(0).NewCommandID(ctx, "room")
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // the second time, the group has ended
			if got, err := room.Leave.Call(ctx, f.Node(0), "room", "ana", group.WithCommandID(id)); err != nil || got != 0 {
				t.Errorf("%d, %v", got, err)
			}
		}
		f.Stop(0, 1, 2)
		f.Start(0, 1, 2)
		if got, err := room.Enter.Call(ctx, f.Node(1), "room", "ana"); err != nil || got != 1 {
			t.Errorf("the next group: %d, %v", got, err)
		}
		if got, err := room.Leave.Call(ctx, f.Node(2), "room", "ana", group.WithCommandID(id)); err != nil || got != 0 {
			t.Errorf("after the restart: %d, %v", got, err)
		}
		if got, err := room.Visit.Call(ctx, f.Node(0), "room", "ana"); err != nil || got != 1 {
			t.Errorf("the command ran in the next group too: %d, %v", got, err)
		}
	})
}

// Groups of other types exist only after they were added.
func TestOtherTypesNeedAGroup(t *testing.T) {
	t.Parallel()
	d := group.Define("plain", func() *int { return new(int) })
	add := group.Command(d, "add", func(n *int, more int) (int, error) { *n += more; return *n, nil })
	get := group.Query0(d, "get", func(n *int) (int, error) { return *n, nil })
	n := fleettest.Start(t, 1, d).Node(0)
	if _, err := add.Call(withTime(t), n, "g", 1); !errors.Is(err, fleet.ErrNoGroup) {
		t.Errorf("a command: %v", err)
	}
	if _, err := get.Call(withTime(t), n, "g"); !errors.Is(err, fleet.ErrNoGroup) {
		t.Errorf("a query: %v", err)
	}
}

// The program calls a type that it has not listed. The call fails at once, and creates no group that no node can host.
func TestTheTypeIsNotInTheConfiguration(t *testing.T) {
	t.Parallel()
	room := newRoomType(group.OnDemand{})
	n := fleettest.Start(t, 1).Node(0)
	_, err := room.Enter.Call(withTime(t), n, "room", "ana")
	if !errors.Is(err, group.ErrUnknownType) || fleet.OutcomeOf(err) != fleet.Final {
		t.Errorf("%v: %v", fleet.OutcomeOf(err), err)
	}
	for g := range n.Groups(withTime(t), fleet.GroupFilter{}) {
		t.Errorf("there is group %s", g.Name)
	}
}

// A watch begins without a group, and goes on in one group of the name after the other, while nodes restart.
func TestAWatchGoesOnInTheNextGroup(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	room := newRoomType(group.OnDemand{})
	f := fleettest.Start(t, 3, room)
	ctx := withTime(t)
	config := testConfig(t, "client", f.Node(0).GossipAddr(), f.Node(1).GossipAddr())
	config.Types = []group.Type{room}
	client, err := fleet.Open(ctx, config)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for name, node := range map[string]*fleet.Node{"active": f.Node(1), "not activated": client} {
		t.Run(name, func(t *testing.T) {
			visits := 0
			for here, err := range room.Visit.Watch(ctx, node, name, "ana") {
				if err != nil {
					t.Fatal(err)
				}
				if here != visits%2 {
					t.Fatalf("after %d changes, ana is there %d times", visits, here)
				}
				if visits++; visits > 6 {
					return
				}
				if visits == 2 || visits == 3 { // with a group, and without one
					restarted := 2 * (visits - 2)
					f.Stop(restarted)
					f.Start(restarted)
				}
				change := room.Enter
				if here == 1 {
					change = room.Leave // this ends the group
				}
				if _, err := change.Call(ctx, f.Node(visits%3), name, "ana"); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// Without a quorum of the catalog, nobody knows whether there is a group. A new watch fails like a query, and one that has an answer
// waits.
func TestWatchesWhileTheCatalogHasNoQuorum(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		room := newRoomType(group.OnDemand{})
		config := fleet.Config{Types: []group.Type{room}, CallTimeout: time.Second}
		f := fleettest.StartWith(t, config, config, config)
		ctx, answers := t.Context(), 0 // without a deadline
		for here, err := range room.Visit.Watch(ctx, f.Node(0), "room", "ana") {
			if err != nil || here != answers {
				t.Fatalf("ana is there %d times, %v", here, err)
			}
			if answers++; answers == 2 {
				return
			}
			f.Stop(1, 2)
			for here, err := range room.Visit.Watch(ctx, f.Node(0), "another", "ana") {
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("a new watch: %d, %v", here, err)
				}
			}
			f.Start(1, 2)
			if _, err := room.Enter.Call(withTime(t), f.Node(0), "room", "ana"); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// A caller that does not give the type looks it up. If the group is removed after that, the call must not create another one: an
// operator may be about to restore it.
func TestHazard68_ACallWithoutTypeNeverCreatesAGroup(t *testing.T) {
	t.Parallel()
	room := newRoomType(group.OnDemand{Replicas: 1})
	n := fleettest.StartWith(t, fleet.Config{Types: []group.Type{room}}).Node(0)
	ctx := withTime(t)
	if _, err := room.Enter.Call(ctx, n.Existing(), "room", "ana"); !errors.Is(err, group.ErrNoGroup) {
		t.Errorf("a command: %v", err)
	}
	if here, err := room.Visit.Call(ctx, n.Existing(), "room", "ana"); !errors.Is(err, group.ErrNoGroup) {
		t.Errorf("a query: %v, %v", here, err)
	}
	if _, err := room.Enter.Call(ctx, n, "room", "ana"); err != nil {
		t.Fatal(err)
	}
	if here, err := room.Visit.Call(ctx, n.Existing(), "room", "ana"); err != nil || here != 1 {
		t.Errorf("a query of a group that exists: %v, %v", here, err)
	}
}

// Over HTTP, the type of a group is known only if the group exists or the caller gives it.
func TestCallsOverHTTPCreateGroups(t *testing.T) {
	t.Parallel()
	room := newRoomType(group.OnDemand{Replicas: 1})
	n := fleettest.StartWith(t, fleet.Config{Types: []group.Type{room, counterType}, Admin: "127.0.0.1:0"}).Node(0)
	ctx, c := withTime(t), clientOf(t, n)
	enter := httpapi.Operation{Group: "room/1", Name: "enter", Argument: []byte(`"ana"`)}
	_, err := c.Call(ctx, enter, "")
	var refused *httpapi.Error
	if !errors.As(err, &refused) || refused.Kind != httpapi.KindNotFound || !strings.Contains(refused.Remedy, "give the type") {
		t.Errorf("without a type: %+v", refused)
	}
	visit := httpapi.Operation{Group: "room/1", Name: "visit", Type: "room", Argument: []byte(`"ana"`)}
	if got, err := c.Query(ctx, visit, false, 0); err != nil || string(got) != "0" {
		t.Errorf("a query without a group: %s, %v", got, err)
	}
	want := 0
	for got, err := range c.Watch(ctx, visit) {
		if err != nil || string(got) != fmt.Sprint(want) {
			t.Fatalf("it sees %s, %v", got, err)
		}
		if want++; want == 2 {
			break
		}
		enter.Type = "room"
		if _, err := c.Call(ctx, enter, ""); err != nil {
			t.Fatal(err)
		}
	}
	enter.Type = "nothing"
	if _, err := c.Call(ctx, enter, ""); httpapi.KindOf(err) != httpapi.KindNotFound {
		t.Errorf("a type that the node does not know: %v", err)
	}
	if _, err := c.Call(ctx, httpapi.Operation{Group: "room/1", Name: "add", Type: "counter", Argument: []byte("1")}, ""); httpapi.KindOf(err) != httpapi.KindInvalid {
		t.Errorf("a command of another type: %v", err)
	}
}

// A group that is watched does not end, although others end meanwhile because nobody uses them.
func TestAWatchedGroupStays(t *testing.T) {
	t.Parallel()
	room := newRoomType(group.OnDemand{RemoveAfter: 300 * time.Millisecond})
	n := fleettest.Start(t, 1, room).Node(0)
	ctx := withTime(t)
	enter := func(name string) {
		if _, err := room.Enter.Call(ctx, n, name, "ana"); err != nil {
			t.Fatal(err)
		}
	}
	enter("watched")
	for here, err := range room.Visit.Watch(ctx, n, "watched", "ana") {
		if err == nil && here == 0 { // the group has ended before the watch reached it
			enter("watched")
			continue
		}
		if err != nil || here != 1 {
			t.Fatalf("ana is there %d times, %v", here, err)
		}
		for i := range 4 {
			name := fmt.Sprint("other/", i)
			enter(name)
			eventually(t, name+" ends", func() bool {
				left, err := n.ListGroups(ctx, fleet.GroupFilter{Prefix: "other/"}, "", 1)
				return err == nil && len(left) == 0
			})
		}
		if here, err := room.Visit.Call(ctx, n, "watched", "ana"); err != nil || here != 1 {
			t.Errorf("the watched group has ended: ana is there %d times, %v", here, err)
		}
		break
	}
}
