package main

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// repairState is how far the members of a node are replaced.
type repairState struct {
	Groups int     `json:"groups"` // that had to be repaired
	Done   int     `json:"done"`
	TookS  float64 `json:"took_s"`
	PerS   float64 `json:"per_s"`
	Slow   float64 `json:"slowest_per_s"` // in the time of --for
	Fast   float64 `json:"fastest_per_s"`
	Rate   float64 `json:"ops_per_s"` // of commands to groups in use meanwhile
	P50    float64 `json:"p50_ms"`
	P99    float64 `json:"p99_ms"`
	Max    float64 `json:"max_ms"`
	Errors int64   `json:"errors"`
	Cores  float64 `json:"cores"`
	RSS    []int64 `json:"rss_mb"` // of each process, at most
	Left   int     `json:"left"`
	Status string  `json:"status"` // as fleetctl balance status shows it at the end
}

// repair calls a child's method Forget or Drain for a node, and measures in laps until its members are replaced, or the time is over.
func (c *children) repair(ctx context.Context, method, node string, lapTime, limit time.Duration, p Profiles) (*repairState, error) {
	b, err := ask[view.Balance](ctx, c.first(), "Balance", false)
	if err != nil {
		return nil, err
	}
	earlier := b.Done
	first, err := askAll[Usage](ctx, c, "Begin", func(i int) any { return p.also(c.all[i].name) })
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if _, err := ask[bool](ctx, c.first(), method, node); err != nil {
		return nil, err
	}
	r := &repairState{RSS: make([]int64, len(c.all))}
	var latencies histogram
	for ended := false; !ended && time.Since(began) < limit; {
		at := time.Now()
		for !ended && time.Since(at) < lapTime {
			if err := sleep(ctx, 100*time.Millisecond); err != nil {
				return nil, err
			}
			if b, err = ask[view.Balance](ctx, c.first(), "Balance", false); err != nil {
				return nil, err
			}
			ended = b.Left == 0 && b.Done > earlier
		}
		rate := float64(b.Done-earlier-r.Done) / time.Since(at).Seconds()
		if r.TookS == 0 || !ended && rate < r.Slow {
			r.Slow = rate
		}
		r.Done, r.Left, r.Status, r.Fast, r.TookS = b.Done-earlier, b.Left, b.State+": "+b.Why, max(r.Fast, rate), time.Since(began).Seconds()
		own, err := r.addLap(ctx, c, first, &latencies)
		if err != nil {
			return nil, err
		}
		c.say("%4.0f s  %6d done, %6.1f/s  %.2f cores  %d commands, p99 %.1f ms  %v MB  %s", r.TookS, r.Done, rate, r.Cores, own.total(), own.quantile(.99), r.RSS, r.Status)
	}
	r.Groups, r.PerS = r.Done+r.Left, float64(r.Done)/r.TookS
	r.Rate, r.P50, r.P99 = float64(latencies.total())/r.TookS, latencies.quantile(.5), latencies.quantile(.99)
	_, err = askAll[Usage](ctx, c, "End", func(int) any { return false })
	return r, err
}

// addLap adds what the processes have measured since the last lap, and returns the latencies of that. first is their usage before the first lap.
func (r *repairState) addLap(ctx context.Context, c *children, first []Usage, latencies *histogram) (*histogram, error) {
	used, err := askAll[Usage](ctx, c, "Usage", func(int) any { return false })
	if err != nil {
		return nil, err
	}
	r.Cores = 0
	for i, u := range used {
		r.RSS[i] = max(r.RSS[i], u.RSS>>20)
		r.Cores += (u.CPU - first[i].CPU).Seconds() / u.At.Sub(first[i].At).Seconds()
	}
	lap, err := c.lap(ctx)
	for _, gap := range lap.Gaps {
		r.Max = max(r.Max, gap.Seconds()*1000)
	}
	r.Errors += lap.Errors
	var own histogram
	own.addSparse(lap.Latencies)
	latencies.addSparse(lap.Latencies)
	return &own, err
}

// CommandEach sends a command to each of the first groups. Without one, a new member would need no snapshot.
func (c *child) CommandEach(groups int, _ *bool) error {
	return forEach(groups, func(i int) error {
		_, err := c.node.Command(c.ctx, groupName(i), nil)
		return err
	})
}

// Forget makes the fleet replace the members of a node that is gone.
func (c *child) Forget(node string, _ *bool) error { return c.node.Forget(c.ctx, node, true) }

// Drain makes the fleet move the members of a node.
func (c *child) Drain(node string, _ *bool) error { return c.node.Drain(c.ctx, node) }

// Balance returns what fleetctl balance status shows.
func (c *child) Balance(_ bool, b *view.Balance) (err error) {
	*b, err = c.node.Balance(c.ctx)
	return err
}
