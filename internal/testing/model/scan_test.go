package model_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
)

func TestTheModelReachesScansUnderFaults(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	var features model.Features
	if err := features.Set("tables,streams,scans,faults,builds,ending,restores,transactions"); err != nil {
		t.Fatal(err)
	}
	for s, scans := uint64(0), 0; scans == 0; s++ {
		f := model.New(simulated.WithTables(), features).Try(s)
		if scans = f.Counts["scans with rows"]; f.Violation != nil || s == 20 {
			t.Fatal(f)
		}
	}
}
