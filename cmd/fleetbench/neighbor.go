package main

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

// slowCommand is how long a command of the slow neighbor takes.
const slowCommand = 50 * time.Millisecond

// The type of the neighbors, and of the quiet groups beside them.
var (
	tenantType = group.DefineObject("tenant", func() *int64 { return new(int64) })
	tenantAdd  = group.Command(tenantType, "add", func(bytes *int64, b []byte) (int64, error) { *bytes += int64(len(b)); return *bytes, nil })
	tenantSlow = group.Command(tenantType, "slow", func(*int64, []byte) (int64, error) { time.Sleep(slowCommand); return 0, nil })
)

// A Neighbor is a group whose callers send one command after another. They pause only for a moment after an error.
type Neighbor struct {
	Name         string // of its group too
	HTTP, Client int    // callers
	Payload      int    // bytes of a command
	TooLarge     int    // further callers over HTTP, with the largest body that a node reads
}

var neighbors = []Neighbor{
	{Name: "none"},
	{Name: "hot", HTTP: 1000, Client: 10_000, Payload: 16},
	{Name: "slow", HTTP: 1000, Client: 10_000, Payload: 16},
	{Name: "large", HTTP: 100, Client: 100, Payload: 1<<20 - 1<<10, TooLarge: 50},
	{Name: "leaderless", HTTP: 1000, Client: 10_000, Payload: 16},
}

// AddNeighbor adds the group of a neighbor, and returns the node that leads it.
func (c *child) AddNeighbor(n Neighbor, leader *string) error {
	replicas := 3
	if n.Name == "leaderless" {
		replicas = 1
	}
	if err := c.node.AddConsensusGroup(c.ctx, n.Name, replicas, tenantType); err != nil {
		return err
	}
	status, err := c.node.GroupStatus(c.ctx, n.Name)
	*leader = status.Leader
	return err
}

// DisturbArgs are the arguments of Disturb.
type DisturbArgs struct {
	Neighbor Neighbor
	Admins   []string
	For      time.Duration
}

// Disturbed counts the calls of a neighbor.
type Disturbed struct{ Answered, Failed int64 }

// Disturb runs the callers of a neighbor. The process has no node.
func (c *child) Disturb(o DisturbArgs, d *Disturbed) error {
	remote, err := client.New(client.Config{Addresses: o.Admins})
	if err != nil {
		return err
	}
	defer remote.Close()
	ctx, cancel := context.WithCancel(c.ctx) // without a deadline, so that the default of a call applies
	defer time.AfterFunc(o.For, cancel).Stop()
	var callers sync.WaitGroup
	start := func(count int, call func() error) {
		for i := range count {
			callers.Go(func() {
				for pause := time.Second * time.Duration(i) / time.Duration(count); sleep(ctx, pause) == nil; pause = 100 * time.Millisecond {
					for call() == nil {
						atomic.AddInt64(&d.Answered, 1)
					}
					if ctx.Err() == nil {
						atomic.AddInt64(&d.Failed, 1)
					}
				}
			})
		}
	}
	n, w, operation, name := o.Neighbor, newWeb(o.Admins), tenantAdd, "add"
	if n.Name == "slow" {
		operation, name = tenantSlow, "slow"
	}
	post := func(payload int) func() error {
		argument, _ := json.Marshal(make([]byte, payload)) // bytes always have JSON
		return func() error { return w.post(ctx, tenantType.TypeName(), n.Name, "call", name, argument) }
	}
	payload := make([]byte, n.Payload)
	start(n.HTTP, post(n.Payload))
	start(n.TooLarge, post(6<<20-1<<10))
	start(n.Client, func() error { _, err := operation.Call(ctx, remote, n.Name, payload); return err })
	callers.Wait()
	return nil
}
