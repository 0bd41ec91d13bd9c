package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// offers makes calls at random times and at the load's rate, however slowly they are answered. The latency of a call is measured from when it was due.
//
// One client at a time has the watch: it waits until the next call is due, and passes the watch on before it makes that call. If no client is idle, a
// new one takes it, up to the load's number of clients. A client whose call has ended makes the calls that are due by then. So a call that is refused
// at once costs no switch of goroutines, and the generator needs little of the CPU that it shares with the fleet.
type offers struct {
	*drive
	clients sync.WaitGroup
	watch   chan struct{}
	idle    atomic.Int32
	started int // owned by the client that has the watch

	mu   sync.Mutex
	due  time.Time
	next func() int
}

// offer is one call.
type offer struct {
	group int
	due   time.Time
}

func (d *drive) offer() {
	o := &offers{drive: d, watch: make(chan struct{}, 1), due: time.Now(), next: d.chooser(0)}
	o.passWatch()
	o.clients.Wait()
}

// take returns the next call, or else how long it is until that is due.
func (o *offers) take(now time.Time) (offer, time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if wait := o.due.Sub(now); wait > 0 {
		return offer{}, wait
	}
	call := offer{o.next(), o.due}
	o.due = o.due.Add(time.Duration(rand.ExpFloat64() / o.rateAt(o.due) * float64(time.Second)))
	return call, 0
}

func (o *offers) rateAt(t time.Time) float64 {
	if o.burst != nil && !o.burst.has(t) {
		return o.load.BaseRate
	}
	return o.load.Rate
}

func (o *offers) passWatch() {
	if o.idle.Load() > 0 || o.started == o.load.Clients {
		o.watch <- struct{}{}
		return
	}
	i := o.started
	o.started++
	o.clients.Go(func() { o.client(i) })
}

// client begins with the watch.
func (o *offers) client(i int) {
	for !o.stop.Load() {
		call, wait := o.take(time.Now())
		if wait > 0 {
			time.Sleep(min(wait, time.Second))
			continue
		}
		o.passWatch()
		for wait == 0 && !o.stop.Load() {
			err := o.call(context.Background(), o.name(call.group))
			now := time.Now()
			o.ended(i, now.Sub(call.due), err)
			o.burst.observe(call.due, now, err)
			call, wait = o.take(now)
		}
		o.idle.Add(1)
		<-o.watch
		o.idle.Add(-1)
	}
	o.watch <- struct{}{} // ends the next client
}
