package nodes_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// addShared adds the counter g, at 1, on the three subscribers.
func (f *subscribingFleet) addShared() {
	f.Helper()
	r, placed := f.through(0), fleet.WithPlacement(onSubscribers)
	r.Must(r.Node.AddConsensusGroup(testbed.WithTime(f.T), "g", 3, testbed.CounterType, placed))
	f.addsTo(0, "g", 1)
	time.Sleep(time.Second)
}

func (f *subscribingFleet) placeShared(where group.Placement) {
	f.Helper()
	change := &catalog.ChangeGroups{Names: []string{"g"}, SetLabels: true, Labels: control.LabelsOf(&where)}
	_, err := testbed.Undoer(f.nodes[0]).Router.Propose(f.Context(), change)
	testbed.NoErrors(f.T, err)
}

// recoverShared recovers g without two of its nodes, and raises it to 3.
func (f *subscribingFleet) recoverShared() {
	f.Helper()
	f.stop(3, 4)
	time.Sleep(20 * time.Second)
	f.placeShared(group.Placement{})
	testbed.NoErrors(f.T, f.nodes[0].Recover(testbed.WithTime(f.T), "g", "g"))
	f.addsTo(0, "g", 2)
	f.addsTo(0, "g", 3)
}

// refuses fails if a command or a local query of g succeeds through a node.
func (f *subscribingFleet) refuses(node int) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), 5*time.Second)
	defer cancel()
	if got, err := testbed.Get.Call(ctx, f.nodes[node], "g", group.Local()); err == nil {
		f.Errorf("node %d reads %d from its old replica", node, got)
	}
	ctx, cancel = context.WithTimeout(f.Context(), 5*time.Second)
	defer cancel()
	if got, err := testbed.Add.Call(ctx, f.nodes[node], "g", 1); err == nil {
		f.Errorf("the old group acknowledges %d through node %d", got, node)
	}
}

func TestAReplacedGroupStaysReplacedWithoutAnyHolder(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addShared()
		f.recoverShared()
		f.stop(0, 1, 2, 5)
		f.open(3, 4, 5)
		time.Sleep(5 * time.Second)
		f.refuses(3)
		f.stop(3, 4, 5)
		f.open(3, 4) // they remember it without the node that has told them
		time.Sleep(5 * time.Second)
		f.refuses(4)
		f.open(0, 1, 2, 5)
		f.addsTo(3, "g", 4)
	})
}

func TestAReplacedGroupDeliversNoMessagesWhenItsNodesReturn(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addDiary(0, "g", "", 3, fleet.WithPlacement(onSubscribers))
		f.addDiary(0, "other", "other", 1, fleet.WithPlacement(group.Placement{Require: map[string]string{"node": "n5"}}))
		r := f.through(0)
		_, err := askLater.Call(r.Ctx, r.Via, "g", "other")
		r.Must(err)
		time.Sleep(time.Second)
		f.stop(3, 4)
		time.Sleep(20 * time.Second)
		f.placeShared(group.Placement{})
		r.Must(r.Node.Recover(testbed.WithTime(f.T), "g", "g"))
		time.Sleep(2 * time.Minute)
		f.expectDiary("other", "other, asked")
		for _, away := range []int{3, 4} {
			for _, other := range []int{0, 1, 2, 5} {
				f.network.Hold(away, other, time.Minute)
				f.network.Hold(other, away, time.Minute)
			}
		}
		f.open(3, 4) // the timer fires in the old group too
		time.Sleep(2 * time.Minute)
		f.expectDiary("other", "other, asked")
	})
}

func TestAnObjectThatHasEndedStaysUnlistedInARecoveredCatalog(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		r := f.through(3)
		r.Has("a", 1, "ann@x")
		f.emptyHolders()
		_, err := r.End.Call(r.Ctx, r.Via, "a", group.WithKey("end"))
		r.Must(err)
		time.Sleep(5 * time.Second)
		f.stop(2)
		f.recoverFromOldCopy()
		if names, err := r.Node.GroupNames(r.Ctx, "club", group.Filter{}, 10); len(names) > 0 || err != nil {
			f.Errorf("it lists %v: %v", names, err)
		}
	})
}

// All connections are open before, so no handshake can bring the news.
func TestNodesThatMissANoticeHearOfItFromTheOthers(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addShared()
		time.Sleep(20 * time.Second)
		const gone = 1000
		testbed.NoErrors(f.T, testbed.Undoer(f.nodes[5]).Router.Retired.Merge(retired.Notice(gone, time.Now())))
		time.Sleep(time.Second)
		for i, n := range f.nodes {
			if !testbed.Undoer(n).Router.Retired.Has(gone) {
				f.Errorf("node %d does not know it", i)
			}
		}
	})
}

func TestAGroupThatWasRemovedWithoutAQuorumStaysRemoved(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addShared()
		f.stop(3, 4)
		time.Sleep(20 * time.Second)
		f.through(0).Removes("g")
		f.stop(0, 1, 2)
		f.open(3, 4)
		time.Sleep(5 * time.Second)
		f.refuses(3)
	})
}

// recoverFromOldCopy loses the first two holders, and continues from the copy of the third, which is stopped.
func (f *subscribingFleet) recoverFromOldCopy() {
	f.Helper()
	time.Sleep(2 * time.Second)
	f.stop(0, 1)
	f.open(2)
	time.Sleep(time.Minute)
	testbed.NoErrors(f.T, f.nodes[2].RecoverCatalog(f.Context(), "catalog", false))
	time.Sleep(20 * time.Second)
}

func TestARestoredGroupKeepsItsNameInARecoveredCatalog(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addShared()
		r := f.through(0)
		file := r.BacksUp()
		f.addsTo(0, "g", 2)
		f.stop(2)
		r.Removes("g")
		testbed.Restored(f.T, r.Node, view.RestoreOptions{}, file)
		f.recoverFromOldCopy()
		for i := 2; i < 6; i++ {
			f.addsTo(i, "g", int64(i))
		}
		problem := testbed.AwaitProblem(f.T, f.nodes[2], "no_leader")
		if !strings.HasPrefix(problem.Thing, "g.") || !strings.Contains(problem.Remedy, "group rm "+problem.Thing) {
			f.Errorf("the record of the removed group is reported as %+v", problem)
		}
		f.through(2).Removes(problem.Thing)
	})
}

func TestARecoveredGroupKeepsItsNameInARecoveredCatalog(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addShared()
		f.stop(2)
		f.recoverShared()
		f.open(3, 4)
		f.activate(3, 4)
		f.placeShared(onSubscribers)
		time.Sleep(2 * time.Minute)
		f.recoverFromOldCopy()
		f.addsTo(3, "g", 4)
		problem := testbed.AwaitProblem(f.T, f.nodes[2], "no_leader")
		if !strings.HasPrefix(problem.Thing, "g.") || !strings.Contains(problem.Reason, "replaced") {
			f.Errorf("the record of the replaced group is reported as %+v", problem)
		}
		f.through(2).Removes(problem.Thing)
		f.addsTo(2, "g", 5)
	})
}

func TestARetiredGroupThatAnOldCopyListsServesOnlyAfterARecovery(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addShared()
		f.stop(2, 3, 4)
		time.Sleep(20 * time.Second)
		f.through(0).Removes("g")
		f.recoverFromOldCopy()
		f.open(3, 4)
		f.activate(2, 3, 4)
		time.Sleep(20 * time.Second)
		f.refuses(3)
		r := f.through(2)
		groups, err := r.Node.ListGroups(r.Ctx, fleet.GroupFilter{Type: testbed.CounterType.TypeName()}, "", 10)
		if len(groups) != 1 || !groups[0].Retired {
			f.Errorf("the listing is %+v: %v", groups, err)
		}
		status, err := r.Node.Status(r.Ctx)
		recovers := func(p view.Problem) bool { return strings.Contains(p.Remedy, "fleetctl group recover g;") }
		if !slices.ContainsFunc(status.Problems, recovers) {
			f.Errorf("the status has %+v: %v", status.Problems, err)
		}
		r.Must(r.Node.Recover(testbed.WithTime(f.T), "g", "g"))
		f.addsTo(3, "g", 2)
	})
}

func TestFormerVotersRetireNoGroupByThemselves(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addShared()
		f.stop(2)
		_, err := testbed.Undoer(f.nodes[0]).Router.Propose(f.Context(), &catalog.SetPhase{Name: "g", To: catalog.Removing})
		testbed.NoErrors(f.T, err)
		f.recoverFromOldCopy()
		f.addsTo(3, "g", 2)
		f.stop(2, 3, 4, 5)
		f.open(0, 1) // they finish the removal in the former catalog
		time.Sleep(time.Minute)
		f.open(2, 3, 4, 5)
		time.Sleep(time.Minute)
		f.addsTo(3, "g", 3)
	})
}

func TestAnIndexIsBuiltWithoutTheRecordOfAReplacedObject(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		r, placed := f.through(5), fleet.WithPlacement(onSubscribers)
		r.Must(r.Node.AddConsensusGroup(testbed.WithTime(f.T), "g", 3, f.clubs, placed))
		r.Has("g", 1, "ann@x")
		time.Sleep(time.Second)
		f.stop(2, 3, 4)
		time.Sleep(20 * time.Second)
		f.placeShared(group.Placement{})
		r.Must(r.Node.Recover(testbed.WithTime(f.T), "g", "g"))
		f.open(3, 4)
		f.activate(3, 4)
		f.placeShared(onSubscribers)
		time.Sleep(2 * time.Minute)
		f.recoverFromOldCopy()
		f.activate(2)
		for _, lost := range []string{"n0", "n1"} {
			r.Must(r.Node.Forget(testbed.WithTime(f.T), lost, true))
		}
		groups, err := r.Node.ListGroups(r.Ctx, fleet.GroupFilter{}, "", 100)
		r.Must(err)
		for _, g := range groups {
			if g.Leader == "" && !g.ElectsWhenCalled && !g.Retired { // a shard
				r.Must(r.Node.Recover(testbed.WithTime(f.T), g.Name, g.Name))
			}
		}
		time.Sleep(2 * time.Minute)
		r.Owns("ann@x", "g")
	})
}

func TestANodeWithTheViewOfAFormerCatalogResolvesNoNames(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.stop(2)
		f.addShared()
		f.stop(3, 4, 5)
		f.recoverFromOldCopy()
		f.activate(2)
		r := f.through(2)
		r.Must(r.Node.AddConsensusGroup(testbed.WithTime(f.T), "g", 1, testbed.CounterType))
		f.open(0) // it hears of the new catalog, and gets no copy because it is not activated
		time.Sleep(10 * time.Second)
		f.stop(2)
		f.open(3, 4, 5)
		time.Sleep(10 * time.Second)
		f.refuses(3)
		f.open(2)
		f.addsTo(3, "g", 1)
	})
}

// A node stops after it has sealed an ended object, to replace it by the next life of its name.
func TestASealedObjectThatHasEndedBecomesNoArchive(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		r := f.through(3)
		r.Has("a", 1, "ann@x")
		f.emptyHolders()
		_, err := r.End.Call(r.Ctx, r.Via, "a", group.WithKey("end"))
		r.Must(err)
		time.Sleep(5 * time.Second)
		g, _ := testbed.Catalog(f.nodes[0]).Load().Group("a")
		f.stop(0, 1, 2)
		for _, n := range f.nodes[3:] {
			testbed.Undoer(n).Router.Calls.Seal(g.ID, g.PhaseEpoch+1, func(error) {})
		}
		time.Sleep(time.Minute)
		r.Must(r.Node.RecoverCatalog(r.Ctx, "without-copy", false))
		for _, lost := range []string{"n0", "n1", "n2"} {
			r.Must(r.Node.Forget(testbed.WithTime(f.T), lost, true))
		}
		time.Sleep(time.Minute)
		r.Has("a", 2, "bob@x")
	})
}
