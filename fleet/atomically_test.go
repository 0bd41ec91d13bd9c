package fleet_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

type tillState struct{ Cents int }

type tillSlip struct {
	Name  string
	Stamp uint64
}

var errTillShort = errors.New("not enough money")

// tills are created on demand, and safes must be added.
type tills struct {
	*group.Definition[tillState]
	safes         *group.Definition[tillState]
	add           *group.Operation[tillState, int, int]
	cents, inSafe *group.Operation0[tillState, int]
	file, slip    *group.Operation[tillState, string, uint64]
	disarm        *group.Operation[tillState, string, uint64]
	arm           *group.Operation[tillState, string, int]
	bid           *group.Operation[tillState, time.Time, time.Time]
	roll          *group.Operation0[tillState, uint64]
}

func newTills() *tills {
	fresh := func() *tillState { return new(tillState) }
	read := func(s *tillState) (int, error) { return s.Cents, nil }
	ts := &tills{Definition: group.DefineObject("till", fresh).OnDemand(group.OnDemand{}).Errors(errTillShort), safes: group.DefineObject("safe", fresh)}
	slips := group.Table(ts.Definition, "slips", func(s tillSlip) string { return s.Name })
	ts.cents, ts.inSafe = group.Query0(ts.Definition, "cents", read), group.Query0(ts.safes, "cents", read)
	ts.add = group.Command(ts.Definition, "add", func(s *tillState, cents int) (int, error) {
		if s.Cents += cents; s.Cents < 0 {
			return 0, errTillShort
		}
		return s.Cents, nil
	})
	ts.file = group.CommandWithMeta(ts.Definition, "file", func(m group.Meta, _ *tillState, name string) (uint64, error) {
		slip := tillSlip{name, rand.Uint64() | 1}
		return slip.Stamp, slips.In(m).Put(slip)
	})
	ts.slip = group.QueryWithMeta(ts.Definition, "slip", func(m group.Meta, _ *tillState, name string) (uint64, error) {
		slip, _, err := slips.In(m).Get(name)
		return slip.Stamp, err
	})
	ts.defineRandomOperations()
	return ts
}

// A tillFleet is a fleet of nodes or one of package grouptest. Both run each function twice.
type tillFleet struct {
	*tills
	t       *testing.T
	ctx     context.Context
	callers []group.Caller
	addSafe func(name string)
}

func withTillNodes(t *testing.T, test func(tillFleet)) {
	fleettest.Synctest(t, func(t *testing.T) {
		f := tillFleet{tills: newTills(), t: t, ctx: patiently(t)}
		nodes := fleettest.Start(t, 3, f.Definition, f.safes).Nodes()
		for _, n := range nodes {
			f.callers = append(f.callers, n)
		}
		f.addSafe = func(name string) { noErrors(t, nodes[0].AddConsensusGroup(f.ctx, name, 3, f.safes)) }
		test(f)
	})
}

func withTills(t *testing.T, test func(tillFleet)) {
	t.Run("nodes", func(t *testing.T) { withTillNodes(t, test) })
	t.Run("grouptest", func(t *testing.T) {
		f := tillFleet{tills: newTills(), t: t, ctx: patiently(t)}
		fleet := grouptest.NewFleet(t, f.Definition, f.safes)
		f.callers, f.addSafe = []group.Caller{fleet, fleet, fleet}, func(name string) { fleet.Add(name, f.safes) }
		test(f)
	})
}

func (f tillFleet) pay(name string, cents int) {
	f.t.Helper()
	_, err := f.add.Call(f.ctx, f.callers[1], name, cents)
	noErrors(f.t, err)
}

func (f tillFleet) expect(name string, want int) {
	f.t.Helper()
	if got, err := f.cents.Call(f.ctx, f.callers[2], name); got != want || err != nil {
		f.t.Fatalf("%s has %d cents (%v), want %d", name, got, err, want)
	}
}

func (f tillFleet) objects() []string {
	f.t.Helper()
	names, err := f.callers[0].(group.Lister).GroupNames(f.ctx, "till", group.Filter{}, 100)
	noErrors(f.t, err)
	return names
}

func TestAFunctionSeesItsOwnChangesAndNobodyElseDoes(t *testing.T) {
	withTills(t, func(f tillFleet) {
		f.pay("a", 10)
		runs := 0
		got, err := group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (int, error) {
			runs++
			if _, err := f.add.Call(f.ctx, tx, "a", -11); !errors.Is(err, errTillShort) {
				return 0, fmt.Errorf("the overdraft returns %v", err)
			}
			left, err := f.add.Call(f.ctx, tx, "a", -3)
			if err == nil {
				_, err = f.add.Call(f.ctx, tx, "b", left)
			}
			f.expect("a", 10)
			f.expect("b", 0)
			b, later := f.cents.Call(f.ctx, tx, "b")
			return b, errors.Join(err, later)
		})
		if got != 7 || err != nil || runs != 2 {
			f.t.Fatalf("it returns %d, %v after %d runs", got, err, runs)
		}
		f.expect("a", 7)
		f.expect("b", 7)
	})
}

func TestAFunctionThatFailsOrOnlyReadsCreatesNothing(t *testing.T) {
	withTills(t, func(f tillFleet) {
		own := errors.New("no")
		_, err := group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (int, error) {
			_, err := f.add.Call(f.ctx, tx, "a", 1)
			return 0, errors.Join(err, own)
		})
		if !errors.Is(err, own) {
			f.t.Fatal(err)
		}
		_, err = group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (int, error) {
			cents, _ := f.cents.Call(f.ctx, tx, "a")
			return f.add.Call(f.ctx, tx, "b", cents+1)
		})
		if names := f.objects(); err != nil || len(names) != 1 || names[0] != "b" {
			f.t.Fatalf("the objects are %v (%v)", names, err)
		}
	})
}

func TestAFunctionCommitsTheRandomNumbersThatItHasSeen(t *testing.T) {
	withTills(t, func(f tillFleet) {
		for round, name := range []string{"new", "old"} {
			runs := 0
			stamp, err := group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (uint64, error) {
				runs++
				stamp, err := f.file.Call(f.ctx, tx, "a", name)
				if err != nil {
					return 0, err
				}
				if round > 0 && runs == 2 { // the command may have stored its time, so it cannot commit after this one
					_, err = f.file.Call(f.ctx, f.callers[1], "a", "unrelated")
				}
				again, later := f.slip.Call(f.ctx, tx, "a", name)
				if again != stamp && later == nil {
					f.t.Errorf("it files %d and reads %d", stamp, again)
				}
				return stamp, errors.Join(err, later)
			})
			stored, later := f.slip.Call(f.ctx, f.callers[2], "a", name)
			noErrors(f.t, err, later)
			if stored != stamp || round > 0 && runs != 3 {
				f.t.Fatalf("it returns %d after %d runs, and the row has %d", stamp, runs, stored)
			}
		}
	})
}

func TestAFunctionRunsAgainIfAnAbsentObjectAppears(t *testing.T) {
	withTills(t, func(f tillFleet) {
		runs := 0
		_, err := group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (int, error) {
			runs++
			found, _ := f.cents.Call(f.ctx, tx, "a")
			if _, err := f.inSafe.Call(f.ctx, tx, "safe"); !errors.Is(err, group.ErrNoGroup) {
				found += 10
			}
			switch runs {
			case 2:
				f.pay("a", 1)
			case 3:
				f.addSafe("safe")
			}
			return f.add.Call(f.ctx, tx, "z", found)
		})
		noErrors(f.t, err)
		f.expect("z", 11)
	})
}

func TestOnlyTheErrorOrPanicOfAConsistentRunReachesTheCaller(t *testing.T) {
	withTills(t, func(f tillFleet) {
		for _, fail := range []func() error{func() error { return errTillShort }, func() error { panic("torn") }} {
			runs := 0
			_, err := group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (group.None, error) {
				a, _ := f.cents.Call(f.ctx, tx, "a")
				if runs++; runs == 2 {
					noErrors(f.t, group.Transact(f.ctx, f.callers[1], f.add.On("a", 1), f.add.On("b", 1)))
				}
				if b, _ := f.cents.Call(f.ctx, tx, "b"); a != b {
					return group.None{}, fail()
				}
				return group.None{}, nil
			})
			if err != nil || runs != 3 {
				f.t.Fatalf("it returns %v after %d runs", err, runs)
			}
		}
		defer func() {
			if p := recover(); p != "always" {
				f.t.Errorf("the panic is %v", p)
			}
			f.expect("a", 2)
		}()
		_, _ = group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (int, error) {
			_, _ = f.add.Call(f.ctx, tx, "a", 1)
			panic("always")
		})
	})
}

func TestAKeyCoversAFunctionWhicheverObjectsItChooses(t *testing.T) {
	withTills(t, func(f tillFleet) {
		var runs atomic.Int32
		once := func(c group.Caller, key, name string) (string, error) {
			return group.AtomicallyWithKey(f.ctx, c, f.KeyIn("m", key), func(tx group.Caller) (string, error) {
				runs.Add(1)
				_, err := f.add.Call(f.ctx, tx, name, 1)
				return name, err
			})
		}
		names, got := []string{"a", "m", "z"}, make([]string, 3)
		var all sync.WaitGroup
		for i, name := range names {
			all.Go(func() {
				var err error
				if got[i], err = once(f.callers[i], "k", name); err != nil {
					f.t.Error(err)
				}
			})
		}
		all.Wait()
		before := runs.Load()
		again, err := once(f.callers[0], "k", "other")
		if err != nil || runs.Load() != before || got[0] != again || got[1] != again || got[2] != again {
			f.t.Fatalf("the calls return %v, and a later one %q, %v", got, again, err)
		}
		for _, name := range names {
			f.expect(name, strings.Count(name, again))
		}
		_, err = f.add.Call(f.ctx, f.callers[0], "m", 0, group.WithKey("plain"))
		noErrors(f.t, err)
		if _, err = once(f.callers[0], "plain", "a"); !errors.Is(err, group.ErrKeyReused) {
			f.t.Fatal(err)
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
					_, err := group.Atomically(f.ctx, f.callers[i%3], func(tx group.Caller) (int, error) {
						one, err := f.add.Call(f.ctx, tx, first, 1)
						other, later := f.add.Call(f.ctx, tx, second, 1)
						return one - other, errors.Join(err, later)
					})
					if err != nil {
						f.t.Error(err)
					}
				}
			})
		}
		all.Wait()
		f.expect("a", callers*rounds)
		f.expect("b", callers*rounds)
	})
}

// The time is virtual here.
func TestAPausedFunctionHoldsUpOthersOnlyBriefly(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		var waits []time.Duration
		got, err := group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (int, error) {
			seen, err := f.add.Call(f.ctx, tx, "a", 100)
			if began := time.Now(); len(waits) < 5 {
				f.expect("a", len(waits)) // queries never wait
				if time.Since(began) > 100*time.Millisecond {
					f.t.Errorf("a query waits %v", time.Since(began))
				}
				f.pay("a", 1)
				waits = append(waits, time.Since(began))
			}
			return seen, err
		})
		held := 0
		for _, wait := range waits {
			if wait > 1300*time.Millisecond {
				f.t.Errorf("a command waits %v", wait)
			} else if wait > 900*time.Millisecond {
				held++
			}
		}
		if got != 105 || err != nil || held != 1 {
			f.t.Fatalf("it returns %d, %v, and commands have waited %v", got, err, waits)
		}
		f.expect("a", 105)
	})
}

func TestMisuseOfATransactionGivesAClearError(t *testing.T) {
	withTills(t, func(f tillFleet) {
		refused := func(want string, err error) {
			f.t.Helper()
			if !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), want) {
				f.t.Errorf("the error is %v, want one with %q", err, want)
			}
		}
		var kept group.Caller
		_, err := group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (int, error) {
			kept = tx
			refused("call each operation", group.Transact(f.ctx, tx, f.add.On("a", 1)))
			_, err := f.add.Call(f.ctx, tx, "a", 1, group.WithKey("k"))
			refused("AtomicallyWithKey", err)
			for _, err := range f.cents.Watch(f.ctx, tx, "a") {
				refused("watch outside", err)
			}
			_, err = group.AtomicallyWithKey(f.ctx, tx, f.KeyIn("a", "k"), func(group.Caller) (int, error) { return 0, nil })
			refused("outermost", err)
			return group.Atomically(f.ctx, tx, func(tx group.Caller) (int, error) { return f.add.Call(f.ctx, tx, "a", 1) })
		})
		noErrors(f.t, err)
		_, err = f.add.Call(f.ctx, kept, "a", 1)
		refused("transaction is over", err)

		_, err = group.Atomically(f.ctx, f.callers[0], func(tx group.Caller) (int, error) {
			_, _ = group.Atomically(f.ctx, tx, func(tx group.Caller) (int, error) {
				_, _ = f.add.Call(f.ctx, tx, "a", 1)
				return 0, errTillShort
			})
			return 0, nil
		})
		if !errors.Is(err, errTillShort) {
			f.t.Errorf("after a nested failure it returns %v", err)
		}
		f.expect("a", 1)
	})
}
