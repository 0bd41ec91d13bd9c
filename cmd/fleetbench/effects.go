package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/group"
)

// The commands of a job board start background work that does nothing but note how long it has waited.
var (
	jobsType = group.DefineObject("jobs", func() *int { return new(int) })
	job      = group.Effect(jobsType, "job", func(_ context.Context, _ group.Caller, _ string, at time.Time) error {
		worked.observe(at.Nanosecond(), time.Since(at))
		return nil
	})
	startJob = group.CommandWithMeta(jobsType, "start", func(m group.Meta, n *int, at time.Time) (group.None, error) {
		*n++
		return group.None{}, job.Do(m, strconv.Itoa(*n), at)
	})

	worked meter
)

// The command of a feed appends to a stream, whose consumer does the same.
var (
	feedsType  = group.DefineObject("feeds", func() *int { return new(int) })
	feedItems  = group.Stream[time.Time](feedsType, "items").KeepLast(1000)
	_          = group.Consume(feedItems, "export", consumeFeed)
	appendItem = group.CommandWithMeta(feedsType, "append", func(m group.Meta, _ *int, at time.Time) (group.None, error) {
		return group.None{}, onlyError(feedItems.In(m).Append(at))
	})
)

func consumeFeed(_ context.Context, _ group.Caller, _ string, items []group.Item[time.Time]) error {
	for _, item := range items {
		worked.observe(item.Value.Nanosecond(), time.Since(item.Value))
	}
	return nil
}

// WorkArgs are the arguments of Work.
type WorkArgs struct {
	Consumer bool    `json:"consumer"`
	Clients  int     `json:"clients_per_process"`
	Rate     float64 `json:"offered_per_s_and_process"` // 0: closed loops
	Measured `json:"-"`
}

// effectsResult is what effects prints. An operation is an effect that has run, or an item that a consumer has got. Its
// latency is the time from the call of its command until then.
type effectsResult struct {
	Name string `json:"name"`
	options
	WorkArgs
	totals
}

func newEffectsCommand() *cobra.Command {
	var o options
	var w WorkArgs
	c := &cobra.Command{
		Use: "effects", Short: "Measure effects, or the items that a consumer gets", Args: cobra.NoArgs,
		Long: "Each command starts one effect, or appends one item. The delay runs from the call to the function.\n" +
			"Without --rate, the callers may outrun the functions, so give a rate to measure the delay.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cmp.Or(o.validate(1), w.validate()); err != nil {
				return err
			}
			if w.Clients < 1 || w.Clients > 4096 || !(w.Rate >= 0 && w.Rate <= 1e6) {
				return errors.New("give 1 to 4096 for --clients, and 0 to 1000000 for --rate")
			}
			return measureEffects(cmd, &o, w)
		},
	}
	o.flags(c, 100)
	w.flags(c.Flags())
	c.Flags().BoolVar(&w.Consumer, "consumer", false, "append to a stream with a consumer, instead of starting effects")
	c.Flags().IntVar(&w.Clients, "clients", 256, "callers in each process")
	c.Flags().Float64Var(&w.Rate, "rate", 0, "commands a second that each process offers (default: as many as it can)")
	return c
}

func measureEffects(cmd *cobra.Command, o *options, w WorkArgs) error {
	ctx, cancel := o.bounded(cmd.Context(), w.Warmup+w.Duration)
	defer cancel()
	typ, what := group.Type(jobsType), "effects"
	if w.Consumer {
		typ, what = feedsType, "items"
	}
	o.background = BackgroundBuild{Work: true}
	c, err := startChildren(ctx, o, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer c.stop()
	if err := c.addSpread(ctx, o, typ); err != nil {
		return err
	}
	r := effectsResult{Name: "raftfleet", options: *o, WorkArgs: w}
	r.totals, err = c.measure(ctx, "Work", w.Duration, func(i int) any {
		own := w
		own.Measured = w.in(i)
		return own
	})
	if err != nil {
		return err
	}
	title := fmt.Sprintf("%s: %d objects in %d processes, %.4gs", what, r.Groups, r.Processes, r.DurationS)
	return printResult(cmd.OutOrStdout(), o.JSON, r, title, r.rows(what, "delay"))
}

// Work calls random objects, and measures the background work of those that this node leads.
func (c *child) Work(w WorkArgs, r *Report) error {
	groups, err := c.groups()
	if err != nil {
		return err
	}
	operation := startJob
	if w.Consumer {
		operation = appendItem
	}
	d := drive{groups: len(groups), load: load{Clients: w.Clients, Rate: w.Rate, Target: "random"}}
	d.name = func(i int) string { return groups[i].Name }
	d.call = func(ctx context.Context, name string) error {
		_, err := operation.Call(ctx, c.node, name, time.Now())
		if errors.Is(err, group.ErrTooManyPending) { // the callers have outrun the effects
			err = group.ErrOverloaded
		}
		if err != nil {
			worked.ended(0, 0, err)
		}
		return err
	}
	var callers sync.WaitGroup
	d.start(&callers)
	defer callers.Wait()
	defer d.stop.Store(true)
	return worked.measure(c.ctx, w.Measured, r)
}
