package calls_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// The time is virtual in these tests.

// Routers repeat a request that has waited for 2 s.
func TestALongQueueForAHoldLosesNoTime(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		f.Pay("a", 0)
		began := time.Now()
		if failed := f.Crowd(f.Ctx, 40, 100*time.Millisecond, f.AnyNode); failed > 0 || time.Since(began) > 6*time.Second {
			f.T.Errorf("%d functions have failed, and 4 s of work took %v", failed, time.Since(began))
		}
		f.Expect("a", 40)
	})
}

func TestFunctionsThatGiveUpLeaveNoHolds(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		f.Pay("a", 0)
		ctx, cancel := context.WithCancel(f.Ctx)
		time.AfterFunc(500*time.Millisecond, cancel)
		if f.Crowd(ctx, 30, 50*time.Millisecond, f.AnyNode) == 0 {
			f.T.Fatal("no function has given up")
		}
		f.ExpectFree(500 * time.Millisecond)
	})
}

// A mortalCaller passes nothing on once it is dead, although the requests that it has sent go on.
type mortalCaller struct {
	group.Caller
	dead *atomic.Bool
}

var errDead = errors.New("the caller is dead")

func (c mortalCaller) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	if c.dead.Load() && calloption.Resolve(opts).Transaction {
		return nil, errDead
	}
	return c.Caller.Command(ctx, name, command, opts...)
}

func TestADeadCallerCostsOneHoldHoweverManyFunctionsItHad(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		f.Pay("a", 0)
		var dead atomic.Bool
		var done sync.WaitGroup
		defer done.Wait()
		done.Go(func() {
			f.Crowd(f.Ctx, 30, 50*time.Millisecond, func(i int) group.Caller { return mortalCaller{f.AnyNode(i), &dead} })
		})
		time.Sleep(500 * time.Millisecond)
		dead.Store(true)
		f.ExpectFree(1500 * time.Millisecond)
	})
}

func TestGoroutinesCanShareATransactionWhileItWaits(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		var all sync.WaitGroup
		for i := range 8 {
			all.Go(func() {
				_, err := group.Atomically(f.Ctx, f.AnyNode(i), func(tx group.Caller) (int, error) {
					var calls sync.WaitGroup
					for _, name := range []string{"a", "b"} {
						calls.Go(func() { _, _ = f.Add.Call(f.Ctx, tx, name, 1) })
					}
					calls.Wait()
					time.Sleep(10 * time.Millisecond)
					return 0, nil
				})
				if err != nil {
					f.T.Error(err)
				}
			})
		}
		all.Wait()
		f.Expect("a", 8)
		f.Expect("b", 8)
	})
}

func TestAHoldIsRenewedOnlyOnce(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		f.Pay("a", 0)
		var last []byte
		for i, refused := range []bool{false, false, true} {
			id := typedef.HoldID(uint64(i))
			if last != nil {
				id[0] |= typedef.RenewedHold
			}
			steps := typedef.Steps{{Group: "a", Type: "till", Query: true, Role: typedef.HoldIfFree, Hold: last, Value: id}}
			answer, err := f.Callers[0].Command(f.Ctx, "a", typedef.StepsFormat.Append(nil, steps), func(o calloption.Options) calloption.Options {
				o.Transaction = true
				return o
			})
			outcome, later := typedef.OutcomeFormat.Decode(answer)
			if noErrors(f.T, err, later); outcome.IsConflict() != refused {
				f.T.Fatalf("hold %d has the outcome %+v", i, outcome)
			}
			last = id
		}
	})
}
