package storage_test

import (
	"bytes"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/lock"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestANodeThatIsDownLeavesABackupConfirmed(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		j := newJars(group.DefineObject, "jar", 3)
		f, ctx := fleettest.Start(t, 3, j), t.Context()
		noErrors(t, transact(ctx, f.Node(0), j.Add.On("a", 3), j.Add.On("b", 3)))
		for when, file := range []io.Writer{&afterHead{Writer: io.Discard, do: func() { f.Stop(2) }}, io.Discard} {
			if made, err := f.Node(0).Backup(ctx, file, view.BackupOptions{}); err != nil || !isFlawless(&made) {
				t.Errorf("backup %d: %+v, %v", when, made, err)
			}
		}
	})
}

// The first backup hangs in its first write. The second one waits for it, or overtakes it in the end, and then the first one starts over.
func TestHazard63_TwoBackupsAtOnceHaveAllGroups(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hangs     time.Duration
		node      int
		overtakes bool
	}{"on one node": {time.Second, 0, false}, "on two nodes": {time.Second, 1, false}, "the first is stalled": {70 * time.Second, 1, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleettest.Synctest(t, func(t *testing.T) {
				j := newJars(group.DefineObject, "jar", 1)
				f, ctx := fleettest.Start(t, 2, j), t.Context()
				pay := func() { noErrors(t, transact(ctx, f.Node(0), j.Add.On("a", 3), j.Add.On("b", 3))) }
				pay()
				var second sync.WaitGroup
				var first bytes.Buffer
				began := make(chan struct{})
				made, err := f.Node(0).Backup(ctx, &afterHead{Writer: &first, do: func() {
					pay()
					second.Go(func() {
						made, err := f.Node(c.node).Backup(ctx, &afterHead{Writer: io.Discard, do: func() { pay(); close(began) }}, view.BackupOptions{})
						if err != nil || !isFlawless(&made) {
							t.Errorf("the second backup: %+v, %v", made, err)
						}
					})
					overtook := true
					select {
					case <-began:
					case <-time.After(c.hangs):
						overtook = false
					}
					if overtook != c.overtakes {
						t.Errorf("the second backup has begun: %v", overtook)
					}
				}}, view.BackupOptions{})
				if second.Wait(); err != nil || !isFlawless(&made) || made.Groups != 2 {
					t.Fatalf("the first backup: %+v, %v", made, err)
				}
				next := fleettest.Start(t, 1, j).Node(0)
				restored(t, next, view.RestoreOptions{}, first.Bytes())
				if sum, err := j.Total(ctx, next, []string{"a", "b"}); err != nil || sum.Coins%6 != 0 {
					t.Errorf("the restored jars have %d coins, %v", sum.Coins, err)
				}
			})
		})
	}
}

// A member keeps its rows as of the cut only until it stops.
func TestABackupStartsOverAfterAMemberWithRowsOnDiskRestarts(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	ctx, home := t.Context(), map[string]string{"rows": "yes"}
	types := []group.Type{scans}
	f := fleettest.StartWith(t, fleet.Config{Types: types}, fleet.Config{Types: types, DataDir: t.TempDir(), Labels: home})
	s := scanning{&erasing{Fleet: f, T: t}}
	s.Must(f.Node(0).AddConsensusGroup(ctx, "large", 1, scans, fleet.WithPlacement(group.Placement{Require: home})))
	s.Must(f.Node(0).AddConsensusGroup(ctx, "small", 1, scans))
	s.Must(s.write("large", 0, 120, "a"))
	made, err := f.Node(0).Backup(ctx, &afterHead{Writer: io.Discard, do: func() {
		s.Must(transact(withTime(t), f.Node(0), scanPut.On("small", scanBatch{0, 1, "a"}), scanPut.On("large", scanBatch{120, 121, "a"})))
		s.Must(s.write("large", 121, 241, "a")) // enough for another snapshot
		f.Stop(1)
		f.Start(1)
	}}, view.BackupOptions{})
	if err != nil || len(made.Missing) > 0 || made.Bytes < 241*100_000 {
		t.Errorf("%+v, %v", made, err)
	}
}

func TestHazard63_TokensRiseAlthoughARestoredFleetRecoveredItsCatalog(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		ctx := t.Context()
		acquire := func(n *fleet.Node, name string) lock.Token {
			noErrors(t, n.AddConsensusGroup(ctx, name, 1, lock.Type))
			r, err := lock.Acquire.Call(ctx, n, name, lock.AcquireArgument{Owner: "ana", TTLMillis: 1000})
			noErrors(t, err)
			return r.Token
		}
		first := fleettest.Start(t, 1, lock.Type)
		acquire(first.Node(0), "old")
		file, _ := backUp(t, first.Node(0), view.BackupOptions{})
		first.Stop(0)

		second := fleettest.Start(t, 3, lock.Type)
		n := second.Node(0)
		restored(t, n, view.RestoreOptions{}, file)
		time.Sleep(5 * time.Second) // until all are voters
		second.Stop(1, 2)
		eventually(t, "the catalog is recovered", func() bool { return n.RecoverCatalog(ctx, "catalog", false) == nil })
		given := acquire(n, "new")
		second.Stop(0)

		third := fleettest.Start(t, 1, lock.Type).Node(0)
		restored(t, third, view.RestoreOptions{}, file)
		if next := acquire(third, "new"); next <= given {
			t.Errorf("token %s follows %s", next, given)
		}
	})
}
