package fleet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

func TestATenantIsRestoredIntoALivingFleet(t *testing.T) {
	t.Parallel()
	a := newTenant(t)
	move := func() error {
		return group.TransactWithKey(a.Ctx, a.N, "move", a.Add.On("acme/0", -3), a.Add.On("acme/1", 3))
	}
	noErrors(t, move())
	a.CloseWithKey(a.Ctx, t, a.N, "acme/ended", "last")
	_, err := a.Write.Call(a.Ctx, a.N, "acme/2", "acme/3") // the message may be on its way
	noErrors(t, err)
	own, _ := backUp(t, a.N, view.BackupOptions{Selection: acme})
	whole, _ := backUp(t, a.N, view.BackupOptions{})
	a.Adds("other", 1, 11)

	for file, selected := range map[*[]byte]view.Selection{&own: {}, &whole: acme} {
		a.Remove(0, 1, 2)
		a.CloseWithKey(a.Ctx, t, a.N, "acme/3", fmt.Sprint(selected)) // the restored group takes the place of one that lingers
		done, err := clientOf(t, a.N).Restore(a.Ctx, bytes.NewReader(*file), view.RestoreOptions{Selection: selected, DropLingering: true})
		if err != nil || done.Groups != 5 || done.Already != 0 {
			t.Fatalf("%+v: %+v, %v", selected, done, err)
		}
		noErrors(t, move()) // the keys are back
		a.Adds("acme/2", 10, 10, group.WithKey("first"))
		a.Adds("acme/ended", 5, 5, group.WithKey("last"))
		a.Adds("acme/0", 0, 7)
		a.Adds("acme/1", 0, 13)
		a.Adds("other", 0, 11)
		_, err = a.Write.Call(a.Ctx, a.N, "acme/2", "acme/3")
		noErrors(t, err)
		eventually(t, "each message has arrived once", func() bool {
			got, err := a.Get.Call(a.Ctx, a.N, "acme/3")
			return err == nil && got == jar{Coins: 10, Letters: 2}
		})
	}
}

func TestLingeringGroupsGoBackWithTheirTenant(t *testing.T) {
	t.Parallel()
	a := newTenant(t)
	file, _ := backUp(t, a.N, view.BackupOptions{Selection: acme})
	drop := view.RestoreOptions{DropLingering: true}
	a.CloseWithKey(a.Ctx, t, a.N, "acme/0", "later")
	a.CloseWithKey(a.Ctx, t, a.N, "acme/new", "later")
	if done := restored(t, a.N, view.RestoreOptions{KeepExisting: true}, file); done.Groups != 0 {
		t.Fatalf("keeping existing groups revives one: %+v", done)
	}
	if _, err := a.N.Restore(a.Ctx, bytes.NewReader(file), drop); !errors.Is(err, fleet.ErrGroupExists) {
		t.Fatalf("while the tenant is in use: %v", err)
	}
	a.Remove(1, 2, 3)
	awaitListed(a.Ctx, t, a.N, 2, "other")
	if done, err := a.N.Restore(a.Ctx, bytes.NewReader(file), view.RestoreOptions{}); !errors.Is(err, fleet.ErrRefused) || done.Groups != 0 {
		t.Fatalf("while groups linger: %+v, %v", done, err)
	}
	restored(t, a.N, drop, file)
	for name, want := range map[string]int{"acme/0": 15, "acme/new": 5} {
		a.Adds(name, 5, want, group.WithKey("later"))
		a.Adds(name, 0, want)
	}
	a.CloseWithKey(a.Ctx, t, a.N, "acme/1", "last")
	if done := restored(t, a.N, view.RestoreOptions{}, file); done.Groups != 0 {
		t.Errorf("a repetition revives a group: %+v", done)
	}
}

func TestAGroupThatHasEndedSinceItsRestoreCanBeRestoredAgain(t *testing.T) {
	t.Parallel()
	a := newTenant(t)
	a.CloseWithKey(a.Ctx, t, a.N, "acme/1", "last")
	file, _ := backUp(t, a.N, view.BackupOptions{Selection: acme})
	restores := func(name string, groups, already int) {
		t.Helper()
		done := restored(t, a.N, view.RestoreOptions{Selection: view.Selection{Names: []string{name}}}, file)
		if done.Groups != groups || done.Already != already {
			t.Fatalf("%s: got %+v, want %d restored and %d before", name, done, groups, already)
		}
	}
	a.Remove(0)
	restores("acme/0", 1, 0)
	restores("acme/0", 0, 1)
	a.CloseWithKey(a.Ctx, t, a.N, "acme/0", "later")
	restores("acme/0", 1, 0)
	a.Adds("acme/0", 0, 10)

	restored(t, a.N, view.RestoreOptions{Selection: view.Selection{Names: []string{"acme/1"}}, DropLingering: true}, file)
	restores("acme/1", 0, 1) // it had ended in the backup too
}

// The sender has ended at the cut, and delivers its message only afterwards.
func TestATenantGetsBackTheMessageOfAGroupThatHadEnded(t *testing.T) {
	t.Parallel()
	j, ctx := newJars(group.DefineObject, "jar", 1), patiently(t)
	n := fleettest.Start(t, 1, j).Node(0)
	var delivers atomic.Bool
	n.LoseErrands(func(r protocol.Request) bool { return r.Kind == protocol.RequestDeliver && !delivers.Load() })
	a := &tenant{Jars: j, T: t, Ctx: ctx, N: n}
	a.Adds("acme/1", 1, 1)
	_, err := j.Write.Call(ctx, n, "acme/0", "acme/1")
	noErrors(t, err)
	a.CloseWithKey(ctx, t, n, "acme/0", "last")
	awaitListed(ctx, t, n, 1, "acme/1")
	file, _ := backUp(t, n, view.BackupOptions{Selection: acme})
	delivers.Store(true)
	arrives := func() {
		t.Helper()
		for s, err := range j.Get.Watch(ctx, n, "acme/1") {
			if noErrors(t, err); s.Letters == 1 {
				return
			}
		}
		t.Fatal("the message does not arrive once")
	}
	arrives()
	a.Remove(1)
	if _, err := n.Restore(ctx, bytes.NewReader(file), view.RestoreOptions{}); !errors.Is(err, fleet.ErrRefused) {
		t.Fatalf("beside the sender that has delivered it: %v", err)
	}
	restored(t, n, view.RestoreOptions{DropLingering: true}, file)
	arrives()
}

func TestARestoreOverwritesNoGroupOfATenant(t *testing.T) {
	t.Parallel()
	a := newTenant(t)
	_, err := a.N.AddConsensusGroups(a.Ctx, slices.Values([]string{"acme/4", "acme/5"}), 1, a.Jars)
	noErrors(t, err)
	file, _ := backUp(t, a.N, view.BackupOptions{Selection: acme})
	a.Remove(0, 1, 2, 3, 4)
	a.Adds("acme/2", 1, 1) // a caller is faster than the operator
	a.Adds("acme/5", 1, 1)
	web := clientOf(t, a.N)
	if _, err := web.Restore(a.Ctx, bytes.NewReader(file), view.RestoreOptions{}); httpapi.KindOf(err) != httpapi.KindExists {
		t.Fatalf("with names that are taken: %v", err)
	}
	a.Adds("acme/2", 0, 1)
	done, err := web.Restore(a.Ctx, bytes.NewReader(file), view.RestoreOptions{KeepExisting: true})
	if err != nil || done.Groups+done.Already != 4 || !slices.Equal(done.Existing, []string{"acme/2", "acme/5"}) {
		t.Fatalf("keeping them: %+v, %v", done, err)
	}
	for name, coins := range map[string]int{"acme/0": 10, "acme/2": 1, "acme/3": 10, "acme/5": 1} {
		a.Adds(name, 0, coins)
	}
	a.Remove(2, 5)
	if done := restored(t, a.N, view.RestoreOptions{}, file); done.Groups+done.Already != 6 {
		t.Errorf("after they were removed: %+v", done)
	}
	a.Adds("acme/2", 0, 10)
}

func TestAnInterruptedRestoreHoldsOnlyItsTenant(t *testing.T) {
	t.Parallel()
	a := newTenant(t)
	var file bytes.Buffer
	a.CloseWithKey(a.Ctx, t, a.N, "acme/ended", "last")
	_, err := a.N.AddConsensusGroups(a.Ctx, slices.Values([]string{"acme/unused"}), 1, a.Jars)
	noErrors(t, err)
	_, err = a.N.Backup(a.Ctx, &file, view.BackupOptions{Selection: acme})
	noErrors(t, err)
	a.Remove(0, 1, 2, 3)
	broken := errors.New("the connection broke")
	if _, err := a.N.Restore(a.Ctx, io.MultiReader(bytes.NewReader(file.Bytes()[:file.Len()-1]), iotest.ErrReader(broken)), view.RestoreOptions{DropLingering: true}); err == nil {
		t.Fatal("a restore without the end of the backup succeeds")
	}
	a.Adds("somebody/new", 1, 1)
	for _, name := range []string{"acme/0", "acme/new", "acme/ended"} {
		brief, cancel := context.WithTimeout(a.Ctx, 100*time.Millisecond)
		if got, err := a.Add.Call(brief, a.N, name, 0); err == nil {
			t.Errorf("%s answers %d before the restore is complete", name, got)
		}
		cancel()
	}
	restored(t, a.N, view.RestoreOptions{}, file.Bytes())
	for i := range 4 {
		a.Adds(fmt.Sprint("acme/", i), 0, 10)
	}
	a.Adds("acme/new", 1, 1)
}

func TestATenantIsWholeAfterARestoreWithAnUndecidedTransaction(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for _, coordinator := range []string{"acme/0", "a", "other"} { // the tenant's own, somebody else's, and that of a direct transaction
		t.Run(coordinator, func(t *testing.T) {
			t.Parallel()
			testbed.InBubble(t, func(t *testing.T, _ *memnet.Network) {
				a, last := newTenant(t), "other"
				if coordinator == "other" {
					last = "acme/2"
				}
				held, leave := holdPrepare(t, a.N, last, coordinator != "other")
				outcome := make(chan error, 1)
				go func() {
					outcome <- group.Transact(a.Ctx, a.N, a.Add.On(coordinator, 0), a.Add.On("acme/1", -3), a.Add.On("acme/2", 3),
						a.Add.On("other", 1))
				}()
				<-held
				file, _ := backUp(t, a.N, view.BackupOptions{Selection: acme})
				leave()
				noErrors(t, <-outcome)
				eventually(t, "the coordinator has finished", func() bool {
					s, err := a.N.GroupStatus(a.Ctx, coordinator)
					return errors.Is(err, fleet.ErrNoGroup) || err == nil && s.Pending != nil && s.Pending.Ledger != nil && s.Pending.Ledger.Decisions == 0
				})
				a.Remove(0, 1, 2, 3)
				restored(t, a.N, view.RestoreOptions{}, file)
				a.Adds("acme/1", 0, 10) // it lacks the transaction, like all else after the backup
				a.Adds("acme/2", 0, 10)
				a.Adds("other", 0, 11) // once

				a.N = fleettest.Start(t, 1, a.Jars).Node(0) // the same holds in a fleet without groups
				restored(t, a.N, view.RestoreOptions{}, file)
				a.Adds("acme/1", 0, 10)
				a.Adds("other", 0, 0)
			})
		})
	}
}
