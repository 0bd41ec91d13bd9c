package fleet_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

const roundTrip = 20 * time.Millisecond

// distantJars is three nodes that are a roundTrip apart, in virtual time. Jar i is led by node i%3.
type distantJars struct {
	*jars
	t     *testing.T
	nodes []*fleet.Node
}

func jarName(i int) string { return fmt.Sprintf("jar-%02d", i) }

// withDistantJars runs a test on a fleet whose first node knows only the given rules.
func withDistantJars(t *testing.T, rules uint8, count int, test func(distantJars)) {
	fleettest.Synctest(t, func(t *testing.T) {
		d, ctx, network := distantJars{jars: newJars(group.DefineObject, "jar", 0), t: t}, patiently(t), memnet.New()
		t.Cleanup(network.Close)
		var join []string
		for i := range 3 {
			n, err := fleet.OpenWith(ctx, fleet.Config{InMemory: true, Name: fmt.Sprint("n", i), Join: join, Types: []group.Type{d.jars}}, deps.Node{
				Gossip: network.Gossip(i),
				Wire: func(c wire.Config) (rpc.Wire, error) {
					c.Delay = roundTrip/2 - 200*time.Microsecond // the network adds that
					c.Gate = nil                                 // it would refuse the node that holds the cluster version back
					return network.Wire(i)(c)
				},
				Host: func(c engine.HostConfig) (*engine.Host, error) {
					if i == 0 {
						c.Rules = rules
					}
					return engine.NewHost(c)
				},
			})
			noErrors(t, err)
			t.Cleanup(func() { n.Close() })
			noErrors(t, n.Activate(ctx, n.Name()))
			d.nodes, join = append(d.nodes, n), append(join, n.GossipAddr())
		}
		time.Sleep(5 * time.Second) // the rules rise
		for i := range count {
			noErrors(t, d.nodes[0].AddConsensusGroup(ctx, jarName(i), 3, d.jars))
			d.transact(0, i)
			noErrors(t, d.nodes[0].TransferLeader(ctx, jarName(i), d.nodes[i%3].Name()))
			for node := range d.nodes { // all learn the leader
				d.transact(node, i)
			}
		}
		test(d)
	})
}

// transact returns how many round trips a transaction of some jars takes.
func (d distantJars) transact(node int, jars ...int) float64 {
	var steps []group.Step
	for _, i := range jars {
		steps = append(steps, d.Add.On(jarName(i), 1))
	}
	began := time.Now()
	if err := group.Transact(d.t.Context(), d.nodes[node], steps...); err != nil {
		d.t.Error(err)
	}
	return float64(time.Since(began)) / float64(roundTrip)
}

func TestRoundTripsOfOneTransaction(t *testing.T) {
	t.Parallel()
	for _, rules := range []uint8{feature.Release5, feature.Newest} {
		withDistantJars(t, rules, 8, func(d distantJars) {
			direct := feature.DirectTransactions.In(rules)
			for _, jars := range [][]int{{0, 1}, {0, 1, 2, 3, 4, 5, 6, 7}} {
				d.transact(1, jars...)
				for node, most := range []float64{4, 3, 4} { // node 1 leads the last jar
					time.Sleep(5 * roundTrip)
					took := d.transact(node, jars...)
					d.t.Logf("version %d, %d groups, from node %d: %.1f round trips", rules, len(jars), node, took)
					if direct && math.Round(took) > most || !direct && took < float64(len(jars)) {
						d.t.Errorf("want at most %v, and a commit for each group while an older node takes part", most)
					}
					if d.nodes[node].OffersKeySlots() != feature.KeySlots.In(rules) {
						d.t.Error("clients must use key slots once all nodes know them, and not before")
					}
				}
			}
		})
	}
}

func TestRoundTripsOfTransactionsThatMeet(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	const callers, calls, count = 6, 8, 20
	loads := []struct {
		name string
		jars func(caller int, r *rand.Rand) []int
	}{
		{"in the first", func(c int, _ *rand.Rand) []int { return []int{0, 1 + c, 7 + c, 14 + c} }},
		{"in the second", func(c int, _ *rand.Rand) []int { return []int{c, 6, 7 + c, 14 + c} }},
		{"in the last", func(c int, _ *rand.Rand) []int { return []int{c, 7 + c, 13 + c, 19} }},
		{"in all", func(int, *rand.Rand) []int { return []int{0, 1, 2, 3} }},
		{"at random", func(_ int, r *rand.Rand) []int { return r.Perm(count)[:4] }},
	}
	took := map[uint8][]float64{}
	for _, rules := range []uint8{feature.Release5, feature.Newest} {
		withDistantJars(t, rules, count, func(d distantJars) {
			for _, load := range loads {
				var all sync.WaitGroup
				began := time.Now()
				for c := range callers {
					all.Go(func() {
						r := rand.New(rand.NewPCG(1, uint64(c)))
						for range calls {
							d.transact(c%3, load.jars(c, r)...)
						}
					})
				}
				all.Wait()
				took[rules] = append(took[rules], float64(time.Since(began))/float64(roundTrip)/callers/calls)
			}
		})
	}
	for i, load := range loads {
		ordered, direct := took[feature.Release5][i], took[feature.Newest][i]
		t.Logf("%s: one ends every %.2f round trips, and every %.2f in the order of names", load.name, direct, ordered)
		if direct > 1.2*ordered && load.name != "at random" { // that varies with the schedule. A deadlock would abort a transaction
			t.Error("that is slower")
		}
	}
}

func TestAParticipantThatIsDownKeepsNoLaterGroupLocked(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		j, ctx := newJars(group.DefineObject, "jar", 0), patiently(t)
		f := startApart(t, j, 3, map[string]int{"a": 0, "b": 2, "c": 1})
		n, outcome := f.Node(0), make(chan error, 1)
		noErrors(t, transact(ctx, n, j.Get.On("a"), j.Get.On("b"), j.Get.On("c")))
		f.Stop(2)
		began := time.Now()
		go func() { outcome <- group.Transact(ctx, n, j.Add.On("a", 1), j.Add.On("b", 1), j.Add.On("c", 1)) }()
		time.Sleep(100 * time.Millisecond)
		if got, err := j.Add.Call(ctx, n, "c", 10); got != 10 || err != nil || time.Since(began) >= time.Second {
			t.Errorf("after %s: %d, %v", time.Since(began), got, err)
		}
		if err := <-outcome; !errors.Is(err, group.ErrAborted) {
			t.Errorf("the transaction: %v", err)
		}
	})
}
