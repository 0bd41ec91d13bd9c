package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
)

// idleResult is what idle prints.
type idleResult struct {
	Name string `json:"name"`
	options
	ForS         float64   `json:"for_s"`
	Cores        float64   `json:"cores"` // of all processes
	CoresEach    []float64 `json:"cores_each"`
	RSS          int64     `json:"rss_mb"`       // of all processes
	Mapped       int64     `json:"mapped_mb"`    // the part of it that is files. The system can take it back
	Heap         int64     `json:"live_heap_mb"` // of all processes, after a collection
	Disk         int64     `json:"disk_mb"`
	AddedPerS    float64   `json:"added_per_s"`
	UsedPerS     float64   `json:"used_per_s"`    // groups that elected their first leader
	QuietAfterS  float64   `json:"quiet_after_s"` // from the last group added until next to no CPU was used
	BytesAMember int64     `json:"rss_bytes_a_member"`
}

func newIdleCommand() *cobra.Command {
	var o options
	var length, settle time.Duration
	c := &cobra.Command{
		Use: "idle", Short: "Measure what groups cost that have nothing to do", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.validate(1); err != nil {
				return err
			}
			if length < time.Second || length > time.Hour || settle < 0 || settle > time.Hour {
				return fmt.Errorf("--for %s and --settle %s: give 1s to 1h, and 0 to 1h", length, settle)
			}
			ctx, cancel := o.bounded(cmd.Context(), length+settle)
			defer cancel()
			r, err := measureIdle(ctx, &o, length, settle, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return r.print(cmd.OutOrStdout())
		},
	}
	o.flags(c, 10_000)
	o.usedFlag(c)
	o.Profiles.flags(c.Flags())
	c.Flags().DurationVar(&length, "for", 10*time.Second, "measured time")
	c.Flags().DurationVar(&settle, "settle", time.Minute, "wait at most so long for groups to fall asleep")
	return c
}

// quietCores is the CPU use below which the groups count as asleep, in cores of all processes together. It leaves room
// for the other work of the processes.
const quietCores = 0.15

func measureIdle(ctx context.Context, o *options, length, settle time.Duration, progress io.Writer) (idleResult, error) {
	r := idleResult{Name: "raftfleet", options: *o, ForS: length.Seconds()}
	c, err := startChildren(ctx, o, progress)
	if err != nil {
		return r, err
	}
	defer c.stop()
	if r.AddedPerS, r.UsedPerS, err = c.addGroups(ctx, o, tallyType); err != nil {
		return r, err
	}
	began := time.Now()
	if err := c.awaitQuiet(ctx, settle); err != nil {
		return r, err
	}
	r.QuietAfterS = time.Since(began).Seconds()
	var last []Usage
	if r.CoresEach, last, err = c.cores(ctx, length, o.Profiles); err != nil {
		return r, err
	}
	r.Cores = total(r.CoresEach)
	for _, p := range last {
		r.RSS, r.Mapped, r.Heap = r.RSS+p.RSS>>20, r.Mapped+p.Mapped>>20, r.Heap+p.Heap>>20
	}
	r.BytesAMember = r.RSS << 20 / int64(o.Groups*min(3, o.Processes))
	r.Disk = diskUse(c.dir) >> 20
	return r, nil
}

// awaitQuiet returns when the processes use next to no CPU, or after the limit.
func (c *children) awaitQuiet(ctx context.Context, limit time.Duration) error {
	for began := time.Now(); ; {
		cores, _, err := c.cores(ctx, 2*time.Second, Profiles{})
		if err != nil {
			return err
		}
		c.say("%.2f cores after %s", total(cores), time.Since(began).Round(time.Second))
		if total(cores) < quietCores || time.Since(began) > limit {
			return nil
		}
	}
}

// cores measures how many cores each process uses. It also returns the total usage of each process.
func (c *children) cores(ctx context.Context, length time.Duration, p Profiles) ([]float64, []Usage, error) {
	first, err := askAll[Usage](ctx, c, "Begin", func(i int) any {
		if i > 0 {
			return Profiles{}
		}
		return p
	})
	if err != nil {
		return nil, nil, err
	}
	if err := sleep(ctx, length); err != nil {
		return nil, nil, err
	}
	last, err := askAll[Usage](ctx, c, "End", func(int) any { return true })
	if err != nil {
		return nil, nil, err
	}
	cores := make([]float64, len(last))
	for i := range last {
		cores[i] = (last[i].CPU - first[i].CPU).Seconds() / last[i].At.Sub(first[i].At).Seconds()
	}
	return cores, last, nil
}

func total(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum
}

func (r idleResult) print(w io.Writer) error {
	return printResult(w, r.JSON, r, fmt.Sprintf("idle: %d groups, %d of them used, in %d processes, %.4gs", r.Groups, r.Used, r.Processes, r.ForS), []row{
		{"cores used, all processes", fmt.Sprintf("%12.3f %.3f", r.Cores, r.CoresEach)},
		{"memory, all processes", fmt.Sprintf("%12d MB", r.RSS)},
		{"of it files, all processes", fmt.Sprintf("%12d MB", r.Mapped)},
		{"memory a member", fmt.Sprintf("%12d bytes", r.BytesAMember)},
		{"live heap, all processes", fmt.Sprintf("%12d MB", r.Heap)},
		{"disk, all processes", fmt.Sprintf("%12d MB", r.Disk)},
		{"groups added a second", fmt.Sprintf("%12.0f", r.AddedPerS)},
		{"groups begun a second", fmt.Sprintf("%12.0f", r.UsedPerS)},
		{"quiet after", fmt.Sprintf("%12.1f s", r.QuietAfterS)},
	})
}
