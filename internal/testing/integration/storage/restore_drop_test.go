package storage_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestARestoreDropsNoLingeringGroupThatItsBackupDidNotCover(t *testing.T) {
	t.Parallel()
	a := newTenant(t)
	file, _ := backUp(t, a.N, view.BackupOptions{Selection: acme})
	a.Adds("acme2/x", 5, 5, group.WithKey("pay"))
	a.CloseWithKey(a.Ctx, t, a.N, "acme2/x", "last")
	a.Remove(0, 1, 2, 3)
	awaitListed(a.Ctx, t, a.N, 1, "other")
	restored(t, a.N, view.RestoreOptions{Selection: view.Selection{Prefix: "acme"}, DropLingering: true}, file)
	a.Adds("acme2/x", 5, 5, group.WithKey("pay"))
	a.Adds("acme2/x", 0, 0)
}

func TestARestoreDropsNoGroupThatACallHasWoken(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	a := newTenant(t)
	file, _ := backUp(t, a.N, view.BackupOptions{})
	rounds := 40
	if integration.More() {
		rounds = 300
	}
	for i := range rounds {
		name := fmt.Sprintf("%d/x", i)
		a.CloseWithKey(a.Ctx, t, a.N, name, "last")
		time.Sleep(20 * time.Millisecond) // usually the catalog knows of the end then
		called := make(chan error)
		go func() { _, err := a.Add.Call(a.Ctx, a.N, name, 7); called <- err }()
		time.Sleep(time.Duration(i%20) * 100 * time.Microsecond)
		// Either of them may be refused.
		_, _ = a.N.Restore(a.Ctx, bytes.NewReader(file), view.RestoreOptions{Selection: view.Selection{Prefix: name}, DropLingering: true})
		if <-called == nil {
			a.Adds(name, 0, 7)
		}
	}
}
