package calls_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// An indexOperator works with the indexes of clubs through a node.
type indexOperator struct {
	clubRig
	n *fleet.Node
}

func operateClubs(t *testing.T, c *clubs, n *fleet.Node) indexOperator {
	return indexOperator{clubRig{T: t, Clubs: c, Ctx: t.Context(), Via: n}, n}
}

func (o indexOperator) listed(index string) view.GlobalIndex {
	o.Helper()
	all, err := o.n.Indexes(o.Ctx)
	o.Must(err)
	for _, x := range all {
		if x.Name == index {
			return x
		}
	}
	return view.GlobalIndex{}
}

func (o indexOperator) awaits(indexes ...string) {
	o.Helper()
	ctx, cancel := context.WithTimeout(o.Ctx, time.Minute)
	defer cancel()
	for _, index := range indexes {
		o.Must(o.n.AwaitIndex(ctx, "club", index))
	}
}

func (o indexOperator) verifies(index, want string) view.IndexCheck {
	o.Helper()
	check, err := o.n.VerifyIndex(o.Ctx, "club", index)
	o.Must(err)
	var faults []string
	for _, f := range check.Faults {
		faults = append(faults, fmt.Sprint(f.Kind, " ", f.Key, " ", f.Object, "/", f.RowKey))
	}
	if got := strings.Join(faults, "; "); got != want || check.OK() != (want == "") {
		o.Fatalf("index %s: %+v has the faults %q, want %q", index, check, got, want)
	}
	return check
}

// loses takes the entries of an object out of the shards of an index, as a bug would.
func (o indexOperator) loses(index, object string) {
	o.Helper()
	for _, name := range shardsOf(o.clubRig, o.n) {
		if strings.Contains(name, "/"+index+"/") {
			found, err := shard.Scan.Call(o.Ctx, o.n, name, shard.Range{Below: math.MaxInt64, Span: &globalindex.Span{Limit: 100}, Prefix: object})
			o.Must(err)
			_, err = shard.Prune.Call(o.Ctx, o.n, name, shard.Changes{Below: math.MaxInt64, Remove: found.Entries})
			o.Must(err)
		}
	}
}

func TestVerifyFindsLostEntriesAndRebuildRepairsThem(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		o := operateClubs(t, c, fleettest.Start(t, 3, c).Node(1))
		o.awaits("email", "age", "slug")
		o.Joins("a", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
		o.Joins("b", clubMember{ID: 2, Email: "bob", Age: 30}, nil)
		if check := o.verifies("age", ""); check.Objects != 2 || check.Keys != 2 || check.Entries != 2 {
			t.Fatalf("%+v", check)
		}
		o.loses("age", "a")
		o.loses("email", "a")
		o.Joins("b", clubMember{ID: 3, Email: "ann", Age: 31}, nil)
		o.verifies("age", "missing 30 a/1")
		o.verifies("email", `missing "ann" a/1`)

		o.Must(errors.Join(o.n.RebuildIndex(o.Ctx, "club", "age", 2), o.n.RebuildIndex(o.Ctx, "club", "email", 0)))
		o.awaits("age")
		o.verifies("age", "")
		if x := o.listed("age"); x.State != view.IndexReady || x.Shards != 2 || x.Entries != 3 || len(x.Declared) != 3 {
			t.Fatalf("%+v", x)
		}
		eventually(o.T, "the duplicate is listed", func() bool { return o.listed("email").State == view.IndexDuplicates })
		o.verifies("email", `duplicate "ann" a/1; duplicate "ann" b/3`)
		o.Joins("b", clubMember{ID: 3, Email: "cy", Age: 31}, nil)
		o.awaits("email")
		o.verifies("email", "")
	})
}

func TestRebuildRepairsKeysThatHaveChangedUnnoticed(t *testing.T) {
	build := func(of string) *clubs {
		c := newClubs()
		c.ByEmail = group.GlobalIndex(c.Members, "email", func(m clubMember) string { return strings.Replace(m.Email, "annabel", of, 1) }).Unique()
		return c
	}
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := build("annabel"), build("ann")
		f := fleettest.Start(t, 1, old)
		operateClubs(t, old, f.Node(0)).Joins("a", clubMember{ID: 1, Email: "annabel", Age: 30}, nil)
		f.Deploy(0, next)
		o := operateClubs(t, next, f.Node(0))
		o.awaits("email")
		o.verifies("email", `mismatched "ann" a/1; mismatched "annabel" a/1; missing "ann" a/1`)
		o.Must(o.n.RebuildIndex(o.Ctx, "club", "email", 0))
		o.awaits("email")
		if check := o.verifies("email", ""); check.Entries != 1 {
			t.Fatalf("%+v", check)
		}
		o.Joins("b", clubMember{ID: 1, Email: "ann", Age: 30}, group.ErrDuplicate)
	})
}

func TestVerifyIsNotMisledByConcurrentWrites(t *testing.T) {
	integration.Only(t)
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		f := fleettest.Start(t, 3, c)
		o := operateClubs(t, c, f.Node(0))
		o.awaits("email", "age")
		var writers sync.WaitGroup
		for w := range 3 {
			writers.Go(func() {
				for i := range 100 { // keys come and go, and move between objects
					object := fmt.Sprint("o", w)
					_, err := c.Put.Call(o.Ctx, f.Node(w), object, clubMember{ID: i % 2, Email: fmt.Sprint(i % 5), Age: i % 3})
					if err == nil && i%4 == 0 {
						_, err = c.ByAge.Including(object).Page(o.Ctx, f.Node(w), "", 1)
					}
					if err != nil && !errors.Is(err, group.ErrDuplicate) {
						t.Error(err)
					}
				}
			})
		}
		defer writers.Wait()
		for range 25 {
			o.verifies("email", "")
			o.verifies("age", "")
		}
	})
}

func TestAnOperatorDropsAnIndexAfterARollback(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c, old := newClubs().Indexed(), newClubs()
		f := fleettest.Start(t, 1, c)
		o := operateClubs(t, c, f.Node(0))
		o.Joins("a", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
		o.awaits("email", "slug")
		if err := o.n.DropIndex(o.Ctx, "club", "email"); !errors.Is(err, fleet.ErrRefused) {
			t.Fatalf("while all nodes declare it: %v", err)
		}
		f.Deploy(0, old)
		o = operateClubs(t, old, f.Node(0))
		o.Joins("a", clubMember{ID: 2, Email: "ann", Age: 30}, group.ErrStateMismatch)
		if err := o.n.RebuildIndex(o.Ctx, "club", "email", 0); !errors.Is(err, fleet.ErrRefused) {
			t.Fatalf("a rebuild without the key function: %v", err)
		}
		o.Must(errors.Join(o.n.DropIndex(o.Ctx, "club", "email"), o.n.DropIndex(o.Ctx, "club", "slug")))
		o.Joins("a", clubMember{ID: 2, Email: "ann", Age: 30}, nil)
		if err := o.n.AwaitIndex(o.Ctx, "club", "email"); !errors.Is(err, group.ErrInvalidArgument) {
			t.Fatalf("a wait for a dropped index: %v", err)
		}
	})
}

// reports waits until the status has exactly these kinds of problems with indexes or effects, and returns the last one.
func (o indexOperator) reports(kinds ...string) (last view.Problem) {
	o.Helper()
	var got []string
	for range 90 {
		s, err := o.n.Status(o.Ctx)
		o.Must(err)
		got = nil
		for _, p := range s.Problems {
			if strings.Contains(p.Kind, "index") || strings.Contains(p.Kind, "effect") {
				got, last = append(got, p.Kind), p
			}
		}
		if got = slices.Compact(slices.Sorted(slices.Values(got))); slices.Equal(got, kinds) {
			return last
		}
		time.Sleep(10 * time.Second)
	}
	o.Fatalf("the problems are %v, want %v", got, kinds)
	return last
}

func TestTheStatusReportsTroubleWithIndexes(t *testing.T) {
	integration.Only(t)
	build := func(age func(clubMember) int) *clubs {
		c := newClubs()
		c.ByEmail = group.GlobalIndex(c.Members, "email", func(m clubMember) string { return m.Email }).Unique().Shards(1)
		c.ByAge = group.GlobalIndex(c.Members, "age", age).Shards(1)
		return c
	}
	fleettest.Synctest(t, func(t *testing.T) {
		old, fixed := newClubs(), build(func(m clubMember) int { return m.Age })
		broken := build(func(m clubMember) int { return m.Age + 0/(m.Age-77) })
		f := fleettest.Start(t, 2, old)
		deploy := func(c *clubs, nodes ...int) indexOperator {
			for _, n := range nodes {
				f.Deploy(n, c)
			}
			return operateClubs(t, c, f.Node(0))
		}
		o := deploy(old)
		o.Joins("a", clubMember{ID: 1, Email: "ann", Age: 77}, nil)
		o.Joins("b", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
		o = deploy(broken, 0)
		if o.reports("global_index_differs"); o.listed("age").State != view.IndexWaiting || len(o.listed("age").Lacking) != 1 {
			t.Fatalf("%+v", o.listed("age"))
		}
		o = deploy(broken, 1)
		if o.reports(view.ProblemIndexDuplicates, "global_index_lag", "global_index_stuck"); o.listed("age").Waits == "" || o.listed("age").Lag < 30 {
			t.Fatalf("%+v", o.listed("age"))
		}
		o = deploy(fixed, 0, 1)
		if p := o.reports(view.ProblemIndexDuplicates); strings.Contains(fmt.Sprint(p), "ann") {
			t.Fatalf("it shows the key: %+v", p)
		}
		o.Joins("b", clubMember{ID: 1, Email: "bob", Age: 30}, nil)
		o.awaits("email", "age")
		o.reports()

		o.Joins("b", clubMember{ID: 2, Email: "cy", Age: 31}, nil)
		if n, err := o.n.CancelEffects(o.Ctx, view.EffectFilter{Group: "b"}); n != 1 || err != nil {
			t.Fatalf("it cancels %d effects, %v", n, err)
		}
		eventually(o.T, "the index has the row although its effect was canceled", func() bool {
			return o.listed("age").Entries == 3
		})
		deploy(old, 0, 1).reports("global_index_unknown")
	})
}
