package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// A subscribingFleet has three holders, followed by three subscribers.
type subscribingFleet struct {
	*testing.T
	network *memnet.Network
	clubs   *testbed.Clubs
	nodes   [6]*fleet.Node
	dirs    [6]string
	label   string       // see Config.Restored
	added   []group.Type // that nodes have when they open, beside the usual ones
}

func withSubscribers(t *testing.T, test func(*subscribingFleet)) {
	t.Parallel()
	testbed.InBubble(t, func(t *testing.T, network *memnet.Network) {
		f := &subscribingFleet{T: t, network: network, clubs: testbed.NewClubs().Indexed()}
		for i := range f.nodes {
			f.dirs[i] = t.TempDir()
			f.open(i)
			f.activate(i)
			time.Sleep(3 * time.Second)
		}
		f.awaitRoles("HHHsss")
		test(f)
	})
}

func (f *subscribingFleet) open(numbers ...int) {
	for _, i := range numbers {
		c := fleet.Config{DataDir: f.dirs[i], Name: fmt.Sprint("n", i), Restored: f.label}
		c.Types = append([]group.Type{f.clubs, testbed.CounterType, diaries}, f.added...)
		if i > 0 {
			c.Join = []string{f.nodes[0].GossipAddr()}
		}
		if i >= 3 {
			c.Labels = map[string]string{"role": onSubscribers.Require["role"], "node": c.Name}
		}
		parts := deps.Node{Holders: 3, Gossip: f.network.Gossip(i), Wire: f.network.Wire(i)}
		n, err := testbed.OpenWithSmallLog(f.Context(), c, parts)
		testbed.NoErrors(f.T, err)
		f.Cleanup(func() { n.Close() })
		f.nodes[i] = n
	}
}

var onSubscribers = group.Placement{Require: map[string]string{"role": "subscriber"}}

func (f *subscribingFleet) activate(numbers ...int) {
	for _, i := range numbers {
		testbed.NoErrors(f.T, f.nodes[i].Activate(testbed.WithTime(f.T), "zone"))
	}
}

func (f *subscribingFleet) stop(numbers ...int) {
	var all sync.WaitGroup
	for _, i := range numbers {
		all.Go(func() { f.nodes[i].Close() })
	}
	all.Wait()
}

// awaitRoles takes H for each holder, s for each subscriber, and a dot for either.
func (f *subscribingFleet) awaitRoles(want string) {
	f.Helper()
	testbed.Eventually(f.T, "the roles are "+want, func() bool {
		for i, role := range want {
			if role != '.' && testbed.Catalog(f.nodes[i]).Subscribes() != (role == 's') {
				return false
			}
		}
		return true
	})
}

func (f *subscribingFleet) through(i int) testbed.LifeRig {
	n := f.nodes[i]
	return testbed.LifeRig{ClubRig: testbed.ClubRig{T: f.T, Clubs: f.clubs, Ctx: f.Context(), Via: n}, Node: n}
}

// emptyHolders gives each group a single replica, on a subscriber.
func (f *subscribingFleet) emptyHolders() {
	c := testbed.Catalog(f.nodes[0]).Load()
	change := &catalog.ChangeGroups{Replicas: 1, SetLabels: true, Labels: control.LabelsOf(&onSubscribers)}
	for _, g := range c.Groups("", 0) {
		change.Names = append(change.Names, g.Name)
	}
	_, err := testbed.Undoer(f.nodes[0]).Router.Propose(f.Context(), change)
	testbed.NoErrors(f.T, err)
	testbed.Eventually(f.T, "the holders have no replicas", func() bool {
		return !slices.ContainsFunc(c.AllGroups(), func(g *catalog.Group) bool {
			return len(g.Configured()) > 1 || slices.ContainsFunc(f.nodes[:3], func(n *fleet.Node) bool {
				return g.HostedBy(n.ID())
			})
		})
	})
}

func TestHazard431_GroupsServeWithoutAnyHolderAfterARestart(t *testing.T) {
	withSubscribers(t, func(f *subscribingFleet) {
		f.through(3).Has("a", 1, "ann@x")
		f.through(4).Has("b", 1, "bob@x")
		f.emptyHolders()
		f.stop(0, 1, 2)
		f.stop(3, 4, 5)
		f.open(3, 4, 5)
		time.Sleep(10 * time.Second)
		for i := 3; i < 6; i++ {
			r := f.through(i)
			r.Has("a", i, fmt.Sprint(i, "@x"))
			r.Joins("b", testbed.ClubMember{ID: i, Email: "ann@x"}, group.ErrDuplicate)
		}
		if _, _, err := f.nodes[3].Leader(f.Context(), "absent"); err == nil || errors.Is(err, group.ErrNoGroup) {
			f.Errorf("a name that nobody answers for: %v", err)
		}
		if names, err := f.nodes[3].GroupNames(f.Context(), "club", group.Filter{}, 10); err == nil {
			f.Errorf("a subscriber lists %v without any holder", names)
		}
		testbed.AwaitProblem(f.T, f.nodes[3], "catalog_no_leader")
	})
}

func TestHazard431_TheCatalogIsRecoveredWithoutAnyCopy(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		r := f.through(3)
		r.Has("a", 1, "ann@x")
		r.Has("archived", 1, "bob@x")
		f.emptyHolders()
		r.Must(r.Node.RemoveConsensusGroup(r.Ctx, "archived", fleet.Keep()))
		f.stop(0, 1, 2)
		time.Sleep(time.Minute)
		if err := r.Node.RecoverCatalog(r.Ctx, "catalog", true); !errors.Is(err, fleet.ErrRefused) {
			f.Fatalf("a recovery that was not forced: %v", err)
		}
		r.Must(r.Node.RecoverCatalog(r.Ctx, "without-copy", false))
		f.awaitRoles("...HHH")
		if _, _, err := r.Node.Leader(r.Ctx, "absent"); err == nil || errors.Is(err, group.ErrNoGroup) {
			f.Errorf("a name that may be on the lost nodes: %v", err)
		}
		for _, lost := range f.nodes[:3] {
			r.Must(r.Node.Forget(r.Ctx, lost.Name(), true))
		}
		testbed.Eventually(f.T, "the archive is back", func() bool {
			all, _ := r.Node.Archives(r.Ctx)
			return len(all) == 1
		})
		r.Must(r.Node.AwaitIndex(testbed.WithTime(f.T), "club", "email"))
		r.Joins("new", testbed.ClubMember{ID: 1, Email: "ann@x"}, group.ErrDuplicate)
		r.Has("new", 1, "bob@x")
	})
}

func TestASubscriberHoldsTheTableOnlyWhileItIsNeeded(t *testing.T) {
	withSubscribers(t, func(f *subscribingFleet) {
		r := f.through(5)
		r.Has("a", 1, "ann@x")
		file := r.BacksUp()
		f.awaitRoles("HHHsss")
		r.Removes("a")
		testbed.Restored(f.T, r.Node, view.RestoreOptions{Selection: view.Selection{Names: []string{"a"}}}, file)
		r.Joins("b", testbed.ClubMember{ID: 1, Email: "ann@x"}, group.ErrDuplicate)
		f.awaitRoles("HHHsss")
		testbed.Eventually(f.T, "it has caught up", func() bool { return r.Node.CaughtUp(r.Ctx) == nil })
		r.Must(r.Node.Drain(r.Ctx, "n1"))
		f.awaitRoles("HsHHss")
	})
}

func TestHazard431_ASubscriberWithANewerBackupIsRefused(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.through(3).Has("a", 1, "ann@x")
		f.stop(0, 1, 2, 3, 4, 5)
		older := f.dirs
		for i := range 5 {
			older[i] = f.TempDir()
			testbed.NoErrors(f.T, os.CopyFS(older[i], os.DirFS(f.dirs[i])))
		}
		f.open(0, 1, 2, 3, 4, 5)
		f.activate(0, 1, 2, 3, 4, 5)
		testbed.NoErrors(f.T, f.nodes[5].AddConsensusGroup(f.Context(), "later", 6, f.clubs))
		time.Sleep(time.Second)
		f.stop(0, 1, 2, 3, 4, 5)
		f.dirs, f.label = older, "disaster"
		f.open(0, 1, 2, 3, 4, 5)
		f.activate(0, 1, 2, 3, 4)
		if err := f.nodes[5].Activate(testbed.WithTime(f.T), "zone"); !strings.Contains(fmt.Sprint(err), "backup is newer") {
			f.Errorf("the node with a group that the fleet does not know: %v", err)
		}
		f.stop(5)
		f.through(4).Joins("b", testbed.ClubMember{ID: 1, Email: "ann@x"}, group.ErrDuplicate)
	})
}

func TestASubscriberReportsTimesInUTC(t *testing.T) {
	withSubscribers(t, func(f *subscribingFleet) {
		nodes, err := f.nodes[5].Nodes(f.Context())
		if err != nil || nodes[0].Since.Location() != time.UTC {
			f.Errorf("the nodes are %+v: %v", nodes, err)
		}
	})
}

func TestHazard431_AStaleCopyHidesNoGroup(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.through(3).Has("moved", 1, "ann@x")
		f.stop(2)
		f.through(3).Has("new", 1, "bob@x")
		f.emptyHolders()
		f.stop(0, 1)
		f.stop(3, 4, 5)
		f.open(2, 3, 4, 5)
		time.Sleep(10 * time.Second)
		for i := 2; i < 6; i++ {
			if list, err := f.nodes[i].ListGroups(f.Context(), fleet.GroupFilter{}, "", 100); err == nil {
				f.Errorf("node %d lists %d groups from a copy that lacks one", i, len(list))
			}
			if _, err := f.nodes[i].GroupStatus(f.Context(), "new"); errors.Is(err, group.ErrNoGroup) {
				f.Errorf("node %d: %v", i, err)
			}
			for _, name := range []string{"moved", "new"} {
				if _, _, err := f.nodes[i].Leader(f.Context(), name); err != nil {
					f.Errorf("node %d does not find %q: %v", i, name, err)
				}
			}
		}
	})
}

func TestHazard431_ARestoredSubscriberRevivesNoReplica(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		r := f.through(3)
		r.Has("a", 1, "ann@x")
		f.emptyHolders()
		f.stop(0, 1, 2, 3, 4, 5)
		older := f.dirs
		for i := range 3 {
			older[i] = f.TempDir()
			r.Must(os.CopyFS(older[i], os.DirFS(f.dirs[i])))
		}
		f.open(0, 1, 2, 3, 4, 5)
		f.activate(0, 1, 2, 3, 4, 5)
		f.through(3).Removes("a")
		time.Sleep(time.Second)
		f.stop(0, 1, 2, 3, 4, 5)
		f.dirs, f.label = older, "disaster"
		f.open(0, 1, 2, 3, 4, 5)
		f.activate(0, 1, 2, 3, 4, 5)
		time.Sleep(5 * time.Second)
		if leader, _, err := f.nodes[0].Leader(f.Context(), "a"); err == nil {
			f.Errorf("node %v leads the group whose only replica was deleted", leader)
		}
	})
}

func TestASubscriberAddsAndRemovesGroupsWhenAnswersAreLost(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		r, routes := f.through(5), testbed.Undoer(f.nodes[5]).Router
		leader := slices.IndexFunc(f.nodes[:], func(n *fleet.Node) bool { return n.ID() == routes.CatalogLeader() })
		f.network.Hold(leader, 5, 20*time.Second)
		r.Must(r.Node.AddConsensusGroup(testbed.WithTime(f.T), "a", 3, f.clubs))
		time.Sleep(time.Minute)
		g, _ := testbed.Catalog(f.nodes[0]).Load().Group("a")
		remove := rpc.EncodeRequest(rpc.OpForward, control.Request{Remove: &control.RemoveRequest{Name: "a", Group: g.ID}})
		for _, exists := range []error{nil, fleet.ErrGroupExists} { // the repeated request spares the next group
			_, err := routes.AtCatalog(r.Ctx, remove, true, rpc.ServeTimeout)
			r.Must(err)
			if err := r.Node.AddConsensusGroup(r.Ctx, "a", 3, f.clubs); !errors.Is(err, exists) {
				f.Fatalf("adding the group again: %v, want %v", err, exists)
			}
		}
	})
}

func TestABorrowedTableHasAllItsParts(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		routes := testbed.Undoer(f.nodes[5]).Router
		const batches, names = 30, 400 // more than a megabyte
		for batch := range batches {
			add := &catalog.AddGroups{Type: "other", Replicas: 3}
			for i := range names {
				add.Names = append(add.Names, fmt.Sprintf("%d/%03d/%0100d", batch, i, 0))
			}
			_, err := routes.Propose(f.Context(), add)
			testbed.NoErrors(f.T, err)
		}
		want := testbed.Catalog(f.nodes[0]).Load()
		for range 7 { // more than all holders lend at a time
			c, err := routes.BorrowTable(f.Context())
			testbed.NoErrors(f.T, err)
			if got := c.NumUnused(); got < batches*names || got < want.NumUnused() {
				f.Fatalf("the copy has %d of %d names", got, want.NumUnused())
			}
		}
	})
}

func TestHazard431_NoRouteLeadsToARenamedGroup(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		expect := func(node int, want int64) {
			f.Helper()
			if got, err := testbed.Add.Call(f.Context(), f.nodes[node], "x", 1); got != want {
				f.Fatalf("the counter is at %d through node %d, want %d: %v", got, node, want, err)
			}
		}
		f.stop(2)
		testbed.NoErrors(f.T, f.nodes[0].AddConsensusGroup(testbed.WithTime(f.T), "x", 5, testbed.CounterType))
		for i := range int64(20) {
			expect(0, i+1)
		}
		f.stop(0, 1, 3, 4, 5)
		f.open(2)
		time.Sleep(time.Minute)
		r := f.through(2)
		r.Must(r.Node.RecoverCatalog(r.Ctx, "catalog", false))
		f.activate(2)
		r.Must(r.Node.AddConsensusGroup(testbed.WithTime(f.T), "x", 1, testbed.CounterType))
		f.stop(2)
		f.open(0, 1, 3, 4, 5) // they learn routes to the older group before they hear of the recovery
		expect(0, 21)
		f.open(2)
		f.activate(2, 0, 1, 3, 4, 5)
		time.Sleep(time.Minute)
		for i := range f.nodes {
			expect(i, int64(i+1))
		}
	})
}

func TestOnlyHoldersWithALeaderGiveRoutesInBatches(t *testing.T) {
	withSubscribers(t, func(f *subscribingFleet) {
		f.through(0).Has("a", 1, "ann@x")
		f.through(0).Has("b", 1, "bob@x")
		hinted := func(node int) (names []string) {
			for _, hint := range testbed.Undoer(f.nodes[node]).Router.ServeRoutes([]string{"absent", "a"}) {
				if hint.Type == "club" {
					names = append(names, hint.Name)
				}
			}
			return names
		}
		if names := hinted(0); !slices.Equal(names, []string{"a", "b"}) {
			f.Errorf("a holder gives routes to %q, want a and the next name", names)
		}
		if names := hinted(3); names != nil {
			f.Errorf("a subscriber gives routes to %q", names)
		}
		f.stop(1, 2)
		testbed.Eventually(f.T, "a holder without a leader gives no routes", func() bool { return hinted(0) == nil })
	})
}

// A subscriber's view drops a group whose replica moves away. The group still exists, and so does the session with it.
func TestARetryByIDSurvivesTheMoveOfASubscribersReplica(t *testing.T) {
	withSubscribers(t, func(f *subscribingFleet) {
		ctx, caller := testbed.WithTime(f.T), f.nodes[3]
		testbed.NoErrors(f.T, caller.AddConsensusGroup(ctx, "c", 3, testbed.CounterType, fleet.WithPlacement(onSubscribers)))
		testbed.MustAdd(f.T, caller, "c", 1, 1)

		f.network.Hold(4, 3, 400*time.Millisecond)
		f.network.Hold(5, 3, 400*time.Millisecond)
		short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		_, err := testbed.Add.Call(short, caller, "c", 10)
		lost, _ := errors.AsType[*group.CallError](err)
		if lost == nil || lost.CommandID.IsZero() {
			f.Fatalf("the outcome is known: %v", err)
		}

		elsewhere := group.Placement{Require: map[string]string{"node": "n4"}}
		testbed.NoErrors(f.T, caller.SetReplicas(ctx, "c", 1), caller.SetPlacement(ctx, "c", elsewhere))
		testbed.Eventually(f.T, "the replica has moved", func() bool { return testbed.MembersOf(f.T, f.nodes[0], "n3") == 0 })
		time.Sleep(2 * time.Second)
		testbed.MustAdd(f.T, caller, "c", 100, 111)
		if sum, err := testbed.Add.Call(ctx, caller, "c", 10, group.WithCommandID(lost.CommandID)); sum != 11 || err != nil {
			f.Errorf("the retry gets %d, %v", sum, err)
		}
	})
}
