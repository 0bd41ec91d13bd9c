package fleet_test

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func TestABackupNamesTheNodesThatDidNotConfirmItsCut(t *testing.T) {
	t.Parallel()
	j := newJars(group.DefineObject, "jar", 3)
	f, ctx := fleettest.Start(t, 3, j), patiently(t)
	n, away := f.Node(0), f.Node(2).Name()
	if _, err := j.add.Call(ctx, n, "jar", 1); err != nil {
		t.Fatal(err)
	}
	warnings := func() []view.Event { return eventsOf(t, f.Nodes()[:1], "backup_unconfirmed") }
	var before int
	eventually(t, "a backup that all nodes confirm has no warning", func() bool { // on a busy machine, one may answer too late
		before = len(warnings())
		backUp(t, n, view.BackupOptions{})
		return len(warnings()) == before
	})
	f.Stop(2)
	backUp(t, n, view.BackupOptions{})
	if got := warnings()[before:]; len(got) != 1 || !strings.Contains(got[0].Detail, away) {
		t.Errorf("without node %s, the events are %+v", away, got)
	}
}
