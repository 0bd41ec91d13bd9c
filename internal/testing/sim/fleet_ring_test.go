package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/rowload"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// These tests aim faults at the rows of one object, at moments that random plans seldom hit.

const ringName, ringKeys = "ring", 80

var ring = rowload.NewRing(3, ringKeys, 1000) // it has more bytes than any threshold

type ringRun struct {
	*modeled
	t     *testing.T
	steps int // that were acknowledged
}

// withRing runs a script on three nodes with a full ring. Afterwards each member must have all rows, and no set may be left over.
func withRing(t *testing.T, seeds uint64, script func(*ringRun)) {
	t.Parallel()
	for seed := range max(tuning.Runs(seeds, 10*seeds), *fleetSeeds) {
		seed += firstSeed(t)
		ok := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := modelPlan(seed)
			p.rowsOnDisk, p.copyRate = true, 50<<10
			r := &ringRun{modeled: &modeled{fleetRun: newWorld(p).newFleet()}, t: t}
			defer r.destroy()
			r.program, r.names = func(*node) []group.Type { return []group.Type{ring.Type} }, []*name{{text: ringName}}
			r.startNodes()
			r.turn(ringKeys)
			r.Wait(time.Second)
			script(r)
			r.awaitWell()
			for _, n := range r.nodes {
				r.lead(n)
				r.check()
			}
			r.await("unused sets are deleted", func() bool {
				return !slices.ContainsFunc(r.nodes, func(n *node) bool { return n.disk.unusedSets() != nil })
			})
		})
		if !ok {
			return
		}
	}
}

func (r *ringRun) await(what string, done func() bool) {
	r.t.Helper()
	for limit := r.now + int64(2*time.Minute); r.failure == nil && !done(); r.Wait(200 * time.Millisecond) {
		if r.now > limit {
			r.t.Fatalf("it does not happen that %s: %s", what, r.problemOf())
		}
	}
	if r.failure != nil {
		r.t.Fatal(r.failure)
	}
}

func (r *ringRun) awaitWell() {
	r.t.Helper()
	r.await("all is well", func() bool {
		return r.problemOf() == "" && !slices.ContainsFunc(r.nodes, func(n *node) bool { return n.disk.harm.open })
	})
}

// insist repeats a call until it succeeds. The object itself must not return an error.
func (r *ringRun) insist(call func(context.Context, *fleet.Node) error) {
	r.t.Helper()
	r.await("a call succeeds", func() bool {
		err := errEnded
		r.operate(func(ctx context.Context, api *fleet.Node) { err = call(ctx, api) })
		if _, own := errors.AsType[*group.MachineError](err); own {
			r.t.Fatal(err)
		} else if err != nil {
			r.t.Log(err)
		}
		return err == nil
	})
}

func (r *ringRun) turn(steps int) {
	r.t.Helper()
	r.steps += steps
	r.insist(func(ctx context.Context, api *fleet.Node) error {
		_, err := ring.Turn.Call(ctx, api, ringName, steps, group.WithKey(fmt.Sprint(r.steps)))
		return err
	})
}

func (r *ringRun) check() {
	r.t.Helper()
	r.insist(func(ctx context.Context, api *fleet.Node) error {
		steps, err := ring.Check.Call(ctx, api, ringName)
		if err == nil && steps != r.steps {
			r.violate(Kept, "the ring has made %d steps instead of %d", steps, r.steps)
		}
		return err
	})
}

func (r *ringRun) lead(n *node) {
	r.t.Helper()
	r.insist(func(ctx context.Context, api *fleet.Node) error {
		return api.TransferLeader(ctx, ringName, n.id.String())
	})
}

func (r *ringRun) setReplicas(replicas int) {
	r.t.Helper()
	r.balancing.groups = append(r.balancing.groups, membersSetting(ringName, replicas))
	r.insist(func(ctx context.Context, api *fleet.Node) error { return api.SetReplicas(ctx, ringName, replicas) })
}

// leave stops nodes until its result is called.
func (r *ringRun) leave(nodes ...*node) (comeBack func()) {
	for _, n := range nodes {
		n.away = true
		r.restart(n)
	}
	return func() {
		for _, n := range nodes {
			n.away = false
			n.start()
		}
	}
}

func TestHazard276_ALeaderReadsDamagedRows(t *testing.T) {
	withRing(t, 2, func(r *ringRun) {
		n := r.anyNode()
		r.lead(n)
		for _, set := range n.disk.rows.Sets() {
			n.disk.rows.Damage(set, r.random.IntN)
		}
		if r.harmed(n); r.plan.Seed%2 == 0 {
			r.turn(ringKeys)
		}
		r.check()
	})
}

func TestHazard276_RowsAreSetBack(t *testing.T) {
	withRing(t, 1, func(r *ringRun) {
		n := r.anyNode()
		r.turn(ringKeys)
		r.Wait(time.Second)
		putBack := n.disk.copyRows()
		for range 2 {
			r.turn(ringKeys - 1)
			r.Wait(time.Second)
		}
		n.crash()
		putBack()
		r.harmed(n)
	})
}

func TestHazard275_RowsChangeWhileTheyAreCopied(t *testing.T) {
	withRing(t, 2, func(r *ringRun) {
		if r.plan.Faults |= Duplicate; r.plan.Seed%2 == 0 {
			r.setReplicas(1)
			r.awaitWell()
			r.restart(r.anyNode()) // deleted rows may come back
			r.setReplicas(3)
		} else { // the copy replaces older rows
			comeBack := r.leave(r.anyNode())
			for range 5 {
				r.turn(ringKeys)
				r.Wait(500 * time.Millisecond)
			}
			comeBack()
		}
		for range 30 {
			r.turn(1 + r.random.IntN(8))
			if r.Wait(100 * time.Millisecond); r.chance(4) {
				r.restart(r.anyNode())
			}
		}
		if r.result.Counts["rows deleted while received"] > 0 {
			r.t.Error("a member has deleted rows that it was receiving")
		}
	})
}

func TestHazard275_RowsAreArchived(t *testing.T) {
	withRing(t, 1, func(r *ringRun) {
		r.turn(3)
		r.insist(func(ctx context.Context, api *fleet.Node) error {
			return api.RemoveConsensusGroup(ctx, ringName, fleet.Keep())
		})
		r.restart(r.anyNode())
		r.insist(func(ctx context.Context, api *fleet.Node) error {
			return api.AddConsensusGroup(ctx, ringName, 3, ring.Type, fleet.Restore())
		})
	})
}

func TestHazard275_RowsAreRecoveredFromOneMember(t *testing.T) {
	withRing(t, 1, func(r *ringRun) {
		r.setReplicas(2) // so the ring loses its quorum with one node, and the catalog does not
		r.awaitWell()
		r.turn(ringKeys / 2)
		r.turn(1)
		g, _ := r.catalog.machine.Group(ringName)
		comeBack := r.leave(r.byID[pick(r.random, g.Target...).Node])
		if r.chance(50) {
			r.restart(r.anyNode())
		}
		r.Wait(10 * time.Second)
		r.insist(func(ctx context.Context, api *fleet.Node) error { return api.Recover(ctx, ringName, ringName) })
		r.check()
		comeBack()
		r.setReplicas(3)
	})
}
