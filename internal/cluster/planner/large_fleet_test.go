package planner

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// BenchmarkLargestFleet gives the catalog and the planner as many used groups as a fleet can have, on 100 nodes.
// It takes minutes, so run it with -benchtime 1x. Its memory is all that the process has got from the system.
func BenchmarkLargestFleet(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(100)) // as in a node
	const nodes = 100
	c, now, index := catalog.New(), time.Unix(1_800_000_000, 0), uint64(0)
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	apply := func(command catalog.Command) {
		encoded, err := catalog.Encode(command)
		must(err)
		index++
		_, err = c.Apply(index, now.UnixNano(), encoded)
		must(err)
		c.AppliedUpTo(index)
	}
	measure := func(unit string, do func()) {
		began := time.Now()
		do()
		b.ReportMetric(time.Since(began).Seconds(), unit)
	}
	var zones [3][]ident.NodeID
	random, hearing := rand.New(rand.NewPCG(1, 2)), make(map[ident.NodeID]Hearing)
	for i := range nodes {
		id := ident.NodeID(random.Uint64())
		apply(&catalog.RegisterNode{ID: id, Name: fmt.Sprint("n", i), Zone: fmt.Sprint("z", i%3), Weight: 1})
		apply(&catalog.SetNodeState{ID: id, To: placement.Active})
		zones[i%3], hearing[id] = append(zones[i%3], id), Hearing{Alive: true, Since: now}
	}
	measure("s/fill", func() {
		for first := 0; first < catalog.MaxGroups; first += catalog.MaxChanges {
			begin := &catalog.BeginGroups{Type: "user", Replicas: 3}
			for i := range catalog.MaxChanges {
				g := catalog.Begin{Name: fmt.Sprint("user/", first+i)}
				for _, zone := range zones {
					g.Members = append(g.Members, zone[random.IntN(len(zone))])
				}
				g.Preferred = g.Members[i%3]
				begin.Groups = append(begin.Groups, g)
			}
			apply(begin)
		}
	})

	file, err := os.Create(filepath.Join(b.TempDir(), "snapshot"))
	must(err)
	defer file.Close()
	measure("s/snapshot", func() { must(c.Snapshot()(file)) })
	size, err := file.Seek(0, io.SeekCurrent)
	must(err)
	b.ReportMetric(float64(size)/1e6, "MB/snapshot")
	c = catalog.New() // as after a restart
	measure("s/restore", func() { must(c.Restore(io.NewSectionReader(file, 0, size))) })

	var p Planner
	now = now.Add(time.Hour)
	view := View{Now: now, Real: now, Catalog: c, Limits: Defaults(), Hearing: hearing}
	measure("s/first-plan", func() { p.Decide(view) })
	measure("s/idle", func() { p.Decide(view) })
	lost := zones[0][0]
	delete(hearing, lost)
	apply(&catalog.SetNodeState{ID: lost, To: placement.Dead})
	measure("s/repair", func() {
		if d := p.Decide(view); len(d.Targets) == 0 || d.Targets[0].Cause.Kind != placement.Repair {
			b.Fatal("nothing is repaired")
		}
	})

	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	runtime.KeepAlive(&p)
	b.ReportMetric(float64(memory.HeapAlloc)/1e6, "MB/heap")
	b.ReportMetric(float64(memory.Sys)/1e6, "MB/process")
}
