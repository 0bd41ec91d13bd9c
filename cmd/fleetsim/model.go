package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/model/deploys"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/functions"
	"github.com/raftfleet/raftfleet/internal/testing/model/indexes"
	"github.com/raftfleet/raftfleet/internal/testing/model/past"
	"github.com/raftfleet/raftfleet/internal/testing/model/points"
	"github.com/raftfleet/raftfleet/internal/testing/model/work"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

// shrinkRuns is how often a case of the model may run again to make it smaller.
const shrinkRuns = 400

func models(events io.Writer, features model.Features, theme string) (all []driver.Runner) {
	fleets := sim.Rig(events)
	simulated := model.Simulated(fleets)
	for _, t := range []model.Target{
		model.Grouptest, simulated, model.Client, model.HTTP,
		model.Grouptest.WithTables(), simulated.WithTables(), model.Client.WithTables(),
	} {
		all = append(all, model.New(t, features))
	}
	return append(all,
		deploys.New(fleets, deploys.Theme(theme)),
		past.New(fleets, past.Theme(theme)),
		work.New(fleets, work.Theme(theme)),
		indexes.New(fleets, indexes.Theme(theme)),
		functions.New(fleets, theme),
		functions.NewProgress(fleets, theme),
		points.New(fleets, points.Theme(theme)),
	)
}

// runModel runs the cases of the models until one fails, and returns the exit status.
func runModel(ctx context.Context, s *settings, stdout, stderr io.Writer) int {
	search := driver.Search{First: s.first, Count: s.count, Workers: s.workers, Verbose: s.trace}
	if s.one {
		search.Count = max(s.count, 1)
	}
	var events io.Writer
	if s.trace {
		events, search.Workers = stdout, 1
	} else if !s.noShrink {
		search.ShrinkRuns = shrinkRuns
	}
	chosen := slices.DeleteFunc(models(events, s.features, s.theme), func(m driver.Runner) bool {
		return s.target != "all" && s.target != m.String()
	})
	if len(chosen) == 0 || s.json {
		fmt.Fprintf(stderr, "fleetsim: --level model takes --target all or one of %v, and has no --json\n",
			models(nil, 0, ""))
		return 2
	}
	if s.duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.duration)
		defer cancel()
	}
	if !search.Run(ctx, stdout, chosen...) {
		return 1
	}
	return 0
}
