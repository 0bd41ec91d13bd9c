package main

import (
	"os"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group/kv"
)

func TestSparseBackupsAreReadWithTheirAncestors(t *testing.T) {
	t.Parallel()
	nodes, dir := fleettest.StartWith(t, insideConfig(depots, kv.Type)), t.TempDir()+"/"
	f := &insideFleet{stand: &stand{t: t, env: map[string]string{"XDG_CACHE_HOME": t.TempDir()}}}
	connect := func() { f.host, f.env["FLEET_ADDR"] = nodes.Node(0), nodes.Node(0).AdminAddr() }
	connect()
	f.stock("a", item{ID: 1, Name: "monday"})
	f.stock("b", item{ID: 1, Name: "always"})
	f.exits(0, "has 2 groups", "backup", "create", dir+"monday")
	f.stock("a", item{ID: 1, Name: "tuesday"})
	f.exits(0, "1 group did not change", "backup", "create", "--since", dir+"monday", dir+"tuesday")
	f.exits(0, "2 groups did not change", "backup", "create", "--since", dir+"tuesday", dir+"wednesday")
	f.exits(0, "2 groups can be restored", "backup", "verify", dir+"wednesday")
	f.exits(0, "name\nalways\ntuesday\n", "sql", "-o", "csv", "--backup", dir+"wednesday",
		"SELECT name FROM depot_items ORDER BY 1")
	if out := f.exits(0, "", "backup", "inspect", dir+"wednesday"); strings.Count(out, "\tbase") != 2 {
		t.Errorf("inspect shows\n%s", out)
	}

	// A new process knows no changes, so it asks for the whole list.
	nodes.Stop(0)
	nodes.Start(0)
	connect()
	f.exits(0, "has 2 groups", "backup", "create", "--since", dir+"wednesday", dir+"thursday")
	f.exits(0, "2 groups can be restored", "backup", "verify", dir+"thursday")
	f.must(os.Remove(dir + "monday"))
	f.exits(0, "only the groups that have changed are listed", "backup", "inspect", dir+"tuesday")
	f.exits(0, "may repeat states", "backup", "create", "--since", dir+"tuesday", dir+"friday")
}
