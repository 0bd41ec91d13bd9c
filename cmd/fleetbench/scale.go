package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
)

// scaleResult is what scale prints.
type scaleResult struct {
	Name      string       `json:"name"`
	Processes int          `json:"processes"`
	Clients   int          `json:"clients_per_process"`
	Type      string       `json:"type"`
	Rounds    int          `json:"rounds"`
	Points    []scalePoint `json:"points"`
}

// scalePoint has the medians of all rounds for one number of groups.
type scalePoint struct {
	Groups   int       `json:"groups"`
	Commands scaleRate `json:"commands"`
	Queries  scaleRate `json:"queries"`
}

type scaleRate struct {
	OpsPerS   float64 `json:"ops_per_s"`
	Least     float64 `json:"least_ops_per_s"` // of a round
	Most      float64 `json:"most_ops_per_s"`
	OfFirst   float64 `json:"of_first"` // the rate, relative to that of the fewest groups in the same round
	P99       float64 `json:"p99_ms"`
	CPUPerOp  float64 `json:"cpu_us_per_op"`
	RSS       float64 `json:"rss_mb"`
	Failed    int64   `json:"failed"`    // errors and refusals of all rounds
	Elections int64   `json:"elections"` // of all rounds
}

func newScaleCommand() *cobra.Command {
	var o options
	var m Measured
	var counts []int
	var rounds int
	var plot string
	l := load{Payload: 16, Target: "random"}
	c := &cobra.Command{
		Use: "scale", Short: "Measure the rate of random calls against the number of groups", Args: cobra.NoArgs,
		Long: "In each round, starts a fleet for each number of groups, and measures commands and then queries, as write and read do\n" +
			"with --target random. Prints the medians of the rounds. Ratios are to the fewest groups in the same round.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if counts = slices.Compact(slices.Sorted(slices.Values(counts))); len(counts) < 2 || rounds < 1 || rounds > 100 {
				return errors.New("give at least two numbers for --groups, and 1 to 100 for --rounds")
			}
			for _, o.Groups = range counts {
				o.Used = -1
				if err := cmp.Or(o.validate(1), l.validate([]string{l.Type}), m.validate()); err != nil {
					return err
				}
			}
			r, err := measureScale(cmd.Context(), o, l, m, counts, rounds, cmd.ErrOrStderr())
			if err == nil {
				err = r.print(cmd.OutOrStdout(), o.JSON)
			}
			if err == nil && plot != "" {
				err = os.WriteFile(plot, r.plot(), 0o644)
			}
			return err
		},
	}
	o.fleetFlags(c)
	f := c.Flags()
	f.IntSliceVar(&counts, "groups", []int{48, 1000, 10_000, 100_000}, "numbers of groups")
	f.IntVar(&rounds, "rounds", 3, "how often each is measured")
	f.IntVar(&l.Clients, "clients", 256, "closed-loop clients in each process")
	f.StringVar(&l.Type, "type", "raw", "raw, machine or object, as for write")
	f.IntVar(&l.State, "state", 100, "about how many bytes the encoded state of an account has")
	f.StringVar(&plot, "plot", "", "also write a plot to this SVG file")
	m.timeFlags(f)
	return c
}

func measureScale(ctx context.Context, o options, l load, m Measured, counts []int, rounds int, progress io.Writer) (scaleResult, error) {
	r := scaleResult{Name: "raftfleet", Processes: o.Processes, Clients: l.Clients, Type: l.Type, Rounds: rounds}
	commands, queries := make([][]totals, len(counts)), make([][]totals, len(counts)) // by count and round
	for round := range rounds {
		for i, groups := range counts {
			o.Groups, o.Used = groups, groups
			write, read, err := measureBoth(ctx, &o, l, m, progress)
			if err != nil {
				return r, fmt.Errorf("round %d with %d groups: %w", round+1, groups, err)
			}
			fmt.Fprintf(progress, "round %d, %d groups: %.0f commands and %.0f queries a second\n", round+1, groups, write.OpsPerS, read.OpsPerS)
			commands[i], queries[i] = append(commands[i], write), append(queries[i], read)
		}
	}
	for i, groups := range counts {
		r.Points = append(r.Points, scalePoint{groups, summarize(commands[i], commands[0]), summarize(queries[i], queries[0])})
	}
	return r, nil
}

// measureBoth measures commands and then queries in one fleet.
func measureBoth(ctx context.Context, o *options, l load, m Measured, progress io.Writer) (write, read totals, err error) {
	ctx, cancel := o.bounded(ctx, 2*(m.Warmup+m.Duration))
	defer cancel()
	c, err := startLoaded(ctx, o, l, progress)
	if err != nil {
		return write, read, err
	}
	defer c.stop()
	l.Kind = "write"
	if write, err = c.drive(ctx, l, m); err == nil {
		l.Kind = "read"
		read, err = c.drive(ctx, l, m)
	}
	return write, read, err
}

// summarize returns the medians of some rounds. first has the same rounds with the fewest groups.
func summarize(rounds, first []totals) scaleRate {
	median := func(of func(round int) float64) float64 {
		values := make([]float64, len(rounds))
		for i := range values {
			values[i] = of(i)
		}
		slices.Sort(values)
		return (values[len(values)/2] + values[(len(values)-1)/2]) / 2
	}
	s := scaleRate{
		OpsPerS:  median(func(i int) float64 { return rounds[i].OpsPerS }),
		OfFirst:  median(func(i int) float64 { return rounds[i].OpsPerS / max(first[i].OpsPerS, 1) }),
		P99:      median(func(i int) float64 { return rounds[i].P99 }),
		CPUPerOp: median(func(i int) float64 { return rounds[i].CPUPerOp }),
		RSS:      median(func(i int) float64 { return float64(rounds[i].RSS) }),
		Least:    rounds[0].OpsPerS,
	}
	for _, t := range rounds {
		s.Least, s.Most = min(s.Least, t.OpsPerS), max(s.Most, t.OpsPerS)
		s.Failed, s.Elections = s.Failed+t.Errors+int64(t.RefusedPerS*t.DurationS), s.Elections+t.Elections
	}
	return s
}

// scaleKinds are the two curves.
var scaleKinds = []struct {
	name, color string
	of          func(scalePoint) scaleRate
}{
	{"commands", "#0b62c4", func(p scalePoint) scaleRate { return p.Commands }},
	{"queries", "#c2570c", func(p scalePoint) scaleRate { return p.Queries }},
}

func (r scaleResult) setting() string {
	return fmt.Sprintf("%d processes × %d clients, type %s, medians of %d rounds", r.Processes, r.Clients, r.Type, r.Rounds)
}

func (r scaleResult) print(w io.Writer, asJSON bool) error {
	rows := []row{{"", fmt.Sprintf("%9s %6s %10s %10s %9s %7s %9s", "a second", "ratio", "CPU each", "p99", "memory", "failed", "elections")}}
	for _, kind := range scaleKinds {
		for _, p := range r.Points {
			s := kind.of(p)
			rows = append(rows, row{
				fmt.Sprintf("%s, %d groups", kind.name, p.Groups),
				fmt.Sprintf("%9.0f %6.2f %7.1f µs %7.1f ms %6.0f MB %7d %9d", s.OpsPerS, s.OfFirst, s.CPUPerOp, s.P99, s.RSS, s.Failed, s.Elections),
			})
		}
	}
	return printResult(w, asJSON, r, "scale: "+r.setting(), rows)
}
