//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/testing/platform"
)

// With --platform, package platform replaces the machines of a fleet of fleetd processes under load. platform_cloud.go
// provides the machines, and platform_load.go makes and checks the calls.

const (
	platformRate, platformObjects = 200, 5000
	leastMachines, mostMachines   = 3, 9
	// stepPause is the time between two steps, and scaledPause the time for which the fleet rebalances before it shrinks
	// again.
	stepPause, scaledPause = time.Second, 15 * time.Second
)

// platformRounds are the ways to replace every machine once. A run takes them in turn.
var platformRounds = [][]platform.Action{{platform.BlueGreen}, {platform.Surge}, {platform.ScaleOut, platform.ScaleIn}}

// platformReport is the part of the report that only --platform has.
type platformReport struct {
	Steps         []replacement  `json:"steps"`
	Events        map[string]int `json:"events"`
	LostWrites    int            `json:"lost_writes"`
	FailedCalls   int            `json:"failed_calls"` // through ready nodes, apart from the crash
	FailedAtCrash int            `json:"failed_at_crash"`
}

// replacement describes one step of the platform.
type replacement struct {
	Round       int             `json:"round"`
	Action      platform.Action `json:"action"`
	Crash       bool            `json:"crash"`
	Seconds     float64         `json:"seconds"`
	SlowestStop float64         `json:"slowest_stop_seconds"` // from SIGTERM to the exit
	SlowestCall float64         `json:"slowest_call_seconds"`
}

// platformRun is one run with --platform. The mutex of chaos guards result and step.
type platformRun struct {
	*chaos
	cloud   *cloud
	objects []storedObject
	fleetID ident.FleetID
	result  platformReport
	step    replacement
}

// runPlatform founds a fleet, replaces its machines and returns the report.
func runPlatform(ctx context.Context, s *settings, errs io.Writer) (_ *report, err error) {
	runtime.LockOSThread() // the system kills the nodes when the thread that started them ends
	defer runtime.UnlockOSThread()
	r := &platformRun{chaos: &chaos{settings: s, errs: errs, began: time.Now()}, objects: make([]storedObject, s.groups)}
	r.report = report{Seed: s.seed, Logs: s.dir, Platform: &r.result}
	if s.dir == "" {
		if r.report.Logs, err = os.MkdirTemp("", "fleetchaos-"); err != nil {
			return nil, err
		}
	}
	if r.cloud, err = newCloud(ctx, r, r.report.Logs); err != nil {
		return nil, err
	}
	defer r.cloud.close()
	fmt.Fprintf(errs, "fleetchaos: seed %d; the logs of the nodes are in %s\n", s.seed, r.report.Logs)
	random := rand.New(rand.NewPCG(s.seed, 0))
	p := platform.New(platform.Config{
		Min: leastMachines, Max: mostMachines, Zones: zoneCount, Grace: s.grace, Leaves: true, ReuseAddresses: true,
	}, r.cloud, random)
	if err = p.Found(); err == nil {
		err = r.callAll(ctx, true)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; the logs of the nodes are in %s", err, r.report.Logs)
	}
	stopLoad := r.startLoad()
	if err := r.replaceMachines(ctx, p, random); err != nil && ctx.Err() == nil {
		r.violation(err.Error(), "")
	}
	stopLoad()
	if err := r.callAll(context.WithoutCancel(ctx), false); err != nil {
		r.violation(fmt.Sprintf("the final audit is incomplete: %v", err), "")
	}
	r.cloud.close()
	r.result.Events = p.Counts
	r.complete()
	if len(r.report.Violations) == 0 && s.dir == "" {
		os.RemoveAll(r.report.Logs)
		r.report.Logs = ""
	}
	return &r.report, nil
}

// replaceMachines runs all rounds. A machine crashes in the last step of one of them.
func (r *platformRun) replaceMachines(ctx context.Context, p *platform.Platform, random *rand.Rand) error {
	if err := r.checkFleet(ctx); err != nil {
		return err
	}
	crashIn := random.IntN(r.settings.rounds)
	for round := range r.settings.rounds {
		for _, action := range platformRounds[round%len(platformRounds)] {
			if action == platform.ScaleIn {
				pause(ctx, scaledPause)
			} else {
				pause(ctx, stepPause)
			}
			step := platform.Step{
				Action: action, EarlyDNS: random.IntN(2) == 0, Crash: round == crashIn &&
					action != platform.ScaleOut, LoseDisks: true,
			}
			step.CrashAfter = time.Duration(random.Int64N(int64(2 * time.Second)))
			r.progress(fmt.Sprintf("round %d: %s", round+1, action))
			began := time.Now()
			err := p.Run(step)
			r.record(func() {
				r.step.Round, r.step.Action, r.step.Crash, r.step.Seconds = round+1, action, step.Crash, time.Since(began).Seconds()
				r.result.Steps, r.step = append(r.result.Steps, r.step), replacement{}
			})
			if err == nil {
				err = r.checkFleet(ctx)
			}
			if err != nil {
				return fmt.Errorf("round %d, %s: %w", round+1, action, err)
			}
		}
	}
	return nil
}

func (r *platformRun) record(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// checkFleet checks that all ready nodes are in the first fleet, and that none of them lists a node that has left.
func (r *platformRun) checkFleet(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, wholeLimit) // a node's copy of the catalog may lag
	defer cancel()
	return insist(ctx, func() error {
		ready := r.cloud.ready()
		if len(ready) == 0 {
			return errNoneReady
		}
		for _, p := range ready {
			s, err := httpapi.Ask(ctx, p.client, api.Status, api.About{})
			if err != nil {
				return fmt.Errorf("the status of node %s: %w", p.name, err)
			}
			if r.fleetID == 0 {
				r.fleetID = s.FleetID
			}
			if s.FleetID != r.fleetID {
				return fmt.Errorf("node %s is in fleet %v, and the first nodes were in %v", p.name, s.FleetID, r.fleetID)
			}
			for _, n := range s.Nodes {
				if slices.Contains(r.cloud.left, n.Name) {
					return fmt.Errorf("node %s has exited with 0, and node %s lists it as %s", n.Name, p.name, n.State)
				}
			}
		}
		return nil
	})
}

var errNoneReady = errors.New("no node is ready")

func (r *platformReport) print(w io.Writer) {
	fmt.Fprintln(w, "\nReplacements, in seconds")
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "round\taction\ttook\tslowest stop\tslowest call\t")
	for _, s := range r.Steps {
		if s.Crash {
			s.Action += " with a crash"
		}
		fmt.Fprintf(table, "%d\t%s\t%.1f\t%.1f\t%.2f\t\n", s.Round, s.Action, s.Seconds, s.SlowestStop, s.SlowestCall)
	}
	table.Flush()
	fmt.Fprintf(w, "\nlost writes: %d\n", r.LostWrites)
	fmt.Fprintf(w, "failed calls through ready nodes: %d, and %d more within %s of the crash\n",
		r.FailedCalls, r.FailedAtCrash, crashShadow)
}
