package sim

import (
	"context"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

func TestFleetsHoldThroughTheRunbooks(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for seed := range tuning.Runs[uint64](3, 20) {
		hold(t, RunbookPlan(1+seed))
	}
}

// returnAndLosePower lets the lost nodes hear of the recovery. After a power failure, they start first.
func (r *runbookScript) returnAndLosePower(name string, lost ...*machine) {
	r.loseAll(byCut, lost...)
	r.recoverFleet()
	r.write(name, boxWrite{})
	for _, m := range lost {
		r.touch(m)
	}
	r.cutPower()
	r.powerOn(lost...)
	r.Wait(3 * time.Second)
	r.probe(name, lost...)
	r.powerOn(r.machines...)
}

func TestHazard470_ARecoveredGroupStaysReplaced(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		r.reserve(map[string][]*machine{"ann": {r.h[0], r.s[0], r.s[1]}})
		r.create("ann", 3)
		r.returnAndLosePower("ann", r.s[0], r.s[1])
	})
}

func TestHazard470_ARemovedGroupStaysRemoved(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		r.reserve(map[string][]*machine{"ann": r.s})
		r.create("ann", 3)
		r.returnAndLosePower("ann", r.s...)
	})
}

// The new catalog does not know the group that the lost nodes have, and gives its name again.
func TestHazard470_ANameStaysWithItsNewestLife(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		lost := []*machine{r.h[1], r.h[2], r.s[0]}
		r.plan.config.SleepAfter = -1 // so that the old group has a leader although nobody calls it
		r.reserve(map[string][]*machine{"ann": lost})
		r.loseAll(byCrash, r.h[0])
		r.create("ann", 3)
		r.swap(byCut, lost...)
		r.recoverFleet()
		r.write("ann", boxWrite{})
		r.probe("ann", lost...) // so that they have routes and connections
		r.touch(r.s[0])
		r.probe("ann", r.s[0])
		r.touch(r.h[1])
		r.probe("ann", r.h[1])
		for _, m := range lost { // each election adds routes
			m.node.disk.powerLost = true
			r.restart(m.node)
			r.Wait(3 * time.Second)
			r.probe("ann", lost...)
		}
		r.bringBackAll()
	})
}

func TestHazard470_ARenamedGroupStaysRenamed(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		r.reserve(map[string][]*machine{"ann": {r.s[0]}})
		r.loseAll(byCrash, r.h[0])
		r.create("ann", 1)
		r.swap(byCrash, r.h[1], r.h[2], r.s[0])
		r.recoverFleet()
		r.write("ann", boxWrite{})
		r.bringBackAll()
		r.recoverFleet()
		r.remove("ann")

		r.eventually("three nodes hold the catalog", time.Minute, r.findHolders)
		r.loseAll(byCrash, r.h...)
		r.recoverFleet()
		if g, taken := r.catalog.machine.Group("ann"); taken {
			r.violate(Newest, "group %d has its former name again", g.ID)
		}
		r.bringBackAll()
	})
}

// The old copy lists three groups that were removed: ann was restored, bob is gone, and eve has one replica left.
func TestHazard470_AnOldCopyListsRemovedGroups(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		r.reserve(map[string][]*machine{"ann": r.s, "bob": r.s, "eve": {r.h[0], r.s[0], r.s[1]}})
		names := []string{"ann", "bob", "eve"}
		for _, name := range names {
			r.create(name, 3)
		}
		r.backUp()
		r.loseAll(byCrash, r.h[0])
		for _, name := range names {
			r.remove(name)
		}
		r.restoreThrough(r.h[1], "ann") // a subscriber would get a copy of the catalog
		r.write("ann", boxWrite{})
		r.saved.names = nil // the operator restores nothing else
		r.swap(byCrash, r.h[1], r.h[2])
		r.recoverFleet()
		r.probe("ann", r.s...)
		r.bringBackAll()
	})
}

// Two replicas have missed the removal, and go on under the new catalog. The third one was deleted.
func TestHazard470_ADeletedReplicaDoesNotBeginAgain(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		r.reserve(map[string][]*machine{"ann": {r.h[0], r.s[0], r.s[1]}})
		r.create("ann", 3)
		r.loseAll(byCrash, r.h[0], r.s[0])
		r.remove("ann")
		r.Wait(time.Second)
		r.swap(byCrash, r.h[1], r.h[2], r.s[1], r.s[2])
		r.eventually("recover the catalog", time.Minute, r.recoverOnlyTheCatalog)
		r.bringBackAll()
	})
}

// Without a copy, nothing says that eve is absent, and the replicas of ended objects are still deleted.
func TestHazard470_EndedObjectsSurviveALostTable(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		r.reserve(map[string][]*machine{"ann": r.s, "bob": {r.h[0], r.h[1], r.s[0]}, "eve": r.h})
		r.create("eve", 3)
		for _, name := range []string{"ann", "bob"} {
			r.create(name, 3)
			r.write(name, boxWrite{Ends: true})
		}
		r.Wait(4 * time.Second)
		r.loseAll(byCrash, r.h...)
		r.eventually("recover the catalog", time.Minute, r.recoverOnlyTheCatalog)
		r.probe("eve", r.s...)
		r.bringBackAll()
		r.write("eve", boxWrite{})
		r.eventually("the fleet does not settle", 3*time.Minute, r.unsettled)
	})
}

// An object lingers, and its next life needs a group without labels. All holders are lost when the old one is sealed.
func TestHazard470_AnEndedObjectBecomesNoArchive(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		name := boxName(0)
		r.reserve(map[string][]*machine{name: r.s})
		r.create(name, 3)
		g, _ := r.catalog.machine.Group(name)
		r.write(name, boxWrite{Ends: true})
		r.Wait(4 * time.Second)
		r.startCall(r.s[0], func(ctx context.Context) { _ = r.writeBox(ctx, r.s[0], name, boxWrite{}) })
		r.runUntil(r.now+int64(time.Second), func() bool {
			info, _ := r.s[0].node.host.Directory.Info(g.ID)
			return info.Sealed != 0
		})
		r.loseAll(byCrash, r.h...)
		r.eventually("recover the catalog", time.Minute, r.recoverOnlyTheCatalog)
		r.bringBackAll()
	})
}

func TestHazard470_TheClusterVersionNeverFalls(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		askAll := func() {
			for _, m := range r.h {
				r.startCall(m, func(ctx context.Context) { r.checkVersion(ctx, m) })
			}
		}
		askAll()
		r.loseAll(byCut, r.h[1], r.h[2])
		r.eventually("recover the catalog", time.Minute, r.recoverOnlyTheCatalog)
		askAll()
		for i := range 300 { // until the former holders have copies of the new catalog
			r.after(time.Duration(i)*10*time.Millisecond, askAll)
		}
		r.bringBackAll()
	})
}

func TestHazard470_ARestartedHolderListsAllOrNothing(t *testing.T) {
	followScript(t, func(r *runbookScript) {
		r.write("ann", boxWrite{})
		r.Wait(4 * time.Second)
		r.cutPower()
		r.powerOn(r.h[0])
		r.probe("ann", r.h[0])
		r.powerOn(r.machines...)
		r.write("ann", boxWrite{})
	})
}
