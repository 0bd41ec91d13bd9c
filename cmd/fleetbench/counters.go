package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// counter is an object that its first command creates.
type counter struct{ Count int }

var (
	counterType = group.DefineObject("counter", func() *counter { return new(counter) }).
			OnDemand(group.OnDemand{MaxGroups: catalog.MaxGroups})
	counterRead  = group.Query0(counterType, "read", func(c *counter) (int, error) { return c.Count, nil })
	counterRaise = group.Command0(counterType, "raise", func(c *counter) (int, error) { c.Count++; return c.Count, nil })
)

// Raise adds one to a counter, and returns its new value.
func (c *child) Raise(i int, count *int) (err error) {
	*count, err = counterRaise.Call(c.ctx, c.node, groupName(i))
	return err
}

// Count returns the value of a counter.
func (c *child) Count(i int, count *int) (err error) {
	*count, err = counterRead.Call(c.ctx, c.node, groupName(i))
	return err
}

// counterRecord is what the callers know about one counter.
type counterRecord struct {
	results []int // of the acknowledged commands
	failed  int   // commands that may or may not have been applied
}

// explains reports whether a counter can have this value if no command was lost or applied twice.
func (r counterRecord) explains(count int) bool {
	distinct := slices.Compact(slices.Sorted(slices.Values(r.results)))
	if len(distinct) < len(r.results) || len(distinct) > 0 && count < distinct[len(distinct)-1] {
		return false
	}
	return count <= len(r.results)+r.failed
}

// counters calls counters through some processes. The parent keeps the records, so they outlive any node.
type counters struct {
	through []*process
	mu      sync.Mutex
	records []counterRecord
}

func (c *counters) anyProcess() *process { return c.through[rand.IntN(len(c.through))] }

func (c *counters) raise(ctx context.Context, i int) error {
	count, err := ask[int](ctx, c.anyProcess(), "Raise", i)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.records[i].failed++
	} else {
		c.records[i].results = append(c.records[i].results, count)
	}
	return err
}

// untilDone calls a function for each counter, and repeats the calls that fail.
func (c *counters) untilDone(ctx context.Context, call func(i int) error) error {
	return forEach(len(c.records), func(i int) error {
		for {
			err := call(i)
			if err == nil || sleep(ctx, 100*time.Millisecond) != nil {
				return err
			}
		}
	})
}

// served is what callers noticed in one phase.
type served struct {
	Acknowledged int64   `json:"acknowledged"`
	P50          float64 `json:"p50_ms"`
	P99          float64 `json:"p99_ms"`
	Longest      float64 `json:"longest_ms"`
	Errors       int64   `json:"errors"`
	FirstError   string  `json:"first_error,omitempty"`
}

// serve sends commands to random counters at a fixed rate, and waits for their answers. A latency counts from when the
// command was due. The nodes' CallTimeout limits how many are in flight.
func (c *counters) serve(ctx context.Context, rate float64, length time.Duration) *served {
	var s served
	var latencies histogram
	var mu sync.Mutex
	var calls sync.WaitGroup
	began, every := time.Now(), time.Duration(float64(time.Second)/rate)
	for due := began; due.Sub(began) < length && sleep(ctx, time.Until(due)) == nil; due = due.Add(every) {
		calls.Go(func() {
			err := c.raise(ctx, rand.IntN(len(c.records)))
			took := time.Since(due)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				s.Acknowledged, s.Longest = s.Acknowledged+1, max(s.Longest, took.Seconds()*1000)
				latencies.observe(took)
				return
			}
			s.Errors++
			if s.FirstError == "" {
				s.FirstError = err.Error()
			}
		})
	}
	calls.Wait()
	s.P50, s.P99 = latencies.quantile(.5), latencies.quantile(.99)
	return &s
}

// verify reads all counters, and returns how many acknowledged commands it found. No command may be in flight.
func (c *counters) verify(ctx context.Context) (commands int, _ error) {
	counts := make([]int, len(c.records))
	err := c.untilDone(ctx, func(i int) (err error) {
		counts[i], err = ask[int](ctx, c.anyProcess(), "Count", i)
		return err
	})
	if err != nil {
		return 0, err
	}
	for i, r := range c.records {
		ok := r.explains(counts[i])
		if !ok {
			return 0, fmt.Errorf("a command was lost or repeated: %s is at %d after the results %v and %d failed calls",
				groupName(i), counts[i], r.results, r.failed)
		}
		commands += len(r.results)
	}
	return commands, nil
}
