package fleet_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// These tests cross group.Atomically with the other features of objects. The time is virtual.

func TestWhatAFunctionStartsBeginsOnceWithItsCommit(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		var seen sightings
		ctx := patiently(t)
		d := group.DefineObject("starter", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		nothing := func(*int, int) (group.None, error) { return group.None{}, nil }
		ring, hear := group.Command(d, "ring", nothing), group.Command(d, "hear", nothing)
		mail := group.Effect(d, "mail", func(_ context.Context, _ group.Caller, _ string, n int) error { seen.Add("effect", n); return nil })
		feed := group.Stream[int](d, "feed")
		group.Consume(feed, "reader", func(_ context.Context, _ group.Caller, _ string, items []group.Item[int]) error {
			for _, item := range items {
				seen.Add("item", item.Value)
			}
			return nil
		})
		start := group.CommandWithMeta(d, "start", func(m group.Meta, _ *int, n int) (int, error) {
			if n == 0 {
				n = rand.Int() // so the commit must apply the record
			}
			_, err := feed.In(m).Append(n)
			return n, errors.Join(err, ring.Schedule(m, "", m.Time, n), mail.Do(m, "", n), hear.Send(m, "receiver", n))
		})
		hooks := group.Hooks{OnCommand: func(name string, _ group.Meta, command, _ []byte, _ error) {
			seen.Add(name, typedef.Operation(command))
		}}
		node := fleettest.Start(t, 3, group.WithHooks(d, hooks)).Node(0)

		for _, c := range []struct {
			name    string
			n       int
			objects []string
		}{{"new", 7, []string{"a"}}, {"old", 7, []string{"a", "b"}}, {"random", 0, []string{"a"}}, {"random and new", 0, []string{"b", "c"}}} {
			for _, own := range []error{errTillShort, nil} {
				want, err := group.Atomically(ctx, node, func(tx group.Caller) (want []string, _ error) {
					for _, name := range c.objects {
						n, err := start.Call(ctx, tx, name, c.n)
						if err != nil {
							return nil, err
						}
						want = append(want, name+" start", name+" ring", "receiver hear", fmt.Sprint("effect ", n), fmt.Sprint("item ", n))
					}
					time.Sleep(100 * time.Millisecond)
					if seen.Mu.Lock(); len(seen.Counts) > 0 {
						t.Errorf("%s: before the commit: %v", c.name, seen.Counts)
					}
					seen.Mu.Unlock()
					return want, own
				})
				if err != own {
					t.Fatalf("%s: %v", c.name, err)
				}
				seen.Expect(t, want...)
			}
		}
	})
}

func TestEffectsAndConsumersRunFunctions(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		f := tillFleet{Tills: newTills(), T: t, Ctx: patiently(t)}
		move := func(ctx context.Context, c group.Caller, key string, cents int) error {
			_, err := group.AtomicallyWithKey(ctx, c, f.KeyIn("a", key), func(tx group.Caller) (int, error) {
				if _, err := f.Add.Call(ctx, tx, "a", -cents); err != nil {
					return 0, err
				}
				return f.Add.Call(ctx, tx, "b", cents)
			})
			return err
		}
		var repeated atomic.Bool
		pay := group.Effect(f.Definition, "pay", func(ctx context.Context, c group.Caller, id string, cents int) error {
			if err := move(ctx, c, id, cents); err != nil || repeated.Swap(true) {
				return err
			}
			return errors.New("once more")
		})
		orders := group.Stream[int](f.Definition, "orders")
		group.Consume(orders, "payer", func(ctx context.Context, c group.Caller, _ string, items []group.Item[int]) error {
			return move(ctx, c, fmt.Sprint(items[0].Position), items[0].Value)
		})
		order := group.Command0WithMeta(f.Definition, "order", func(m group.Meta, s *tillState) (group.Position, error) {
			s.Cents = 100
			position, err := orders.In(m).Append(10)
			return position, errors.Join(err, pay.Do(m, "", 1))
		})
		node := fleettest.Start(t, 1, f.Definition).Node(0)
		f.Callers = []group.Caller{node, node, node}
		_, err := order.Call(f.Ctx, node, "a")
		noErrors(t, err)
		time.Sleep(30 * time.Second)
		f.Expect("a", 89)
		f.Expect("b", 11)
	})
}

// withOneTillNode runs a test on a single node, which has more types than the tills.
func withOneTillNode(t *testing.T, more []group.Type, ts *tills, test func(tillFleet, *fleettest.Fleet)) {
	fleettest.Synctest(t, func(t *testing.T) {
		nodes := fleettest.Start(t, 1, append(more, ts.Definition)...)
		n := nodes.Node(0)
		test(tillFleet{Tills: ts, T: t, Ctx: patiently(t), Callers: []group.Caller{n, n, n}}, nodes)
	})
}

func TestAFunctionEndsAnObject(t *testing.T) {
	ts := newTills()
	empty := group.Command0WithMeta(ts.Definition, "empty", func(m group.Meta, s *tillState) (int, error) { group.End(m); return s.Cents, nil })
	withOneTillNode(t, nil, ts, func(f tillFleet, _ *fleettest.Fleet) {
		for _, names := range [][2]string{{"a", "b"}, {"d", "c"}} { // it coordinates, or it takes part
			f.Pay(names[0], 5)
			_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
				cents, err := empty.Call(f.Ctx, tx, names[0])
				if err != nil {
					return 0, err
				}
				f.Expect(names[0], 5)
				if _, err := f.Add.Call(f.Ctx, tx, names[0], 1); !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), "has ended") {
					f.T.Errorf("a call after the end returns %v", err)
				}
				return f.Add.Call(f.Ctx, tx, names[1], cents)
			})
			noErrors(f.T, err)
			f.Expect(names[0], 0)
			f.Expect(names[1], 5)
		}
		time.Sleep(30 * time.Second)
		if names := fmt.Sprint(f.Objects()); names != "[b c]" {
			f.T.Errorf("the objects are %s", names)
		}
	})
}

func TestAStateMachineTakesNoPartInAFunction(t *testing.T) {
	machines := group.Define("machine", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	bump := group.Command0(machines, "bump", func(n *int) (int, error) { *n++; return *n, nil })
	withOneTillNode(t, []group.Type{machines}, newTills(), func(f tillFleet, _ *fleettest.Fleet) {
		_, err := bump.Call(f.Ctx, f.Callers[0], "old")
		noErrors(f.T, err)
		for _, name := range []string{"old", "new"} {
			_, called := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) { return bump.Call(f.Ctx, tx, name) })
			_, keyed := group.AtomicallyWithKey(f.Ctx, f.Callers[0], machines.KeyIn(name, "k"), func(group.Caller) (int, error) { return 0, nil })
			for _, err := range []error{called, keyed} {
				if !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), "is a state machine") {
					f.T.Errorf("%s: %v", name, err)
				}
			}
		}
	})
}

func TestTheLimitsOfTransactionsApplyToFunctions(t *testing.T) {
	integration.Only(t)
	ts := newTills()
	take := group.Command(ts.Definition, "take", func(s *tillState, _ []byte) (int, error) { s.Cents++; return 0, nil })
	give := group.Command(ts.Definition, "give", func(s *tillState, size int) ([]byte, error) { s.Cents++; return make([]byte, size), nil })
	withOneTillNode(t, nil, ts, func(f tillFleet, _ *fleettest.Fleet) {
		add := func(tx group.Caller, name string) error { _, err := f.Add.Call(f.Ctx, tx, name, 1); return err }
		send := func(tx group.Caller, name string) error {
			_, err := take.Call(f.Ctx, tx, name, make([]byte, 400<<10))
			return err
		}
		get := func(tx group.Caller, name string) error { _, err := give.Call(f.Ctx, tx, name, 400<<10); return err }
		applied := 0
		for _, c := range []struct {
			call           func(group.Caller, string) error
			calls, objects int
			want           error
		}{
			{add, 1024, 64, nil}, {add, 1025, 64, group.ErrInvalidArgument}, {add, 65, 65, group.ErrInvalidArgument},
			{send, 2, 2, nil}, {send, 3, 1, group.ErrCommandTooLarge}, {send, 3, 3, group.ErrCommandTooLarge},
			{get, 2, 2, nil}, {get, 3, 1, group.ErrStateTooLarge}, {get, 3, 3, group.ErrStateTooLarge},
		} {
			_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (_ group.None, err error) {
				for i := 0; i < c.calls && err == nil; i++ {
					err = c.call(tx, fmt.Sprint(i%c.objects))
				}
				return group.None{}, err
			})
			if !errors.Is(err, c.want) || err != nil && group.OutcomeOf(err) != group.Final {
				f.T.Errorf("%d calls on %d objects return %v (%v), want %v", c.calls, c.objects, err, group.OutcomeOf(err), c.want)
			}
			if err == nil {
				applied += c.calls / c.objects
			}
			f.Expect("0", applied)
		}
		_, err := group.AtomicallyWithKey(f.Ctx, f.Callers[0], f.KeyIn("0", "k"), func(group.Caller) ([]byte, error) { return make([]byte, 2<<20), nil })
		if !errors.Is(err, group.ErrCommandTooLarge) {
			f.T.Errorf("a large value returns %v", err)
		}
	})
}

func TestFunctionsWaitForTheEndOfAnUpgrade(t *testing.T) {
	integration.Only(t)
	fleettest.Synctest(t, func(t *testing.T) {
		f := newOldFleet(t, 3, feature.Release5)
		run := func() error {
			_, err := group.Atomically(f.Ctx, f.Nodes[0], func(tx group.Caller) (any, error) { return f.Jars.Add.Call(f.Ctx, tx, "a", 1) })
			return err
		}
		f.Upgrade(0, 1)
		if err := run(); !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), typedef.Upgrading) {
			t.Errorf("beside a node of release 5: %v", err)
		}
		f.Upgrade(2)
		noErrors(t, run())
	})
}

func TestTheLockOfATransactionCannotBeReleasedAsAHold(t *testing.T) {
	withOneTillNode(t, nil, newTills(), func(f tillFleet, nodes *fleettest.Fleet) {
		n := nodes.Node(0)
		f.Pay("a", 1)
		f.Pay("b", 1)
		var healed atomic.Bool
		n.LoseErrands(func(r protocol.Request) bool {
			commits := r.Kind == protocol.RequestResolve && r.Resolve().LockToken != 0
			return !healed.Load() && (commits || r.Kind == protocol.RequestInquire)
		})
		noErrors(f.T, group.Transact(f.Ctx, n, f.Add.On("a", 1), f.Add.On("b", 1)))
		locks := 0
		for _, name := range []string{"a", "b"} {
			status, err := n.GroupStatus(f.Ctx, name)
			if noErrors(f.T, err); status.Pending.Ledger.Lock == nil || status.Pending.Ledger.Lock.Hold {
				continue
			}
			locks++
			id, _ := hex.DecodeString(status.Pending.Ledger.Lock.Transaction)
			steps := typedef.Steps{{Group: name, Type: "till", Query: true, Role: typedef.Release, Hold: id}}
			_, err = n.Command(f.Ctx, name, typedef.StepsFormat.Append(nil, steps), func(o calloption.Options) calloption.Options { o.Transaction = true; return o })
			noErrors(f.T, err)
		}
		if healed.Store(true); locks != 1 {
			f.T.Fatalf("%d objects were locked", locks)
		}
		f.Expect("a", 2)
		f.Expect("b", 2)
	})
}
