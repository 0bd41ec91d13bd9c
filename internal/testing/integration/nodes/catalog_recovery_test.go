package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
	"github.com/raftfleet/raftfleet/placement"
)

// addCounters adds groups that have a single replica, on a subscriber.
func (f *subscribingFleet) addCounters(count int) {
	f.Helper()
	for i := range count {
		err := f.nodes[0].AddConsensusGroup(testbed.WithTime(f.T), fmt.Sprint("counter", i), 1, testbed.CounterType,
			fleet.WithPlacement(onSubscribers))
		testbed.NoErrors(f.T, err)
	}
}

// listings returns the ways in which a node lists its counters. Each returns their number.
func (f *subscribingFleet) listings(node int) map[string]func() (int, error) {
	n, typeName := f.nodes[node], testbed.CounterType.TypeName()
	return map[string]func() (int, error){
		"ListGroups": func() (int, error) {
			groups, err := n.ListGroups(f.Context(), fleet.GroupFilter{Type: typeName}, "", 100)
			return len(groups), err
		},
		"GroupNames": func() (int, error) {
			names, err := n.GroupNames(f.Context(), typeName, group.Filter{}, 100)
			return len(names), err
		},
	}
}

// listsAllOrFails keeps listing until each way has succeeded once.
func (f *subscribingFleet) listsAllOrFails(node, want int) {
	var all sync.WaitGroup
	for name, list := range f.listings(node) {
		all.Go(func() {
			got, err := list()
			for end := time.Now().Add(2 * time.Minute); err != nil && time.Now().Before(end); got, err = list() {
				time.Sleep(5 * time.Millisecond)
			}
			if err != nil || got != want {
				f.Errorf("%s on node %d returns %d of %d groups: %v", name, node, got, want, err)
			}
		})
	}
	all.Wait()
}

func TestARecoveredCatalogListsNothingUntilItKnowsAllGroups(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.stop(2)
		f.addCounters(5)
		f.stop(0, 1)
		f.open(2)
		time.Sleep(time.Minute)
		testbed.NoErrors(f.T, f.nodes[2].RecoverCatalog(f.Context(), "catalog", false))
		f.listsAllOrFails(2, 5)
	})
}

func TestARestartedHolderListsNothingUntilItHasCaughtUp(t *testing.T) {
	withSubscribers(t, func(f *subscribingFleet) {
		f.stop(2)
		f.addCounters(5)
		for other := range f.nodes {
			f.network.Hold(other, 2, 10*time.Second)
		}
		f.open(2)
		time.Sleep(time.Second)
		f.listsAllOrFails(2, 5)
	})
}

func TestAHolderListsGroupsWithoutALeader(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addCounters(5)
		time.Sleep(time.Second)
		f.stop(0, 1)
		time.Sleep(time.Minute)
		got, err := f.listings(2)["ListGroups"]()
		if got != 5 {
			f.Errorf("it lists %d of 5 groups: %v", got, err)
		}
	})
}

// The node that recovers the catalog has restarted since the others were lost, so it has never heard their versions.
func TestARecoveryKeepsTheClusterVersion(t *testing.T) {
	withSubscribers(t, func(f *subscribingFleet) {
		testbed.NoErrors(f.T, f.nodes[0].AddConsensusGroup(testbed.WithTime(f.T), "shared", 6, testbed.CounterType))
		f.stop(0, 1, 2, 3, 4, 5)
		f.open(2)
		time.Sleep(time.Minute)
		r := f.through(2)
		r.Must(r.Node.RecoverCatalog(r.Ctx, "catalog", false))
		f.activate(2)
		status, err := r.Node.Status(r.Ctx)
		if err != nil || status.ClusterVersion != feature.Newest {
			f.Errorf("the cluster version is %d, want %d: %v", status.ClusterVersion, feature.Newest, err)
		}
	})
}

// addsTo fails unless a command through a node finds the counter at a value.
func (f *subscribingFleet) addsTo(node int, name string, want int64) {
	f.Helper()
	got, err := testbed.Add.Call(testbed.WithTime(f.T), f.nodes[node], name, 1)
	if got != want {
		f.Errorf("%s is at %d through node %d, want %d: %v", name, got, node, want, err)
	}
}

func TestAnOldCopyFindsGroupsOnNodesThatItHasAsMissing(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.stop(3, 4, 5)
		testbed.Eventually(f.T, "the subscribers are suspect", func() bool {
			return !slices.ContainsFunc(f.nodes[3:], func(n *fleet.Node) bool {
				listed, _ := testbed.Catalog(f.nodes[2]).View().Node(n.ID())
				return listed.State != placement.Suspect
			})
		})
		time.Sleep(10 * time.Second)
		f.stop(2)
		f.open(3, 4, 5)
		f.activate(3, 4, 5)
		time.Sleep(time.Minute)
		f.addCounters(1)
		f.addsTo(0, "counter0", 1)
		f.stop(0, 1)
		f.open(2)
		time.Sleep(10 * time.Second)
		f.addsTo(2, "counter0", 2)
	})
}

func TestASubscriberWithAnOldRecordFindsTheNextGroupOfTheName(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		n := f.nodes[0]
		add := func() {
			placed := fleet.WithPlacement(onSubscribers)
			testbed.NoErrors(f.T, n.AddConsensusGroup(testbed.WithTime(f.T), "again", 3, testbed.CounterType, placed))
		}
		add()
		f.addsTo(5, "again", 1)
		f.addsTo(5, "again", 2)
		for other := range 5 {
			f.network.Hold(other, 5, time.Minute)
			f.network.Hold(5, other, time.Minute)
		}
		time.Sleep(20 * time.Second) // its poll of the feed has ended
		testbed.NoErrors(f.T, n.RemoveConsensusGroup(testbed.WithTime(f.T), "again"))
		add()
		f.addsTo(0, "again", 1)
		f.stop(0, 1, 2)
		time.Sleep(time.Minute)
		f.addsTo(5, "again", 2)
	})
}

// justEnded is a context whose deadline passes just after each answer has arrived.
type justEnded struct{ context.Context }

func (justEnded) Err() error { return context.DeadlineExceeded }

// Activate keeps waiting for the catalog only as long as its errors are retryable.
func TestANewNodeKeepsWaitingIfOnlySubscribersAnswer(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.stop(0, 1, 2)
		f.dirs[1] = f.TempDir()
		f.nodes[0] = f.nodes[3] // open joins nodes[0], so that must be a running node
		f.open(1)
		time.Sleep(10 * time.Second)
		_, err := testbed.Undoer(f.nodes[1]).Router.Locate(justEnded{context.Background()}, catalog.GroupName)
		if !errors.Is(err, rpc.ErrNotActive) || !router.Retriable(err) {
			f.Errorf("the search for the catalog ends with %v", err)
		}
	})
}
