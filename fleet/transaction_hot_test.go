package fleet_test

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// load lets callers make some calls each, and returns how many round trips pass from the end of one call to that of the next.
func load(callers, calls int, call func(caller int)) float64 {
	var all sync.WaitGroup
	began := time.Now()
	for c := range callers {
		all.Go(func() {
			for range calls {
				call(c)
			}
		})
	}
	all.Wait()
	return float64(time.Since(began)) / float64(roundTrip) / float64(callers*calls)
}

// Hazard 304: transactions wait for a hot coordinator against the order of names, and deadlock with others.
func TestHazard304_AHotObjectDecidesManyTransactionsAtOnce(t *testing.T) {
	integration.Only(t)
	const callers, calls, count = 12, 4, 25
	withDirectJars(t, count, func(d distantJars) {
		var mu sync.Mutex
		coins := slices.Repeat([]int{4}, count)
		transact := func(node int, jars ...int) {
			d.transact(node, jars...)
			mu.Lock()
			defer mu.Unlock()
			for _, i := range jars {
				coins[i]++
			}
		}
		for _, size := range []int{2, 3} {
			var each []float64
			for _, hot := range []int{0, callers, count - 1} {
				call := func(c int) {
					jars := []int{hot, 2 * c, (2*c + callers + 1) % (count - 1)}
					for i := 1; i < len(jars); i++ {
						if jars[i] >= hot {
							jars[i]++
						}
					}
					transact(c%3, jars[:size]...)
				}
				cold := load(callers, calls, call) // the nodes learn which jar is hot
				each = append(each, load(callers, calls, call))
				d.t.Logf("%d objects, jar %d is hot: one ends every %.2f round trips, and at first every %.2f", size, hot, each[len(each)-1], cold)
			}
			if slices.Max(each) > min(1, 1.5*slices.Min(each)) {
				d.t.Error("they do not share entries, or the name of the hot jar matters")
			}
		}
		each := load(callers, calls, func(c int) {
			transact(c%3, [][]int{{0, c + 2}, {0, c + 2}, {0, c + 2}, {0, c + 1, c + 2}, {c + 1, c + 2}}[c%5]...)
		})
		d.t.Logf("among others: one ends every %.2f round trips", each)
		d.wantCoins(coins...)
	})
}

// A transaction that reaches a timeout is declined or aborted.
func TestHazard304_TransactionsThatCrossReachNoTimeout(t *testing.T) {
	withDirectJars(t, 3, func(d distantJars) {
		for size, callers := range map[int]int{2: 4, 3: 3} { // more would reach the timeout by waiting in line
			var steps []group.Step
			for i := range size {
				steps = append(steps, d.Add.On(jarName(i), 1))
			}
			r := d.directRequest(steps...)
			each := load(callers, 8, func(c int) {
				if a, err := d.nodes[c%3].SendDirect(d.t.Context(), jarName(c%size), r, 1); a.Status != protocol.StatusDone || err != nil {
					d.t.Errorf("%d objects, coordinator %d: %+v, %v", size, c%size, a, err)
				}
			})
			d.t.Logf("%d objects: one ends every %.2f round trips", size, each)
		}
		d.wantCoins(4+33+25, 4+33+25, 4+25)
	})
}

func TestTransactionsOfTheSameTwoObjectsShareALock(t *testing.T) {
	const callers, calls = 12, 4
	withDirectJars(t, 2, func(d distantJars) {
		each := load(callers, calls, func(c int) { d.transact(c%3, 0, 1) })
		if d.t.Logf("one ends every %.2f round trips", each); each > 1 {
			d.t.Error("they lock the participant one after another")
		}
		d.wantCoins(4+callers*calls, 4+callers*calls)
	})
}

func TestAQueryWaitsForAllTransactionsOfASeries(t *testing.T) {
	withDirectJars(t, 2, func(d distantJars) {
		var resolves atomic.Int64
		d.nodes[1].WrapErrands(func(r protocol.Request, post func()) {
			if r.Kind == protocol.RequestResolve { // each gets an entry of its own, long after its caller has the outcome
				time.Sleep(time.Duration(resolves.Add(1)) * 3 * roundTrip)
			}
			post()
		})
		load(6, 1, func(int) {
			step := d.Add.On(jarName(0), 1)
			if err := group.Transact(d.t.Context(), d.nodes[1], step, d.Add.On(jarName(1), 1)); err != nil {
				d.t.Error(err)
			}
			if got, err := d.Get.Call(d.t.Context(), d.nodes[0], jarName(0)); got.Coins < step.Result() || err != nil {
				d.t.Errorf("after a transaction has left %d coins, a query finds %d, %v", step.Result(), got.Coins, err)
			}
		})
	})
}
