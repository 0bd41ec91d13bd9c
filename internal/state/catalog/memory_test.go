package catalog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// BenchmarkMemoryOfUnused reports what a group costs that nobody has used yet.
func BenchmarkMemoryOfUnused(b *testing.B) {
	const groups = 1_000_000
	for range b.N {
		empty := heap()
		f := newFixture(b, 3)
		for i := 0; i < groups; i += MaxChanges {
			add := &AddGroups{Type: "t", Replicas: 3}
			for j := range MaxChanges {
				add.Names = append(add.Names, fmt.Sprintf("tenant-%08d", i+j))
			}
			f.must(add)
		}
		b.ReportMetric(float64(heap()-empty)/groups, "B/added")
		b.ReportMetric(float64(len(snapshotOf(b, f.m)))/groups, "B/stored")
	}
}

// BenchmarkMemory reports what a group with three members costs: in memory after it was added, and after the state was read from a
// snapshot, and in that snapshot.
func BenchmarkMemory(b *testing.B) {
	for _, groups := range []int{100_000, 1_000_000} {
		for _, nodes := range []int{3, 100, 1000} {
			b.Run(fmt.Sprintf("groups=%d/nodes=%d", groups, nodes), func(b *testing.B) {
				for range b.N {
					empty := heap()
					f := newFixture(b, nodes)
					random := rand.New(rand.NewPCG(1, 2))
					for i := range groups {
						on := random.Perm(nodes)[:3]
						f.add(fmt.Sprintf("tenant-%08d", i), ident.NodeID(on[0]+1), ident.NodeID(on[1]+1), ident.NodeID(on[2]+1))
					}
					perGroup := func(what string, bytes uint64) { b.ReportMetric(float64(bytes)/float64(groups), "B/"+what) }
					perGroup("added", heap()-empty)
					stored := snapshotOf(b, f.m)
					perGroup("stored", uint64(len(stored)))
					if err := f.m.Restore(bytes.NewReader(stored)); err != nil {
						b.Fatal(err)
					}
					stored = nil
					perGroup("restored", heap()-empty)
					runtime.KeepAlive(f)
				}
			})
		}
	}
}

// BenchmarkMemoryOfMoved reports what a group costs when it was added, and after one of its members was replaced.
func BenchmarkMemoryOfMoved(b *testing.B) {
	const groups, nodes = 100_000, 100
	for range b.N {
		empty := heap()
		f := newFixture(b, nodes)
		random := rand.New(rand.NewPCG(1, 2))
		report := func(what string) {
			b.ReportMetric(float64(heap()-empty)/groups, "B/"+what)
		}
		for i := range groups {
			on := random.Perm(nodes)[:3]
			f.add(fmt.Sprintf("tenant-%08d", i), ident.NodeID(on[0]+1), ident.NodeID(on[1]+1), ident.NodeID(on[2]+1))
		}
		report("added")
		for _, g := range f.m.AllGroups() {
			from, to := g.Target[0].Node, ident.NodeID(random.IntN(nodes)+1)
			for g.HostedBy(to) {
				to = ident.NodeID(random.IntN(nodes) + 1)
			}
			f.must(&SetTargets{Targets: []Target{{Group: g.ID, IfEpoch: g.Epoch, Members: []ident.NodeID{g.Target[1].Node, g.Target[2].Node, to},
				Preferred: to, Cause: placement.Cause{Kind: placement.Repair, From: from, To: to}}}})
			now, _ := f.m.GroupByID(g.ID)
			f.must(&Report{Group: g.ID, Index: 5, Members: now.Target, Epoch: now.Epoch})
		}
		report("moved")
		runtime.KeepAlive(f)
	}
}

func heap() uint64 {
	runtime.GC()
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return s.HeapAlloc
}
