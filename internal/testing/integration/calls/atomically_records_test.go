package calls_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

// The first tests in this file use operations whose answers differ each time, so that only the leader's record can commit them.

func TestARecordDoesNotCommitAfterALaterCommandHasReadItsRows(t *testing.T) {
	withTills(t, func(f tillFleet) {
		f.Pay("a", 1)
		runs := 0
		_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (uint64, error) {
			stamp, err := f.File.Call(f.Ctx, tx, "a", "bid")
			if runs++; runs == 2 {
				noErrors(f.T, group.Transact(f.Ctx, f.Callers[1], f.Slip.On("a", "bid"), f.Add.On("b", 1)))
			}
			return stamp, err
		})
		if err != nil || runs != 3 {
			f.T.Fatalf("it returns %v after %d runs", err, runs)
		}
	})
}

func TestARecordCancelsATimerThatWasSetAfterItsTrial(t *testing.T) {
	withTills(t, func(f tillFleet) {
		f.Pay("a", 1)
		runs := 0
		_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (uint64, error) {
			stamp, err := f.Disarm.Call(f.Ctx, tx, "a", "k")
			if runs++; runs == 2 {
				_, later := f.Arm.Call(f.Ctx, f.Callers[1], "a", "k")
				noErrors(f.T, later)
			}
			return stamp, err
		})
		timers, later := f.Arm.Call(f.Ctx, f.Callers[1], "a", "other")
		if noErrors(f.T, err, later); timers != 1 {
			f.T.Fatalf("the object has %d timers after %d runs", timers, runs)
		}
	})
}

func TestARandomQueryOfAnAbsentObjectDoesNotConflictForever(t *testing.T) {
	withTills(t, func(f tillFleet) {
		for _, name := range []string{"read", "write", "key"} {
			runs := 0
			fn := func(tx group.Caller) (int, error) {
				if runs++; runs > 10 {
					f.T.Fatalf("%s: it does not finish", name)
				}
				_, first := f.Roll.Call(f.Ctx, tx, name)
				_, second := f.Roll.Call(f.Ctx, tx, name)
				if name != "write" {
					return 0, errors.Join(first, second)
				}
				return f.Add.Call(f.Ctx, tx, name, 1)
			}
			var err error
			if name == "key" {
				_, err = group.AtomicallyWithKey(f.Ctx, f.Callers[0], f.KeyIn(name, "k"), fn)
			} else {
				_, err = group.Atomically(f.Ctx, f.Callers[0], fn)
			}
			noErrors(f.T, err)
		}
		f.Expect("write", 1)
	})
}

func TestACommandWhoseDeadlineHasPassedDoesNotCommit(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		now, err := f.Bid.Call(f.Ctx, f.Callers[0], "a", time.Time{})
		noErrors(f.T, err)
		deadline := now.Add(1500 * time.Millisecond) // between the call of the second run and its commit
		_, err = group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (time.Time, error) {
			defer time.Sleep(time.Second)
			return f.Bid.Call(f.Ctx, tx, "a", deadline)
		})
		if !errors.Is(err, errTillShort) {
			f.T.Fatalf("it returns %v", err)
		}
	})
}

// The queue for the second object is longer than a hold lasts.
func TestAQuickFunctionFinishesBehindSlowOnes(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		ctx, stop := context.WithCancel(f.Ctx)
		var others sync.WaitGroup
		defer others.Wait()
		defer stop()
		for range 12 {
			others.Go(func() {
				for ctx.Err() == nil {
					_, _ = group.Atomically(ctx, f.Callers[1], func(tx group.Caller) (int, error) {
						defer time.Sleep(200 * time.Millisecond)
						return f.Add.Call(ctx, tx, "b", 1)
					})
				}
			})
		}
		others.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				_, _ = f.Add.Call(ctx, f.Callers[2], "a", 1)
			}
		})
		time.Sleep(5 * time.Second)
		runs := 0
		_, err := group.Atomically(ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			runs++
			_, _ = f.Add.Call(ctx, tx, "a", 1)
			time.Sleep(50 * time.Millisecond)
			return f.Add.Call(ctx, tx, "b", 1)
		})
		if err != nil || runs > 4 {
			f.T.Errorf("it returns %v after %d runs", err, runs)
		}
	})
}

func TestAFunctionGoesOnWhenItsRecordIsLost(t *testing.T) {
	withTills(t, func(f tillFleet) {
		f.Pay("a", 1)
		runs := 0
		_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (cents int, err error) {
			runs++
			for i := 0; i < 100 && err == nil; i++ {
				if cents, err = f.Add.Call(f.Ctx, tx, "a", 1); err == nil && cents != i+2 {
					f.T.Errorf("call %d returns %d", i, cents)
				}
				if i == 5 || i == 80 {
					f.Pay("a", 1)
					f.Pay("a", -1)
				}
			}
			return cents, err
		})
		if err != nil || runs != 2 {
			f.T.Fatalf("it returns %v after %d runs", err, runs)
		}
		f.Expect("a", 101)
	})
}

func TestATimeoutNamesTheObjectThatTookTheTime(t *testing.T) {
	withTills(t, func(f tillFleet) {
		ctx, cancel := context.WithCancel(f.Ctx)
		defer cancel()
		f.Pay("a", 1)
		runs := 0
		_, err := group.Atomically(ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			_, _ = f.Add.Call(ctx, tx, "a", 1)
			if runs++; runs == 2 {
				cancel()
			}
			return f.Add.Call(ctx, tx, "z", 1)
		})
		call, _ := errors.AsType[*group.CallError](err)
		if !errors.Is(err, context.Canceled) || call.Op != "transaction" || call.Group != "z" || call.Outcome != group.NotProposed {
			f.T.Fatal(err)
		}
	})
}

func TestAFunctionRunsAgainIfAnObjectIsRemovedBeforeItsCommit(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		f.AddSafe("safe")
		runs := 0
		_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			_, err := f.InSafe.Call(f.Ctx, tx, "safe")
			if runs++; runs == 2 {
				noErrors(f.T, f.Callers[1].(*fleet.Node).RemoveConsensusGroup(f.Ctx, "safe"))
			}
			if errors.Is(err, group.ErrNoGroup) {
				return f.Add.Call(f.Ctx, tx, "a", 2)
			}
			return f.Add.Call(f.Ctx, tx, "a", 1)
		})
		noErrors(f.T, err)
		f.Expect("a", 2)
	})
}
