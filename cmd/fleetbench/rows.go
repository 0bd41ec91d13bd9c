package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

// rowsRate is the best result of one load.
type rowsRate struct {
	OpsPerS float64 `json:"ops_per_s"`
	Clients int     `json:"clients"`
	CPU     float64 `json:"cpu_us"` // of the nodes and the callers
	P50     float64 `json:"p50_ms"`
	P99     float64 `json:"p99_ms"`
	RSS     int64   `json:"rss_mb"` // of all nodes
}

// rowsBench is one run of the command.
type rowsBench struct {
	options
	bankTable
	seconds float64
	loads   []string
	clients []int

	rates      map[string]rowsRate
	diskPerRow int64
}

func newRowsCommand() *cobra.Command {
	b := rowsBench{options: options{Processes: 3, Groups: historyObjects + 1, Used: -1, admin: true}, rates: map[string]rowsRate{}}
	c := &cobra.Command{
		Use: "rows", Short: "Measure tables with the loads of a database", Args: cobra.NoArgs,
		Long: "Fills one table with accounts of 200 bytes. Callers in this process make one call through package client for each operation on a\n" +
			"random account. The load history appends to tables in 48 other objects. After one round that warms up, the best number of callers counts.\n" +
			"The load past reads accounts as of the time before the first load. It needs a --keep-history that is longer than the run.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := b.check(); err != nil {
				return err
			}
			if err := b.run(cmd.Context(), cmd.ErrOrStderr()); err != nil {
				return err
			}
			return b.print(cmd.OutOrStdout())
		},
	}
	b.runFlags(c)
	b.leaseFlag(c)
	f := c.Flags()
	b.Profiles.flags(f)
	f.Int64Var(&b.rows, "rows", 1_000_000, "rows of the table")
	f.Int64Var(&b.memory.ProcessMB, "memory", 1024, "MiB for each process; 0 is no limit")
	f.Float64Var(&b.seconds, "seconds", 8, "measured time of each load and number of callers")
	f.StringSliceVar(&b.loads, "loads", []string{"update", "transfer", "read", "insert", "history"}, "what to measure")
	f.IntSliceVar(&b.clients, "clients", []int{256, 1024}, "numbers of callers")
	f.DurationVar(&b.keep, "keep-history", 0, "the objects keep history for this window; a short one also measures trimming")
	return c
}

func (b *rowsBench) check() error {
	switch {
	case b.rows < 1 || b.rows > 40_000_000 || !(b.seconds >= 0.1 && b.seconds <= 3600):
		return errors.New("give 1 to 40000000 for --rows, and 0.1 to 3600 for --seconds")
	case b.memory.ProcessMB != 0 && b.memory.ProcessMB < 64 || b.memory.ProcessMB > 1<<20:
		return errors.New("give 0, or 64 to 1048576, for --memory")
	case len(b.clients) == 0 || slices.Min(b.clients) < 1 || slices.Max(b.clients) > 1024:
		return errors.New("give numbers from 1 to 1024 for --clients")
	case slices.ContainsFunc(b.loads, func(name string) bool { return rowLoads[name] == nil }):
		return errors.New("give update, transfer, read, past, insert or history for --loads")
	case b.keep != 0 && b.keep < time.Second || b.keep > 24*time.Hour:
		return errors.New("give 0, or 1s to 24h, for --keep-history")
	case b.keep == 0 && slices.Contains(b.loads, "past"):
		return errors.New("the load past needs --keep-history")
	}
	return b.validate(3)
}

func (b *rowsBench) duration() time.Duration { return time.Duration(b.seconds * float64(time.Second)) }

func (b *rowsBench) run(ctx context.Context, progress io.Writer) error {
	ctx, cancel := b.bounded(ctx, 2*time.Duration(len(b.loads)*(len(b.clients)+1))*b.duration()+time.Duration(b.rows)*100*time.Microsecond)
	defer cancel()
	c, err := startChildren(ctx, &b.options, progress)
	if err != nil {
		return err
	}
	defer c.stop()
	if err := c.addSpread(ctx, &b.options, bankType); err != nil {
		return err
	}
	admins, err := askAll[string](ctx, c, "AdminAddr", func(int) any { return true })
	if err != nil {
		return err
	}
	remote, err := client.New(client.Config{Addresses: admins})
	if err != nil {
		return err
	}
	defer remote.Close()
	const atOnce = 4000
	for id := int64(0); id < b.rows; id += atOnce {
		if _, err := bankFill.Call(ctx, remote, accountsObject, [2]int64{id, min(id+atOnce, b.rows)}); err != nil {
			return err
		}
	}
	b.diskPerRow = diskUse(c.first().dir) / b.rows
	b.filled = time.Now()
	for _, name := range b.loads {
		for round, clients := range slices.Concat(b.clients[:1], b.clients) {
			m := Measured{min(b.duration()/4, 2*time.Second), b.duration(), b.Profiles}
			if round == 0 { // it warms up, as in the command postgres
				m = Measured{Duration: b.duration()}
			}
			rate, err := b.measure(ctx, c, remote, name, clients, m)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			if c.say("%s, %d callers: %.0f a second", name, clients, rate.OpsPerS); round > 0 && rate.OpsPerS > b.rates[name].OpsPerS {
				b.rates[name] = rate
			}
		}
	}
	return nil
}

func (b *rowsBench) measure(ctx context.Context, c *children, remote group.Caller, name string, clients int, m Measured) (rowsRate, error) {
	call := rowLoads[name]
	d := drive{groups: historyObjects, name: groupName, load: load{Target: "random", Clients: clients}}
	d.call = func(ctx context.Context, history string) error { return call(ctx, remote, history, b.bankTable) }
	return c.driveFromHere(ctx, &d, m)
}

// driveFromHere is measureFromHere for loads in which no call may fail.
func (c *children) driveFromHere(ctx context.Context, d *drive, m Measured) (rowsRate, error) {
	rate, own, err := c.measureFromHere(ctx, d, m)
	if err == nil && own.Errors > 0 {
		return rowsRate{}, fmt.Errorf("%d calls have failed: %s", own.Errors, own.FirstError)
	}
	return rate, err
}

// measureFromHere runs the callers in this process, and measures what they and the nodes use. It also returns the
// report of the callers.
func (c *children) measureFromHere(ctx context.Context, d *drive, m Measured) (rowsRate, Report, error) {
	var callers, meters sync.WaitGroup
	d.start(&callers)
	var own Report
	var ended error
	meters.Go(func() { ended = d.measure(ctx, Measured{Warmup: m.Warmup, Duration: m.Duration}, &own) })
	nodes, err := askAll[Report](ctx, c, "MeasureUse", func(i int) any { return m.in(i) })
	meters.Wait()
	d.stop.Store(true)
	if err = errors.Join(err, ended); err != nil {
		return rowsRate{}, own, err
	}
	callers.Wait()
	return rateOf(d.load.Clients, own, nodes), own, nil
}

// rateOf combines the report of the callers with those of the nodes.
func rateOf(clients int, own Report, nodes []Report) rowsRate {
	var all histogram
	all.addSparse(own.Latencies)
	rate := rowsRate{OpsPerS: float64(all.total()) / own.Seconds, Clients: clients}
	rate.P50, rate.P99 = all.quantile(.5), all.quantile(.99)
	for _, r := range nodes {
		own.CPUSeconds, rate.RSS = own.CPUSeconds+r.CPUSeconds, rate.RSS+r.Usage.RSS>>20
	}
	rate.CPU = own.CPUSeconds * 1e6 / float64(max(all.total(), 1))
	return rate
}

// MeasureUse measures what the process uses while others call it.
func (c *child) MeasureUse(m Measured, r *Report) error {
	return (&meter{idles: true}).measure(c.ctx, m, r) // it makes no calls, so it must not wait for one
}

func (b *rowsBench) print(w io.Writer) (err error) {
	result := map[string]json.RawMessage{"rows": strconv.AppendInt(nil, b.rows, 10), "disk_bytes_per_row": strconv.AppendInt(nil, b.diskPerRow, 10)}
	lines := []row{{"", fmt.Sprintf("%9s %8s %11s %11s", "a second", "callers", "CPU each", "p99")}}
	for _, name := range b.loads {
		r := b.rates[name]
		lines = append(lines, row{name, fmt.Sprintf("%9.0f %8d %8.1f µs %8.1f ms", r.OpsPerS, r.Clients, r.CPU, r.P99)})
		if result[name], err = json.Marshal(r); err != nil {
			return err
		}
	}
	return printResult(w, b.JSON, result, fmt.Sprintf("raftfleet: %d rows, 3 processes", b.rows), lines)
}
