// Package cpu measures how much CPU time this process uses, and whether its goroutines wait for a CPU. The figures are
// those of the real machine, so a simulated node must not ask for them.
package cpu

import (
	"runtime/metrics"
	"time"
)

// longWait is a wait for a CPU that can make a heartbeat look lost: its round trip has four such waits.
const longWait = 40 * time.Millisecond

// Waits notices goroutines that wait long for a CPU. A late timer does not show that, because Go runs the goroutine of
// a timer ahead of those that read from the network. The zero value is ready for use by one goroutine.
type Waits struct {
	sample [1]metrics.Sample
	long   uint64
}

// Grew reports whether a goroutine of this process has waited long since the last call.
func (w *Waits) Grew() bool {
	w.sample[0].Name = "/sched/latencies:seconds"
	metrics.Read(w.sample[:])
	waits, before := w.sample[0].Value.Float64Histogram(), w.long
	w.long = 0
	for i, n := range waits.Counts {
		if waits.Buckets[i] >= longWait.Seconds() {
			w.long += n
		}
	}
	return w.long > before
}
