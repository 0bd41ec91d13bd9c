package calls_test

import (
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/engine/cpu"
)

// BenchmarkCommand measures what a command costs beside replication: the way from the caller to the log and back, on one node in
// memory. A machine that does other things changes the time of an operation more than the CPU time.
func BenchmarkCommand(b *testing.B) {
	totals := group.Define("total", func() *int { return new(int) })
	add := group.Command(totals, "add", func(sum *int, n int) (int, error) { *sum += n; return *sum, nil })
	node := fleettest.Start(b, 1, totals).Node(0)
	if err := node.AddConsensusGroup(b.Context(), "total", 1, totals); err != nil {
		b.Fatal(err)
	}
	measure := func(name string, run func(b *testing.B)) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			before := cpu.Used()
			run(b)
			b.ReportMetric(float64(cpu.Used()-before)/float64(b.N), "cpu-ns/op")
		})
	}
	for _, callers := range []int{1, 1000} {
		measure(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			b.SetParallelism(callers)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if _, err := add.Call(b.Context(), node, "total", 1); err != nil {
						b.Error(err)
					}
				}
			})
		})
	}
	measure("together", func(b *testing.B) {
		for i, r := range add.CallAll(b.Context(), node, "total", make([]int, b.N)) {
			if r.Err != nil {
				b.Fatal(i, r.Err)
			}
		}
	})
}
