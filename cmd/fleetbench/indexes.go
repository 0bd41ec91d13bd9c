package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

// indexBench is one run of the command.
type indexBench struct {
	prepared []*shop
	options
	shopCalls
	duration, sustained time.Duration
	rounds, clients     int
	loads               []string
	fleetctl            string

	nodes   *children
	highest float64 // inserts a second with the lagging index
	figures map[string]float64
	lines   []row
}

// An indexMeasurement has the names of the types that it needs.
type indexMeasurement struct {
	name, types string
	run         func(*indexBench, context.Context) error
}

// indexMeasurements are in the order in which they run. Those that add rows come last.
var indexMeasurements = []indexMeasurement{
	{"build", "unique lagging", func(*indexBench, context.Context) error { return nil }}, // each index is timed when it is deployed
	{"lookup", "unique", func(b *indexBench, ctx context.Context) error {
		return b.compare(ctx, "plain queries", b.queries(), b.lookups())
	}},
	{"latency", "unique lagging", (*indexBench).latencies},
	{"update", "plain unique lagging", func(b *indexBench, ctx context.Context) error {
		return b.compare(ctx, "without an index", b.updates(b.plain), b.updates(b.unique), b.updates(b.lagging))
	}},
	{"unique", "plain unique", func(b *indexBench, ctx context.Context) error {
		return b.compare(ctx, "transfers", b.transfers(), b.inserts(b.unique))
	}},
	{"lagging", "plain lagging", func(b *indexBench, ctx context.Context) error {
		return b.compare(ctx, "without an index", b.inserts(b.plain), b.inserts(b.lagging))
	}},
	{"sustain", "plain lagging", (*indexBench).sustain},
	{"lag", "lagging", (*indexBench).lag},
}

func newIndexesCommand() *cobra.Command {
	b := indexBench{options: options{Processes: 3, Used: -1, admin: true, shopBuild: &ShopBuild{}}, figures: map[string]float64{}}
	var all []string
	for _, m := range indexMeasurements {
		all = append(all, m.name)
	}
	c := &cobra.Command{
		Use: "indexes", Short: "Measure global indexes against the same work without them", Args: cobra.NoArgs,
		Long: "Imports rows of 200 bytes into three types, and restarts the nodes to give one type a unique index and another a lagging one.\n" +
			"Callers in this process then call through package client. The loads that a ratio compares take turns, and their medians count.\n" +
			"The name of each profile ends with that of its load.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := b.check(all); err != nil {
				return err
			}
			if err := b.run(cmd.Context(), cmd.ErrOrStderr()); err != nil {
				return err
			}
			b.figures["rows"], b.figures["objects"] = float64(b.rows), float64(b.objects)
			title := fmt.Sprintf("indexes: %d rows in %d objects of each type, 3 processes", b.rows, b.objects)
			return printResult(cmd.OutOrStdout(), b.JSON, b.figures, title, b.lines)
		},
	}
	b.runFlags(c)
	f := c.Flags()
	b.Profiles.flags(f)
	f.Int64Var(&b.rows, "rows", 1_000_000, "rows of each type")
	f.Int64Var(&b.objects, "objects", 1000, "objects of each type")
	f.Int64Var(&b.memory.ProcessMB, "memory", 4096, "MiB for each process, which should hold all rows; 0 is no limit")
	f.DurationVar(&b.duration, "duration", 2*time.Second, "measured time of one round of a load")
	f.IntVar(&b.rounds, "rounds", 3, "rounds of each load")
	f.DurationVar(&b.sustained, "sustain", time.Minute, "measured time of the load sustain, which shows whether the lag grows")
	f.IntVar(&b.clients, "clients", 256, "callers")
	f.StringSliceVar(&b.loads, "loads", all, "what to measure")
	f.StringVar(&b.fleetctl, "fleetctl", "fleetctl", "the program that imports the rows")
	return c
}

func (b *indexBench) check(loads []string) error {
	switch {
	case b.objects < 2 || b.objects > 100_000 || b.rows < max(b.objects, 100) || b.rows > 40_000_000:
		return errors.New("give 2 to 100000 for --objects, and 100 to 40000000 for --rows, with a row for each object")
	case min(b.duration, b.sustained) < 100*time.Millisecond || max(b.duration, b.sustained) > 10*time.Minute:
		return errors.New("give 100ms to 10m for --duration and --sustain")
	case b.rounds < 1 || b.rounds > 20 || b.clients < 1 || b.clients > 4096:
		return errors.New("give 1 to 20 for --rounds, and 1 to 4096 for --clients")
	case b.memory.ProcessMB != 0 && b.memory.ProcessMB < 64 || b.memory.ProcessMB > 1<<20:
		return errors.New("give 0, or 64 to 1048576, for --memory")
	case len(b.loads) == 0 || slices.ContainsFunc(b.loads, func(name string) bool { return !slices.Contains(loads, name) }):
		return fmt.Errorf("give some of %s for --loads", strings.Join(loads, ", "))
	}
	b.Groups = 3 * int(b.objects)
	return b.validate(3)
}

func (b *indexBench) run(ctx context.Context, progress io.Writer) (err error) {
	ctx, cancel := b.bounded(ctx, 2*b.sustained+time.Duration(30*b.rounds)*b.duration+time.Duration(b.rows)*500*time.Microsecond)
	defer cancel()
	if b.nodes, err = startChildren(ctx, &b.options, progress); err != nil {
		return err
	}
	defer b.nodes.stop()
	b.shops = newShops(ShopBuild{Indexed: []string{"unique", "lagging"}})
	chosen := slices.DeleteFunc(slices.Clone(indexMeasurements), func(m indexMeasurement) bool { return !slices.Contains(b.loads, m.name) })
	for _, s := range []*shop{b.plain, b.unique, b.lagging} {
		if slices.ContainsFunc(chosen, func(m indexMeasurement) bool { return strings.Contains(m.types, s.TypeName()) }) {
			if err := b.prepare(ctx, s); err != nil {
				return fmt.Errorf("prepare the type %s: %w", s.TypeName(), err)
			}
		}
	}
	return b.connected(ctx, func(string) error {
		for _, m := range chosen {
			err := b.warm(ctx, m)
			if err == nil {
				err = m.run(b, ctx)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
		}
		return nil
	})
}

// connected spreads the leaders, and calls f with a client in b.remote and the address of a node. A restart changes the addresses.
func (b *indexBench) connected(ctx context.Context, f func(admin string) error) error {
	if _, err := ask[[]int](ctx, b.nodes.first(), "Spread", b.Processes); err != nil {
		return err
	}
	return b.withClient(ctx, f)
}

func (b *indexBench) withClient(ctx context.Context, f func(admin string) error) error {
	admins, err := askAll[string](ctx, b.nodes, "AdminAddr", func(int) any { return true })
	if err != nil {
		return err
	}
	remote, err := client.New(client.Config{Addresses: admins})
	if err != nil {
		return err
	}
	defer remote.Close()
	b.remote = remote
	return f(admins[0])
}

// prepare creates the objects of a type, imports their rows, and then deploys the type's index.
func (b *indexBench) prepare(ctx context.Context, s *shop) error {
	b.prepared = append(b.prepared, s)
	var imported, built float64 // seconds
	err := b.connected(ctx, func(admin string) error {
		file := filepath.Join(b.nodes.dir, "rows.csv")
		err := errors.Join(b.openAll(ctx, s), b.writeCSV(file, s))
		if err == nil {
			fleetctl := sqlBench{fleetctl: b.fleetctl, addr: admin, dir: b.nodes.dir}
			imported, err = medianTime(1, func() error { return fleetctl.control(ctx, "import", s.TypeName()+"_customers", file, "-y") })
			b.nodes.say("%s: imported in %.1f s", s.TypeName(), imported)
		}
		return err
	})
	if err != nil || s.catchUp == nil {
		return err
	}
	if built, err = b.deploy(ctx, s); err != nil {
		return err
	}
	b.nodes.say("%s: indexed in %.1f s", s.TypeName(), built)
	b.ratio("build_"+s.TypeName(), "build-"+s.TypeName(), float64(b.rows)/built, float64(b.rows)/imported, "imported")
	return b.withClient(ctx, func(string) (err error) { // idle objects stay on disk after a restart, without a leader
		for _, s := range b.prepared {
			err = errors.Join(err, b.openAll(ctx, s))
		}
		return err
	})
}

// warm loads all replicas of the objects that a measurement needs. They were unloaded while others were measured, and their loads would outweigh its calls.
func (b *indexBench) warm(ctx context.Context, m indexMeasurement) (err error) {
	for _, s := range b.prepared {
		if strings.Contains(m.types, s.TypeName()) && m.name != "build" {
			for range 2 { // a follower stays on disk for a group's first commands
				err = errors.Join(err, b.openAll(ctx, s))
			}
			err = errors.Join(err, onlyError(b.round(ctx, b.updates(s), b.clients)))
		}
	}
	return err
}

// openAll creates or loads all objects of a type.
func (b *indexBench) openAll(ctx context.Context, s *shop) error {
	return forEach(int(b.objects), func(i int) error { return onlyError(s.open.Call(ctx, b.remote, b.object(s, int64(i)))) })
}

// deploy restarts one node after another with the index of a type. It returns the seconds from the start of the last one until the index is ready.
func (b *indexBench) deploy(ctx context.Context, s *shop) (seconds float64, err error) {
	c := b.nodes
	c.shops.Indexed = append(c.shops.Indexed, s.TypeName())
	var began time.Time
	for _, p := range slices.Clone(c.all) {
		if _, err := ask[bool](ctx, p, "Close", true); err != nil {
			return 0, err
		}
		c.kill(p)
		began = time.Now()
		if _, err := c.launch(ctx, p.name, p.dir, c.addresses()); err != nil {
			return 0, err
		}
	}
	if _, err := ask[Usage](ctx, c.first(), "Begin", b.Profiles.also("build-"+s.TypeName())); err != nil {
		return 0, err
	}
	read := b.pages()
	if s == b.unique {
		read = b.lookups()
	}
	err = b.withClient(ctx, func(string) error {
		for {
			if err := read.call(ctx); !group.IsTemporary(err) || sleep(ctx, 50*time.Millisecond) != nil {
				seconds = time.Since(began).Seconds()
				return err
			}
		}
	})
	return seconds, errors.Join(err, onlyError(ask[Usage](ctx, c.first(), "End", true)))
}

func (b *indexBench) measured(name string, length time.Duration) Measured {
	return Measured{Warmup: b.duration / 4, Duration: length, Profiles: b.Profiles.also(name)}
}

// drive runs a load, and waits until its index has caught up, so that the next load does not pay for it.
func (b *indexBench) drive(ctx context.Context, l shopLoad, clients int, offered float64, m Measured) (rowsRate, error) {
	d := drive{groups: 1, name: func(int) string { return "" }, load: load{Clients: clients, Rate: offered}}
	d.call = func(ctx context.Context, _ string) error { return l.call(ctx) }
	rate, err := b.nodes.driveFromHere(ctx, &d, m)
	ended := time.Now()
	if err == nil && l.catchUp != nil {
		err = l.catchUp(ctx, b.remote)
	}
	if err != nil {
		return rate, fmt.Errorf("%s: %w", l.name, err)
	}
	b.nodes.say("%s: %.0f a second, %.0f µs of CPU each, p99 %.1f ms, caught up in %.2f s", l.name, rate.OpsPerS, rate.CPU, rate.P99, time.Since(ended).Seconds())
	return rate, nil
}

func (b *indexBench) round(ctx context.Context, l shopLoad, clients int) (rowsRate, error) {
	return b.drive(ctx, l, clients, 0, b.measured(l.name, b.duration))
}

// compare runs loads in turn, and notes the rate of each relative to that of the first, which base describes.
func (b *indexBench) compare(ctx context.Context, base string, loads ...shopLoad) error {
	rates := make([][]float64, len(loads))
	for i := range b.rounds * len(loads) {
		rate, err := b.round(ctx, loads[i%len(loads)], b.clients)
		if err != nil {
			return err
		}
		rates[i%len(loads)] = append(rates[i%len(loads)], rate.OpsPerS)
	}
	for i, l := range loads[1:] {
		b.ratio(strings.ReplaceAll(l.name, "-", "_"), l.name, median(rates[i+1]), median(rates[0]), base)
	}
	return nil
}

// latencies are those of a single caller.
func (b *indexBench) latencies(ctx context.Context) error {
	for _, l := range []shopLoad{b.lookups(), b.pages()} {
		rate, err := b.drive(ctx, l, 1, 0, b.measured("latency-"+l.name, time.Duration(b.rounds)*b.duration))
		if err != nil {
			return err
		}
		b.latency(l.name, "latency of a "+l.name, rate.P50, rate.P99)
	}
	return nil
}

func (b *indexBench) ratio(key, name string, rate, base float64, baseName string) {
	b.figures[key+"_per_s"], b.figures[key+"_base_per_s"], b.figures[key+"_ratio"] = rate, base, rate/base
	b.lines = append(b.lines, row{name, fmt.Sprintf("%5.2f   %7.0f a second, of %.0f %s", rate/base, rate, base, baseName)})
}

func (b *indexBench) latency(key, name string, p50, p99 float64) {
	b.figures[key+"_p50_ms"], b.figures[key+"_p99_ms"] = p50, p99
	b.lines = append(b.lines, row{name, fmt.Sprintf("p50 %.2f ms, p99 %.2f ms", p50, p99)})
}
