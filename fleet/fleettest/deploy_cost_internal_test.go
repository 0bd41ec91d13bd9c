package fleettest

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// terms returns the sum of the terms of all members, which rises by three with each election.
func (f *Fleet) terms() (sum uint64) {
	for _, n := range f.nodes {
		for _, info := range n.host.Directory.Infos() {
			if info.Group != ident.Catalog {
				sum += info.Term
			}
		}
	}
	return sum
}

func TestARollingRestartCostsOnlyTheGroupsThatAreCalledMeanwhile(t *testing.T) {
	t.Parallel()
	Synctest(t, func(t *testing.T) {
		const objects, called = 1200, 30
		d := group.DefineObject("visitor", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		visit := group.Command0(d, "visit", func(n *int) (int, error) { *n++; return *n, nil })
		f, visits := Start(t, 3, d), make([]int, objects)
		visitAll := func(through, from, to int) {
			var calls sync.WaitGroup
			for i := from; i < to; i++ {
				visits[i]++
				calls.Go(func() {
					n, err := visit.Call(t.Context(), f.Node(through), fmt.Sprint("visitor/", i))
					if n != visits[i] {
						t.Errorf("visitor %d has had %d visits, want %d: %v", i, n, visits[i], err)
					}
				})
				if i%100 == 99 {
					calls.Wait()
				}
			}
			calls.Wait()
			time.Sleep(10 * time.Second)
		}
		visitAll(0, 0, objects)
		time.Sleep(2 * time.Minute) // a start loads the members that have no snapshot yet
		visitAll(0, 0, objects/2)
		before := f.terms()

		for node := range 3 {
			f.Stop(node)
			visitAll((node+1)%3, node*called, (node+1)*called)
			f.Start(node)
			time.Sleep(10 * time.Second)
			c := f.nodes[node].host.Reports.MemberCounts()
			if c.Loads > called || c.LedOn < objects/3-2*called {
				t.Errorf("node %d has loaded %d members, and has kept %d leaderships", node, c.Loads, c.LedOn)
			}
		}
		visitAll(0, 0, objects)
		// A third of the called objects have lost their leader, and each has got it back by a transfer.
		if elections := (f.terms() - before) / 3; elections > 3*called {
			t.Errorf("%d elections for %d objects that were called during the restarts", elections, 3*called)
		}
	})
}
