package fleettest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// until waits for a condition, as long as the test binary may run.
func until(t *testing.T, reached func() bool) {
	t.Helper()
	for !reached() {
		time.Sleep(10 * time.Millisecond)
	}
}

// ledBy gives a node the leadership of a group, and makes it the preferred leader.
func ledBy(t *testing.T, f *fleettest.Fleet, name string, node int) {
	t.Helper()
	until(t, func() bool { return f.Node(node).TransferLeader(t.Context(), name, f.Node(node).Name()) == nil })
}

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wallet is one build of a type whose state S keeps an amount.
type wallet[S any] struct {
	*group.Definition[S]
	credit, later *group.Operation[S, int, int]
	tell          *group.Operation[S, string, int]
	balance       *group.Operation0[S, int]
}

func newWallet[S any](amount func(s *S, add int) int) *wallet[S] {
	w := &wallet[S]{Definition: group.DefineObject("wallet", func() *S { return new(S) }).OnDemand(group.OnDemand{})}
	w.credit = group.Command(w.Definition, "credit", func(s *S, n int) (int, error) { return amount(s, n), nil })
	w.later = group.CommandWithMeta(w.Definition, "later", func(m group.Meta, _ *S, ms int) (int, error) {
		return 0, w.credit.Schedule(m, "k", m.Time.Add(time.Duration(ms)*time.Millisecond), 1)
	})
	w.tell = group.CommandWithMeta(w.Definition, "tell", func(m group.Meta, _ *S, to string) (int, error) { return 0, w.credit.Send(m, to, 1) })
	w.balance = group.Query0(w.Definition, "balance", func(s *S) (int, error) { return amount(s, 0), nil })
	return w
}

type (
	inCents   struct{ Cents int }
	inBalance struct{ Balance int }
	inFloat   struct{ Cents float64 }
)

func oldWallet() *wallet[inCents] {
	return newWallet(func(s *inCents, n int) int {
		if n != 0 {
			s.Cents += n
		}
		return s.Cents
	})
}

func balanceWallet() *wallet[inBalance] {
	return newWallet(func(s *inBalance, n int) int {
		if n != 0 {
			s.Balance += n
		}
		return s.Balance
	})
}

func (w *wallet[S]) has(t *testing.T, c group.Caller, name string, want int, opts ...group.CallOption) {
	t.Helper()
	if got, err := w.balance.Call(t.Context(), c, name, opts...); got != want || err != nil {
		t.Fatalf("%s has %d, want %d: %v", name, got, want, err)
	}
}

func (w *wallet[S]) awaits(t *testing.T, c group.Caller, name string, want int) {
	t.Helper()
	until(t, func() bool {
		got, err := w.balance.Call(t.Context(), c, name)
		succeeds(t, err)
		return got >= want
	})
}

func (w *wallet[S]) gets(t *testing.T, c group.Caller, name string, opts ...group.CallOption) {
	t.Helper()
	_, err := w.credit.Call(t.Context(), c, name, 1, opts...)
	succeeds(t, err)
}

func atRisk(t *testing.T, f *fleettest.Fleet, node int) (groups []string) {
	t.Helper()
	check, err := f.Node(2).Check(t.Context(), f.Node(node).Name())
	succeeds(t, err)
	for _, g := range check.Groups {
		if strings.Contains(g.Reason, "build") {
			groups = append(groups, g.Group)
		}
	}
	return groups
}

func TestANewShapeIsWrittenOnlyOnceAMajorityReadsIt(t *testing.T) {
	t.Parallel()
	for name, next := range map[string]group.Type{
		"Renamed": balanceWallet().Renamed("Cents", "Balance"),
		"Migrate": group.Migrate(balanceWallet().Definition, 1, func(old *inCents) (*inBalance, error) { return &inBalance{old.Cents}, nil }),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleettest.Synctest(t, func(t *testing.T) {
				w, ctx := oldWallet(), t.Context()
				f := fleettest.Start(t, 3, w.Definition)
				n := f.Node(2)
				w.gets(t, n, "a")
				f.Deploy(0, next)

				for i, call := range []func(){
					func() { w.gets(t, n, "a") },
					func() { w.gets(t, n, "a", group.WithKey("k")) },
					func() { succeeds(t, group.Transact(ctx, n, w.credit.On("a", 1), w.credit.On("b", 1))) },
					func() { succeeds(t, group.Transact(ctx, n, w.credit.On("0", 1), w.credit.On("a", 1))) },
					func() { _, err := w.tell.Call(ctx, n, "b", "a"); succeeds(t, err) },
					func() { _, err := w.later.Call(ctx, n, "a", 500); succeeds(t, err); ledBy(t, f, "a", 0) },
				} {
					ledBy(t, f, "a", 0)
					call()
					w.awaits(t, n, "a", 2+i)
				}
				for i := range 6 { // some begin on the canary
					w.gets(t, n, fmt.Sprint("new/", i))
				}
				if groups := atRisk(t, f, 0); len(groups) > 0 {
					t.Errorf("the canary alone serves %v", groups)
				}
				f.Stop(0)
				w.has(t, n, "a", 7)
				for i := range 6 {
					w.has(t, n, fmt.Sprint("new/", i), 1)
				}

				f.Start(0)
				f.Deploy(1, next)
				until(t, func() bool { // until node 0 has heard what node 1 has published
					ledBy(t, f, "b", 0)
					_, err := w.credit.Call(ctx, n, "b", 0)
					succeeds(t, err)
					_, err = w.balance.Call(ctx, n, "b", group.Local())
					return errors.Is(err, group.ErrStateMismatch)
				})
				w.has(t, n, "b", 1, group.AnyMember())
				ledBy(t, f, "b", 2)
				w.has(t, n, "b", 1)
				ledBy(t, f, "b", 2)
				for got, err := range w.balance.Watch(ctx, n, "b") {
					if got != 1 || err != nil {
						t.Errorf("a watch gives %d: %v", got, err)
					}
					break
				}
				ledBy(t, f, "b", 2)
				w.gets(t, n, "b")
				if groups := atRisk(t, f, 0); len(groups) > 0 {
					t.Errorf("one of two new nodes alone serves %v", groups)
				}

				f.Deploy(1, w.Definition)
				until(t, func() bool { return strings.Contains(fmt.Sprint(atRisk(t, f, 0)), "b") })
				w.gets(t, n, "b") // it has the new shape already
				w.has(t, n, "b", 3)
			})
		})
	}
}

func TestTheLastNodeThatConvertsAnOldStateIsCritical(t *testing.T) {
	t.Parallel()
	from := func(version int) group.Type {
		return group.Migrate(balanceWallet().Definition, version, func(old *inCents) (*inBalance, error) { return &inBalance{old.Cents}, nil })
	}
	for name, builds := range map[string][2]group.Type{ // the second one reads all that the first one writes
		"Renamed": {balanceWallet().Renamed("Cents", "Balance"), balanceWallet().Definition},
		"Migrate": {from(1), from(2)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleettest.Synctest(t, func(t *testing.T) {
				w := oldWallet()
				f := fleettest.Start(t, 3, w.Definition)
				w.gets(t, f.Node(2), "a")
				until(t, func() bool { got, _ := w.balance.Call(t.Context(), f.Node(0), "a", group.Local()); return got == 1 })
				f.Deploy(0, builds[0])
				for _, node := range []int{1, 2} {
					f.Deploy(node, builds[1])
					name := f.Node(node).Name()
					own, err := f.Node(node).NodeDetail(t.Context(), name)
					succeeds(t, err)
					until(t, func() bool { d, _ := f.Node(0).NodeDetail(t.Context(), name); return d.Build == own.Build })
				}
				until(t, func() bool { return slices.Contains(atRisk(t, f, 0), "a") })
			})
		})
	}
}

func TestCallsThatNeedDifferentBuildsAllSucceed(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := oldWallet(), oldWallet()
		count := func(s *inCents) (int, error) { s.Cents++; return s.Cents, nil }
		removed, added := group.Command0(old.Definition, "removed", count), group.Command0(next.Definition, "added", count)
		f := fleettest.Start(t, 3, old.Definition)
		f.Deploy(0, next.Definition)
		n := f.Node(2)
		old.gets(t, n, "a")
		var callers sync.WaitGroup
		for _, op := range []*group.Operation0[inCents, int]{removed, added} {
			callers.Go(func() {
				for range 20 {
					if _, err := op.Call(t.Context(), n, "a"); err != nil {
						t.Error(err)
					}
				}
			})
		}
		callers.Wait()
		old.has(t, n, "a", 41)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := group.Transact(ctx, n, removed.On("a"), added.On("a")); !errors.Is(err, group.ErrUnknownOperation) {
			t.Errorf("steps that no one build has: %v", err)
		}
	})
}

func TestBalancingWaitsUntilThePreferredLeaderCanServe(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := oldWallet(), oldWallet()
		added := group.Query0(next.Definition, "added", func(*inCents) (int, error) { return 7, nil })
		f := fleettest.Start(t, 3, old.Definition)
		old.gets(t, f.Node(2), "a")
		f.Deploy(0, next.Definition)
		ledBy(t, f, "a", 1)
		_, err := added.Call(t.Context(), f.Node(2), "a")
		succeeds(t, err)
		_, term, err := f.Node(0).Leader(t.Context(), "a")
		succeeds(t, err)
		time.Sleep(3 * time.Second) // balancing must do nothing meanwhile
		if _, now, _ := f.Node(0).Leader(t.Context(), "a"); now != term || f.Leader("a") != 0 {
			t.Errorf("node %d leads term %d, and it was %d", f.Leader("a"), now, term)
		}
		f.Deploy(1, next.Definition)
		until(t, func() bool { return f.Leader("a") == 1 })
	})
}

func TestALeaderGuessesOnceIfAFieldHasAnotherType(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		w := oldWallet()
		floats := newWallet(func(s *inFloat, n int) int { return int(s.Cents) + n })
		texts := newWallet(func(*struct{ Cents string }, int) int { return 0 })
		f := fleettest.Start(t, 3, w.Definition)
		w.gets(t, f.Node(2), "a")
		f.Deploy(0, floats.Definition)
		ledBy(t, f, "a", 0)
		w.gets(t, f.Node(2), "a")
		w.has(t, f.Node(2), "a", 2)
		f.Deploy(1, texts.Definition)
		f.Deploy(2, texts.Definition)
		if _, err := w.credit.Call(t.Context(), f.Node(2), "a", 1); !errors.Is(err, group.ErrStateMismatch) {
			t.Errorf("no build reads the state: %v", err)
		}
	})
}

func TestTheOnlyMemberWritesItsShape(t *testing.T) {
	t.Parallel()
	w := oldWallet()
	f := fleettest.Start(t, 1, w.Definition)
	w.gets(t, f.Node(0), "a")
	f.Deploy(0, balanceWallet().Renamed("Cents", "Balance"))
	w.gets(t, f.Node(0), "a")
	w.has(t, f.Node(0), "a", 2)
}
