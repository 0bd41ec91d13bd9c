package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/client"
)

// neighborsResult is what `fleetbench neighbors` prints.
type neighborsResult struct {
	options
	Rate     float64        `json:"rate"`
	Warmup   time.Duration  `json:"-"`
	Duration time.Duration  `json:"-"`
	Beside   []besideResult `json:"beside"`
}

// besideResult is what the quiet groups notice of one neighbor.
type besideResult struct {
	Neighbor         string      `json:"neighbor"`
	NeighborAnswered int64       `json:"neighbor_answered"`
	NeighborFailed   int64       `json:"neighbor_failed"`
	HTTP             quietResult `json:"http"`
	Client           quietResult `json:"client"`
}

type quietResult struct {
	Calls      int64   `json:"calls"`
	Errors     int64   `json:"errors"`
	FirstError string  `json:"first_error,omitempty"`
	P50        float64 `json:"p50_ms"`
	P99        float64 `json:"p99_ms"`
}

func newNeighborsCommand() *cobra.Command {
	var r neighborsResult
	var names []string
	for _, n := range neighbors {
		names = append(names, n.Name)
	}
	known := slices.Clone(names)
	c := &cobra.Command{
		Use: "neighbors", Short: "Measure what quiet groups notice of a neighbor that is hot, slow, large or without a leader", Args: cobra.NoArgs,
		Long: "neighbors offers commands at a fixed rate to quiet groups, over HTTP and through package client. Their latency counts from when they were due.\n" +
			"Beside them, another process calls one group as fast as it can: 1000 callers over HTTP and 10000 through a client. The commands of the\n" +
			"slow neighbor take 50 ms. The large one has 100 and 100 callers with commands of 1 MiB, and 50 whose bodies of 8 MiB are refused.\n" +
			"For the leaderless one, the process with its only member is killed. Profiles get the name of the neighbor behind theirs.",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := r.validate(3); err != nil {
				return err
			}
			if r.Rate <= 0 || r.Rate > 10_000 || r.Duration <= 0 || r.Warmup < 0 {
				return fmt.Errorf("give a --rate up to 10000, and a positive --duration")
			}
			if i := slices.IndexFunc(names, func(name string) bool { return !slices.Contains(known, name) }); i >= 0 {
				return fmt.Errorf("--beside %q: give some of %s", names[i], strings.Join(known, ", "))
			}
			ctx, cancel := r.bounded(c.Context(), time.Duration(len(names))*(r.Warmup+r.Duration+30*time.Second))
			defer cancel()
			r.admin = true
			for _, n := range neighbors {
				if !slices.Contains(names, n.Name) {
					continue
				}
				if err := r.measure(ctx, n, c.ErrOrStderr()); err != nil {
					return err
				}
			}
			return r.print(c.OutOrStdout())
		},
	}
	r.flags(c, 100)
	f := c.Flags()
	r.Profiles.flags(f)
	f.StringSliceVar(&names, "beside", names, "the neighbors; each gets a new fleet")
	f.Float64Var(&r.Rate, "rate", 100, "commands a second to all quiet groups over HTTP, and as many through the client")
	f.DurationVar(&r.Warmup, "warmup", 3*time.Second, "how long the neighbor runs before the measurement")
	f.DurationVar(&r.Duration, "duration", 10*time.Second, "how long to measure beside each neighbor")
	return c
}

func (r *neighborsResult) measure(ctx context.Context, n Neighbor, progress io.Writer) error {
	c, err := startChildren(ctx, &r.options, progress)
	if err != nil {
		return err
	}
	defer c.stop()
	if err := c.addSpread(ctx, &r.options, tenantType); err != nil {
		return err
	}
	leader, err := ask[string](ctx, c.first(), "AddNeighbor", n)
	if err != nil {
		return err
	}
	if n.Name == "leaderless" {
		i := slices.IndexFunc(c.all, func(p *process) bool { return p.name == leader })
		if i < 0 {
			return fmt.Errorf("the neighbor is led by %q, which is none of the processes", leader)
		}
		c.kill(c.all[i])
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
	w := newWeb(admins)
	defer w.CloseIdleConnections()
	overHTTP := func(name string) error {
		return w.post(ctx, tenantType.TypeName(), name, "call", "add", []byte(`"AA=="`))
	}
	throughClient := func(name string) error { _, err := tenantAdd.Call(ctx, remote, name, []byte{0}); return err }
	if err := forEach(r.Groups, func(i int) error { return throughClient(groupName(i)) }); err != nil { // so that all have a leader, also after the kill
		return err
	}
	noisy, err := c.spawn("neighbor", "")
	if err != nil {
		return err
	}
	c.say("beside the neighbor %s", n.Name)
	if _, err := ask[Usage](ctx, c.first(), "Begin", r.Profiles.also(n.Name)); err != nil {
		return err
	}
	result := besideResult{Neighbor: n.Name}
	var quiet sync.WaitGroup
	quiet.Go(func() { result.HTTP = r.offer(ctx, overHTTP) })
	quiet.Go(func() { result.Client = r.offer(ctx, throughClient) })
	d, err := ask[Disturbed](ctx, noisy, "Disturb", DisturbArgs{n, admins, r.Warmup + r.Duration})
	quiet.Wait()
	result.NeighborAnswered, result.NeighborFailed = d.Answered, d.Failed
	r.Beside = append(r.Beside, result)
	if err == nil {
		_, err = ask[Usage](ctx, c.first(), "End", true)
	}
	return err
}

// offer calls the quiet groups in turn, however slowly they answer. Errors count also during the warm-up.
func (r *neighborsResult) offer(ctx context.Context, call func(name string) error) (q quietResult) {
	var latencies histogram
	var mu sync.Mutex
	var calls sync.WaitGroup
	began := time.Now()
	for i := 0; ; i++ {
		after := time.Duration(float64(i) / r.Rate * float64(time.Second))
		due := began.Add(after)
		if after >= r.Warmup+r.Duration || sleep(ctx, time.Until(due)) != nil {
			break
		}
		calls.Go(func() {
			err := call(groupName(i % r.Groups))
			if after >= r.Warmup {
				latencies.observe(time.Since(due))
			}
			mu.Lock()
			defer mu.Unlock()
			if q.Calls++; err != nil {
				if q.Errors++; q.FirstError == "" {
					q.FirstError = err.Error()
				}
			}
		})
	}
	calls.Wait()
	q.P50, q.P99 = latencies.quantile(0.5), latencies.quantile(0.99)
	return q
}

func (r *neighborsResult) print(w io.Writer) error {
	rows := []row{{"neighbor, and its calls", fmt.Sprintf("%-7s %9s %9s %7s", "via", "p50", "p99", "errors")}}
	for _, b := range r.Beside {
		line := func(via string, q quietResult) string {
			return strings.TrimSpace(fmt.Sprintf("%-7s %6.1f ms %6.1f ms %7d  %s", via, q.P50, q.P99, q.Errors, q.FirstError))
		}
		rows = append(rows, row{b.Neighbor, line("HTTP", b.HTTP)}, row{fmt.Sprintf("  %d answered, %d failed", b.NeighborAnswered, b.NeighborFailed), line("client", b.Client)})
	}
	return printResult(w, r.JSON, r, fmt.Sprintf("neighbors: twice %g commands a second to %d quiet groups, %d processes", r.Rate, r.Groups, r.Processes), rows)
}
