package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
)

// nodesResult is what nodes prints.
type nodesResult struct {
	Name   string       `json:"name"`
	Points []nodesPoint `json:"points"`
}

// nodesPoint has the medians of all rounds for one load and one number of nodes.
type nodesPoint struct {
	Load     string    `json:"load"`
	Nodes    int       `json:"nodes"`
	Together float64   `json:"one_fleet_cpu_us"`
	Apart    float64   `json:"fleets_of_three_cpu_us"`
	Ratio    float64   `json:"ratio"`
	Ratios   []float64 `json:"ratios"` // of each round
}

// nodesLoad is a load that nodes can measure, and the color of its curve.
type nodesLoad struct {
	name, color string
	load
}

var nodesLoads = []nodesLoad{
	{"commands", "#0b62c4", load{Kind: "write", Type: "object", Via: "node"}},
	{"queries", "#c2570c", load{Kind: "read", Type: "raw", Via: "node"}},
	{"client", "#1a7f37", load{Kind: "write", Type: "object", Via: "client"}},
}

func nodesLoadIndex(name string) int {
	return slices.IndexFunc(nodesLoads, func(l nodesLoad) bool { return l.name == name })
}

// nodesRun holds the flags of nodes.
type nodesRun struct {
	options
	measured                    Measured
	sizes                       []int
	loads, from                 []string
	rounds, clients, groupsEach int
	plot                        string
}

func newNodesCommand() *cobra.Command {
	var n nodesRun
	c := &cobra.Command{
		Use: "nodes", Short: "Measure the CPU time of a call against the number of nodes", Args: cobra.NoArgs,
		Long: "Compares one fleet with separate fleets of three nodes that run side by side, so that both have the\n" +
			"same processes, groups and callers. Each call goes to a random group. The two take turns in each\n" +
			"round. A ratio of 1 means that each further node adds as much throughput as the first ones did.",
		RunE: func(cmd *cobra.Command, _ []string) error { return n.run(cmd) },
	}
	n.runFlags(c)
	f := c.Flags()
	f.IntSliceVar(&n.sizes, "processes", []int{6, 12, 24}, "numbers of nodes, each a multiple of three")
	f.StringSliceVar(&n.loads, "loads", []string{"commands", "queries", "client"},
		"commands to objects, queries of minimal state machines, or commands through fleet/client")
	f.IntVar(&n.rounds, "rounds", 3, "how often each is measured")
	f.IntVar(&n.clients, "clients", 64, "closed-loop clients in each process")
	f.IntVar(&n.groupsEach, "groups-per-process", 333, "groups for each process")
	f.DurationVar(&n.measured.Duration, "duration", 12*time.Second, "measured time")
	f.DurationVar(&n.measured.Warmup, "warmup", 6*time.Second, "time before it")
	f.StringVar(&n.plot, "plot", "", "also write a plot to this SVG file")
	f.StringSliceVar(&n.from, "from", nil, "instead of measuring, combine these files with the output of --json")
	return c
}

func (n *nodesRun) run(cmd *cobra.Command) error {
	points, err := readNodesPoints(n.from)
	if len(n.from) == 0 {
		points, err = n.measure(cmd.Context(), cmd.ErrOrStderr())
	}
	if len(points) == 0 {
		return cmp.Or(err, errors.New("no results: give --processes and --loads, or --from"))
	}
	slices.SortStableFunc(points, func(a, b nodesPoint) int {
		return cmp.Or(nodesLoadIndex(a.Load)-nodesLoadIndex(b.Load), a.Nodes-b.Nodes)
	})
	r := nodesResult{Name: "raftfleet", Points: points}
	err = errors.Join(err, r.print(cmd.OutOrStdout(), n.JSON)) // a late failure does not lose the earlier points
	if err != nil || n.plot == "" {
		return err
	}
	return os.WriteFile(n.plot, r.plot(), 0o644)
}

// readNodesPoints reads saved results. If two files have the same point, the later one wins.
func readNodesPoints(files []string) (points []nodesPoint, _ error) {
	for _, file := range files {
		var saved nodesResult
		b, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(b, &saved)
		}
		if err != nil {
			return nil, fmt.Errorf("--from %s: %w", file, err)
		}
		for _, p := range saved.Points {
			if p.Nodes < 3 || nodesLoadIndex(p.Load) < 0 {
				return nil, fmt.Errorf("--from %s: give the output of fleetbench nodes --json", file)
			}
			points = slices.DeleteFunc(points, func(q nodesPoint) bool { return q.Load == p.Load && q.Nodes == p.Nodes })
			points = append(points, p)
		}
	}
	return points, nil
}

func (n *nodesRun) validate() error {
	for _, size := range n.sizes {
		if size < 3 || size > 126 || size%3 != 0 {
			return fmt.Errorf("--processes %d: give multiples of three, up to 126", size)
		}
	}
	switch {
	case slices.ContainsFunc(n.loads, func(name string) bool { return nodesLoadIndex(name) < 0 }):
		return fmt.Errorf("--loads %v: give commands, queries or client", n.loads)
	case n.rounds < 1 || n.rounds > 100:
		return fmt.Errorf("--rounds %d: give 1 to 100", n.rounds)
	case n.groupsEach < 1 || n.groupsEach > 10_000:
		return fmt.Errorf("--groups-per-process %d: give 1 to 10000", n.groupsEach)
	case n.clients < 1 || n.clients > maxClients:
		return fmt.Errorf("--clients %d: give 1 to %d", n.clients, maxClients)
	}
	return n.measured.validate()
}

func (n *nodesRun) measure(ctx context.Context, progress io.Writer) (points []nodesPoint, err error) {
	err = n.validate()
	if err != nil {
		return nil, err
	}
	for _, size := range n.sizes {
		for _, name := range n.loads {
			p, err := n.point(ctx, nodesLoads[nodesLoadIndex(name)], size, progress)
			if err != nil {
				return points, fmt.Errorf("%s with %d nodes: %w", name, size, err)
			}
			points = append(points, p)
		}
	}
	return points, nil
}

func (n *nodesRun) point(ctx context.Context, l nodesLoad, size int, progress io.Writer) (nodesPoint, error) {
	l.Clients, l.Payload, l.State, l.Target, l.With = n.clients, 16, 100, "random", "nothing"
	p := nodesPoint{Load: l.name, Nodes: size}
	var aparts, togethers []float64
	for round := range n.rounds {
		apart, err := n.cost(ctx, l.load, size/3, 3)
		if err != nil {
			return p, err
		}
		together, err := n.cost(ctx, l.load, 1, size)
		if err != nil {
			return p, err
		}
		fmt.Fprintf(progress, "%s, %d nodes, round %d: %.0f µs in one fleet, %.0f µs in fleets of three\n",
			l.name, size, round+1, together, apart)
		aparts, togethers = append(aparts, apart), append(togethers, together)
		p.Ratios = append(p.Ratios, together/apart)
	}
	p.Apart, p.Together, p.Ratio = median(aparts), median(togethers), median(p.Ratios)
	return p, nil
}

// cost runs fleets side by side, and returns the mean CPU time of a call in microseconds. The load begins when all
// fleets are ready, because a fleet that had the cores to itself would have other costs.
func (n *nodesRun) cost(ctx context.Context, l load, fleets, size int) (float64, error) {
	o := n.options
	o.Processes, o.Groups, o.Used, o.admin = size, size*n.groupsEach, size*n.groupsEach, l.Via != "node"
	ctx, cancel := o.bounded(ctx, n.measured.Warmup+n.measured.Duration+time.Duration(fleets*size)*5*time.Second)
	defer cancel()
	all, costs := make([]*children, fleets), make([]float64, fleets)
	err := forEach(fleets, func(i int) (err error) {
		all[i], err = startLoaded(ctx, &o, l, io.Discard)
		return err
	})
	for _, c := range all {
		if c != nil {
			defer c.stop()
		}
	}
	if err != nil {
		return 0, err
	}
	err = forEach(fleets, func(i int) error {
		t, err := all[i].drive(ctx, l, n.measured)
		if err == nil && t.Errors > 0 {
			err = fmt.Errorf("%d calls failed, the first with: %s", t.Errors, t.FirstError)
		}
		costs[i] = t.CPUPerOp
		return err
	})
	return total(costs) / float64(fleets), err
}

func (r nodesResult) print(w io.Writer, asJSON bool) error {
	rows := []row{{"", fmt.Sprintf("%12s %12s %6s  %s", "fleets of 3", "one fleet", "ratio", "rounds")}}
	for _, p := range r.Points {
		rows = append(rows, row{
			fmt.Sprintf("%s, %d nodes", p.Load, p.Nodes),
			fmt.Sprintf("%9.0f µs %9.0f µs %6.2f  %.2f", p.Apart, p.Together, p.Ratio, p.Ratios),
		})
	}
	return printResult(w, asJSON, r, "nodes: CPU time of a call on all nodes together, medians", rows)
}
