package calls_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

func TestAUniqueKeyHasOneOwnerUntilItsRowIsGone(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.Joins("a", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
		r.Joins("a", clubMember{ID: 1, Email: "ann", Age: 31}, nil)
		r.Joins("a", clubMember{ID: 2, Email: "ann", Age: 30}, group.ErrDuplicate)
		r.Joins("b", clubMember{ID: 1, Email: "ann", Age: 30}, group.ErrDuplicate)
		r.Owns("ann", "a")
		r.Owns("bob", "")
		r.Joins("a", clubMember{ID: 1, Email: "bob", Age: 30}, nil)
		r.Joins("b", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
		_, err := r.Leave.Call(r.Ctx, r.Via, "b", 1)
		r.Must(err)
		r.Owns("ann", "")
		r.Joins("c", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
		_, err = r.End.Call(r.Ctx, r.Via, "c")
		r.Must(err)
		r.Owns("ann", "")
		r.Joins("d", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
		r.Joins("d", clubMember{ID: 2, Email: strings.Repeat("x", 1000), Age: 30}, group.ErrTableLimit)
		email, err := r.Random.Call(r.Ctx, r.Via, "d", 3)
		r.Must(err)
		r.Owns(email, "d")
	})
}

func TestAStateHasAUniqueKey(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		for _, c := range []struct {
			object, slug string
			want         error
		}{{"a", "chess", nil}, {"b", "chess", group.ErrDuplicate}, {"b", "", nil}, {"a", "", nil}, {"b", "chess", nil}} {
			if _, err := r.Rename.Call(r.Ctx, r.Via, c.object, c.slug); !errors.Is(err, c.want) || r.BySlug.Taken(err) != (err != nil) || r.ByEmail.Taken(err) {
				r.Fatalf("%+v: %v", c, err)
			}
		}
		if hit, _, err := r.BySlug.Get(r.Ctx, r.Via,
			"chess"); hit != (group.Hit[club]{Object: "b", Row: club{Slug: "chess"}}) || err != nil {
			r.Fatalf("it finds %+v, %v", hit, err)
		}
	})
}

func TestALaggingIndexListsRowsInOrder(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		for i, object := range []string{"a", "b", "c", "a", "b"} {
			r.Joins(object, clubMember{ID: i, Email: fmt.Sprint(i), Age: 40 - i/2}, nil)
		}
		r.Lists(r.ByAge.Including("a", "b", "c", "none"), "b4:38 a3:39 c2:39 a0:40 b1:40")
		r.Lists(r.ByAge.Before(40).Reverse(), "c2:39 a3:39 b4:38")
		r.Joins("a", clubMember{ID: 3, Email: "3", Age: 50}, nil)
		r.Lists(r.ByAge.Only(39), "c2:39") // at once
		_, err := r.End.Call(r.Ctx, r.Via, "b")
		r.Must(errors.Join(err, r.ByAge.CatchUp(r.Ctx, r.Via)))
		r.Lists(r.ByAge.GlobalRange, "c2:39 a0:40 a3:50")
		page, err := r.ByAge.Page(r.Ctx, r.Via, "", 1)
		r.Must(err)
		if _, err := r.ByAge.Reverse().Page(r.Ctx, r.Via, page.Next, 1); !errors.Is(err, group.ErrInvalidArgument) {
			r.Fatalf("a cursor of the other direction: %v", err)
		}
	})
}

func TestTransactionsKeepAUniqueIndex(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		ann, bob := clubMember{ID: 1, Email: "ann", Age: 30}, clubMember{ID: 2, Email: "bob", Age: 30}
		r.Joins("a", ann, nil)
		for name, steps := range map[string][]group.Step{
			"a key that is taken":         {r.Put.On("b", bob), r.Put.On("c", ann)},
			"one key twice":               {r.Put.On("b", bob), r.Put.On("c", bob)},
			"an insert before its delete": {r.Put.On("c", ann), r.Leave.On("a", 1)},
		} {
			if err := group.Transact(r.Ctx, r.Via, steps...); !errors.Is(err, group.ErrDuplicate) {
				r.Fatalf("%s: %v", name, err)
			}
		}
		r.Owns("bob", "")
		inserts := func(m clubMember, objects ...string) (owner string, err error) {
			return group.Atomically(r.Ctx, r.Via, func(tx group.Caller) (string, error) {
				if hit, found, err := r.ByEmail.Get(r.Ctx, tx, m.Email); found || err != nil {
					return hit.Object, err
				}
				for _, object := range objects {
					if _, err := r.Put.Call(r.Ctx, tx, object, m); err != nil {
						return "", err
					}
				}
				hit, _, err := r.ByEmail.Get(r.Ctx, tx, m.Email)
				return "new in " + hit.Object, err
			})
		}
		if _, err := inserts(bob, "d", "e"); !errors.Is(err, group.ErrDuplicate) {
			r.Fatalf("one key twice in a function: %v", err)
		}
		for _, want := range []string{"new in f", "f"} {
			if got, err := inserts(bob, "f"); got != want || err != nil {
				r.Fatalf("it returns %q, %v; want %q", got, err, want)
			}
		}
		_, err := group.Atomically(r.Ctx, r.Via, func(tx group.Caller) (group.None, error) { return r.Put.Call(r.Ctx, tx, "g", bob) })
		if !errors.Is(err, group.ErrDuplicate) {
			r.Fatalf("a function puts a key that is taken: %v", err)
		}
	})
}

func TestOneOfManyWritersGetsAKey(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c, ctx := newClubs().Indexed(), patiently(t)
		f := fleettest.Start(t, 3, c)
		var wins [30]atomic.Int32
		var all sync.WaitGroup
		for w := range 6 {
			all.Go(func() {
				for i := range wins {
					key := (i*7 + w/2) % len(wins)
					switch _, err := c.Put.Call(ctx, f.Node(w%3), fmt.Sprint("o", w),
						clubMember{ID: key, Email: fmt.Sprint(key), Age: 0}); {
					case err == nil:
						wins[key].Add(1)
					case !errors.Is(err, group.ErrDuplicate):
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		for key := range wins {
			if n := wins[key].Load(); n != 1 {
				t.Errorf("%d writers have got key %d", n, key)
			}
		}
	})
}

func TestTimersAndMessagesKeepAUniqueIndex(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		r := clubRig{T: t, Clubs: c, Ctx: patiently(t), Via: fleettest.Start(t, 3, c).Node(0)}
		r.Joins("a", clubMember{ID: 1, Email: "ann", Age: 1}, nil)
		for i, email := range []string{"ann", "bob"} {
			_, err := c.Invite.Call(r.Ctx, r.Via, "b", clubMember{ID: i, Email: email, Age: 2})
			r.Must(err)
		}
		for i, email := range []string{"ann", "bob", "cy"} {
			_, err := c.Later.Call(r.Ctx, r.Via, "c", clubMember{ID: i, Email: email, Age: 3})
			r.Must(err)
		}
		time.Sleep(3 * time.Second)
		r.Lists(c.ByAge.GlobalRange, "a1:1 guests1:2 c2:3")
	})
}

func shardsOf(r clubRig, n *fleet.Node) []string {
	names, err := n.GroupNames(r.Ctx, "raftfleet.index", group.Filter{}, 1000)
	r.Must(err)
	return names
}

func TestAnIndexIsAddedAndDroppedByDeploys(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next, last := newClubs(), newClubs().Indexed(), newClubs()
		f := fleettest.Start(t, 3, old)
		deploy := func(c *clubs, nodes ...int) clubRig {
			for _, n := range nodes {
				f.Deploy(n, c)
			}
			return clubRig{T: t, Clubs: c, Ctx: t.Context(), Via: f.Node(0)}
		}
		r := deploy(old)
		for i, email := range []string{"ann", "bob", "ann"} {
			r.Joins(fmt.Sprint("o", i), clubMember{ID: i, Email: email, Age: i}, nil)
		}
		r = deploy(next, 0)
		if _, _, err := next.ByEmail.Get(r.Ctx, r.Via, "bob"); !errors.Is(err, group.ErrIndexNotReady) || !group.IsTemporary(err) {
			t.Fatalf("during a canary: %v", err)
		}
		r = deploy(next, 1, 2)
		r.Must(next.ByAge.CatchUp(r.Ctx, r.Via))
		r.Lists(next.ByAge.GlobalRange, "o00:0 o11:1 o22:2")
		eventually(r.T, "the duplicate is found", func() bool {
			_, _, err := next.ByEmail.Get(r.Ctx, r.Via, "bob")
			return errors.Is(err, group.ErrIndexNotReady) && strings.Contains(err.Error(), "duplicate")
		})
		r.Joins("o2", clubMember{ID: 2, Email: "bob", Age: 2}, group.ErrDuplicate)
		r.Joins("o2", clubMember{ID: 2, Email: "cy", Age: 2}, nil)
		r.Must(next.ByEmail.CatchUp(r.Ctx, r.Via))
		r.Owns("ann", "o0")

		r = deploy(old, 0, 1, 2)
		for _, object := range []string{"o1", "new"} {
			r.Joins(object, clubMember{ID: 9, Email: "ann", Age: 0}, group.ErrStateMismatch)
		}
		last.ByEmail = group.GlobalIndex(last.Members, "email", func(m clubMember) string { return m.Email }).Unique().Dropped()
		group.GlobalStateIndex(last.Definition, "slug", func(s club) string { return s.Slug }).Unique().Dropped()
		r = deploy(last, 0, 1, 2)
		eventually(r.T, "all shards are removed", func() bool { return len(shardsOf(r, f.Node(0))) == 0 })
		time.Sleep(time.Second)
		r = deploy(old, 0, 1, 2)
		r.Joins("o1", clubMember{ID: 9, Email: "ann", Age: 0}, nil)
	})
}

func TestAnIndexFollowsAChangedKeyFunction(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs().Indexed(), newClubs()
		next.ByEmail = group.GlobalIndex(next.Members, "email", func(m clubMember) string { return strings.ToLower(m.Email) }).Unique()
		next.BySlug = group.GlobalStateIndex(next.Definition, "slug", func(s club) string { return s.Slug }).Unique().Where(func(s club) bool { return s.Slug != "" })
		f := fleettest.Start(t, 3, old)
		clubRig{T: t, Clubs: old, Ctx: t.Context(), Via: f.Node(1)}.Joins("a", clubMember{ID: 1, Email: "Ann", Age: 0}, nil)
		f.Deploy(0, next)
		r := clubRig{T: t, Clubs: old, Ctx: t.Context(), Via: f.Node(1)}
		for i := range 6 { // some begin on the canary
			r.Joins(fmt.Sprint("new", i), clubMember{ID: 1, Email: "Ann", Age: 0}, group.ErrDuplicate)
		}
		f.Deploy(1, next)
		f.Deploy(2, next)
		r = clubRig{T: t, Clubs: next, Ctx: patiently(t), Via: f.Node(1)}
		r.Must(next.ByEmail.CatchUp(r.Ctx, r.Via))
		r.Joins("b", clubMember{ID: 1, Email: "ANN", Age: 0}, group.ErrDuplicate)
	})
}

func TestAnIndexOutlivesAShardAndARemovedObject(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		n := fleettest.Start(t, 3, c).Node(0)
		r := clubRig{T: t, Clubs: c, Ctx: patiently(t), Via: n}
		for i := range 20 {
			r.Joins(fmt.Sprint("o", i%2), clubMember{ID: i, Email: fmt.Sprint(i), Age: 0}, nil)
		}
		r.Must(n.RemoveConsensusGroup(r.Ctx, "o0"))
		r.Joins("other", clubMember{ID: 0, Email: "0", Age: 0}, nil)
		before := shardsOf(r, n)
		r.Must(n.RemoveConsensusGroup(r.Ctx, before[slices.IndexFunc(before, func(name string) bool { return strings.Contains(name, "/email/") })]))
		for i := 1; i < 20; i += 2 {
			r.Joins("other", clubMember{ID: i, Email: fmt.Sprint(i), Age: 0}, group.ErrDuplicate)
		}
		r.Must(c.ByEmail.CatchUp(r.Ctx, n))
		r.Owns("7", "o1")
		r.Owns("8", "")
	})
}

func TestBuildingAnIndexLeavesNothingInMemory(t *testing.T) {
	integration.Only(t)
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		config := fleet.Config{Types: []group.Type{c}, Defaults: group.Config{SleepAfter: 10 * time.Second, UnloadAfter: 10 * time.Second}}
		f := fleettest.StartWith(t, config, config, config)
		r := clubRig{T: t, Clubs: c, Ctx: t.Context(), Via: f.Node(0)}
		const objects, shards = 40, 12
		for i := range objects {
			r.Joins(fmt.Sprint("o", i), clubMember{ID: i, Email: fmt.Sprint(i), Age: i}, nil)
		}
		atMost := func(loaded int) bool {
			// With the catalog.
			return !slices.ContainsFunc(f.Nodes(), func(n *fleet.Node) bool { return testbed.MembersInMemory(n) > 1+loaded })
		}
		eventually(r.T, "the objects are unloaded", func() bool { return atMost(shards) })
		before := shardsOf(r, f.Node(0))
		r.Must(f.Node(0).RebuildIndex(r.Ctx, "club", "email", 4))
		eventually(r.T, "the old shards are gone", func() bool {
			now := shardsOf(r, f.Node(0))
			return len(now) == shards && !slices.Equal(now, before)
		})
		if time.Sleep(3 * time.Second); !atMost(shards + 4) { // the replicas of the removed shards may still be there
			t.Errorf("in memory: %d, %d, %d",
				testbed.MembersInMemory(f.Node(0)), testbed.MembersInMemory(f.Node(1)), testbed.MembersInMemory(f.Node(2)))
		}
	})
}

func TestANodeThatOnlyCallsReadsAnIndex(t *testing.T) {
	t.Parallel()
	c := newClubs().Indexed()
	config := func(name string, join ...string) fleet.Config {
		cfg := testConfig(t, name, join...)
		cfg.Types = []group.Type{c}
		return cfg
	}
	store := activate(t, "z", config("store"))
	front, err := fleet.Open(t.Context(), config("front", store.GossipAddr()))
	if err != nil {
		t.Fatal(err)
	}
	defer front.Close()
	r := clubRig{T: t, Clubs: c, Ctx: patiently(t), Via: front}
	r.Must(errors.Join(c.ByEmail.CatchUp(r.Ctx, front), c.ByAge.CatchUp(r.Ctx, front)))
	r.Joins("a", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
	r.Owns("ann", "a")
	r.Lists(c.ByAge.Including("a"), "a1:30")
}

// Each of two functions takes the key that the other one has found missing, so only one may succeed.
func TestFunctionsDoNotSkewOnMissingKeys(t *testing.T) {
	integration.Only(t)
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		f := fleettest.Start(t, 3, c)
		r := clubRig{T: t, Clubs: c, Ctx: patiently(t), Via: f.Node(0)}
		r.Joins("o0", clubMember{ID: -1, Email: "first", Age: 0}, nil)
		r.Joins("o1", clubMember{ID: -1, Email: "second", Age: 0}, nil)
		for round := range 20 {
			var wins atomic.Int32
			var all sync.WaitGroup
			for side := range 2 {
				all.Go(func() {
					won, err := group.Atomically(r.Ctx, f.Node(side), func(tx group.Caller) (bool, error) {
						if _, found, err := c.ByEmail.Get(r.Ctx, tx, fmt.Sprint(round, 1-side)); found || err != nil {
							return false, err
						}
						_, err := c.Put.Call(r.Ctx, tx, fmt.Sprint("o", side),
							clubMember{ID: round, Email: fmt.Sprint(round, side), Age: 0})
						return true, err
					})
					if err != nil {
						t.Error(err)
					} else if won {
						wins.Add(1)
					}
				})
			}
			if all.Wait(); wins.Load() != 1 {
				t.Fatalf("round %d: %d functions have taken their keys", round, wins.Load())
			}
		}
	})
}

func TestAUniqueIndexStaysThroughAMigrationAndARollback(t *testing.T) {
	integration.Only(t)
	fleettest.Synctest(t, func(t *testing.T) {
		email := func(m clubMember) string { return m.Email }
		first, migrated, lagging := newClubs(), newClubs(), newClubs()
		first.ByEmail = group.GlobalIndex(first.Members, "email", email).Unique()
		group.MigrateRows(migrated.Members, 1, func(m clubMember) (clubMember, error) { m.Age++; return m, nil })
		migrated.ByEmail = group.GlobalIndex(migrated.Members, "email", email).Unique().SameKeysSince(1)
		group.MigrateRows(lagging.Members, 1, func(m clubMember) (clubMember, error) { m.Age++; return m, nil })
		group.GlobalIndex(lagging.Members, "email", email)
		f := fleettest.Start(t, 3, first)
		r := clubRig{T: t, Clubs: first, Ctx: t.Context(), Via: f.Node(0)}
		r.Joins("a", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
		before := shardsOf(r, f.Node(0))
		deploy := func(c *clubs) {
			for n := range 3 {
				f.Deploy(n, c)
			}
			time.Sleep(5 * time.Second)
			if r.Clubs, r.Via = c, f.Node(0); !slices.Equal(shardsOf(r, f.Node(0)), before) {
				t.Fatal("the index was replaced")
			}
		}
		deploy(migrated)
		r.Owns("ann", "a")
		deploy(lagging)
		r.Joins("b", clubMember{ID: 1, Email: "ann", Age: 30}, group.ErrStateMismatch)
		r.Must(f.Node(0).DropIndex(r.Ctx, "club", "email"))
		time.Sleep(time.Second)
		r.Joins("b", clubMember{ID: 1, Email: "ann", Age: 30}, nil)
	})
}

func TestDeletingOversizedRowsLetsAnIndexBeBuilt(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs(), newClubs().Indexed()
		f := fleettest.Start(t, 1, old)
		r := clubRig{T: t, Clubs: old, Ctx: t.Context(), Via: f.Node(0)}
		for i := range 20 {
			r.Joins("a", clubMember{ID: i, Email: fmt.Sprint(i, strings.Repeat("x", 66_000)), Age: 0}, nil)
		}
		f.Deploy(0, next)
		r = clubRig{T: t, Clubs: next, Ctx: patiently(t), Via: f.Node(0)}
		r.Must(next.ByAge.CatchUp(r.Ctx, r.Via))
		for i := range 20 {
			_, err := next.Leave.Call(r.Ctx, r.Via, "a", i)
			r.Must(err)
		}
		r.Must(next.ByEmail.CatchUp(r.Ctx, r.Via))
	})
}
