package model_test

import (
	"cmp"
	"context"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/model/deploys"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/indexes"
	"github.com/raftfleet/raftfleet/internal/testing/model/past"
	"github.com/raftfleet/raftfleet/internal/testing/mutants"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// found has seeds that once failed, by target. The quick tests leave them out.
var found = map[string][]uint64{
	"grouptest": {7100812, 722002682, 1491110841, 77200420}, "grouptest-tables": {563562062, 3056123542},
	"indexes": {623057721, 909278696, 10913924},
	"sim":     {1047, 520500866, 724000045, 730000003, 742000117, 2497924062, 730101778, 584200002, 271053081},
	"client":  {720000029, 810000100},
}

var (
	focus model.Features
	theme = flag.String("theme", "",
		"give each case of deploys, history, work, indexes, functions, progress or points only this theme")
	seedCount = flag.Uint64("seeds", 0, "run this many seeds, and do not shrink one that fails")
)

var simulated = model.Simulated(sim.Rig(nil))

func init() { flag.Var(&focus, "features", "give each case just these features") }

func search(t *testing.T, m driver.Runner, few, many uint64) {
	t.Parallel()
	s := driver.Search{First: seed.Of(t), Count: cmp.Or(*seedCount, tuning.Runs(few, many))}
	if pinned := found[m.String()]; pinned != nil && integration.Enabled(t) {
		s.Pinned = pinned
	}
	if *seedCount == 0 {
		s.ShrinkRuns = 50
	}
	s.IgnoreCaps = os.Getenv(mutants.Switch) != "" // only a violation catches a planted bug
	if !s.Run(t.Context(), t.Output(), m) {
		t.Fail()
	}
}

func runSeeds(t *testing.T, target model.Target, few, many uint64) {
	search(t, model.New(target, focus), few, many)
}

func TestHazard234_Grouptest(t *testing.T) { runSeeds(t, model.Grouptest, 20, 200) }
func TestHazard234_Simulator(t *testing.T) { runSeeds(t, simulated, 1, 8) }
func TestHazard234_Client(t *testing.T)    { runSeeds(t, model.Client, 1, 4) }

func TestHazard234_HTTP(t *testing.T) {
	integration.Only(t)
	runSeeds(t, model.HTTP, 1, 4)
}

func TestHazard234_GrouptestTables(t *testing.T) {
	integration.Only(t)
	runSeeds(t, model.Grouptest.WithTables(), 10, 200)
}

func TestHazard234_SimulatorTables(t *testing.T) { runSeeds(t, simulated.WithTables(), 1, 8) }

func TestHazard234_ClientTables(t *testing.T) {
	integration.Only(t)
	runSeeds(t, model.Client.WithTables(), 1, 4)
}

func TestHazard234_Deploys(t *testing.T) {
	integration.Only(t)
	search(t, deploys.New(sim.Rig(nil), deploys.Theme(*theme)), 2, 24)
}

func TestHazard340_History(t *testing.T) {
	integration.Only(t)
	search(t, past.New(sim.Rig(nil), past.Theme(*theme)), 1, 24)
}

func TestHazard360_Indexes(t *testing.T) {
	integration.Only(t)
	search(t, indexes.New(sim.Rig(nil), indexes.Theme(*theme)), 1, 24)
}

// A timer whose key was refused never fired, because its first evaluation had put off the items of the entry.
func TestHazard360_ATimerInAnObjectWithHistory(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	if f := indexes.New(sim.Rig(nil), "rewinds").Try(5); !f.Passing() {
		t.Error(f)
	}
}

// keyless is a system whose commands lose their keys.
type keyless struct{ model.System }

type keylessCaller struct {
	group.Caller
	group.Lister
}

func (c keylessCaller) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	return c.Caller.Command(ctx, name, command, append(opts, func(o calloption.Options) calloption.Options { o.Key = ""; return o })...)
}

func (s keyless) Do(jobs ...model.Job) {
	for _, job := range jobs {
		s.System.Do(func(ctx context.Context, p model.Port) {
			p.Caller = keylessCaller{p.Caller, p.Caller.(group.Lister)}
			job(ctx, p)
		})
	}
}

func TestAFailureShrinksToAFewCalls(t *testing.T) {
	broken := model.Target{Name: "keyless", Features: model.Keys | model.Timers | model.Effects | model.Messages, Start: func(app *model.App, seed uint64, use func(model.System)) error {
		return model.Grouptest.Start(app, seed, func(s model.System) { use(keyless{s}) })
	}}
	for s := range uint64(20) {
		if f := model.New(broken, 0).Try(s); f.Violation != nil {
			if f.Shrink(1000); len(f.Case.(*model.Case).Steps) > 3 || !strings.Contains(f.String(), "--level model --target keyless --seed") {
				t.Errorf("two calls with one key show it, and the finding is %v", f)
			}
			return
		}
	}
	t.Error("the model does not notice that keys are dropped")
}
