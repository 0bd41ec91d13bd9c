package cache

import (
	"fmt"
	"sync"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
	"pgregory.net/rapid"
)

func expect(t interface{ Fatalf(string, ...any) }, table *Table, name string, want Route) {
	got, ok := table.Get(name)
	if !ok || got != want {
		t.Fatalf("Get(%q) = %+v, %v; want %+v", name, got, ok, want)
	}
}

func TestGetOfUnknownName(t *testing.T) {
	if r, ok := New().Get("orders"); ok {
		t.Fatalf("found %+v", r)
	}
}

func TestPutKeepsTheNewest(t *testing.T) {
	known := Route{Group: 5, Leader: 2, Term: 7}
	for _, c := range []struct {
		why   string
		told  Route
		taken bool
	}{
		{"newer incarnation, lower term", Route{Group: 6, Leader: 3, Term: 1}, true},
		{"older incarnation, higher term", Route{Group: 4, Leader: 3, Term: 99}, false},
		{"newer term", Route{Group: 5, Leader: 3, Term: 8}, true},
		{"newer term without a leader", Route{Group: 5, Leader: 0, Term: 8}, true},
		{"older term", Route{Group: 5, Leader: 3, Term: 6}, false},
		{"same term without a leader", Route{Group: 5, Leader: 0, Term: 7}, false},
		{"the same", known, false},
	} {
		t.Run(c.why, func(t *testing.T) {
			table := New()
			table.Put("orders", known)
			table.Put("orders", c.told)
			if c.taken {
				expect(t, table, "orders", c.told)
			} else {
				expect(t, table, "orders", known)
			}
		})
	}
	t.Run("same term with a leader after none", func(t *testing.T) {
		table := New()
		table.Put("orders", Route{Group: 5, Leader: 0, Term: 7})
		table.Put("orders", known)
		expect(t, table, "orders", known)
	})
}

// In one term of a group, the leader is one node or unknown. So the same routes must lead to the same result in any
// order.
func TestNewestWinsInAnyOrder(t *testing.T) {
	routes := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Route {
		r := Route{
			Group: ident.GroupID(rapid.Uint64Range(2, 5).Draw(t, "group")),
			Term:  rapid.Uint64Range(1, 5).Draw(t, "term"),
		}
		if rapid.Bool().Draw(t, "known") {
			r.Leader = ident.NodeID(uint64(r.Group)*100 + r.Term)
		}
		return r
	}), 1, 20)
	rapid.Check(t, func(t *rapid.T) {
		told := routes.Draw(t, "told")
		best := told[0]
		for _, r := range told[1:] {
			higher := r.Group > best.Group || r.Group == best.Group && r.Term > best.Term
			if higher || r.Group == best.Group && r.Term == best.Term && r.Leader != 0 {
				best = r
			}
		}
		for _, order := range [][]Route{told, rapid.Permutation(told).Draw(t, "order")} {
			table := New()
			for _, r := range order {
				table.Put("orders", r)
			}
			expect(t, table, "orders", best)
		}
	})
}

// The table must behave like a plain map that keeps the newest routes.
func TestTableAgainstModel(t *testing.T) {
	names := rapid.Custom(func(t *rapid.T) string { return fmt.Sprint(rapid.IntRange(0, 300).Draw(t, "name")) })
	rapid.Check(t, func(t *rapid.T) {
		table, model := NewLimited(650), map[string]Route{} // 301 names may pass through both generations
		route := func(t *rapid.T) Route {
			return Route{Group: ident.GroupID(rapid.IntRange(1, 3).Draw(t, "group")), Leader: ident.NodeID(rapid.IntRange(0, 3).Draw(t, "leader")), Term: rapid.Uint64Range(1, 3).Draw(t, "term")}
		}
		put := func(name string, r Route) {
			table.Put(name, r)
			if old, ok := model[name]; !ok || r.newer(old) {
				model[name] = r
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) { put(names.Draw(t, "name"), route(t)) },
			"fill": func(t *rapid.T) {
				for i := range 200 {
					put(fmt.Sprint(i), Route{Group: 1, Leader: 1, Term: 1})
				}
			},
			"drop": func(t *rapid.T) {
				name, r := names.Draw(t, "name"), route(t)
				table.Drop(name, r)
				if model[name] == r {
					delete(model, name)
				}
			},
			"drop present": func(t *rapid.T) {
				name := names.Draw(t, "name")
				table.Drop(name, model[name])
				delete(model, name)
			},
			"": func(t *rapid.T) {
				for i := range 301 {
					name := fmt.Sprint(i)
					got, ok := table.Get(name)
					if want, known := model[name]; ok != known || got != want {
						t.Fatalf("Get(%q) = %+v, %v; want %+v, %v", name, got, ok, want, known)
					}
				}
			},
		})
	})
}

func TestLimitHolds(t *testing.T) {
	for _, limit := range []int{2, 10, 5000} {
		table := NewLimited(limit)
		for i := range 3 * (limit + 10) {
			table.Put(fmt.Sprint(i), Route{Group: 2, Leader: 1, Term: 1})
			if _, ok := table.Get(fmt.Sprint(i)); !ok {
				t.Fatalf("limit %d: the newest name was evicted", limit)
			}
			if i%97 == 0 {
				if n := held(table); n > limit {
					t.Fatalf("limit %d: %d names", limit, n)
				}
			}
		}
	}
}

func held(t *Table) int {
	g := t.generations.Load()
	return g.recent.count + g.older.count
}

func TestEvictionSparesWhatIsUsed(t *testing.T) {
	table := NewLimited(100)
	table.Put("busy", Route{Group: 2, Leader: 1, Term: 1})
	for i := range 10_000 {
		if _, ok := table.Get("busy"); !ok {
			t.Fatalf("evicted after %d others", i)
		}
		table.Put(fmt.Sprint(i), Route{Group: 2, Leader: 1, Term: 1})
	}
}

// A reader of one name never sees an older route after a newer one, even during concurrent changes.
func TestReadersNeverSeeARouteGoBack(t *testing.T) {
	table := NewLimited(100_000)
	table.Put("orders", Route{Group: 2, Leader: 1, Term: 1})
	stop := make(chan struct{})
	var readers, writers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			var last Route
			for {
				r, ok := table.Get("orders")
				if !ok || last.newer(r) {
					t.Errorf("%+v (found %v) after %+v", r, ok, last)
					return
				}
				last = r
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}
	for w := range 4 {
		writers.Go(func() {
			for i := range uint64(5000) {
				table.Put("orders", Route{Group: 2, Leader: ident.NodeID(w + 1), Term: i})
				name := fmt.Sprint(w, i)
				table.Put(name, Route{Group: 2, Leader: 1, Term: i})
				if i%3 == 0 {
					table.Drop(name, Route{Group: 2, Leader: 1, Term: i})
				}
			}
		})
	}
	writers.Wait()
	close(stop)
	readers.Wait()
	if r, _ := table.Get("orders"); r.Term != 4999 {
		t.Fatalf("the newest route was lost: %+v", r)
	}
}

func TestGetDoesNotAllocate(t *testing.T) {
	table := New()
	table.Put("orders", Route{Group: 2, Leader: 1, Term: 1})
	name := string([]byte("orders"))
	if n := testing.AllocsPerRun(100, func() { table.Get(name); table.Put(name, Route{Group: 2, Leader: 1, Term: 1}) }); n != 0 {
		t.Fatalf("%v allocations", n)
	}
}

func filled(n int) (*Table, []string) {
	table, names := New(), make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("group-%06d", i)
		table.Put(names[i], Route{Group: ident.GroupID(i + 2), Leader: 1, Term: 1})
	}
	return table, names
}

func BenchmarkGet(b *testing.B) {
	table, names := filled(10_000)
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i++ {
			table.Get(names[i%len(names)])
		}
	})
}

func BenchmarkPutKnown(b *testing.B) {
	table, names := filled(10_000)
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i++ {
			n := i % len(names)
			table.Put(names[n], Route{Group: ident.GroupID(n + 2), Leader: 1, Term: 1})
		}
	})
}

func BenchmarkPutNewer(b *testing.B) {
	table, names := filled(10_000)
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i++ {
			n := i % len(names)
			table.Put(names[n], Route{Group: ident.GroupID(n + 2), Leader: 1, Term: uint64(i)})
		}
	})
}

func BenchmarkFill(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		filled(100_000)
	}
}

func TestNamesWithoutARouteDoNotAddUp(t *testing.T) {
	table, route := New(), Route{Group: 1, Leader: 1, Term: 1}
	table.Put("stays", route)
	for i := range 10_000 {
		name := fmt.Sprint("cart-", i)
		table.Put(name, route)
		table.Drop(name, route)
	}
	if _, ok := table.Get("stays"); !ok || table.generations.Load().recent.count > 10 {
		t.Errorf("the route is there: %t, among %d names", ok, table.generations.Load().recent.count)
	}
}
