//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	remote "github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/bank"
)

const (
	tellers = 4
	// bankRound is for how long the tellers work between two checks, and bankPause is their pause between two calls.
	bankRound = 10 * time.Second
	bankPause = 20 * time.Millisecond
)

// remoteClient returns a client that calls only the given nodes. No fault of the network comes between it and them.
func remoteClient(nodes ...*localfleet.Node) (*remote.Client, error) {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.AdminAddr)
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return nodes[slices.Index(addresses, address)].Host.Dial(ctx, network, address)
	}
	return remote.New(remote.Config{Addresses: addresses, CallTimeout: callTimeout, Dial: dial})
}

// runBank runs the calls of package bank through package client until the faults are over, and checks them.
func (r *chaos) runBank() {
	through, err := remoteClient(r.nodes...)
	if err != nil {
		r.violation(fmt.Sprintf("the bank has no client: %v", err), "")
		return
	}
	defer through.Close()
	b := bank.Bank{Now: func() int64 { return int64(time.Since(r.began)) }}
	for round := uint64(0); r.over.Err() == nil; round++ {
		working, stop := context.WithTimeout(r.over, bankRound)
		var all sync.WaitGroup
		for teller := range uint64(tellers) {
			all.Go(func() {
				random := rand.New(rand.NewPCG(r.settings.seed, 1<<63|round<<8|teller))
				for i := 0; working.Err() == nil; i++ {
					r.finish(b.NewCall(random, fmt.Sprint(round, teller, i)), through)
					pause(working, bankPause)
				}
			})
		}
		all.Wait()
		stop()
		began := time.Now()
		calls, err := b.Check(repairLimit)
		if r.checked(calls, time.Since(began)); err != nil {
			r.violation(err.Error(), "")
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), r.limit())
	defer cancel()
	letters, err := bank.AwaitLetters(ctx, through, func() error { pause(ctx, 100*time.Millisecond); return ctx.Err() })
	if err != nil {
		r.violation(err.Error(), "")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Letters = letters
}

// finish repeats a call of the bank until it is over.
func (r *chaos) finish(c *bank.Call, through *remote.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*r.limit())
	defer cancel()
	for ; ctx.Err() == nil; pause(ctx, bankPause) {
		attempt, cancel := context.WithTimeout(ctx, callTimeout)
		over, violation := c.Try(attempt, through)
		if cancel(); violation != nil {
			r.violation(violation.Error(), "")
		}
		if over {
			r.operations.Add(1)
			return
		}
	}
	r.violation(fmt.Sprintf("a call of the bank has no outcome for %s", 2*r.limit()), "")
}
