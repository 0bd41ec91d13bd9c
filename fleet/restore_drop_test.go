package fleet_test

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
	file, _ := backUp(t, a.n, view.BackupOptions{Selection: acme})
	a.adds("acme2/x", 5, 5, group.WithKey("pay"))
	a.closeWithKey(a.ctx, t, a.n, "acme2/x", "last")
	a.remove(0, 1, 2, 3)
	awaitListed(a.ctx, t, a.n, 1, "other")
	restored(t, a.n, view.RestoreOptions{Selection: view.Selection{Prefix: "acme"}, DropLingering: true}, file)
	a.adds("acme2/x", 5, 5, group.WithKey("pay"))
	a.adds("acme2/x", 0, 0)
}

func TestARestoreDropsNoGroupThatACallHasWoken(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	a := newTenant(t)
	file, _ := backUp(t, a.n, view.BackupOptions{})
	rounds := 40
	if integration.More() {
		rounds = 300
	}
	for i := range rounds {
		name := fmt.Sprintf("%d/x", i)
		a.closeWithKey(a.ctx, t, a.n, name, "last")
		time.Sleep(20 * time.Millisecond) // usually the catalog knows of the end then
		called := make(chan error)
		go func() { _, err := a.add.Call(a.ctx, a.n, name, 7); called <- err }()
		time.Sleep(time.Duration(i%20) * 100 * time.Microsecond)
		// Either of them may be refused.
		_, _ = a.n.Restore(a.ctx, bytes.NewReader(file), view.RestoreOptions{Selection: view.Selection{Prefix: name}, DropLingering: true})
		if <-called == nil {
			a.adds(name, 0, 7)
		}
	}
}
