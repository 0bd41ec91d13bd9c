package calls_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

func withTillNodes(t *testing.T, test func(tillFleet)) {
	fleettest.Synctest(t, func(t *testing.T) {
		f := tillFleet{Tills: newTills(), T: t, Ctx: patiently(t)}
		nodes := fleettest.Start(t, 3, f.Definition, f.Safes).Nodes()
		for _, n := range nodes {
			f.Callers = append(f.Callers, n)
		}
		f.AddSafe = func(name string) { noErrors(t, nodes[0].AddConsensusGroup(f.Ctx, name, 3, f.Safes)) }
		test(f)
	})
}

func withTills(t *testing.T, test func(tillFleet)) {
	t.Run("nodes", func(t *testing.T) { withTillNodes(t, test) })
	t.Run("grouptest", func(t *testing.T) {
		f := tillFleet{Tills: newTills(), T: t, Ctx: patiently(t)}
		fleet := grouptest.NewFleet(t, f.Definition, f.Safes)
		f.Callers, f.AddSafe = []group.Caller{fleet, fleet, fleet}, func(name string) { fleet.Add(name, f.Safes) }
		test(f)
	})
}

func TestAFunctionSeesItsOwnChangesAndNobodyElseDoes(t *testing.T) {
	withTills(t, func(f tillFleet) {
		f.Pay("a", 10)
		runs := 0
		got, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			runs++
			if _, err := f.Add.Call(f.Ctx, tx, "a", -11); !errors.Is(err, errTillShort) {
				return 0, fmt.Errorf("the overdraft returns %v", err)
			}
			left, err := f.Add.Call(f.Ctx, tx, "a", -3)
			if err == nil {
				_, err = f.Add.Call(f.Ctx, tx, "b", left)
			}
			f.Expect("a", 10)
			f.Expect("b", 0)
			b, later := f.Cents.Call(f.Ctx, tx, "b")
			return b, errors.Join(err, later)
		})
		if got != 7 || err != nil || runs != 2 {
			f.T.Fatalf("it returns %d, %v after %d runs", got, err, runs)
		}
		f.Expect("a", 7)
		f.Expect("b", 7)
	})
}

func TestAFunctionThatFailsOrOnlyReadsCreatesNothing(t *testing.T) {
	withTills(t, func(f tillFleet) {
		own := errors.New("no")
		_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			_, err := f.Add.Call(f.Ctx, tx, "a", 1)
			return 0, errors.Join(err, own)
		})
		if !errors.Is(err, own) {
			f.T.Fatal(err)
		}
		_, err = group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			cents, _ := f.Cents.Call(f.Ctx, tx, "a")
			return f.Add.Call(f.Ctx, tx, "b", cents+1)
		})
		if names := f.Objects(); err != nil || len(names) != 1 || names[0] != "b" {
			f.T.Fatalf("the objects are %v (%v)", names, err)
		}
	})
}

func TestAFunctionCommitsTheRandomNumbersThatItHasSeen(t *testing.T) {
	withTills(t, func(f tillFleet) {
		for round, name := range []string{"new", "old"} {
			runs := 0
			stamp, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (uint64, error) {
				runs++
				stamp, err := f.File.Call(f.Ctx, tx, "a", name)
				if err != nil {
					return 0, err
				}
				if round > 0 && runs == 2 { // the command may have stored its time, so it cannot commit after this one
					_, err = f.File.Call(f.Ctx, f.Callers[1], "a", "unrelated")
				}
				again, later := f.Slip.Call(f.Ctx, tx, "a", name)
				if again != stamp && later == nil {
					f.T.Errorf("it files %d and reads %d", stamp, again)
				}
				return stamp, errors.Join(err, later)
			})
			stored, later := f.Slip.Call(f.Ctx, f.Callers[2], "a", name)
			noErrors(f.T, err, later)
			if stored != stamp || round > 0 && runs != 3 {
				f.T.Fatalf("it returns %d after %d runs, and the row has %d", stamp, runs, stored)
			}
		}
	})
}

func TestAFunctionRunsAgainIfAnAbsentObjectAppears(t *testing.T) {
	withTills(t, func(f tillFleet) {
		runs := 0
		_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			runs++
			found, _ := f.Cents.Call(f.Ctx, tx, "a")
			if _, err := f.InSafe.Call(f.Ctx, tx, "safe"); !errors.Is(err, group.ErrNoGroup) {
				found += 10
			}
			switch runs {
			case 2:
				f.Pay("a", 1)
			case 3:
				f.AddSafe("safe")
			}
			return f.Add.Call(f.Ctx, tx, "z", found)
		})
		noErrors(f.T, err)
		f.Expect("z", 11)
	})
}

func TestOnlyTheErrorOrPanicOfAConsistentRunReachesTheCaller(t *testing.T) {
	withTills(t, func(f tillFleet) {
		for _, fail := range []func() error{func() error { return errTillShort }, func() error { panic("torn") }} {
			runs := 0
			_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (group.None, error) {
				a, _ := f.Cents.Call(f.Ctx, tx, "a")
				if runs++; runs == 2 {
					noErrors(f.T, group.Transact(f.Ctx, f.Callers[1], f.Add.On("a", 1), f.Add.On("b", 1)))
				}
				if b, _ := f.Cents.Call(f.Ctx, tx, "b"); a != b {
					return group.None{}, fail()
				}
				return group.None{}, nil
			})
			if err != nil || runs != 3 {
				f.T.Fatalf("it returns %v after %d runs", err, runs)
			}
		}
		defer func() {
			if p := recover(); p != "always" {
				f.T.Errorf("the panic is %v", p)
			}
			f.Expect("a", 2)
		}()
		_, _ = group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			_, _ = f.Add.Call(f.Ctx, tx, "a", 1)
			panic("always")
		})
	})
}

func TestAKeyCoversAFunctionWhicheverObjectsItChooses(t *testing.T) {
	withTills(t, func(f tillFleet) {
		var runs atomic.Int32
		once := func(c group.Caller, key, name string) (string, error) {
			return group.AtomicallyWithKey(f.Ctx, c, f.KeyIn("m", key), func(tx group.Caller) (string, error) {
				runs.Add(1)
				_, err := f.Add.Call(f.Ctx, tx, name, 1)
				return name, err
			})
		}
		names, got := []string{"a", "m", "z"}, make([]string, 3)
		var all sync.WaitGroup
		for i, name := range names {
			all.Go(func() {
				var err error
				if got[i], err = once(f.Callers[i], "k", name); err != nil {
					f.T.Error(err)
				}
			})
		}
		all.Wait()
		before := runs.Load()
		again, err := once(f.Callers[0], "k", "other")
		if err != nil || runs.Load() != before || got[0] != again || got[1] != again || got[2] != again {
			f.T.Fatalf("the calls return %v, and a later one %q, %v", got, again, err)
		}
		for _, name := range names {
			f.Expect(name, strings.Count(name, again))
		}
		_, err = f.Add.Call(f.Ctx, f.Callers[0], "m", 0, group.WithKey("plain"))
		noErrors(f.T, err)
		if _, err = once(f.Callers[0], "plain", "a"); !errors.Is(err, group.ErrKeyReused) {
			f.T.Fatal(err)
		}
	})
}

func TestFunctionsFinishOnBusyObjects(t *testing.T) {
	withTills(t, func(f tillFleet) {
		const callers, rounds = 16, 5
		var all sync.WaitGroup
		for i := range callers {
			all.Go(func() {
				first, second := "a", "b"
				if i%2 == 0 {
					first, second = second, first
				}
				for range rounds {
					_, err := group.Atomically(f.Ctx, f.Callers[i%3], func(tx group.Caller) (int, error) {
						one, err := f.Add.Call(f.Ctx, tx, first, 1)
						other, later := f.Add.Call(f.Ctx, tx, second, 1)
						return one - other, errors.Join(err, later)
					})
					if err != nil {
						f.T.Error(err)
					}
				}
			})
		}
		all.Wait()
		f.Expect("a", callers*rounds)
		f.Expect("b", callers*rounds)
	})
}

// The time is virtual here.
func TestAPausedFunctionHoldsUpOthersOnlyBriefly(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		var waits []time.Duration
		got, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			seen, err := f.Add.Call(f.Ctx, tx, "a", 100)
			if began := time.Now(); len(waits) < 5 {
				f.Expect("a", len(waits)) // queries never wait
				if time.Since(began) > 100*time.Millisecond {
					f.T.Errorf("a query waits %v", time.Since(began))
				}
				f.Pay("a", 1)
				waits = append(waits, time.Since(began))
			}
			return seen, err
		})
		held := 0
		for _, wait := range waits {
			if wait > 1300*time.Millisecond {
				f.T.Errorf("a command waits %v", wait)
			} else if wait > 900*time.Millisecond {
				held++
			}
		}
		if got != 105 || err != nil || held != 1 {
			f.T.Fatalf("it returns %d, %v, and commands have waited %v", got, err, waits)
		}
		f.Expect("a", 105)
	})
}

func TestMisuseOfATransactionGivesAClearError(t *testing.T) {
	withTills(t, func(f tillFleet) {
		refused := func(want string, err error) {
			f.T.Helper()
			if !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), want) {
				f.T.Errorf("the error is %v, want one with %q", err, want)
			}
		}
		var kept group.Caller
		_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			kept = tx
			refused("call each operation", group.Transact(f.Ctx, tx, f.Add.On("a", 1)))
			_, err := f.Add.Call(f.Ctx, tx, "a", 1, group.WithKey("k"))
			refused("AtomicallyWithKey", err)
			for _, err := range f.Cents.Watch(f.Ctx, tx, "a") {
				refused("watch outside", err)
			}
			_, err = group.AtomicallyWithKey(f.Ctx, tx, f.KeyIn("a", "k"), func(group.Caller) (int, error) { return 0, nil })
			refused("outermost", err)
			return group.Atomically(f.Ctx, tx, func(tx group.Caller) (int, error) { return f.Add.Call(f.Ctx, tx, "a", 1) })
		})
		noErrors(f.T, err)
		_, err = f.Add.Call(f.Ctx, kept, "a", 1)
		refused("transaction is over", err)

		_, err = group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
			_, _ = group.Atomically(f.Ctx, tx, func(tx group.Caller) (int, error) {
				_, _ = f.Add.Call(f.Ctx, tx, "a", 1)
				return 0, errTillShort
			})
			return 0, nil
		})
		if !errors.Is(err, errTillShort) {
			f.T.Errorf("after a nested failure it returns %v", err)
		}
		f.Expect("a", 1)
	})
}
