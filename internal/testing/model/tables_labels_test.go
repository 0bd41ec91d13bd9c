package model_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
)

func TestTheModelReachesAMultiKeyIndexDuringDeploys(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	var features model.Features
	if err := features.Set("tables,builds,keys,ending,faults"); err != nil {
		t.Fatal(err)
	}
	target, reads := simulated.WithTables(), int64(0)
	start := target.Start
	target.Start = func(app *model.App, seed uint64, use func(model.System)) error {
		defer func() { reads += app.MultiKeyReads.Load() }()
		return start(app, seed, use)
	}
	for s := uint64(0); reads == 0; s++ {
		if f := model.New(target, features).Try(s); f.Violation != nil || s == 20 {
			t.Fatalf("after %d reads: %v", reads, f)
		}
	}
}
