package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// visitors is the state of the groups that create measures.
type visitors struct{ Count int }

var (
	visitorsType = group.Define("visitors", func() *visitors { return new(visitors) }).
			OnDemand(group.OnDemand{MaxGroups: catalog.MaxGroups})
	visitsQuery  = group.Query0(visitorsType, "visits", func(v *visitors) (int, error) { return v.Count, nil })
	visitCommand = group.Command0(visitorsType, "visit", func(v *visitors) (int, error) { v.Count++; return v.Count, nil })
)

// createResult is what create prints.
type createResult struct {
	Name string `json:"name"`
	options
	Clients     int     `json:"clients_per_process"`
	Added       bool    `json:"added"` // in bulk, before the clients came
	CreatedPerS float64 `json:"created_per_s"`
	P50         float64 `json:"p50_ms"` // of the first command of a group
	P99         float64 `json:"p99_ms"`
	CPUPerGroup float64 `json:"cpu_us_per_group"` // of all processes
}

func newCreateCommand() *cobra.Command {
	var o options
	var clients int
	var added bool
	c := &cobra.Command{
		Use: "create", Short: "Measure the first command of groups that it creates", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.validate(1); err != nil {
				return err
			}
			if clients < 1 || clients > 10_000 {
				return fmt.Errorf("--clients %d: give 1 to 10000", clients)
			}
			ctx, cancel := o.bounded(cmd.Context(), 0)
			defer cancel()
			r, err := measureCreate(ctx, &o, clients, added, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return r.print(cmd.OutOrStdout())
		},
	}
	o.flags(c, 3000)
	o.Profiles.flags(c.Flags())
	c.Flags().IntVar(&clients, "clients", 32, "closed-loop clients in each process")
	c.Flags().BoolVar(&added, "added", false, "add the groups in bulk before, so that their first command only gives them members")
	return c
}

func measureCreate(ctx context.Context, o *options, clients int, added bool, progress io.Writer) (createResult, error) {
	r := createResult{Name: "raftfleet", options: *o, Clients: clients, Added: added}
	c, err := startChildren(ctx, o, progress)
	if err != nil {
		return r, err
	}
	defer c.stop()
	if added {
		if _, err := ask[int](ctx, c.first(), "AddVisitors", o.Groups); err != nil {
			return r, err
		}
	}
	before, err := askAll[Usage](ctx, c, "Begin", func(i int) any {
		if i == 0 {
			return o.Profiles
		}
		return o.Profiles.also(c.all[i].name)
	})
	if err != nil {
		return r, err
	}
	began := time.Now()
	latencies, err := askAll[[]int64](ctx, c, "Create", func(i int) any {
		return CreateArgs{Clients: clients, First: i, Step: len(c.all), Groups: o.Groups}
	})
	if err != nil {
		return r, err
	}
	r.CreatedPerS = float64(o.Groups) / time.Since(began).Seconds()
	after, err := askAll[Usage](ctx, c, "End", func(int) any { return false })
	if err != nil {
		return r, err
	}
	for i := range after {
		r.CPUPerGroup += float64((after[i].CPU - before[i].CPU).Microseconds()) / float64(o.Groups)
	}
	var all histogram
	for _, l := range latencies {
		all.addSparse(l)
	}
	r.P50, r.P99 = all.quantile(.5), all.quantile(.99)
	return r, nil
}

// CreateArgs are the arguments of Create: the process calls the groups First, First+Step and so on, below Groups.
type CreateArgs struct{ Clients, First, Step, Groups int }

// callEach calls each of the groups once, and returns the latencies as histogram.sparse does.
func (o CreateArgs) callEach(call func(group int) error) ([]int64, error) {
	var h histogram
	var taken atomic.Int64
	var failed atomic.Pointer[error]
	var wg sync.WaitGroup
	for range o.Clients {
		wg.Go(func() {
			for failed.Load() == nil {
				i := o.First + int(taken.Add(1)-1)*o.Step
				if i >= o.Groups {
					return
				}
				began := time.Now()
				if err := call(i); err != nil {
					failed.Store(&err)
					return
				}
				h.observe(time.Since(began))
			}
		})
	}
	wg.Wait()
	if err := failed.Load(); err != nil {
		return nil, *err
	}
	return h.sparse(), nil
}

func visitorsName(i int) string { return fmt.Sprintf("visitors/%d", i) }

// AddVisitors adds the groups of Create in bulk.
func (c *child) AddVisitors(groups int, added *int) (err error) {
	*added, err = c.node.AddConsensusGroups(c.ctx, func(yield func(string) bool) {
		for i := 0; i < groups && yield(visitorsName(i)); i++ {
		}
	}, 3, visitorsType)
	return err
}

// Create sends the first command of groups, and returns its latencies.
func (c *child) Create(o CreateArgs, latencies *[]int64) (err error) {
	*latencies, err = o.callEach(func(i int) error {
		ctx, cancel := context.WithTimeout(c.ctx, 2*time.Minute) // one stall must not end a long run
		defer cancel()
		_, err := visitCommand.Call(ctx, c.node, visitorsName(i))
		return err
	})
	return err
}

func (r createResult) print(w io.Writer) error {
	title := fmt.Sprintf("create: %d groups, %d processes × %d clients", r.Groups, r.Processes, r.Clients)
	return printResult(w, r.JSON, r, title, []row{
		{"groups created a second", fmt.Sprintf("%12.0f", r.CreatedPerS)},
		{"first command p50", fmt.Sprintf("%12.3f ms", r.P50)},
		{"first command p99", fmt.Sprintf("%12.3f ms", r.P99)},
		{"CPU for each, all processes", fmt.Sprintf("%12.0f µs", r.CPUPerGroup)},
	})
}
