package main

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/operator"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

var (
	searchFor = flag.Duration("for", 0, "TestHazard350: run new seeds for this long, starting with RAFTFLEET_SEED")
	onlySeed  = flag.Uint64("seed", 0, "TestHazard350: run only this seed")
)

// Between them, these seeds have every kind of step. Only the integration tests run the slow ones.
var quickSeeds, slowSeeds = []uint64{4}, []uint64{14, 15, 5, 13, 8, 1001, 1003}

func runInProcess(ctx context.Context, c operator.Command) operator.Result {
	var out, errs strings.Builder
	env := func(name string) string { return c.Env[name] }
	a := &app{in: strings.NewReader(""), out: &out, errs: &errs, env: env, dial: c.Dial, poll: 50 * time.Millisecond}
	code := execute(ctx, a, c.Args)
	*a = app{} // cobra's global table of completions keeps it alive, and it refers to the whole fleet
	return operator.Result{Code: code, Out: out.String(), Errors: errs.String()}
}

func TestHazard350_CommandsDoWhatTheyPrint(t *testing.T) {
	t.Parallel()
	tally := make(operator.Tally)
	run := func(seed uint64) {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { operator.Run(t, seed, runInProcess, tally) }) {
			t.Errorf("to repeat it: go test ./cmd/fleetctl -run TestHazard350_ -seed %d -count 20 -failfast", seed)
		}
	}
	switch {
	case *onlySeed != 0:
		run(*onlySeed)
	case *searchFor > 0:
		for next, end := seed.Of(t), time.Now().Add(*searchFor); time.Now().Before(end); next++ {
			run(next)
		}
	default:
		for _, quick := range quickSeeds {
			run(quick)
		}
		if !integration.Enabled(t) || testing.Short() { // with the race detector, each seed takes minutes
			break
		}
		for _, slow := range slowSeeds {
			run(slow)
		}
		for more := range tuning.Runs[uint64](0, 30) {
			run(more + 1)
		}
		if missing := tally.Missing(); missing != nil && !t.Failed() {
			t.Errorf("no seed has the steps %q: choose other seeds", missing)
		}
	}
	t.Logf("counts:\n%v", tally)
	if err := tally.Check(); err != nil {
		t.Error(err)
	}
}
