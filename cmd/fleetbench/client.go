package main

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

// DriveArgs are the arguments of Drive.
type DriveArgs struct {
	Load load
	Measured
	Groups int      // if it is not 0, the clients call so many groups, and nobody lists them: that needs much memory
	Admins []string // the addresses for package client and HTTP
}

// mostNames is up to how many groups the clients keep all names.
const mostNames = 200_000

// Drive runs clients while it measures.
func (c *child) Drive(o DriveArgs, r *Report) error {
	caller := group.Caller(c.node)
	if o.Load.Via == "client" {
		remote, err := client.New(client.Config{Addresses: o.Admins, Direct: true})
		if err != nil {
			return err
		}
		defer remote.Close()
		caller = remote
	}
	d := drive{groups: o.Groups, name: groupName, load: o.Load}
	d.call = o.Load.caller(caller, func() string { return d.name(rand.IntN(d.groups)) }, groupName(o.Groups-1))
	if o.Load.Via == "http" {
		d.call = newWeb(o.Admins).caller(o.Load)
	}
	if o.Groups > 0 && o.Groups <= mostNames {
		names := make([]string, o.Groups)
		for i := range names {
			names[i] = groupName(i)
		}
		d.name = func(i int) string { return names[i] }
	} else if o.Groups == 0 {
		names, err := c.targets(o.Load)
		if err != nil {
			return err
		}
		d.groups, d.name = len(names), func(i int) string { return names[i] }
	}
	if o.Load.BaseRate > 0 {
		begin := time.Now().Add(o.Warmup)
		d.burst = &burst{begin: begin, end: begin.Add(o.Duration)}
	}
	if o.Load.With == "counter" {
		var all outcomes
		d.call = all.of(d.call)
		defer all.report(r) // after the last call has ended
	}
	d.idles = d.groups == 0
	var wg sync.WaitGroup
	if !d.idles { // otherwise this process leads no group, but its CPU time counts too
		d.start(&wg)
	}
	defer wg.Wait()
	defer d.stop.Store(true)
	if err := d.measure(c.ctx, o.Measured, r); err != nil || d.burst == nil || d.idles {
		return err
	}
	err := sleep(c.ctx, afterBurst)
	r.Recovery = d.burst.recovery()
	return err
}

// outcomes covers every call, also those of the warmup and those that end after the measured time, since a starving call would be among the last.
// Any error is a failure here, including a rejection because of overload.
type outcomes struct {
	mu       sync.Mutex
	slowest  time.Duration
	failures int64
	first    error
}

func (o *outcomes) of(call func(context.Context, string) error) func(context.Context, string) error {
	return func(ctx context.Context, name string) error {
		began := time.Now()
		err := call(ctx, name)
		o.mu.Lock()
		defer o.mu.Unlock()
		o.slowest = max(o.slowest, time.Since(began))
		if err != nil {
			o.failures++
			o.first = cmp.Or(o.first, err)
		}
		return err
	}
}

func (o *outcomes) report(r *Report) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r.Slowest, r.Errors = o.slowest, o.failures
	if o.first != nil {
		r.FirstError = o.first.Error()
	}
}

// AdminAddr returns the address of the node's admin API, if it has one.
func (c *child) AdminAddr(_ bool, address *string) error {
	*address = c.node.AdminAddr()
	return nil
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
	call   func(context.Context, string) error
	groups int
	name   func(int) string
	load   load
	burst  *burst // nil without a base rate
	stop   atomic.Bool
}

// start starts the clients, which run until stop is set.
func (d *drive) start(clients *sync.WaitGroup) {
	if d.load.Rate > 0 {
		clients.Go(d.offer)
		return
	}
	for i := range d.load.Clients {
		clients.Go(func() { d.client(i) })
	}
}

// client sends a call, waits for the answer, and sends the next call.
func (d *drive) client(i int) {
	ctx := context.Background() // without a deadline, so that CallTimeout applies
	next := d.chooser(i)
	for began := time.Now(); !d.stop.Load(); {
		err := d.call(ctx, d.name(next()))
		if err != nil {
			time.Sleep(time.Millisecond) // do not repeat a call that fails at once without a pause
		}
		now := time.Now()
		d.ended(i, now.Sub(began), err)
		began = now
	}
}

// chooser returns a function that chooses the group for each call of client i.
func (d *drive) chooser(i int) func() int {
	random := rand.New(rand.NewPCG(rand.Uint64(), 0))
	switch {
	case d.load.Target == "random":
		return func() int { return random.IntN(d.groups) }
	case d.load.Target == "zipf":
		zipf := rand.NewZipf(random, 1.01, 1, uint64(d.groups-1))
		return func() int { return int(zipf.Uint64()) }
	case d.load.Target == "any" || d.load.Rate > 0:
		return func() int { i++; return i % d.groups }
	}
	own := i % d.groups
	return func() int { return own }
}
