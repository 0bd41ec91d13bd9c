package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// DriveArgs are the arguments of Drive.
type DriveArgs struct {
	Load load
	Measured
}

// Drive runs closed-loop clients while it measures.
func (c *child) Drive(o DriveArgs, r *Report) error {
	names, err := c.targets(o.Load)
	if err != nil {
		return err
	}
	d := drive{call: c.node.Command, groups: names, inTurn: o.Load.Target == "any", random: o.Load.Target == "random", body: make([]byte, o.Load.Payload)}
	if o.Load.Kind == "read" {
		d.call = c.node.Query
	}
	clients := o.Load.Clients
	if len(names) == 0 {
		clients = 0 // this process leads no group, but its CPU time counts too
	}
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() { d.client(i) })
	}
	defer wg.Wait()
	defer d.stop.Store(true)
	return d.measure(c.ctx, o.Measured, r)
}

// targets returns the groups that the clients of this process call.
func (c *child) targets(l load) ([]string, error) {
	groups, err := c.groups()
	if err != nil {
		return nil, err
	}
	var names []string
	for _, g := range groups {
		if l.Target != "local" || g.Leader == c.node.Name() {
			names = append(names, g.Name)
		}
	}
	return names, nil
}

// drive is shared by the clients of one process. Except for the meter's histograms it is hardly ever written.
type drive struct {
	meter
	call   callFunc
	groups []string
	inTurn bool
	random bool
	body   []byte
	stop   atomic.Bool
}

// client runs one closed loop: it sends a call, waits for the answer, and sends the next call. The latency of a call is
// measured from the previous answer, because the call is sent then.
func (d *drive) client(i int) {
	ctx := context.Background() // without a deadline, so that CallTimeout applies
	at := i % len(d.groups)
	began := time.Now()
	for !d.stop.Load() {
		if d.random {
			at = rand.IntN(len(d.groups))
		}
		_, err := d.call(ctx, d.groups[at], d.body)
		now := time.Now()
		if err != nil {
			d.failed(err)
			time.Sleep(time.Millisecond) // do not repeat a call that fails at once without a pause
			now = time.Now()
		} else {
			d.observe(i, now.Sub(began))
		}
		began = now
		if d.inTurn {
			if at++; at == len(d.groups) {
				at = 0
			}
		}
	}
}

// callFunc is Node.Command or Node.Query.
type callFunc = func(context.Context, string, []byte, ...group.CallOption) ([]byte, error)
