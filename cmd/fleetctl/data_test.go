package main

import (
	"fmt"
	"os"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestAnExportHasMoreTablesThanOneScan(t *testing.T) {
	t.Parallel()
	types := []group.Type{depots}
	for _, name := range []string{"a", "b", "c", "x", "y", "z"} {
		d := group.DefineObject(name, func() *depot { return new(depot) })
		for i := range 90 {
			group.Table(d, fmt.Sprint("t", i), func(v visit) int { return v.Item })
		}
		types = append(types, d)
	}
	host, dir := fleettest.StartWith(t, insideConfig(types...)).Node(0), t.TempDir()+"/export"
	f := &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": host.AdminAddr()}}, host}
	_, err := stock.Call(t.Context(), host, "depot/a", []item{{ID: 1, Name: "ann"}})
	f.must(err)
	f.exits(exitDone, "exported 4 rows of 551 tables", "export", dir, "--format", "csv")
	if text, err := os.ReadFile(dir + "/depot.csv"); string(text) != "object,puts,owner\ndepot/a,1,ann\n" {
		t.Errorf("%q, %v", text, err)
	}
}
