// Command fleetsim runs the simulator of package internal/testing/sim: clusters with simulated
// disks, clocks, networks and clients, and with faults of every kind. It checks after every
// step that nothing is lost, applied twice or read stale.
//
//	fleetsim --for 1h                  run seeds for an hour
//	fleetsim --seed 42                 run one seed; --trace prints every event
//	fleetsim --seed 42 --faults drop,crash --steps 5000
//	fleetsim --scope small             search every schedule of a small group, see package internal/testing/explore
//	fleetsim --level model --for 20m   compare what callers see with package internal/testing/model
//	fleetsim --level space --for 15m   fill small volumes with tables, and drain and lose nodes
//	fleetsim --level platform          replace the machines of fleets, as an autoscaler does
//	fleetsim --level runbooks          lose nodes, and recover as the runbooks say
//	fleetsim --mutants                 plant bugs, one at a time, and show what finds each of them
//	fleetsim --plant BUG --seed 42     run with one of them
//
// The exit status is 0 if every check passed, 1 if one failed, and 2 for a mistake on the
// command line.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/raftfleet/raftfleet/internal/testing/explore"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

type settings struct {
	duration time.Duration
	seed     uint64
	one      bool // --seed was given
	count    uint64
	first    uint64
	level    string
	target   string // of the model
	features model.Features
	theme    string
	faults   sim.Faults
	size     sim.Size // upper limits for the size of a run
	steps    int64
	workers  int
	mutants  bool
	only     string
	thorough bool
	broken   string
	json     bool
	trace    bool
	noShrink bool
	timeout  time.Duration
	scopes   []explore.Scope // the scopes to search
	plant    string          // the planted bug to turn on
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal ends the run, and the report is printed. A second one ends the process.
	context.AfterFunc(ctx, stop)
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	s, err := parse(args, stderr)
	if errors.Is(err, pflag.ErrHelp) {
		return 0
	}
	if err != nil {
		fmt.Fprintln(stderr, "fleetsim:", err)
		return 2
	}
	var r report
	var failed bool
	switch {
	case s.level == "core":
		status, err := traceCore(ctx, s, stdout, stderr)
		if err != nil {
			fmt.Fprintln(stderr, "fleetsim:", err)
			return 2
		}
		return status
	case s.plant != plantedBug && plantedBug == "":
		status, err := runPlanted(ctx, s.plant, args, stdout, stderr)
		if err != nil {
			fmt.Fprintln(stderr, "fleetsim:", err)
			return 2
		}
		return status
	case s.level == "model":
		return runModel(ctx, s, stdout, stderr)
	case s.mutants:
		r, failed, err = plantAll(ctx, s, stderr)
	case s.scopes != nil:
		r, failed, err = runSearch(ctx, s, stdout, stderr)
	case s.one && s.count == 0:
		r, failed = runOne(s, stdout, stderr)
	default:
		r, failed = runMany(ctx, s, stderr)
	}
	if err != nil {
		fmt.Fprintln(stderr, "fleetsim:", err)
		return 2
	}
	if s.json {
		encoder := json.NewEncoder(stdout)
		encoder.SetIndent("", "  ")
		r.complete()
		if err := encoder.Encode(&r); err != nil {
			fmt.Fprintln(stderr, "fleetsim:", err)
			return 2
		}
	} else {
		r.print(stdout)
	}
	if failed {
		return 1
	}
	return 0
}

func parse(args []string, stderr io.Writer) (*settings, error) {
	s := &settings{}
	var faults, scopes string
	f := pflag.NewFlagSet("fleetsim", pflag.ContinueOnError)
	f.SetOutput(stderr)
	f.DurationVar(&s.duration, "for", 0, "run seeds for this time (default 10s without --count)")
	f.Uint64Var(&s.seed, "seed", 0, "the seed to run; with --for or --count, the first one")
	f.Uint64Var(&s.count, "count", 0, "run this many seeds; with --mutants, at most this many for each bug (0: depends on the level)")
	f.StringVar(&s.level, "level", "group",
		"what to simulate: group (groups on bare engines), fleet (whole nodes), all (both in turn), "+
			"space (fleets on volumes that fill up), platform (fleets whose machines are replaced), "+
			"runbooks (fleets that lose nodes, and an operator who recovers them), "+
			"model (applications against the model of what callers may see), "+
			"or core (a random schedule of package consensus; needs --seed)")
	f.StringVar(&s.target, "target", "all",
		fmt.Sprintf("with --level model: where the applications run: all, or one of %v", models(nil, 0, "")))
	f.Var(&s.features, "features",
		"with --level model: give each case just these features, separated by commas: "+model.Named.String())
	f.StringVar(&s.theme, "theme", "",
		"with --level model: give each case only this theme; for the targets deploys, history, work, "+
			"indexes, functions, progress and points")
	f.StringVar(&faults, "faults", "all", "allow only these kinds of faults, separated by commas: "+sim.AllFaults.String())
	f.Int64Var(&s.steps, "steps", 0, "end the faults of a run after this many steps (0: depends on the seed)")
	f.IntVar(&s.size.Nodes, "nodes", 0, "largest number of nodes (0: depends on the seed)")
	f.IntVar(&s.size.Groups, "groups", 0, "largest number of groups (0: depends on the seed)")
	f.IntVar(&s.size.Clients, "clients", 0, "largest number of clients (0: depends on the seed)")
	f.IntVar(&s.workers, "workers", runtime.GOMAXPROCS(0), "how many seeds run at the same time")
	f.BoolVar(&s.mutants, "mutants", false, "plant bugs and report which are found")
	f.StringVar(&s.only, "only", "", "with --mutants: only bugs whose name contains one of these texts, separated by commas")
	f.BoolVar(&s.thorough, "thorough", false, "with --mutants: the seeds or the search must find each bug of their level, without the test that was written for it; takes much longer")
	f.DurationVar(&s.timeout, "timeout", 30*time.Minute, "with --mutants: how long to search for each bug")
	f.StringVar(&s.plant, "plant", "", "build the program with this bug, and run it with the other flags")
	f.StringVar(&scopes, "scope", "", "search every schedule of a small group within these scopes, separated by commas; small means all small ones")
	f.StringVar(&s.broken, "broken", "", "break an assumption, so that the run must fail: nosync (disks do not sync) or wildclocks (clocks drift more than leases allow)")
	f.BoolVar(&s.json, "json", false, "report as JSON")
	f.BoolVar(&s.trace, "trace", false, "with --seed: print every event")
	f.BoolVar(&s.noShrink, "no-shrink", false, "do not search for a smaller run that fails")
	switch err := f.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w; see --help", err)
	}
	if f.NArg() > 0 {
		return nil, fmt.Errorf("what is %q? All settings are flags; see --help", f.Arg(0))
	}
	known, ok := levels[s.level]
	if !ok {
		return nil, fmt.Errorf("--level is %q: give group, fleet or all, or core with --seed", s.level)
	}
	var err error
	if s.faults, err = sim.ParseFaults(faults); err != nil {
		return nil, fmt.Errorf("--faults: %w", err)
	}
	if unknown := s.faults &^ known; unknown != 0 && s.faults != sim.AllFaults {
		return nil, fmt.Errorf("--faults: --level %s does not have %v: want some of %v", s.level, unknown, known)
	}
	if _, ok := brokenWorlds[s.broken]; !ok {
		return nil, fmt.Errorf("--broken is %q: give nosync or wildclocks", s.broken)
	}
	if s.broken == "wildclocks" && s.level != "group" {
		return nil, fmt.Errorf("--broken wildclocks is for --level group")
	}
	if scopes != "" {
		if s.scopes, err = chosenScopes(scopes); err != nil {
			return nil, err
		}
	}
	switch {
	case s.workers < 1:
		return nil, fmt.Errorf("--workers is %d: give at least 1", s.workers)
	case s.duration < 0:
		return nil, fmt.Errorf("--for is %s: give more than 0s, such as 10m", s.duration)
	case s.steps < 0:
		return nil, fmt.Errorf("--steps is %d: give at least 1, or 0 to leave it to the seed", s.steps)
	case s.timeout <= 0:
		return nil, fmt.Errorf("--timeout is %s: give more than 0s, such as 5m", s.timeout)
	case min(s.size.Nodes, s.size.Groups, s.size.Clients) < 0:
		return nil, fmt.Errorf("--nodes, --groups and --clients are %d, %d and %d: give at least 1, or 0 to leave it to the seed", s.size.Nodes, s.size.Groups, s.size.Clients)
	}
	s.one = f.Changed("seed") && s.duration == 0
	if s.trace && (!s.one || s.count > 0) {
		return nil, errors.New("--trace tells of one run: give --seed too, and neither --for nor --count")
	}
	if s.level == "core" && (!s.one || s.count > 0) {
		return nil, errors.New("--level core is one schedule: give --seed too, and neither --for nor --count; all of them are a test of ./consensus")
	}
	s.first = s.seed
	if s.duration == 0 && s.count == 0 && !s.one {
		s.duration = 10 * time.Second
	}
	return s, nil
}

// levels are the values of --level, with the kinds of faults that each has.
var levels = map[string]sim.Faults{
	"group": sim.Groups.Faults(), "fleet": sim.Fleets.Faults(), "all": sim.AllFaults, "core": sim.AllFaults, "model": 0,
	"space": 0, "platform": 0, "runbooks": 0,
}

// brokenWorlds are the values of --broken.
var brokenWorlds = map[string]sim.Broken{"": sim.Sound, "nosync": sim.NoSync, "wildclocks": sim.WildClocks}
