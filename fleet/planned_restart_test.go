package fleet_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

var (
	visitType  = group.DefineObject("visits", func() *counter { return &counter{} }).OnDemand(group.OnDemand{})
	addVisits  = group.Command(visitType, "add", func(c *counter, by int64) (int64, error) { c.N += by; return c.N, nil })
	readVisits = group.Query0(visitType, "get", func(c *counter) (int64, error) { return c.N, nil })
)

// unnoticed is the virtual time that a call may take during a planned restart.
const unnoticed = 250 * time.Millisecond

// startUnloading starts a fleet whose groups are unloaded soon.
func startUnloading(t *testing.T, nodes int, leaseDrift time.Duration) *fleettest.Fleet {
	return fleettest.StartWith(t, slices.Repeat([]fleet.Config{{
		Types:    []group.Type{visitType},
		Defaults: group.Config{SleepAfter: 2 * time.Second, UnloadAfter: time.Second, LeaseDrift: leaseDrift},
	}}, nodes)...)
}

// visitPromptly makes a command and a query.
func visitPromptly(t *testing.T, n *fleet.Node, name string) {
	visitWithin(t, n, name, unnoticed)
}

// visitWithin returns the number of visits.
func visitWithin(t *testing.T, n *fleet.Node, name string, limit time.Duration) int64 {
	began := time.Now()
	added, err := addVisits.Call(t.Context(), n, name, 1)
	var read int64
	if err == nil {
		read, err = readVisits.Call(t.Context(), n, name)
	}
	if took := time.Since(began); err != nil || read != added || took > limit {
		t.Errorf("%s through %s at %s: wrote %d and read %d in %s: %v",
			name, n.Name(), began.Format("04:05.000"), added, read, took, err)
	}
	return added
}

func TestHazard427_IdleGroupsAnswerAtOnceAfterAStop(t *testing.T) {
	t.Parallel()
	for _, leaseDrift := range []time.Duration{0, 100 * time.Millisecond} {
		fleettest.Synctest(t, func(t *testing.T) {
			f := startUnloading(t, 3, leaseDrift)
			visitAll := func() {
				for i := range 9 {
					visitPromptly(t, f.Node(1), fmt.Sprint("idle/", i))
				}
			}
			visitAll()
			time.Sleep(10 * time.Second)
			f.Stop(0)
			visitAll()
		})
	}
}

func TestHazard427_LeadershipsSpreadOverThePeers(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 3, visitType)
		var names []string
		for i := range 30 {
			name := fmt.Sprint("busy/", i)
			visitPromptly(t, f.Node(1), name)
			if f.Leader(name) == 0 {
				names = append(names, name)
			}
		}
		time.Sleep(time.Second)
		f.Stop(0)
		var got [3]int
		for _, name := range names {
			got[f.Leader(name)]++
		}
		if min(got[1], got[2]) < max(1, len(names)/2-1) {
			t.Errorf("the peers got %d and %d leaderships", got[1], got[2])
		}
	})
}

// One peer does not get the requests to take over.
func TestHazard427_FailedTransfersAreRepeated(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		nodes := startFleet(t, 3, 3)
		var names []string
		for i := range 9 {
			names = append(names, fmt.Sprint("g", i))
			if err := nodes[0].AddConsensusGroup(t.Context(), names[i], 3, counterType); err != nil {
				t.Fatal(err)
			}
			if _, err := add.Call(t.Context(), nodes[0], names[i], 1); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		network.Hold(0, 1, time.Minute)
		nodes[0].GiveUpLeaderships()
		if led := nodes[0].LedHere(); len(led) > 0 {
			t.Errorf("the node still leads %v", led)
		}
	})
}

// Nodes restart in turn, while busy, unloaded and new objects are called through the others.
func TestPlannedRestartsUnderLoad(t *testing.T) {
	integration.OnlyMore(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		const nodes = 4
		f := startUnloading(t, nodes, 0)
		random := rand.New(rand.NewPCG(1, 2))
		const maxNoticed = 16 // about 8 calls of unloaded objects are that slow, just after a node has returned
		var noticed atomic.Int64
		var calls [3]atomic.Int64
		for round := range 60 {
			stopping := round % nodes
			ctx, stop := context.WithCancel(t.Context())
			var callers sync.WaitGroup
			for kind, objects := range []int64{8, 200, 1 << 30} {
				through := f.Node((stopping + 1 + kind) % nodes)
				callers.Go(func() {
					for ; ctx.Err() == nil; time.Sleep(time.Duration(1+kind*kind) * 25 * time.Millisecond) {
						i := calls[kind].Add(1) - 1
						name := fmt.Sprint("kind", kind, "/", i%objects)
						began := time.Now()
						if got, want := visitWithin(t, through, name, time.Second), i/objects+1; got != want {
							t.Errorf("%s has %d visits, want %d", name, got, want)
						}
						if time.Since(began) > unnoticed && noticed.Add(1) == maxNoticed+1 {
							t.Errorf("more than %d calls took over %s", maxNoticed, unnoticed)
						}
					}
				})
			}
			time.Sleep(time.Duration(random.IntN(3)) * 125 * time.Millisecond) // so that the stop coincides with calls
			t.Logf("n%d stops at %s", stopping, time.Now().Format("04:05.000"))
			f.Stop(stopping)
			time.Sleep(time.Duration(random.IntN(4)) * 700 * time.Millisecond)
			t.Logf("n%d starts at %s", stopping, time.Now().Format("04:05.000"))
			f.Start(stopping)
			time.Sleep(time.Duration(random.IntN(3)) * time.Second)
			stop()
			callers.Wait()
		}
	})
}
