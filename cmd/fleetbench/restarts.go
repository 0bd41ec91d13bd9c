package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
)

// noticeable is the duration from which restarts counts a call as slow.
const noticeable = 250 * time.Millisecond

// restartsResult is what restarts prints. The time of a call runs from when it was due.
type restartsResult struct {
	Name string `json:"name"`
	options
	Restarts   int     `json:"restarts"`
	Led        int     `json:"led"` // groups that the nodes led when they stopped, in total
	Calls      int64   `json:"calls"`
	LongestMS  float64 `json:"longest_ms"`
	Slow       int64   `json:"over_250_ms"`
	Errors     int64   `json:"errors"`
	FirstError string  `json:"first_error,omitempty"`
}

func newRestartsCommand() *cobra.Command {
	var o options
	var restarts, rate int
	var pause time.Duration
	c := &cobra.Command{
		Use: "restarts", Short: "Measure what callers notice of planned restarts", Args: cobra.NoArgs,
		Long: "Closes one process after another and starts it again on its data, " +
			"while the others send commands to all groups.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch err := o.validate(3); {
			case err != nil:
				return err
			case restarts < 1 || restarts > 100_000 || rate < 1 || rate > 100_000:
				return fmt.Errorf("--restarts %d and --rate %d: give 1 to 100000", restarts, rate)
			case pause < 0 || pause > time.Hour:
				return fmt.Errorf("--pause %s: give 0 to 1h", pause)
			}
			ctx, cancel := o.bounded(cmd.Context(), time.Duration(restarts)*(pause+5*time.Second))
			defer cancel()
			r, err := measureRestarts(ctx, &o, restarts, rate, pause, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return r.print(cmd.OutOrStdout())
		},
	}
	o.flags(c, 60)
	c.Flags().IntVar(&restarts, "restarts", 200, "how many restarts")
	c.Flags().IntVar(&rate, "rate", 300, "commands a second through each running process")
	c.Flags().DurationVar(&pause, "pause", 200*time.Millisecond, "time between the return of a node and the next stop")
	return c
}

func measureRestarts(
	ctx context.Context, o *options, restarts, rate int, pause time.Duration, progress io.Writer,
) (restartsResult, error) {
	r := restartsResult{Name: "raftfleet", options: *o, Restarts: restarts}
	c, err := startChildren(ctx, o, progress)
	if err != nil {
		return r, err
	}
	defer c.stop()
	if err := c.addSpread(ctx, o, tallyType); err != nil {
		return r, err
	}
	pace := PaceArgs{Step: 1, Groups: o.Groups, Every: time.Duration(o.Groups) * time.Second / time.Duration(rate)}
	if _, err := askAll[bool](ctx, c, "Pace", func(int) any { return pace }); err != nil {
		return r, err
	}
	for i := range restarts {
		p, began := c.first(), time.Now() // a process that returns is the last one
		led, err := ask[map[string]bool](ctx, p, "LedBy", p.name)
		if err != nil {
			return r, err
		}
		r.Led += len(led)
		if p, err = c.restartInOrder(ctx, p); err != nil {
			return r, err
		}
		if err := sleep(ctx, pause); err != nil {
			return r, err
		}
		lap, err := c.lap(ctx)
		if err != nil {
			return r, err
		}
		longest := r.add(lap)
		c.say("restart %d: %s led %d groups and took %.1f s; longest call %.0f ms",
			i+1, p.name, len(led), time.Since(began).Seconds(), longest)
		if _, err := ask[bool](ctx, p, "Pace", pace); err != nil {
			return r, err
		}
	}
	return r, nil
}

// restartInOrder closes the node of a process, and returns its next process once that is active.
func (c *children) restartInOrder(ctx context.Context, p *process) (*process, error) {
	if _, err := ask[bool](ctx, p, "Close", true); err != nil {
		return nil, err
	}
	c.kill(p)
	return c.launch(ctx, p.name, p.dir, c.addresses())
}

// add counts the calls of a lap, and returns the longest one in milliseconds.
func (r *restartsResult) add(lap Lap) (longest float64) {
	var h histogram
	h.addSparse(lap.Latencies)
	for _, n := range h.Counts[bucketOf(noticeable):] {
		r.Slow += n
	}
	for _, gap := range lap.Gaps {
		longest = max(longest, 1000*gap.Seconds())
	}
	r.Calls += h.total()
	r.Errors += lap.Errors
	r.LongestMS, r.FirstError = max(r.LongestMS, longest), cmp.Or(r.FirstError, lap.FirstError)
	return longest
}

func (r restartsResult) print(w io.Writer) error {
	return printResult(w, r.JSON, r,
		fmt.Sprintf("restarts: %d of them, with %d groups in %d processes", r.Restarts, r.Groups, r.Processes), []row{
			{"leaderships handed over", fmt.Sprintf("%12d", r.Led)},
			{"calls through other nodes", fmt.Sprintf("%12d", r.Calls)},
			{"longest call", fmt.Sprintf("%12.0f ms", r.LongestMS)},
			{"calls over 250 ms", fmt.Sprintf("%12d", r.Slow)},
			{"failures", fmt.Sprintf("%12d %s", r.Errors, r.FirstError)},
		})
}
