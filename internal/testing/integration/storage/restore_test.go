package storage_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// bank is a fleet whose group "payer" has a pending effect that adds 5 to group "payee", which holds 1000.
type bank struct {
	accounts group.Type
	deposit  func(ctx context.Context, n *fleet.Node, name string, amount int64) (int64, error)
	balance  func(ctx context.Context, n *fleet.Node, name string) (int64, error)
	paid     atomic.Int64 // how often the effect began after the backups
	// changed has the payer, and is based on full, which has the payee.
	changed, full []byte
}

func newBank(t *testing.T) *bank {
	b, ctx := new(bank), t.Context()
	var open atomic.Bool
	accounts := group.Define("account", func() *counter { return new(counter) }).OnDemand(group.OnDemand{})
	deposit := group.Command(accounts, "deposit", func(c *counter, by int64) (int64, error) { c.N += by; return c.N, nil })
	balance := group.Query0(accounts, "balance", func(c *counter) (int64, error) { return c.N, nil })
	transfer := group.Effect(accounts, "transfer", func(ctx context.Context, c group.Caller, _ string, to string) error {
		if !open.Load() {
			return errors.New("the bank is closed")
		}
		b.paid.Add(1)
		_, err := deposit.Call(ctx, c, to, 5)
		return err
	})
	pay := group.CommandWithMeta(accounts, "pay", func(m group.Meta, _ *counter, to string) (group.None, error) {
		return group.None{}, transfer.Do(m, to, to)
	})
	b.accounts = accounts
	b.deposit = func(ctx context.Context, n *fleet.Node, name string, by int64) (int64, error) {
		return deposit.Call(ctx, n, name, by)
	}
	b.balance = func(ctx context.Context, n *fleet.Node, name string) (int64, error) {
		return balance.Call(ctx, n, name)
	}

	old := fleettest.Start(t, 1, accounts)
	if _, err := deposit.Call(ctx, old.Node(0), "payee", 1000); err != nil {
		t.Fatal(err)
	}
	b.full, _ = backUp(t, old.Node(0), view.BackupOptions{})
	if _, err := pay.Call(ctx, old.Node(0), "payer", "payee"); err != nil {
		t.Fatal(err)
	}
	b.changed, _ = backUp(t, old.Node(0), view.BackupOptions{Since: bytes.NewReader(b.full)})
	old.Stop(0)
	open.Store(true)
	return b
}

// cut restores the payer, and fails before the payee.
func (b *bank) cut(t *testing.T, n *fleet.Node, o view.RestoreOptions) {
	t.Helper()
	if done, err := n.Restore(t.Context(), bytes.NewReader(b.changed), o); err == nil || done.Groups != 1 {
		t.Fatalf("a restore without the base: %+v, %v", done, err)
	}
}

func (b *bank) awaitPayee(t *testing.T, n *fleet.Node, want int64) {
	t.Helper()
	eventually(t, "the payee is paid", func() bool {
		got, err := b.balance(t.Context(), n, "payee")
		return err == nil && got == want
	})
}

func awaitReported(t *testing.T, n *fleet.Node, kind string, want bool) {
	t.Helper()
	eventually(t, "the status is right about "+kind, func() bool {
		s, err := n.Status(t.Context())
		return err == nil && want == slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Kind == kind })
	})
}

func TestHazard63_NothingActsUntilARestoreIsComplete(t *testing.T) {
	t.Parallel()
	for what, selected := range map[string]view.Selection{"all": {}, "two": {Names: []string{"payer", "payee"}}} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			b, o := newBank(t), view.RestoreOptions{Selection: selected}
			f := fleettest.Start(t, 1, b.accounts)
			b.cut(t, f.Node(0), o)
			f.Stop(0)
			f.Start(0)
			n := f.Node(0)
			awaitReported(t, n, "restore_incomplete", true)
			for _, name := range []string{"payee", "payer"} {
				if got, err := b.balance(briefly(t), n, name); err == nil {
					t.Errorf("a query of %s is answered with %d", name, got)
				}
				if got, err := b.deposit(briefly(t), n, name, 1); err == nil {
					t.Errorf("a command of %s is answered with %d", name, got)
				}
			}
			if err := n.AddConsensusGroup(briefly(t), "payee", 1, b.accounts); err == nil {
				t.Error("a group of the backup is added")
			}
			if b.paid.Load() != 0 {
				t.Error("the effect ran")
			}
			if _, err := n.Backup(t.Context(), io.Discard, view.BackupOptions{}); errors.Is(err, fleet.ErrRefused) != selected.All() {
				t.Errorf("a backup: %v", err)
			}
			if !selected.All() {
				if _, err := b.deposit(t.Context(), n, "bystander", 1); err != nil {
					t.Error(err)
				}
			}
			if done := restored(t, n, o, b.changed, b.full); done.Already != 1 || done.Groups != 1 {
				t.Errorf("%+v", done)
			}
			b.awaitPayee(t, n, 1005)
			awaitReported(t, n, "restore_incomplete", false)
		})
	}
}

func TestARestoreIsAcceptedAsItIs(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	n := fleettest.Start(t, 1, b.accounts).Node(0)
	b.cut(t, n, view.RestoreOptions{})
	if err := n.AcceptRestore(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.awaitPayee(t, n, 5)
}

func TestHazard63_PausedEffectsDoNotRun(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	f := fleettest.Start(t, 1, b.accounts)
	b.cut(t, f.Node(0), view.RestoreOptions{PauseEffects: true})
	restored(t, f.Node(0), view.RestoreOptions{}, b.changed, b.full) // the repetition does not end the pause
	for restarts := range 2 {
		if restarts > 0 {
			f.Stop(0)
			f.Start(0)
		}
		if _, err := b.deposit(t.Context(), f.Node(0), "payer", 1); err != nil {
			t.Fatal(err)
		}
		awaitReported(t, f.Node(0), "effects_paused", true)
	}
	if b.paid.Load() != 0 {
		t.Error("the effect ran")
	}
	if err := f.Node(0).ResumeEffects(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.awaitPayee(t, f.Node(0), 1005)
	awaitReported(t, f.Node(0), "effects_paused", false)
}
