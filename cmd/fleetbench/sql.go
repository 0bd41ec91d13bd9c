package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

// sqlResult is what sql prints. Times are in seconds, and those of queries are medians of three.
type sqlResult struct {
	Rows            int     `json:"rows"`
	Import          float64 `json:"import_s"`
	Sum             float64 `json:"sum_s"`
	GroupBy         float64 `json:"group_by_s"`
	PostgresCopy    float64 `json:"postgres_copy_s,omitempty"`
	PostgresSum     float64 `json:"postgres_sum_s,omitempty"`
	PostgresGroupBy float64 `json:"postgres_group_by_s,omitempty"`
	P99Alone        float64 `json:"p99_alone_ms"`
	P99Scanned      float64 `json:"p99_during_scan_ms"`
	PeakMB          int64   `json:"fleetctl_peak_mb"`
}

type sqlBench struct {
	options
	sqlResult
	fleetctl, addr, dir string
	postgres            bool
}

const (
	sumQuery    = "SELECT count(*), sum(cents) FROM bank_account"
	groupsQuery = "SELECT cents % 100, count(*), avg(id) FROM bank_account GROUP BY 1 ORDER BY 1"
)

func newSQLCommand() *cobra.Command {
	b := sqlBench{options: options{Processes: 3, Groups: historyObjects, Used: -1, admin: true}}
	c := &cobra.Command{
		Use: "sql", Short: "Measure fleetctl import and fleetctl sql, beside PostgreSQL", Args: cobra.NoArgs,
		Long: "Imports a CSV file with rows of 200 bytes into 48 objects, and copies it into the PostgreSQL of the command postgres. Both then run two\n" +
			"aggregates over all rows. Last, one caller sends 200 updates a second, alone and during scans.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if b.Rows < historyObjects || b.Rows > 40_000_000 {
				return errors.New("give 48 to 40000000 for --rows")
			}
			if err := b.validate(3); err != nil {
				return err
			}
			ctx, cancel := b.bounded(cmd.Context(), time.Duration(b.Rows)*300*time.Microsecond)
			defer cancel()
			if err := b.run(ctx, cmd.ErrOrStderr()); err != nil {
				return err
			}
			pair := func(own, other float64) string { return fmt.Sprintf("%8.2f s %8.2f s", own, other) }
			return printResult(cmd.OutOrStdout(), b.JSON, b.sqlResult, fmt.Sprintf("sql: %d rows, raftfleet and PostgreSQL", b.Rows), []row{
				{"import", pair(b.Import, b.PostgresCopy)}, {"sum", pair(b.Sum, b.PostgresSum)}, {"group by", pair(b.GroupBy, b.PostgresGroupBy)},
				{"p99 of updates", fmt.Sprintf("%.1f ms alone, %.1f ms during a scan", b.P99Alone, b.P99Scanned)}, {"fleetctl's peak memory", fmt.Sprint(b.PeakMB, " MB")},
			})
		},
	}
	b.runFlags(c)
	c.Flags().IntVar(&b.Rows, "rows", 1_000_000, "rows of the table")
	c.Flags().Int64Var(&b.memory.ProcessMB, "memory", 1024, "MiB for each process; 0 is no limit")
	c.Flags().StringVar(&b.fleetctl, "fleetctl", "fleetctl", "the program to measure")
	c.Flags().BoolVar(&b.postgres, "postgres", true, "also measure PostgreSQL")
	return c
}

func (b *sqlBench) run(ctx context.Context, progress io.Writer) (err error) {
	if b.dir, err = os.MkdirTemp(b.Dir, "fleetbench-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	file := filepath.Join(b.dir, "rows.csv")
	if err := errors.Join(writeAccounts(file, b.Rows), os.Chmod(b.dir, 0o755)); err != nil { // PostgreSQL may run as another user
		return err
	}
	if b.postgres {
		if err := b.measurePostgres(ctx, file); err != nil {
			return err
		}
	}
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
	b.addr = admins[0]
	if b.Import, err = medianTime(1, func() error { return b.control(ctx, "import", "bank_account", file, "-y") }); err != nil {
		return err
	}
	c.say("imported in %.1f s", b.Import)
	if b.Sum, err = medianTime(3, func() error { return b.control(ctx, "sql", sumQuery) }); err != nil {
		return err
	}
	if b.GroupBy, err = medianTime(3, func() error { return b.control(ctx, "sql", groupsQuery) }); err != nil {
		return err
	}
	return b.measureUpdates(ctx, admins)
}

func writeAccounts(file string, rows int) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(f, 1<<20)
	fmt.Fprintln(out, "object,id,cents,rest")
	for id := range rows {
		fmt.Fprintf(out, "%s,%d,%d,\\x%x\n", groupName(id%historyObjects), id, id%1000, newBankRow(0).Rest)
	}
	return errors.Join(out.Flush(), f.Sync(), f.Close())
}

func medianTime(times int, do func() error) (seconds float64, err error) {
	all := make([]float64, times)
	for i := 0; i < times && err == nil; i++ {
		began := time.Now()
		err = do()
		all[i] = time.Since(began).Seconds()
	}
	slices.Sort(all)
	return all[times/2], err
}

// control runs fleetctl.
func (b *sqlBench) control(ctx context.Context, args ...string) error {
	c := exec.CommandContext(ctx, b.fleetctl, append(args, "--addr", b.addr)...)
	c.Env = []string{"XDG_CACHE_HOME=" + b.dir, "TMPDIR=" + b.dir}
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("fleetctl %s: %w: %s", args[0], err, out)
	}
	b.PeakMB = max(b.PeakMB, peakMB(c.ProcessState))
	return nil
}

func (b *sqlBench) measurePostgres(ctx context.Context, file string) error {
	pg, err := newPostgres("", b.Dir)
	if err != nil {
		return err
	}
	defer pg.stop()
	if err := pg.start(ctx, "CREATE TABLE bank_account (object text, id bigint PRIMARY KEY, cents bigint, rest bytea)"); err != nil {
		return err
	}
	timed := func(times int, statement string) (seconds float64) {
		if err == nil {
			seconds, err = medianTime(times, func() error { _, err := pg.sql(ctx, statement); return err })
		}
		return seconds
	}
	b.PostgresCopy = timed(1, fmt.Sprintf(`\copy bank_account FROM '%s' CSV HEADER`, file))
	timed(1, "VACUUM ANALYZE")
	b.PostgresSum, b.PostgresGroupBy = timed(3, sumQuery), timed(3, groupsQuery)
	return err
}

func (b *sqlBench) measureUpdates(ctx context.Context, admins []string) error {
	remote, err := client.New(client.Config{Addresses: admins})
	if err != nil {
		return err
	}
	defer remote.Close()
	if b.P99Alone, err = b.lightLoad(ctx, remote); err != nil {
		return err
	}
	scanning, stop := context.WithCancel(ctx)
	var scans sync.WaitGroup
	var failed error
	scans.Go(func() {
		for failed == nil {
			failed = b.control(scanning, "sql", sumQuery)
		}
		if scanning.Err() != nil {
			failed = nil
		}
	})
	b.P99Scanned, err = b.lightLoad(ctx, remote)
	stop()
	scans.Wait()
	return errors.Join(err, failed)
}

// lightLoad returns the p99 of updates in milliseconds. The first fifth warms up.
func (b *sqlBench) lightLoad(ctx context.Context, remote group.Caller) (float64, error) {
	var latencies histogram
	calls, ticks := min(b.Rows, 2000), time.NewTicker(5*time.Millisecond)
	defer ticks.Stop()
	for i := range calls {
		<-ticks.C
		id, began := rand.IntN(b.Rows), time.Now()
		if _, err := bankUpdate.Call(ctx, remote, groupName(id%historyObjects), int64(id)); err != nil {
			return 0, err
		}
		if i >= calls/5 {
			latencies.observe(time.Since(began))
		}
	}
	return latencies.quantile(.99), nil
}
