package calls_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestOnlyTheLeaderRunsACommandOfAnObject(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		var runs, told atomic.Int64
		dice := group.DefineObject("dice", func() *[]int64 { return new([]int64) }).OnDemand(group.OnDemand{})
		roll := group.Command(dice, "roll", func(all *[]int64, sides int64) (int64, error) {
			runs.Add(1)
			*all = append(*all, 0)
			(*all)[len(*all)-1] = rand.Int64N(sides) // panics for 0
			return (*all)[len(*all)-1], nil
		})
		sum := group.Query0(dice, "sum", func(all *[]int64) (sum int64, _ error) {
			for _, n := range *all {
				sum += n + 1
			}
			return sum, nil
		})
		f := fleettest.Start(t, 3, group.WithHooks(dice, group.Hooks{OnCommand: func(string, group.Meta, []byte, []byte, error) { told.Add(1) }}))
		if _, err := roll.Call(t.Context(), f.Node(0), "never", 0); !errors.Is(err, group.ErrPanicked) || group.OutcomeOf(err) != group.Final {
			t.Fatal(err)
		}
		if all := roll.CallAll(t.Context(), f.Node(0), "neither", []int64{0, 0}); !errors.Is(all[1].Err, group.ErrPanicked) {
			t.Fatal(all)
		}
		for _, name := range []string{"never", "neither"} {
			eventually(t, "a failed first command leaves no group", func() bool {
				_, err := f.Node(0).GroupStatus(t.Context(), name)
				return errors.Is(err, group.ErrNoGroup)
			})
		}
		var want atomic.Int64
		var all sync.WaitGroup
		for i := range 90 {
			all.Go(func() {
				n, err := roll.Call(withTime(t), f.Node(i%3), "d", int64(i%10)*1e9)
				if err == nil {
					want.Add(n + 1)
				} else if i%10 != 0 || !errors.Is(err, group.ErrPanicked) {
					t.Error(err)
				}
			})
		}
		all.Wait()
		before := runs.Load()
		if told.Load() < 81 {
			t.Errorf("OnCommand was called %d times", told.Load())
		}
		f.Stop(0, 1, 2)
		f.Start(0, 1, 2)
		for _, n := range f.Nodes() {
			eventually(t, "each member has what was acknowledged", func() bool {
				got, _ := sum.Call(t.Context(), n, "d", group.Local())
				return got == want.Load()
			})
		}
		if runs.Load() != before {
			t.Errorf("the restart ran %d commands", runs.Load()-before)
		}
	})
}

// deployed is a type whose build a test replaces while the nodes are stopped.
type deployed struct{ build atomic.Pointer[group.Type] }

func (d *deployed) TypeName() string          { return "till" }
func (d *deployed) NewMachine() group.Machine { return (*d.build.Load()).NewMachine() }
func (d *deployed) set(t group.Type)          { d.build.Store(&t) }

func TestDoctorNamesWhatABuildCannotDoWithAGroup(t *testing.T) {
	t.Parallel()
	type v1 struct{ N int }
	type v2 struct{ Balance int }
	first := group.Define("till", func() *v1 { return new(v1) })
	add := group.Command(first, "add", func(s *v1, n int) (int, error) { s.N += n; return s.N, nil })
	later := group.Command0WithMeta(first, "later", func(m group.Meta, _ *v1) (int, error) { return 0, add.Schedule(m, "k", m.Time.Add(time.Second), 7) })
	get := group.Query0(first, "get", func(s *v1) (int, error) { return s.N, nil })
	object := group.DefineObject("till", func() *v1 { return new(v1) })
	group.Command(object, "add", func(s *v1, n int) (int, error) { s.N += n; return s.N, nil })
	tiny := group.DefineObject("till", func() *v1 { return new(v1) }).MaxStateBytes(1)
	group.Command(tiny, "add", func(s *v1, n int) (int, error) { s.N += n; return s.N, nil })
	renamed := group.DefineObject("till", func() *v2 { return new(v2) })
	group.Query0(renamed, "get", func(s *v2) (int, error) { return s.Balance, nil })

	typ := new(deployed)
	typ.set(first)
	f, ctx := fleettest.Start(t, 1, typ), t.Context()
	deploy := func(build group.Type) *fleet.Node {
		f.Stop(0)
		typ.set(build)
		f.Start(0)
		return f.Node(0)
	}
	adds := func(n *fleet.Node, want int) {
		t.Helper()
		if got, err := add.Call(ctx, n, "t", 1); got != want || err != nil {
			t.Fatal(got, err)
		}
	}
	if err := f.Node(0).AddConsensusGroup(ctx, "t", 1, typ); err != nil {
		t.Fatal(err)
	}
	adds(f.Node(0), 1)
	adds(deploy(tiny), 2)
	awaitProblem(t, f.Node(0), "not_an_object")
	adds(deploy(object), 3)
	if _, err := later.Call(ctx, deploy(first), "t"); err != nil { // it stays an object
		t.Fatal(err)
	}
	if _, err := get.Call(ctx, deploy(renamed), "t"); !errors.Is(err, group.ErrStateMismatch) {
		t.Fatal(err)
	}
	if p := awaitProblem(t, f.Node(0), "state_mismatch"); p.Thing != "t" || !strings.Contains(p.Reason, "Balance") {
		t.Errorf("%+v", p)
	}
	n := deploy(first)
	eventually(t, "the timer fires with a build that can run it", func() bool { got, _ := get.Call(ctx, n, "t"); return got == 10 })
}
