package calls_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestTheNameOfAGroupThatLingersCanBeAddedAgain(t *testing.T) {
	t.Parallel()
	object, machine, onDemand := newJars(group.DefineObject, "object", 0), newJars(group.Define, "machine", 0), newJars(group.DefineObject, "made", 3)
	f, ctx := fleettest.Start(t, 3, object, machine, onDemand), patiently(t)
	n := f.Node(0)
	state, err := object.EncodeState(&jar{Coins: 40})
	if err != nil {
		t.Fatal(err)
	}
	for i, next := range []struct {
		*jars
		coins int
		add   func() error
	}{
		{object, 0, func() error { return n.AddConsensusGroup(ctx, "jar", 3, object) }},
		{object, 0, func() error { return n.AddConsensusGroup(ctx, "jar", 1, object) }},
		{object, 40, func() error { return n.AddConsensusGroup(ctx, "jar", 3, object, fleet.WithInitialState(state)) }},
		{onDemand, 0, func() error { return nil }},
		{machine, 0, func() error {
			errs := make([]error, 3)
			var all sync.WaitGroup
			for i := range errs {
				all.Go(func() { errs[i] = f.Node(i).EnsureConsensusGroup(ctx, "jar", 3, machine) })
			}
			all.Wait()
			return errors.Join(errs...)
		}},
		{machine, 0, func() error {
			awaitListed(ctx, t, n, 1)
			added, err := n.AddConsensusGroups(ctx, slices.Values([]string{"jar"}), 3, machine)
			if err == nil && added != 1 {
				err = fmt.Errorf("%d groups are new", added)
			}
			return err
		}},
	} {
		if err := next.add(); err != nil {
			t.Fatalf("group %d: %v", i, err)
		}
		add := func(node, coins int, opts ...group.CallOption) (int, error) {
			return next.jars.Add.Call(ctx, f.Node(node), "jar", coins, opts...)
		}
		if got, err := add(1, 0); got != next.coins || err != nil {
			t.Fatalf("group %d begins with %d coins: %v", i, got, err)
		}
		if got, err := add(2, 5, group.WithKey("0")); got != 5 || err != nil {
			t.Fatalf("group %d answers the first key with %d: %v", i, got, err)
		}
		if err := n.AddConsensusGroup(ctx, "jar", 3, next.jars); !errors.Is(err, fleet.ErrGroupExists) {
			t.Fatalf("group %d is added twice: %v", i, err)
		}
		next.CloseWithKey(ctx, t, n, "jar", fmt.Sprint(i))
	}
	awaitListed(ctx, t, n, 1)
	_, err = machine.Add.Call(ctx, n, "jar", 1)
	_, statusErr := n.GroupStatus(ctx, "jar")
	if !errors.Is(err, group.ErrNoGroup) || group.OutcomeOf(err) != group.Final || !errors.Is(statusErr, group.ErrNoGroup) {
		t.Errorf("a command gets %v, and the status is %v", err, statusErr)
	}
}

func TestGroupsThatLingerHaveALimitOfTheirOwn(t *testing.T) {
	t.Parallel()
	j := newJars(group.DefineObject, "jar", 0)
	j.OnDemand(group.OnDemand{Replicas: 1, MaxGroups: 1, MaxLingering: 2})
	n, ctx := fleettest.Start(t, 1, j).Node(0), patiently(t)
	refused := func(name, why string) {
		t.Helper()
		if _, err := j.Add.Call(ctx, n, name, 1); !errors.Is(err, group.ErrTooManyGroups) || group.OutcomeOf(err) != group.NotProposed {
			t.Fatalf("%s: %v", why, err)
		}
	}
	for i, name := range []string{"a", "b"} {
		j.CloseWithKey(ctx, t, n, name, "key")
		awaitListed(ctx, t, n, i+1)
	}
	refused("c", "two groups linger")
	if got, err := j.Add.Call(ctx, n, "a", 1); got != 1 || err != nil {
		t.Fatalf("the next group of a name has %d coins: %v", got, err)
	}
	if listed, err := n.GroupNames(ctx, "jar", group.Filter{}, 10); !slices.Equal(listed, []string{"a"}) {
		t.Errorf("right after its first command, the groups are %q: %v", listed, err)
	}
	refused("b", "one group serves")
	if got, err := j.Add.Call(ctx, n, "b", 5, group.WithKey("key")); got != 5 || err != nil {
		t.Errorf("a key needs no room, and gives %d: %v", got, err)
	}
}

func TestWatchersAndHooksSeeEachEndOfAGroupThatLingers(t *testing.T) {
	t.Parallel()
	j := newJars(group.DefineObject, "jar", 3)
	last := group.Command0WithMeta(j.Definition, "last", func(m group.Meta, s *jar) (int, error) { s.Coins = 100; group.End(m); return 0, nil })
	var working atomic.Int32
	hooked := group.WithHooks(j.Definition, group.Hooks{WhileLeading: func(ctx context.Context, _ group.Caller, _ string, _ uint64) {
		working.Add(1)
		<-ctx.Done()
		working.Add(-1)
	}})
	f, ctx := fleettest.Start(t, 3, hooked), patiently(t)
	var seen []int
	for s, err := range j.Get.Watch(ctx, f.Node(1), "jar") {
		if seen = append(seen, s.Coins); err != nil || len(seen) == 7 {
			break
		}
		switch s.Coins {
		case 0:
			eventually(t, "the hook has returned", func() bool { return working.Load() == 0 })
			_, err = j.Add.Call(ctx, f.Node(0), "jar", 5, group.WithKey(fmt.Sprint(len(seen))))
		case 5:
			eventually(t, "the hook runs", func() bool { return working.Load() == 1 })
			_, err = last.Call(ctx, f.Node(2), "jar")
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(slices.Compact(seen), []int{0, 5, 100, 0, 5, 100, 0}) {
		t.Errorf("the watcher saw %v", seen)
	}
}

func TestATransactionOrMessageThatChangesNothingLeavesNoGroups(t *testing.T) {
	t.Parallel()
	j := newJars(group.DefineObject, "jar", 1)
	var failed atomic.Bool
	fail := group.Command0(j.Definition, "fail", func(*jar) (int, error) { failed.Store(true); return 0, errors.New("no") })
	send := group.Command0WithMeta(j.Definition, "send", func(m group.Meta, _ *jar) (int, error) {
		return 0, errors.Join(fail.Send(m, "d"), j.Add.Send(m, "e", 1))
	})
	n, ctx := fleettest.Start(t, 1, j).Node(0), patiently(t)
	if err := group.Transact(ctx, n, j.Get.On("a"), send.On("b"), j.Get.On("c")); err != nil {
		t.Fatal(err)
	}
	eventually(t, "only the groups that were changed are left", func() bool {
		ran := failed.Load()
		listed, _ := n.GroupNames(ctx, "jar", group.Filter{}, 10)
		return ran && slices.Equal(listed, []string{"b", "e"})
	})
}

func TestAFirstCommandThatIsRefusedLeavesNoGroup(t *testing.T) {
	t.Parallel()
	j := newJars(group.DefineObject, "jar", 1)
	busy := group.Command0(j.Definition, "busy", func(*jar) (int, error) { return 0, group.ErrOverloaded })
	n, ctx := fleettest.Start(t, 1, j).Node(0), patiently(t)
	if _, err := busy.Call(ctx, n, "a"); !errors.Is(err, group.ErrOverloaded) {
		t.Fatal(err)
	}
	awaitListed(ctx, t, n, 0)
}

func TestATransactionCreatesNoStateMachine(t *testing.T) {
	t.Parallel()
	objects, machines := newJars(group.DefineObject, "jar", 1), newJars(group.Define, "tin", 1)
	n, ctx := fleettest.Start(t, 1, objects, machines).Node(0), patiently(t)
	for _, name := range []string{"a", "c"} { // as the coordinator, and as a participant
		if err := group.Transact(ctx, n, machines.Add.On(name, 1), objects.Add.On("b", 1)); !errors.Is(err, group.ErrInvalidArgument) || group.OutcomeOf(err) != group.Final {
			t.Errorf("with %s: %v", name, err)
		}
	}
	if listed, err := n.GroupNames(ctx, "tin", group.Filter{}, 10); err != nil || len(listed) > 0 {
		t.Errorf("%q are listed: %v", listed, err)
	}
}
