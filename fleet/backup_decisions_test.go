package fleet_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestABackupOfATenantHasEachAcknowledgedTransactionOrWarns(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for name, c := range map[string]struct{ resolves, inquires bool }{
		"the decision is late":      {resolves: true, inquires: true},
		"only the coordinator acts": {resolves: true},
		"the decision is lost":      {inquires: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j, ctx := newJars(group.DefineObject, "jar", 1), patiently(t)
			n := fleettest.Start(t, 1, j).Node(0)
			var mended atomic.Bool
			n.LoseErrands(func(r protocol.Request) bool {
				return r.Kind == protocol.RequestResolve && !(c.resolves && mended.Load()) || r.Kind == protocol.RequestInquire && !(c.inquires && mended.Load())
			})
			noErrors(t, transact(ctx, n, j.Add.On("a", 3), j.Add.On("acme/1", 3)))        // the objects are new, so the first one coordinates
			backUp(t, n, view.BackupOptions{Selection: view.Selection{Prefix: "other/"}}) // it has no reason to warn
			defer time.AfterFunc(300*time.Millisecond, func() { mended.Store(true) }).Stop()
			file, _ := backUp(t, n, view.BackupOptions{Selection: acme})

			warnings := eventsOf(t, []*fleet.Node{n}, view.EventBackupUnconfirmed)
			if !c.resolves {
				if len(warnings) != 1 || !strings.Contains(warnings[0].Detail, `"acme/1"`) {
					t.Errorf("the warnings are %+v", warnings)
				}
				return
			}
			next := fleettest.Start(t, 1, j).Node(0)
			restored(t, next, view.RestoreOptions{}, file)
			if got, err := j.Add.Call(ctx, next, "acme/1", 0); got != 3 || err != nil {
				t.Errorf("the participant has %d coins, %v; want 3. The warnings are %+v", got, err, warnings)
			}
		})
	}
}

func TestABackupNamesAParticipantThatIsCutOffFromItsDecision(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for name, away := range map[string]int{"the coordinator is away": 2, "the participant is away": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			skipWaits(t, func(t *testing.T) {
				j, ctx := newJars(group.DefineObject, "jar", 0), patiently(t)
				f := startApart(t, j, 3, map[string]int{"a": 1, "b": 2})
				for _, n := range f.Nodes() {
					eventually(t, "transactions are direct", n.TransactsDirectly) // so the last name coordinates
					n.LoseErrands(func(r protocol.Request) bool { return r.Kind == protocol.RequestResolve })
				}
				n := f.Node(0)
				noErrors(t, transact(ctx, n, j.Add.On("a", 3), j.Add.On("b", 3)))
				f.Stop(away)
				made, err := n.Backup(ctx, io.Discard, view.BackupOptions{})
				if !slices.ContainsFunc(made.Unconfirmed, func(why string) bool { return strings.Contains(why, `"a"`) }) {
					t.Errorf("%+v, %v", made, err)
				}
			})
		})
	}
}

func TestABackupNamesAParticipantThatLacksTheFailureForItsKey(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		j, ctx := newJars(group.DefineObject, "jar", 1), patiently(t)
		refuse := group.Command0(j.Definition, "refuse", func(*jar) (int, error) { return 0, errors.New("refused") })
		n := fleettest.Start(t, 1, j).Node(0)
		n.LoseErrands(func(r protocol.Request) bool { return r.Kind == protocol.RequestResolve && len(r.Body) > 0 })
		awaitDirect(t, n, j, "a", "b") // the objects are new, so this decision has no outcome
		err := group.TransactWithKey(ctx, n, "key", j.Add.On("a", 3), refuse.On("b"))
		if _, failed := errors.AsType[*group.StepError](err); !failed {
			t.Fatalf("the error is %v", err)
		}
		made, err := n.Backup(ctx, io.Discard, view.BackupOptions{})
		if !slices.ContainsFunc(made.Unconfirmed, func(why string) bool { return strings.Contains(why, `"a"`) }) {
			t.Errorf("%+v, %v", made, err)
		}
	})
}
