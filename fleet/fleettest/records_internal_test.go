package fleettest

import (
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

// startWithoutMemory starts nodes that unload every object as soon as they can.
func startWithoutMemory(t *testing.T, nodes int, types ...group.Type) *Fleet {
	configs := make([]fleet.Config, nodes)
	for i := range configs {
		configs[i] = fleet.Config{Types: types, MemberMemory: 1 << 20, Logger: slog.New(slog.DiscardHandler)}
	}
	return StartWith(t, configs...)
}

func (f *Fleet) memberCounts() (sum engine.MemberCounts) {
	for _, n := range f.nodes {
		c := n.host.Reports.MemberCounts()
		sum.Loads, sum.Tails, sum.Unloaded = sum.Loads+c.Loads, sum.Tails+c.Tails, sum.Unloaded+c.Unloaded
	}
	return sum
}

func TestABackupLoadsNoFollowerForAnUndeliveredMessage(t *testing.T) {
	Synctest(t, func(t *testing.T) {
		ledgers := group.DefineObject("ledger", func() *int { return new(int) }) // nobody adds one
		book := group.Command0(ledgers, "book", func(*int) (group.None, error) { return group.None{}, nil })
		users := group.DefineObject("user", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		send := group.Command0WithMeta(users, "send", func(m group.Meta, n *int) (int, error) {
			*n++
			return *n, book.Send(m, "ledger")
		})
		f := startWithoutMemory(t, 3, users, ledgers)
		const senders = 5
		for user := range senders {
			if _, err := send.Call(t.Context(), f.Node(0), fmt.Sprint("user/", user)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(75 * time.Second)
		before := f.memberCounts()
		if before.Unloaded != 2*senders {
			t.Fatalf("%d members are unloaded, want the %d followers", before.Unloaded, 2*senders)
		}
		if _, err := f.Node(0).Backup(t.Context(), io.Discard, view.BackupOptions{}); err != nil {
			t.Fatal(err)
		}
		if loads := f.memberCounts().Loads - before.Loads; loads != 0 {
			t.Errorf("the backup has loaded %d members", loads)
		}
	})
}

// The first batch of a round waits for its turn too, so the test allows a little more than the ten minutes.
func TestTheSweepKeepsItsPaceWhileTheTailsDwindle(t *testing.T) {
	Synctest(t, func(t *testing.T) {
		d := group.DefineObject("tally", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		step := group.Command0(d, "step", func(n *int) (int, error) { *n++; return *n, nil })
		f := startWithoutMemory(t, 1, d)
		for range 2 { // an object keeps a tail only once it has a snapshot
			for user := range 1200 {
				if _, err := step.Call(t.Context(), f.Node(0), fmt.Sprint("user/", user)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Millisecond)
			}
			time.Sleep(5 * time.Second)
		}
		if tails := f.memberCounts().Tails; tails < 1000 {
			t.Fatalf("only %d objects have a tail", tails)
		}
		time.Sleep(13 * time.Minute)
		if tails := f.memberCounts().Tails; tails != 0 {
			t.Errorf("%d tails are left", tails)
		}
	})
}

// A deploy adds RemoveAfter. The last node with the old build leads some calls, and then stops.
func TestRecordsFollowTheRemoveAfterOfTheirOwnBuild(t *testing.T) {
	Synctest(t, func(t *testing.T) {
		define := func(after time.Duration) (group.Type, *group.Operation0[int, int]) {
			d := group.DefineObject("cart", func() *int { return new(int) }).OnDemand(group.OnDemand{RemoveAfter: after})
			return d, group.Command0(d, "add", func(n *int) (int, error) { *n++; return *n, nil })
		}
		before, add := define(0)
		after, _ := define(3 * time.Minute)
		f := startWithoutMemory(t, 3, before)
		touch := func() {
			for cart := range 12 {
				if _, err := add.Call(t.Context(), f.Node(0), fmt.Sprint("cart/", cart)); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(70 * time.Second)
		}
		touch()
		f.Deploy(1, after)
		f.Deploy(2, after)
		touch()
		touch()
		f.Stop(0)
		time.Sleep(4 * time.Minute)
		if left, err := f.Node(1).ListGroups(t.Context(), fleet.GroupFilter{}, "", 100); err != nil || len(left) > 0 {
			t.Errorf("%d carts are left: %v", len(left), err)
		}
	})
}
