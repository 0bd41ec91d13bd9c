package fleettest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

// startWithoutMemory starts nodes that have 1 MiB for their groups, which is enough for about 140 small objects.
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
		sum.RecordQueries += c.RecordQueries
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
		followersLoaded := func() (loaded int) {
			for _, n := range f.nodes {
				loaded += len(n.host.Directory.LoadedIf(func(i *engine.Info) bool {
					return i.Type == "user" && i.Role != consensus.Leader
				}))
			}
			return loaded
		}
		if loaded := followersLoaded(); loaded != 0 {
			t.Fatalf("%d followers are loaded", loaded)
		}
		if _, err := f.Node(0).Backup(t.Context(), io.Discard, view.BackupOptions{}); err != nil {
			t.Fatal(err)
		}
		if loaded := followersLoaded(); loaded != 0 {
			t.Errorf("the backup has loaded %d followers", loaded)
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

// newTallies returns a fleet that has created so many objects that its nodes churn, and a function that calls one.
func newTallies(t *testing.T) (f *Fleet, step func(ctx context.Context, node, user int) (int, error)) {
	d := group.DefineObject("tally", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	add := group.Command0(d, "step", func(n *int) (int, error) { *n++; return *n, nil })
	f = startWithoutMemory(t, 3, d)
	step = func(ctx context.Context, node, user int) (int, error) {
		return add.Call(ctx, f.Node(node), fmt.Sprint("user/", user))
	}
	for user := range 400 {
		if _, err := step(t.Context(), 0, user); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return f, step
}

func TestTheFollowersOfANewObjectStayOnDisk(t *testing.T) {
	Synctest(t, func(t *testing.T) {
		f, step := newTallies(t)
		// A follower that hears of a commit but gets no outlook is loaded. That happens to fewer than one in a hundred.
		const first, users, mostLoads = 1000, 30, 3
		time.Sleep(2 * time.Second) // for those among the earlier objects
		before := f.memberCounts()
		for user := first; user < first+users; user++ {
			if _, err := step(t.Context(), 0, user); err != nil {
				t.Fatal(err)
			}
			for _, n := range f.nodes {
				if loaded := n.host.Directory.LoadedIf(func(i *engine.Info) bool {
					return i.Name == fmt.Sprint("user/", user) && i.Role != consensus.Leader
				}); len(loaded) > 0 {
					t.Fatalf("a follower is loaded: %+v", loaded)
				}
			}
		}
		time.Sleep(13 * time.Minute)
		if now := f.memberCounts(); now.Loads > before.Loads+mostLoads || now.Tails != 0 {
			t.Errorf("%d members were loaded, and %d tails are not folded", now.Loads-before.Loads, now.Tails)
		}
		f.Stop(0)
		for user := first; user < first+users; user++ {
			if n, err := step(t.Context(), 1, user); n != 2 || err != nil {
				t.Fatalf("without the first node, user %d counts %d: %v", user, n, err)
			}
		}
	})
}
