package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
)

// continuousResult is what continuous prints.
type continuousResult struct {
	Name string `json:"name"`
	options
	Rows      int     `json:"rows,omitempty"`
	IntervalS float64 `json:"interval_s"`

	// These are measured at the fixed rate.
	CallsPerS    float64 `json:"calls_per_s"`
	WorstAgeS    float64 `json:"worst_age_s"` // of the newest point, from its start
	Bases        int     `json:"bases"`
	BytesPerCall float64 `json:"bytes_per_call"` // of the increments

	// These are measured with closed loops, in the median round.
	WithPerS    float64 `json:"with_per_s,omitempty"`
	WithoutPerS float64 `json:"without_per_s,omitempty"`
	Ratio       float64 `json:"calls_ratio,omitempty"`

	Errors int64 `json:"errors"`
}

// continuous is one run of the command.
type continuous struct {
	continuousResult
	Measured
	interval, round time.Duration
	rate            float64
	clients, rounds int
	inFlight        int
	store           series.Dir
	nodes           *children
}

func newContinuousCommand() *cobra.Command {
	b := continuous{continuousResult: continuousResult{Name: "raftfleet"}}
	c := &cobra.Command{
		Use: "continuous", Short: "Measure the age, size and cost of continuous backups", Args: cobra.NoArgs,
		Long: "Calls random objects with a unique index at a fixed rate, and watches the backup directory. Of the\n" +
			"calls, 4% are transactions and 1% change the unique key. Then it compares the throughput of closed loops\n" +
			"with and without backups. With --rows, it updates random rows of 1,000 bytes in one object instead.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := errors.Join(b.options.validate(1), b.Measured.validate(), b.validate()); err != nil {
				return err
			}
			if err := b.run(cmd); err != nil {
				return err
			}
			return b.print(cmd)
		},
	}
	b.options.flags(c, 100_000)
	b.Measured.flags(c.Flags())
	f := c.Flags()
	f.IntVar(&b.Rows, "rows", 0, "rows of the one object that takes the place of the others")
	f.DurationVar(&b.interval, "interval", 10*time.Second, "time between two increments")
	f.Float64Var(&b.rate, "rate", 2000, "calls a second while the age is measured")
	f.IntVar(&b.inFlight, "in-flight", 4096, "most calls in flight in each process at that rate; others start late")
	f.IntVar(&b.clients, "clients", 64, "closed-loop callers in each process")
	f.IntVar(&b.rounds, "rounds", 3, "comparisons of the throughput")
	f.DurationVar(&b.round, "round", 30*time.Second,
		"how long a comparison measures with backups, and without; rounded up to an even number of intervals")
	return c
}

func (b *continuous) validate() error {
	switch {
	case b.Rows < 0 || b.Rows > 10_000_000:
		return fmt.Errorf("--rows %d: give 0 to 10000000", b.Rows)
	case !(b.rate > 0 && b.rate <= 1e6):
		return errors.New("--rate: give more than 0, and at most 1000000")
	case b.inFlight < 1 || b.inFlight > 4096:
		return fmt.Errorf("--in-flight %d: give 1 to 4096", b.inFlight)
	case b.clients < 1 || b.clients > 4096:
		return fmt.Errorf("--clients %d: give 1 to 4096", b.clients)
	case b.rounds < 0 || b.rounds > 99 || b.round <= 0 || b.interval <= 0:
		return errors.New("give 0 to 99 for --rounds, and a positive --round and --interval")
	}
	return nil
}

func (b *continuous) print(cmd *cobra.Command) error {
	title := fmt.Sprintf("continuous: %d objects in %d processes, a point every %s", b.Groups, b.Processes, b.interval)
	rows := []row{
		{"calls a second", fmt.Sprintf("%12.0f", b.CallsPerS)},
		{"worst age of the newest point", fmt.Sprintf("%12.1f s", b.WorstAgeS)},
		{"new bases", fmt.Sprintf("%12d", b.Bases)},
		{"bytes of increments for each call", fmt.Sprintf("%12.0f", b.BytesPerCall)},
	}
	if b.rounds > 0 {
		rates := fmt.Sprintf("%12.0f, %.2f of %.0f", b.WithPerS, b.Ratio, b.WithoutPerS)
		rows = append(rows, row{"closed loops, with backups", rates})
	}
	rows = append(rows, row{"errors", fmt.Sprintf("%12d", b.Errors)})
	return printResult(cmd.OutOrStdout(), b.JSON, b.continuousResult, title, rows)
}

func (b *continuous) run(cmd *cobra.Command) error {
	l := ContinuousLoad{Subscribers: b.Groups, Clients: b.inFlight, Rate: b.rate / float64(b.Processes)}
	if b.Rows > 0 {
		b.Groups, b.Used, l.Subscribers, l.Rows = 1, 1, 0, b.Rows
	}
	// Each half of a round must have whole intervals, or its number of increments would depend on when it begins.
	b.round = (b.round + 2*b.interval - 1).Truncate(2 * b.interval)
	waits := time.Duration(b.rounds+1) * (2*b.round + 6*b.interval + b.Warmup)
	ctx, cancel := b.bounded(cmd.Context(), b.Duration+waits+time.Duration(b.Rows)*time.Millisecond)
	defer cancel()
	dir, err := os.MkdirTemp(b.Dir, "fleetbench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b.store, b.IntervalS = series.Dir(dir), b.interval.Seconds()
	b.background = BackgroundBuild{Continuous: ContinuousBuild{Dir: dir, Interval: b.interval}}
	if b.nodes, err = startChildren(ctx, &b.options, cmd.ErrOrStderr()); err != nil {
		return err
	}
	defer b.nodes.stop()
	if _, err := ask[bool](ctx, b.nodes.first(), "FillContinuous", l); err != nil {
		return err
	}
	b.nodes.say("the objects are filled")
	if err := cmp.Or(b.start(ctx, l), b.awaitPoints(ctx, 2)); err != nil {
		return err
	}
	if err := b.measureAge(ctx); err != nil || b.rounds == 0 {
		return err
	}
	l.Clients, l.Rate = b.clients, 0
	// The rate rises at first, as more objects stay in memory.
	if err := cmp.Or(b.start(ctx, l), sleep(ctx, b.round/2)); err != nil {
		return err
	}
	return b.compare(ctx)
}

func (b *continuous) start(ctx context.Context, l ContinuousLoad) error {
	_, err := askAll[bool](ctx, b.nodes, "LoadContinuous", func(int) any { return l })
	return cmp.Or(err, sleep(ctx, b.Warmup))
}

// list returns the files of the backup, the oldest first, and the start of the newest point.
func (b *continuous) list(ctx context.Context) (files []series.File, newest time.Time, err error) {
	sizes, err := b.store.List(ctx)
	for _, l := range series.Split(sizes) {
		point, _ := l.At(time.Time{}, l.Whole)
		files, newest = l.Files, point.Start
	}
	return files, newest, cmp.Or(err, ctx.Err())
}

// awaitPoints returns when so many points have been made, one after the other.
func (b *continuous) awaitPoints(ctx context.Context, count int) error {
	for since := time.Now(); count > 0; _ = sleep(ctx, 50*time.Millisecond) {
		_, newest, err := b.list(ctx)
		if err != nil {
			return fmt.Errorf("wait for a point: %w", cmp.Or(context.Cause(ctx), err))
		}
		if newest.After(since) {
			since, count = newest, count-1
		}
	}
	return nil
}

// measureAge watches the directory from one point to another, so that the bytes belong to the calls.
func (b *continuous) measureAge(ctx context.Context) (err error) {
	var files []series.File
	_, first, err := b.list(ctx)
	last := first
	began := time.Now()
	b.CallsPerS, err = b.callsWhile(ctx, "age", func() error {
		for err == nil && (time.Since(began) < b.Duration || last.Equal(first)) {
			b.WorstAgeS = max(b.WorstAgeS, time.Since(last).Seconds())
			files, last, err = b.list(ctx)
			_ = sleep(ctx, 100*time.Millisecond) // the next listing reports the end of ctx
		}
		return err
	})
	var bytes int64
	for _, f := range files {
		if f.Start.After(first) && f.Kind == series.Base {
			b.Bases++
		} else if f.Start.After(first) && !f.Start.After(last) {
			bytes += f.Size
		}
	}
	b.BytesPerCall = float64(bytes) / max(b.CallsPerS*last.Sub(first).Seconds(), 1)
	b.nodes.say("the newest point was at most %.1f s old", b.WorstAgeS)
	return err
}

// compare alternates between backups and a pause of them.
func (b *continuous) compare(ctx context.Context) error {
	all := make([]backupRates, b.rounds)
	for i := range all {
		var err error
		if all[i], err = b.compareOnce(ctx); err != nil {
			return err
		}
		b.nodes.say("%.0f calls a second with backups, and %.0f without", all[i].with, all[i].without)
	}
	slices.SortFunc(all, func(x, y backupRates) int { return cmp.Compare(x.with*y.without, y.with*x.without) })
	median := all[len(all)/2]
	b.WithPerS, b.WithoutPerS, b.Ratio = median.with, median.without, median.with/max(median.without, 1)
	return nil
}

// backupRates are calls a second.
type backupRates struct{ with, without float64 }

// compareOnce measures with backups both before and after their pause, so that a steady drift of the rate cancels out.
func (b *continuous) compareOnce(ctx context.Context) (r backupRates, err error) {
	measure := func(phase string, d time.Duration) (float64, error) {
		return b.callsWhile(ctx, phase, func() error { return sleep(ctx, d) })
	}
	before, err := measure("before", b.round/2)
	if err == nil {
		err = cmp.Or(b.pause(ctx), sleep(ctx, b.Warmup))
	}
	if err == nil {
		r.without, err = measure("without", b.round)
	}
	_, resumed := b.setPaused(ctx, false)
	if err = cmp.Or(err, resumed); err == nil {
		err = b.awaitPoints(ctx, 1) // which has all changes of the pause
	}
	if err != nil {
		return r, err
	}
	after, err := measure("after", b.round/2)
	r.with = (before + after) / 2
	return r, err
}

// pause returns when the writer has made one more increment, which then waits for the store.
func (b *continuous) pause(ctx context.Context) error {
	for {
		waits, err := b.setPaused(ctx, true)
		if waits || err != nil {
			return err
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

func (b *continuous) setPaused(ctx context.Context, paused bool) (waits bool, _ error) {
	all, err := askAll[bool](ctx, b.nodes, "PauseBackups", func(int) any { return paused })
	return slices.Contains(all, true), err
}

// callsWhile returns the calls a second that succeed until f returns. Profiles have the name of the phase.
func (b *continuous) callsWhile(ctx context.Context, phase string, f func() error) (float64, error) {
	profiles := func(i int) any { return b.in(i).Profiles.also(phase) }
	if _, err := askAll[Usage](ctx, b.nodes, "Begin", profiles); err != nil {
		return 0, err
	}
	perS, failed, err := b.nodes.countCalls(ctx, "ContinuousCalls", f)
	b.Errors += failed
	_, ended := askAll[Usage](ctx, b.nodes, "End", func(int) any { return true })
	return perS, cmp.Or(err, ended)
}
