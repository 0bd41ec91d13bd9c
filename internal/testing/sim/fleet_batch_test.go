package sim

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// Idle groups move while nodes crash in the middle of their batches, messages are lost, and clients call.
func TestHazard305_BatchesOfMovesSurviveFaults(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](2, 9), []string{"members moved in batches", "batches upset", "calls during batches"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults = Sleep | Drain | [...]Faults{Power | Configure | Compact, Crash | Leave | Drop | Delay, Crash | Wipe | Stall | Erase | Backup}[seed%3]
		p.pace, p.Duration, p.think, p.purgeAfter, p.settle = 8*time.Second, 40*time.Second, time.Second, 3*time.Second, time.Second
		p.config.SleepAfter, p.config.UnloadAfter, p.config.LeaseDrift = 300*time.Millisecond, time.Millisecond, 0
		p.Size, p.founders, p.zones, p.rarely = Size{Nodes: 4 + int(seed%2), Groups: 16, Clients: 1}, 0, 1, 10*time.Second
		return p
	})
}

func TestTheModelMovesGroupsInBatches(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	var moved int64
	count := func(counts map[string]int64) { moved += counts["members moved in batches"] }
	target := model.Simulated(CountingRig(nil, count))
	for seed := uint64(0); moved == 0 || seed < *fleetSeeds; seed++ {
		if f := model.New(target, 0).Try(firstSeed(t) + seed); f.Violation != nil || moved == 0 && seed == 30 {
			t.Fatalf("%d members have moved: %v", moved, f)
		}
	}
}

// idleGroups is how many groups newIdle makes. Three quarters of them have a member on each node.
const idleGroups = 64

// newIdle returns four nodes with groups of a size that are all unloaded. The first release4 nodes know only the rules of that release.
func newIdle(t *testing.T, size float64, release4 int) *weighed {
	return newIdleOn(t, 4, size, release4)
}

func newIdleOn(t *testing.T, nodes int, size float64, release4 int) *weighed {
	p := modelPlan(1)
	p.Faults, p.Size.Nodes, p.zones, p.latency, p.sync, p.release4 = 0, nodes, 1, 200*time.Microsecond,
		time.Millisecond, release4
	p.config.SnapshotLeast, p.config.UnloadAfter, p.settle = 1000, 5*time.Second, time.Hour
	w := &weighed{modeled: modeled{fleetRun: newWorld(p).newFleet()}, t: t}
	t.Cleanup(w.destroy)
	w.program = func(*node) []group.Type { return []group.Type{blobs} }
	w.startNodes()
	for range idleGroups {
		w.add(size)
	}
	w.Wait(10 * time.Second)
	return w
}

// moveWork is what moves have cost on all nodes, until their members were unloaded again.
type moveWork struct{ moves, loads, streams, snapshots, entries, requests, catalogCommands, terms int64 }

func (w *weighed) work() moveWork {
	counts := w.result.Counts
	sum := moveWork{
		moves: int64(w.changes()), loads: counts["loads"], streams: counts["snapshot streams"], snapshots: counts["snapshots"],
		requests: counts["requests of batches"], catalogCommands: int64(len(w.catalog.applied)),
	}
	for _, n := range w.nodes {
		if n.host != nil {
			sum.loads += n.host.Reports.MemberCounts().Loads
		}
	}
	for g := range w.catalog.machine.EachGroup() {
		var term uint64
		for _, n := range w.nodes {
			if n.host != nil {
				info, _ := n.host.Directory.Info(g.ID)
				term = max(term, info.Term)
			}
		}
		sum.terms += int64(term)
	}
	for _, g := range w.groups {
		if !g.id.IsCatalog() {
			sum.entries += int64(g.committed)
		}
	}
	return sum
}

// empty drains the last node, or ends and forgets it. It returns the work, and checks that all groups still have their states.
func (w *weighed) empty(drain bool) moveWork {
	w.t.Helper()
	victim := w.nodes[len(w.nodes)-1]
	if !drain {
		victim.away, victim.gone, victim.lostAt = true, true, w.now
		victim.crash()
		w.Wait(15 * time.Second)
	}
	was := w.work()
	w.must(func(ctx context.Context, api *fleet.Node) error {
		if drain {
			return api.Drain(ctx, victim.id.String())
		}
		return api.Forget(ctx, victim.id.String(), true)
	})
	w.Wait(15 * time.Second)
	if left := w.catalog.machine.NumHosted(victim.id); left > 0 || w.failure != nil {
		w.t.Fatalf("%d members are left: %v", left, w.failure)
	}
	is := w.work()
	for i, n := range w.names {
		w.must(func(ctx context.Context, api *fleet.Node) error {
			size, err := blobSize.Call(ctx, api, n.text, 0)
			if err == nil && size != int(w.sizes[i]) {
				err = fmt.Errorf("%s has %d bytes, and had %v", n.text, size, w.sizes[i])
			}
			return err
		})
	}
	work := moveWork{
		is.moves - was.moves, is.loads - was.loads, is.streams - was.streams, is.snapshots - was.snapshots, is.entries - was.entries,
		is.requests - was.requests, is.catalogCommands - was.catalogCommands, is.terms - was.terms,
	}
	w.t.Logf("%+v", work)
	return work
}

func TestHazard306_TheWorkOfAMove(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	const moves = idleGroups * 3 / 4
	t.Run("a repair loads nothing", func(t *testing.T) {
		work := newIdle(t, 100, 0).empty(false)
		// A move has three entries, and one more after an election. It writes the seed, and a new snapshot for each member.
		if work.loads > 0 || work.streams > 0 || work.entries > 3*moves+idleGroups/4+2 || work.snapshots > 4*moves+8 || work.catalogCommands > moves {
			t.Errorf("about %d moves took %+v", moves, work)
		}
	})
	t.Run("a drain loads only the members that it deletes", func(t *testing.T) {
		if work := newIdle(t, 100, 0).empty(true); work.loads > moves+2 || work.streams > 0 || work.entries > 3*(moves+2) {
			t.Errorf("about %d moves took %+v", moves, work)
		}
	})
	t.Run("a batch can replace most members of a group", func(t *testing.T) {
		w := newIdleOn(t, 6, 100, 0)
		was := w.work()
		w.must(func(ctx context.Context, api *fleet.Node) (err error) {
			for _, n := range w.nodes[3:] {
				err = errors.Join(err, api.Drain(ctx, n.id.String()))
			}
			return err
		})
		w.Wait(15 * time.Second)
		// Half of all members leave, and are loaded to be deleted.
		if loads := w.work().loads - was.loads; loads > 2*idleGroups {
			t.Errorf("%d members were loaded", loads)
		}
		w.empty(true)
	})
	t.Run("the cluster version of release 4 keeps all moves ordinary", func(t *testing.T) {
		if work := newIdle(t, 100, 1).empty(false); work.requests > 0 || work.loads == 0 {
			t.Errorf("about %d moves took %+v", moves, work)
		}
	})
}

// A member whose state is larger than its log is unloaded without a new snapshot.
func TestHazard305_ABatchKeepsTheCommandsBehindASnapshot(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	w := newIdle(t, 2000, 0)
	for i, n := range w.names[:idleGroups/2] {
		w.sizes[i]++
		w.must(func(ctx context.Context, api *fleet.Node) error {
			_, err := growBlob.Call(ctx, api, n.text, []byte{1})
			return err
		})
	}
	w.Wait(10 * time.Second)
	victim, orphans := w.nodes[len(w.nodes)-1], int64(0)
	for g := range w.catalog.machine.EachGroup() {
		if info, _ := victim.host.Directory.Info(g.ID); info.Leader == victim.id {
			orphans++
		}
	}
	// Only the groups of the lost leader need another term, for the batch itself.
	if work := w.empty(false); work.loads == 0 || work.streams > 0 || work.terms > orphans {
		t.Errorf("members with commands must be loaded, and need no stream and no election; %d groups lost their leader: %+v", orphans, work)
	}
}
