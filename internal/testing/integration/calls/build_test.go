package calls_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

type tally struct{ N int }

// tallyType is one build of a type. Each of its commands adds its argument.
type tallyType struct {
	*group.Definition[tally]
	commands map[string]*group.Operation[tally, int, int]
}

func newTallyType(name string, commands ...string) tallyType {
	d := tallyType{group.Define(name, func() *tally { return new(tally) }).OnDemand(group.OnDemand{}), map[string]*group.Operation[tally, int, int]{}}
	for _, c := range commands {
		d.commands[c] = group.Command(d.Definition, c, func(s *tally, n int) (int, error) { s.N += n; return s.N, nil })
	}
	return d
}

func TestANewTypeIsPlacedWhereItIsKnown(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		old, novel := newTallyType("old", "add"), newTallyType("novel", "add")
		both := []group.Type{old.Definition, novel.Definition}
		f := fleettest.StartWith(t, fleet.Config{Types: both}, fleet.Config{Types: both[:1]}, fleet.Config{Types: both[:1]})
		ctx, n := withTime(t), f.Node(0)

		if err := n.SetLimits(ctx, map[string]string{"trust_after": "1ms"}); err != nil {
			t.Fatal(err)
		}
		_, first := novel.commands["add"].Call(ctx, n, "a", 1)
		for _, err := range []error{first, n.AddConsensusGroup(ctx, "a", 3, novel.Definition)} {
			if !errors.Is(err, group.ErrUnknownType) || group.OutcomeOf(err) != group.NotProposed || !strings.Contains(err.Error(), "the builds of n1, n2 lack it") {
				t.Fatalf("one of three nodes knows the type: %v", err)
			}
		}

		f.Deploy(1, both...)
		eventually(t, "node 0 hears node 1", func() bool {
			_, err := novel.commands["add"].Call(ctx, n, "a", 1)
			return err == nil
		})
		if s, err := n.GroupStatus(ctx, "a"); err != nil || !slices.Equal(slices.Sorted(slices.Values(s.Target)), []string{"n0", "n1"}) {
			t.Errorf("the group is on %v: %v", s.Target, err)
		}
		upgraded, _ := n.NodeDetail(ctx, "n1")
		behind, _ := n.NodeDetail(ctx, "n2")
		if upgraded.Build == behind.Build || len(upgraded.Types) != 2 || len(behind.Types) != 1 || !slices.Equal(behind.Types[0].Commands, []string{"add"}) {
			t.Errorf("n1 has build %s with %+v, and n2 %s with %+v", upgraded.Build, upgraded.Types, behind.Build, behind.Types)
		}

		if err := n.Drain(ctx, "n1"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the drain is stuck", func() bool { p, _ := n.DrainProgress(ctx, "n1"); return p.Stuck == 1 })
		if err := n.Undrain(ctx, "n1"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the missing type is reported", func() bool {
			return strings.Contains(awaitProblemOfKind(t, n, "infeasible").Reason, `on nodes whose builds have type "novel", and only 2 active nodes have it`)
		})

		f.Deploy(2, both...)
		eventually(t, "the group has its third member", func() bool {
			s, _ := n.GroupStatus(ctx, "a")
			return len(s.Target) == 3
		})
	})
}

func TestACommandWaitsUntilAllMembersKnowIt(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		v1, v2 := newTallyType("tally", "add"), newTallyType("tally", "add", "new")
		f := fleettest.Start(t, 3, v1.Definition)
		ctx := withTime(t)
		call := func(from int, command string) (int, error) {
			return v2.commands[command].Call(ctx, f.Node(from), "g", 1)
		}
		refused := func(when, node string) {
			t.Helper()
			for leader := range 3 { // also if that node leads
				eventually(t, "the leadership moves", func() bool {
					return f.Node(0).TransferLeader(ctx, "g", f.Node(leader).Name()) == nil
				})
				for from := range 3 {
					_, err := call(from, "new")
					if !errors.Is(err, group.ErrUnknownOperation) || group.OutcomeOf(err) != group.NotProposed ||
						!strings.Contains(err.Error(), "node "+node) || !strings.Contains(err.Error(), `no command "new"`) {
						t.Fatalf("%s, called on n%d with leader n%d: %v", when, from, leader, err)
					}
				}
			}
		}
		deploy := func(node int, d tallyType) {
			t.Helper()
			f.Deploy(node, d.Definition)
			awaitBuilds(t, f)
		}
		if _, err := call(0, "add"); err != nil {
			t.Fatal(err)
		}
		deploy(0, v2)
		deploy(1, v2)
		refused("during the deploy", "n2")
		f.Stop(2)
		eventually(t, "it is refused while that node is down", func() bool {
			_, err := call(0, "new")
			if err == nil {
				t.Fatal("the command is accepted while the old node is down")
			}
			return errors.Is(err, group.ErrUnknownOperation)
		})
		deploy(2, v2)
		if n, err := call(2, "new"); n != 2 || err != nil {
			t.Fatalf("after the deploy: %d, %v", n, err)
		}
		deploy(1, v1) // its snapshot has the new command, so it need not run it
		refused("after a rollback", "n1")
		if n, err := call(1, "add"); n != 3 || err != nil {
			t.Fatalf("after a rollback: %d, %v", n, err)
		}
	})
}

// awaitBuilds waits until each node's copy of the catalog has the builds of all.
func awaitBuilds(t *testing.T, f *fleettest.Fleet) {
	t.Helper()
	for _, of := range f.Nodes() {
		own, err := of.NodeDetail(withTime(t), of.Name())
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range f.Nodes() {
			eventually(t, "all nodes know the builds", func() bool {
				d, _ := n.NodeDetail(t.Context(), of.Name())
				return d.Build == own.Build
			})
		}
	}
}

// versioned is a build of a type whose command adds 1 under behavior 0, 10 under behavior 1, and so on.
type versioned struct {
	*group.Definition[tally]
	step *group.Operation[tally, int, int]
	get  *group.Operation[tally, int, [2]int] // the sum and the behavior
}

func newVersioned(define func(string, func() *tally) *group.Definition[tally], behavior int) versioned {
	d := define("versioned", func() *tally { return new(tally) }).OnDemand(group.OnDemand{}).Behavior(behavior)
	return versioned{d,
		group.CommandWithMeta(d, "step", func(m group.Meta, s *tally, _ int) (int, error) {
			s.N += []int{1, 10, 100}[m.Behavior]
			return s.N, nil
		}),
		group.QueryWithMeta(d, "get", func(m group.Meta, s *tally, _ int) ([2]int, error) { return [2]int{s.N, m.Behavior}, nil }),
	}
}

// awaitProblemOfKind waits for a problem of a kind, and returns it.
func awaitProblemOfKind(t *testing.T, n *fleet.Node, kind string) (found view.Problem) {
	t.Helper()
	eventually(t, "there is a problem "+kind, func() bool {
		s, _ := n.Status(t.Context())
		i := slices.IndexFunc(s.Problems, func(p view.Problem) bool { return p.Kind == kind })
		if i >= 0 {
			found = s.Problems[i]
		}
		return i >= 0
	})
	return found
}

func TestHazard170_AGroupSwitchesItsBehaviorWhenAllMembersHaveIt(t *testing.T) {
	t.Parallel()
	for kind, define := range map[string]func(string, func() *tally) *group.Definition[tally]{"state machine": group.Define[tally], "object": group.DefineObject[tally]} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			v1, v2 := newVersioned(define, 1), newVersioned(define, 2)
			replaying := fleet.Config{Types: []group.Type{v1.Definition}, SnapshotOnClose: -1}
			f := fleettest.StartWith(t, replaying, replaying, replaying)
			ctx := withTime(t)
			step := func(when, name string, want int) {
				t.Helper()
				if n, err := v2.step.Call(ctx, f.Node(0), name, 0); n != want || err != nil {
					t.Fatalf("%s: %d, %v; want %d", when, n, err, want)
				}
			}
			has := func(node int, want [2]int) {
				t.Helper()
				eventually(t, fmt.Sprintf("node %d has %v", node, want), func() bool {
					_, _ = v2.get.Call(ctx, f.Node(node), "g", 0) // it wakes the group
					got, err := v2.get.Call(ctx, f.Node(node), "g", 0, group.Local())
					return err == nil && got == want
				})
			}
			step("a new group", "g", 10)
			f.Deploy(0, v2.Definition)
			f.Deploy(1, v2.Definition)
			eventually(t, "a new build leads", func() bool { return f.Node(0).TransferLeader(ctx, "g", "n0") == nil })
			step("during the deploy", "g", 20)
			f.Deploy(2, v2.Definition)
			awaitBuilds(t, f)
			for node := range 3 {
				has(node, [2]int{20, 2})
			}
			step("after the deploy", "g", 120)
			step("a new group after the deploy", "later", 100)

			f.Deploy(2, v1.Definition)
			if p := awaitProblemOfKind(t, f.Node(0), "member_failed"); !strings.Contains(p.Reason, `behavior 2 of type "versioned", and this build has only 1`) {
				t.Errorf("after a rollback: %+v", p)
			}
			step("after a rollback of one node", "g", 220)
			f.Deploy(2, v2.Definition)
			has(2, [2]int{220, 2})

			var backup bytes.Buffer
			if _, err := f.Node(0).Backup(ctx, &backup, view.BackupOptions{}); err != nil {
				t.Fatal(err)
			}
			other := fleettest.Start(t, 1, v2.Definition).Node(0)
			if _, err := other.Restore(ctx, &backup, view.RestoreOptions{}); err != nil {
				t.Fatal(err)
			}
			if got, err := v2.get.Call(ctx, other, "g", 0); got != [2]int{220, 2} || err != nil {
				t.Errorf("after a restore: %v, %v", got, err)
			}
		})
	}
}

// limited is a build of a type. The second one has the field Limit, and its constructor sets it.
func limited[S any](fresh func() *S, add func(*S) [2]int) (*group.Definition[S], *group.Operation[S, int, [2]int], *group.Operation[S, int, S]) {
	d := group.Define("limited", fresh).OnDemand(group.OnDemand{})
	return d, group.Command(d, "add", func(s *S, _ int) ([2]int, error) { return add(s), nil }),
		group.Query(d, "get", func(s *S, _ int) (S, error) { return *s, nil })
}

func TestHazard171_AnAddedFieldIsZeroOnAllMembers(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		type withLimit struct{ N, Limit int }
		v1, _, _ := limited(func() *tally { return &tally{N: 100} }, func(s *tally) [2]int { s.N++; return [2]int{s.N} })
		v2, add, get := limited(func() *withLimit { return &withLimit{100, 10} }, func(s *withLimit) [2]int { s.N++; return [2]int{s.N, s.Limit} })
		saving := fleet.Config{Types: []group.Type{v1}}
		replaying := saving
		replaying.SnapshotOnClose = -1
		f := fleettest.StartWith(t, replaying, saving, saving)
		ctx := withTime(t)
		create := func(name string) {
			t.Helper()
			if _, err := add.Call(ctx, f.Node(0), name, 0); err != nil {
				t.Fatal(err)
			}
		}
		want := map[string]withLimit{"before": {101, 0}, "after": {101, 10}}
		create("before")
		f.Deploy(0, v2)
		for i := range 4 { // with leaders of both builds
			name := fmt.Sprint("during", i)
			create(name)
			want[name] = withLimit{101, 0}
		}
		f.Deploy(1, v2)
		f.Deploy(2, v2)
		awaitBuilds(t, f)
		create("after")
		for name, want := range want {
			for _, n := range f.Nodes() {
				var got withLimit
				eventually(t, "the member has the command", func() bool {
					got, _ = get.Call(ctx, n, name, 0, group.Local())
					return got.N == want.N
				})
				if got != want {
					t.Errorf("%s on %s: %+v, want %+v", name, n.Name(), got, want)
				}
			}
		}

		f.Deploy(1, v1)
		if p := awaitProblemOfKind(t, f.Node(0), "fields_dropped"); !strings.Contains(p.Reason, `had Limit, which type "limited" lacks on node n1`) {
			t.Errorf("after a rollback: %+v", p)
		}
	})
}

// A deploy changes what a command does, without a behavior version. The commands of the old build stay as they were.
func TestHazard172_AnOrderlyStopKeepsWhatWasApplied(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		v1, add, _ := limited(func() *tally { return new(tally) }, func(s *tally) [2]int { s.N++; return [2]int{} })
		v2, _, get := limited(func() *tally { return new(tally) }, func(s *tally) [2]int { s.N += 1000; return [2]int{} })
		patient := fleet.Config{Types: []group.Type{v1}, SnapshotOnClose: time.Hour}
		f := fleettest.StartWith(t, patient, patient, patient)
		ctx := withTime(t)
		const groups = 70 // more than are saved at a time
		for i := range groups {
			if _, err := add.Call(ctx, f.Node(0), fmt.Sprint(i), 0); err != nil {
				t.Fatal(err)
			}
		}
		check := func() {
			t.Helper()
			for i := range groups {
				for _, n := range f.Nodes() {
					var got tally
					eventually(t, "the member has its state", func() bool {
						got, _ = get.Call(ctx, n, fmt.Sprint(i), 0, group.Local())
						return got.N > 0
					})
					if got.N != 1 {
						t.Fatalf("group %d on %s: %d, want 1", i, n.Name(), got.N)
					}
				}
			}
		}
		check()
		for i := range 3 {
			f.Deploy(i, v2)
		}
		check()
	})
}
