package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// offer makes calls at random times and at the load's rate, however slowly they are answered. A call that finds no idle client gets a new
// one, up to the load's number of clients. Beyond that it waits. Its latency is measured from when it was due.
func (d *drive) offer() {
	type call struct {
		group int
		due   time.Time
	}
	calls := make(chan call)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer close(calls)
	next, due := d.chooser(0), time.Now()
	for started := 0; !d.stop.Load(); {
		due = due.Add(time.Duration(rand.ExpFloat64() / d.load.Rate * float64(time.Second)))
		for time.Until(due) > 0 && !d.stop.Load() {
			time.Sleep(min(time.Until(due), time.Second))
		}
		c := call{next(), due}
		select {
		case calls <- c:
			continue
		default:
		}
		if started == d.load.Clients {
			calls <- c
			continue
		}
		i := started
		started++
		clients.Go(func() {
			for more := true; more; c, more = <-calls {
				err := d.call(context.Background(), d.name(c.group))
				d.ended(i, time.Since(c.due), err)
			}
		})
	}
}
