//go:build linux

// Command fleetchaos tests a whole fleet. It starts five nodes in three zones, each in a network namespace of its own, and lets clients
// call them while nodes, disks, clocks and the network fail in every way. It checks that nothing acknowledged is lost, applied twice or
// read stale, and measures for how long groups were unavailable.
//
//	fleetchaos --for 30m          one run of 30 minutes
//	fleetchaos --seed 42          the same faults in the same order. Their timing differs
//	fleetchaos --faults kill,wipe only these kinds of faults
//	fleetchaos --groups 10000     with so many more groups, which are called at random
//	fleetchaos --round-trip 70ms  with the zones in different regions
//	fleetchaos --soak --for 90m   a light, steady load with few faults, which fails if anything keeps growing
//	fleetchaos --platform         replace every machine of a fleet ten times under load, as an autoscaler does
//
// It needs root, or user namespaces, and /dev/net/tun. It changes nothing on the machine: its namespaces and volumes disappear with its
// process, however that ends.
//
// The exit status is 0 if every check passed, 1 if one failed, and 2 if the run could not start.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/raftfleet/raftfleet/internal/daemon/cli"
	"github.com/raftfleet/raftfleet/internal/testing/harness"
	"github.com/raftfleet/raftfleet/internal/testing/platform"
)

type settings struct {
	duration  time.Duration
	seed      uint64
	rate      int
	groups    int
	faults    []string
	json      bool
	dir       string
	soak      bool
	roundTrip time.Duration // between zones

	platform bool
	rounds   int
	grace    time.Duration
	fleetd   string
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "run" { // package harness starts this program as a node
		if err := runNode(os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, "fleetchaos: node:", err)
			os.Exit(1)
		}
		return
	}
	os.Exit(execute(os.Args[1:], os.Stdout, os.Stderr))
}

func execute(args []string, out, errs io.Writer) int {
	s, err := parse(args, errs)
	if errors.Is(err, pflag.ErrHelp) {
		return 0
	}
	if err != nil {
		fmt.Fprintln(errs, "fleetchaos:", err)
		return 2
	}
	if !enclosed() {
		if s.platform && s.fleetd == "" { // here, because the build may need the network
			defer harness.RemoveBuilt()
			if s.fleetd, err = harness.Build(); err != nil {
				fmt.Fprintf(errs, "fleetchaos: %v\nrun it within the module, or give --fleetd\n", err)
				return 2
			}
			args = append([]string{"--fleetd", s.fleetd}, args...)
		}
		status, err := enclose(args, s.platform)
		if err != nil {
			fmt.Fprintln(errs, "fleetchaos:", err)
		}
		return status
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal ends the run, and the report is printed. A second one ends the process.
	context.AfterFunc(ctx, stop)
	mode := run
	if s.platform {
		mode = runPlatform
	}
	r, err := mode(ctx, s, errs)
	if err != nil {
		fmt.Fprintln(errs, "fleetchaos:", err)
		return 2
	}
	if s.json {
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		err = encoder.Encode(r)
	} else {
		r.print(out)
	}
	if err != nil || len(r.Violations) > 0 {
		return 1
	}
	return 0
}

func parse(args []string, errs io.Writer) (*settings, error) {
	s := new(settings)
	f := pflag.NewFlagSet("fleetchaos", pflag.ContinueOnError)
	f.SetOutput(errs)
	f.SortFlags = false
	f.DurationVar(&s.duration, "for", time.Minute, "how long to inject faults")
	f.Uint64Var(&s.seed, "seed", 0, "chooses the faults and their order (default: random)")
	f.StringSliceVar(&s.faults, "faults", nil, "only these kinds, separated by commas: "+strings.Join(faultNames(), ", "))
	f.IntVar(&s.rate, "rate", 3000, "most operations a second")
	f.IntVar(&s.groups, "groups", 0, "how many more groups clients call at random")
	f.DurationVar(&s.roundTrip, "round-trip", 0, "steady round trip between zones, such as 70ms")
	f.BoolVar(&s.soak, "soak", false, fmt.Sprintf("run a steady mix of all features with a fault every few minutes, and fail if anything keeps growing; --rate defaults to %d", soakRate))
	f.BoolVar(&s.platform, "platform", false,
		fmt.Sprintf("replace the machines of a fleet of fleetd processes, with one crash; --groups defaults to %d, "+
			"and --rate to %d", platformObjects, platformRate))
	f.IntVar(&s.rounds, "rounds", 10, "with --platform: how many times every machine is replaced")
	f.DurationVar(&s.grace, "grace", 2*time.Minute, "with --platform: the time between SIGTERM and SIGKILL")
	f.StringVar(&s.fleetd, "fleetd", "", "with --platform: the path of fleetd (default: build it)")
	f.BoolVar(&s.json, "json", false, "report as JSON")
	f.StringVar(&s.dir, "dir", "", "folder for the logs of the nodes (default: a temporary one, which is removed if all checks pass)")
	switch err := f.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%s; see --help", cli.PlainFlagError(err.Error()))
	case f.NArg() > 0:
		return nil, fmt.Errorf("what is %q? All settings are flags; see --help", f.Arg(0))
	case s.duration <= 0:
		return nil, fmt.Errorf("--for is %s: give more than 0s, such as 10m", s.duration)
	case s.rate < 1:
		return nil, fmt.Errorf("--rate is %d: give at least 1", s.rate)
	case s.groups < 0 || s.groups > maxCrowd:
		return nil, fmt.Errorf("--groups is %d: give 0 to %d", s.groups, maxCrowd)
	case s.roundTrip < 0 || s.roundTrip > maxRoundTrip:
		return nil, fmt.Errorf("--round-trip is %s: give 0s to %s", s.roundTrip, maxRoundTrip)
	case s.platform && slices.ContainsFunc([]string{"for", "faults", "round-trip", "soak"}, f.Changed):
		return nil, errors.New("--for, --faults, --round-trip and --soak do not work with --platform; " +
			"--rounds sets the length of its run")
	case !s.platform && slices.ContainsFunc([]string{"rounds", "grace", "fleetd"}, f.Changed):
		return nil, errors.New("--rounds, --grace and --fleetd need --platform")
	case s.rounds < 1:
		return nil, fmt.Errorf("--rounds is %d: give at least 1", s.rounds)
	case s.grace <= platform.StopMargin:
		return nil, fmt.Errorf("--grace is %s: give more than %s, which a node keeps for its exit",
			s.grace, platform.StopMargin)
	case s.soak && s.groups > 0:
		return nil, errors.New("--groups does not work with --soak, which creates its own objects")
	case s.soak && f.Changed("rate") && s.rate < leastSoakRate:
		return nil, fmt.Errorf("--rate is %d: give at least %d with --soak, so that each kind of call is measured", s.rate, leastSoakRate)
	}
	for _, name := range s.faults {
		if !slices.Contains(faultNames(), name) {
			return nil, fmt.Errorf("--faults has %q: give some of %s", name, strings.Join(faultNames(), ", "))
		}
		if _, has := soakFaults[name]; s.soak && !has {
			return nil, fmt.Errorf("--faults has %q: with --soak, give some of %s", name, strings.Join(slices.Sorted(maps.Keys(soakFaults)), ", "))
		}
	}
	if s.soak && !f.Changed("rate") {
		s.rate = soakRate
	}
	if s.platform && !f.Changed("rate") {
		s.rate = platformRate
	}
	if s.platform && s.groups == 0 {
		s.groups = platformObjects
	}
	if !f.Changed("seed") {
		s.seed = rand.Uint64N(1 << 32)
	}
	return s, nil
}
