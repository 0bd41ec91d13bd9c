package storage_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

const idleRelays = 30

// relays is a backup of groups that are idle, and of some that have a timer or an effect.
type relays struct {
	typ     group.Type
	add     *group.Operation[counter, int64, int64]
	get     *group.Operation0[counter, int64]
	file    []byte
	rung    atomic.Int64 // how often the command of a timer ran
	flushed atomic.Int64 // how often an effect ran after the backup
}

// withRelays backs up the relays "idle0" and so on, "soon" and "later" with timers that add 1 to "idle0", and "busy"
// with an effect. The first timer is overdue when test begins, and the second one is due an hour later.
func withRelays(t *testing.T, test func(*testing.T, *relays)) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		r, ctx := new(relays), t.Context()
		var open atomic.Bool
		typ := group.Define("relay", func() *counter { return new(counter) }).OnDemand(group.OnDemand{})
		r.typ, r.get = typ, group.Query0(typ, "get", func(c *counter) (int64, error) { return c.N, nil })
		r.add = group.Command(typ, "add", func(c *counter, by int64) (int64, error) { c.N += by; return c.N, nil })
		ring := group.CommandWithMeta(typ, "ring", func(m group.Meta, _ *counter, to string) (group.None, error) {
			r.rung.Add(1)
			return group.None{}, r.add.Send(m, to, 1)
		})
		arm := group.CommandWithMeta(typ, "arm", func(m group.Meta, _ *counter, in time.Duration) (group.None, error) {
			return group.None{}, ring.Schedule(m, "", m.Time.Add(in), "idle0")
		})
		flush := group.Effect(typ, "flush", func(context.Context, group.Caller, string, int) error {
			if !open.Load() {
				return errors.New("not yet")
			}
			r.flushed.Add(1)
			return nil
		})
		begin := group.CommandWithMeta(typ, "begin", func(m group.Meta, _ *counter, n int) (group.None, error) {
			return group.None{}, flush.Do(m, "", n)
		})
		old := fleettest.Start(t, 3, typ)
		for i := range idleRelays {
			_, err := r.add.Call(ctx, old.Node(0), fmt.Sprint("idle", i), 100)
			testbed.NoErrors(t, err)
		}
		_, soon := arm.Call(ctx, old.Node(0), "soon", time.Minute)
		_, later := arm.Call(ctx, old.Node(0), "later", time.Hour)
		_, busy := begin.Call(ctx, old.Node(0), "busy", 1)
		testbed.NoErrors(t, soon, later, busy)
		r.file, _ = backUp(t, old.Node(0), view.BackupOptions{})
		old.Stop(0, 1, 2)
		open.Store(true)
		time.Sleep(2 * time.Minute)
		test(t, r)
	})
}

// interrupt restores all groups from a file that lacks its end.
func (r *relays) interrupt(t *testing.T, n *fleet.Node) {
	t.Helper()
	done, err := n.Restore(t.Context(), bytes.NewReader(r.file[:len(r.file)-20]), view.RestoreOptions{})
	if err == nil || done.Groups+done.Already != idleRelays+3 {
		t.Fatalf("a truncated backup: %+v, %v", done, err)
	}
}

func (r *relays) expect(t *testing.T, n *fleet.Node, name string, want int64) {
	t.Helper()
	eventually(t, fmt.Sprint(name, " has ", want), func() bool {
		got, err := r.get.Call(t.Context(), n, name)
		return err == nil && got == want
	})
}

func TestHazard488_PlantedGroupsStayOnDiskUntilTheyHaveWork(t *testing.T) {
	withRelays(t, func(t *testing.T, r *relays) {
		f := fleettest.Start(t, 3, r.typ)
		expectLoaded := func(most int) {
			t.Helper()
			for _, n := range f.Nodes() {
				if loaded := testbed.MembersInMemory(n); loaded > most {
					t.Fatalf("node %s has %d members in memory, want at most %d", n.Name(), loaded, most)
				}
			}
		}
		const withWork = 4 // the catalog, "soon", "busy" and "idle0"
		done := restored(t, f.Node(0), view.RestoreOptions{}, r.file)
		if done.Groups != idleRelays+3 || done.OverdueTimers != 1 {
			t.Fatalf("%+v", done)
		}
		eventually(t, "the timer and the effect have run", func() bool { return r.rung.Load() > 0 && r.flushed.Load() > 0 })
		r.expect(t, f.Node(1), "idle0", 101)
		expectLoaded(withWork)

		f.Stop(0, 1, 2)
		f.Start(0, 1, 2)
		expectLoaded(withWork)
		if got, err := r.get.Call(t.Context(), f.Node(2), "idle1", group.Local()); got != 100 {
			t.Errorf("a local query before any election returns %d, %v", got, err)
		}
		f.Advance(time.Hour)
		r.expect(t, f.Node(1), "idle0", 102)
		r.expect(t, f.Node(1), "idle2", 100)
	})
}

func TestHazard488_PlantedGroupsWaitForTheirRestore(t *testing.T) {
	withRelays(t, func(t *testing.T, r *relays) {
		f := fleettest.Start(t, 3, r.typ)
		r.interrupt(t, f.Node(0))
		for restarts := range 2 {
			if restarts > 0 {
				f.Stop(0, 1, 2)
				f.Start(0, 1, 2)
			}
			for _, name := range []string{"soon", "busy", "idle1"} { // the calls make them elect leaders
				if _, err := r.add.Call(briefly(t), f.Node(1), name, 1); err == nil {
					t.Errorf("%s takes a command", name)
				}
				if _, err := r.get.Call(briefly(t), f.Node(2), name, group.Local()); err == nil {
					t.Errorf("%s answers a query", name)
				}
			}
			time.Sleep(15 * time.Second)
		}
		testbed.NoErrors(t, f.Node(0).RemoveConsensusGroup(t.Context(), "idle2"))
		r.interrupt(t, f.Node(1)) // a repetition keeps the earlier groups waiting
		time.Sleep(time.Second)
		if r.rung.Load()+r.flushed.Load() != 0 {
			t.Fatalf("%d timers and %d effects have run", r.rung.Load(), r.flushed.Load())
		}
		if done := restored(t, f.Node(2), view.RestoreOptions{}, r.file); done.Already != idleRelays+3 {
			t.Fatalf("%+v", done)
		}
		eventually(t, "the effect has run", func() bool { return r.flushed.Load() > 0 })
		r.expect(t, f.Node(0), "idle0", 101)
		r.expect(t, f.Node(0), "idle1", 100)

		r.interrupt(t, f.Node(0)) // these groups have served, so they go on
		r.expect(t, f.Node(0), "idle3", 100)
	})
}

func TestAResumedRestoreReportsOnTheGroupsOfItsFirstAttempt(t *testing.T) {
	withRelays(t, func(t *testing.T, r *relays) {
		n := fleettest.Start(t, 1, r.typ).Node(0)
		truncated := bytes.NewReader(r.file[:len(r.file)-20])
		if _, err := n.Restore(t.Context(), truncated, view.RestoreOptions{PauseEffects: true}); err == nil {
			t.Fatal("a truncated backup was restored")
		}
		done := restored(t, n, view.RestoreOptions{}, r.file)
		if done.Groups != 0 || done.OverdueTimers != 1 || done.PendingEffects != 1 || done.StillPaused != done.Already {
			t.Errorf("the second attempt: %+v", done)
		}
	})
}
