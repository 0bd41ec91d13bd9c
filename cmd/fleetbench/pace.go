package main

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// pacer calls groups at regular times. The time of a command runs from when it was due until it was acknowledged, retries included. So
// it shows for how long a client could not write. Commands that become due meanwhile are skipped.
type pacer struct {
	groups    []*paced
	latencies atomic.Pointer[histogram]
	errors    atomic.Int64
	first     atomic.Pointer[error]
}

// paced is a group that a pacer calls.
type paced struct {
	name string
	mu   sync.Mutex
	due  time.Time // of the command in progress; zero if there is none
	gap  time.Duration
}

// PaceArgs are the arguments of Pace: it calls the groups First, First+Step and so on, below Groups.
type PaceArgs struct {
	First, Step, Groups int
	Every               time.Duration
	Clients             int // more clients, which call random groups below Groups without a pause
}

// Pace begins to call groups. That goes on until the process ends.
func (c *child) Pace(a PaceArgs, _ *bool) error {
	c.pacer.latencies.Store(new(histogram))
	now := time.Now()
	for i := a.First; i < a.Groups; i += a.Step {
		g := &paced{name: groupName(i)}
		c.pacer.groups = append(c.pacer.groups, g)
		go c.pace(g, now.Add(a.Every*time.Duration(i)/time.Duration(a.Groups)), a.Every)
	}
	for range a.Clients {
		go func() {
			for c.ctx.Err() == nil {
				c.callUntilDone(groupName(rand.IntN(a.Groups)), time.Now())
			}
		}()
	}
	return nil
}

// callUntilDone repeats an empty command until it succeeds or the process ends. It returns the time since it was due.
func (c *child) callUntilDone(name string, due time.Time) time.Duration {
	p := &c.pacer
	for {
		_, err := c.node.Command(c.ctx, name, nil)
		if err == nil {
			break
		}
		p.errors.Add(1)
		p.first.CompareAndSwap(nil, &err)
		if sleep(c.ctx, 20*time.Millisecond) != nil {
			break
		}
	}
	took := time.Since(due)
	p.latencies.Load().observe(took)
	return took
}

func (c *child) pace(g *paced, due time.Time, every time.Duration) {
	for sleep(c.ctx, time.Until(due)) == nil {
		g.mu.Lock()
		g.due = due
		g.mu.Unlock()
		took := c.callUntilDone(g.name, due)
		g.mu.Lock()
		g.due, g.gap = time.Time{}, max(g.gap, took)
		g.mu.Unlock()
		due = due.Add((took/every + 1) * every)
	}
}

// Lap is what a pacer has measured since the last Lap.
type Lap struct {
	Latencies  []int64                  // as histogram.sparse returns them
	Gaps       map[string]time.Duration // the longest time of each group, also of a command that is not acknowledged yet
	Errors     int64                    // the commands were repeated
	FirstError string
}

// Lap returns what was measured since the last call.
func (c *child) Lap(_ bool, lap *Lap) error {
	p := &c.pacer
	lap.Gaps = make(map[string]time.Duration, len(p.groups))
	for _, g := range p.groups {
		g.mu.Lock()
		if !g.due.IsZero() {
			g.gap = max(g.gap, time.Since(g.due))
		}
		lap.Gaps[g.name], g.gap = g.gap, 0
		g.mu.Unlock()
	}
	if h := p.latencies.Swap(new(histogram)); h != nil {
		lap.Latencies = h.sparse()
	}
	lap.Errors = p.errors.Swap(0)
	if first := p.first.Swap(nil); first != nil {
		lap.FirstError = (*first).Error()
	}
	return nil
}
