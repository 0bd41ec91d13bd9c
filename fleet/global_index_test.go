package fleet_test

import (
	"context"
	"crypto/rand"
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
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

type club struct{ Slug string }

type clubMember struct {
	ID    int
	Email string
	Age   int
}

// clubs is one build of a type with global indexes.
type clubs struct {
	*group.Definition[club]
	members *group.TableOf[int, clubMember]
	byEmail *group.GlobalIndexOf[string, clubMember]
	byAge   *group.GlobalIndexOf[int, clubMember]
	bySlug  *group.GlobalIndexOf[string, club]

	put, later, invite *group.Operation[club, clubMember, group.None]
	leave              *group.Operation[club, int, bool]
	rename             *group.Operation[club, string, group.None]
	random             *group.Operation[club, int, string]
	end                *group.Operation0[club, group.None]
}

// newClubs returns a build without indexes.
func newClubs() *clubs {
	c := &clubs{Definition: group.DefineObject("club", func() *club { return new(club) }).OnDemand(group.OnDemand{})}
	c.members = group.Table(c.Definition, "members", func(m clubMember) int { return m.ID })
	c.put = group.CommandWithMeta(c.Definition, "put", func(meta group.Meta, _ *club, m clubMember) (group.None, error) {
		return group.None{}, c.members.In(meta).Put(m)
	})
	c.later = group.CommandWithMeta(c.Definition, "later", func(meta group.Meta, _ *club, m clubMember) (group.None, error) {
		return group.None{}, c.put.Schedule(meta, m.Email, meta.Time.Add(time.Second), m)
	})
	c.invite = group.CommandWithMeta(c.Definition, "invite", func(meta group.Meta, _ *club, m clubMember) (group.None, error) {
		return group.None{}, c.put.Send(meta, "guests", m)
	})
	c.leave = group.CommandWithMeta(c.Definition, "leave", func(meta group.Meta, _ *club, id int) (bool, error) { return c.members.In(meta).Delete(id) })
	c.rename = group.Command(c.Definition, "rename", func(s *club, slug string) (group.None, error) { s.Slug = slug; return group.None{}, nil })
	c.random = group.CommandWithMeta(c.Definition, "random", func(meta group.Meta, _ *club, id int) (string, error) {
		email := rand.Text()
		return email, c.members.In(meta).Put(clubMember{ID: id, Email: email})
	})
	c.end = group.Command0WithMeta(c.Definition, "end", func(meta group.Meta, _ *club) (group.None, error) { group.End(meta); return group.None{}, nil })
	return c
}

func (c *clubs) indexed() *clubs {
	c.byEmail = group.GlobalIndex(c.members, "email", func(m clubMember) string { return m.Email }).Unique()
	c.byAge = group.GlobalIndex(c.members, "age", func(m clubMember) int { return m.Age })
	c.bySlug = group.GlobalStateIndex(c.Definition, "slug", func(s club) string { return s.Slug }).Unique().Where(func(s club) bool { return s.Slug != "" })
	return c
}

// A clubRig calls one build through one caller.
type clubRig struct {
	*testing.T
	*clubs
	ctx context.Context
	via group.Caller
}

func (r clubRig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r clubRig) joins(object string, m clubMember, want error) {
	r.Helper()
	if _, err := r.put.Call(r.ctx, r.via, object, m); !errors.Is(err, want) {
		r.Fatalf("put %v into %s: %v, want %v", m, object, err, want)
	}
}

func (r clubRig) owns(email, want string) {
	r.Helper()
	if hit, found, err := r.byEmail.Get(r.ctx, r.via, email); err != nil || hit.Object != want || found != (want != "") || found && hit.Row.Email != email {
		r.Fatalf("%s: %+v, %t, %v; want it in %q", email, hit, found, err, want)
	}
}

func (r clubRig) lists(all group.GlobalRange[int, clubMember], want string) {
	r.Helper()
	var got []string
	for cursor := ""; ; {
		page, err := all.Page(r.ctx, r.via, cursor, 2)
		r.must(err)
		for _, hit := range page.Rows {
			got = append(got, fmt.Sprint(hit.Object, hit.Row.ID, ":", hit.Row.Age))
		}
		if cursor = page.Next; cursor == "" {
			break
		}
	}
	if strings.Join(got, " ") != want {
		r.Fatalf("the index has %v, want %s", got, want)
	}
}

// onBothFleets runs a test on real nodes, and in package grouptest.
func onBothFleets(t *testing.T, test func(clubRig)) {
	t.Run("nodes", func(t *testing.T) {
		fleettest.Synctest(t, func(t *testing.T) {
			c := newClubs().indexed()
			test(clubRig{t, c, patiently(t), fleettest.Start(t, 3, c).Node(1)})
		})
	})
	t.Run("grouptest", func(t *testing.T) {
		c := newClubs().indexed()
		test(clubRig{t, c, t.Context(), grouptest.NewFleet(t, c)})
	})
}

func TestAUniqueKeyHasOneOwnerUntilItsRowIsGone(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.joins("a", clubMember{1, "ann", 30}, nil)
		r.joins("a", clubMember{1, "ann", 31}, nil)
		r.joins("a", clubMember{2, "ann", 30}, group.ErrDuplicate)
		r.joins("b", clubMember{1, "ann", 30}, group.ErrDuplicate)
		r.owns("ann", "a")
		r.owns("bob", "")
		r.joins("a", clubMember{1, "bob", 30}, nil)
		r.joins("b", clubMember{1, "ann", 30}, nil)
		_, err := r.leave.Call(r.ctx, r.via, "b", 1)
		r.must(err)
		r.owns("ann", "")
		r.joins("c", clubMember{1, "ann", 30}, nil)
		_, err = r.end.Call(r.ctx, r.via, "c")
		r.must(err)
		r.owns("ann", "")
		r.joins("d", clubMember{1, "ann", 30}, nil)
		r.joins("d", clubMember{2, strings.Repeat("x", 1000), 30}, group.ErrTableLimit)
		email, err := r.random.Call(r.ctx, r.via, "d", 3)
		r.must(err)
		r.owns(email, "d")
	})
}

func TestAStateHasAUniqueKey(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		for _, c := range []struct {
			object, slug string
			want         error
		}{{"a", "chess", nil}, {"b", "chess", group.ErrDuplicate}, {"b", "", nil}, {"a", "", nil}, {"b", "chess", nil}} {
			if _, err := r.rename.Call(r.ctx, r.via, c.object, c.slug); !errors.Is(err, c.want) || r.bySlug.Taken(err) != (err != nil) || r.byEmail.Taken(err) {
				r.Fatalf("%+v: %v", c, err)
			}
		}
		if hit, _, err := r.bySlug.Get(r.ctx, r.via, "chess"); hit != (group.Hit[club]{Object: "b", Row: club{"chess"}}) || err != nil {
			r.Fatalf("it finds %+v, %v", hit, err)
		}
	})
}

func TestALaggingIndexListsRowsInOrder(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		for i, object := range []string{"a", "b", "c", "a", "b"} {
			r.joins(object, clubMember{i, fmt.Sprint(i), 40 - i/2}, nil)
		}
		r.lists(r.byAge.Including("a", "b", "c", "none"), "b4:38 a3:39 c2:39 a0:40 b1:40")
		r.lists(r.byAge.Before(40).Reverse(), "c2:39 a3:39 b4:38")
		r.joins("a", clubMember{3, "3", 50}, nil)
		r.lists(r.byAge.Only(39), "c2:39") // at once
		_, err := r.end.Call(r.ctx, r.via, "b")
		r.must(errors.Join(err, r.byAge.CatchUp(r.ctx, r.via)))
		r.lists(r.byAge.GlobalRange, "c2:39 a0:40 a3:50")
		page, err := r.byAge.Page(r.ctx, r.via, "", 1)
		r.must(err)
		if _, err := r.byAge.Reverse().Page(r.ctx, r.via, page.Next, 1); !errors.Is(err, group.ErrInvalidArgument) {
			r.Fatalf("a cursor of the other direction: %v", err)
		}
	})
}

func TestTransactionsKeepAUniqueIndex(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		ann, bob := clubMember{1, "ann", 30}, clubMember{2, "bob", 30}
		r.joins("a", ann, nil)
		for name, steps := range map[string][]group.Step{
			"a key that is taken":         {r.put.On("b", bob), r.put.On("c", ann)},
			"one key twice":               {r.put.On("b", bob), r.put.On("c", bob)},
			"an insert before its delete": {r.put.On("c", ann), r.leave.On("a", 1)},
		} {
			if err := group.Transact(r.ctx, r.via, steps...); !errors.Is(err, group.ErrDuplicate) {
				r.Fatalf("%s: %v", name, err)
			}
		}
		r.owns("bob", "")
		inserts := func(m clubMember, objects ...string) (owner string, err error) {
			return group.Atomically(r.ctx, r.via, func(tx group.Caller) (string, error) {
				if hit, found, err := r.byEmail.Get(r.ctx, tx, m.Email); found || err != nil {
					return hit.Object, err
				}
				for _, object := range objects {
					if _, err := r.put.Call(r.ctx, tx, object, m); err != nil {
						return "", err
					}
				}
				hit, _, err := r.byEmail.Get(r.ctx, tx, m.Email)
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
		_, err := group.Atomically(r.ctx, r.via, func(tx group.Caller) (group.None, error) { return r.put.Call(r.ctx, tx, "g", bob) })
		if !errors.Is(err, group.ErrDuplicate) {
			r.Fatalf("a function puts a key that is taken: %v", err)
		}
	})
}

func TestOneOfManyWritersGetsAKey(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c, ctx := newClubs().indexed(), patiently(t)
		f := fleettest.Start(t, 3, c)
		var wins [30]atomic.Int32
		var all sync.WaitGroup
		for w := range 6 {
			all.Go(func() {
				for i := range wins {
					key := (i*7 + w/2) % len(wins)
					switch _, err := c.put.Call(ctx, f.Node(w%3), fmt.Sprint("o", w), clubMember{key, fmt.Sprint(key), 0}); {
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
		c := newClubs().indexed()
		r := clubRig{t, c, patiently(t), fleettest.Start(t, 3, c).Node(0)}
		r.joins("a", clubMember{1, "ann", 1}, nil)
		for i, email := range []string{"ann", "bob"} {
			_, err := c.invite.Call(r.ctx, r.via, "b", clubMember{i, email, 2})
			r.must(err)
		}
		for i, email := range []string{"ann", "bob", "cy"} {
			_, err := c.later.Call(r.ctx, r.via, "c", clubMember{i, email, 3})
			r.must(err)
		}
		time.Sleep(3 * time.Second)
		r.lists(c.byAge.GlobalRange, "a1:1 guests1:2 c2:3")
	})
}

// eventually waits in virtual time.
func (r clubRig) eventually(what string, done func() bool) {
	r.Helper()
	for range 600 {
		if done() {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	r.Fatalf("this has not happened within a minute: %s", what)
}

func shardsOf(r clubRig, n *fleet.Node) []string {
	names, err := n.GroupNames(r.ctx, "raftfleet.index", group.Filter{}, 1000)
	r.must(err)
	return names
}

func TestAnIndexIsAddedAndDroppedByDeploys(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next, last := newClubs(), newClubs().indexed(), newClubs()
		f := fleettest.Start(t, 3, old)
		deploy := func(c *clubs, nodes ...int) clubRig {
			for _, n := range nodes {
				f.Deploy(n, c)
			}
			return clubRig{t, c, t.Context(), f.Node(0)}
		}
		r := deploy(old)
		for i, email := range []string{"ann", "bob", "ann"} {
			r.joins(fmt.Sprint("o", i), clubMember{i, email, i}, nil)
		}
		r = deploy(next, 0)
		if _, _, err := next.byEmail.Get(r.ctx, r.via, "bob"); !errors.Is(err, group.ErrIndexNotReady) || !group.IsTemporary(err) {
			t.Fatalf("during a canary: %v", err)
		}
		r = deploy(next, 1, 2)
		r.must(next.byAge.CatchUp(r.ctx, r.via))
		r.lists(next.byAge.GlobalRange, "o00:0 o11:1 o22:2")
		r.eventually("the duplicate is found", func() bool {
			_, _, err := next.byEmail.Get(r.ctx, r.via, "bob")
			return errors.Is(err, group.ErrIndexNotReady) && strings.Contains(err.Error(), "duplicate")
		})
		r.joins("o2", clubMember{2, "bob", 2}, group.ErrDuplicate)
		r.joins("o2", clubMember{2, "cy", 2}, nil)
		r.must(next.byEmail.CatchUp(r.ctx, r.via))
		r.owns("ann", "o0")

		r = deploy(old, 0, 1, 2)
		for _, object := range []string{"o1", "new"} {
			r.joins(object, clubMember{9, "ann", 0}, group.ErrStateMismatch)
		}
		last.byEmail = group.GlobalIndex(last.members, "email", func(m clubMember) string { return m.Email }).Unique().Dropped()
		group.GlobalStateIndex(last.Definition, "slug", func(s club) string { return s.Slug }).Unique().Dropped()
		r = deploy(last, 0, 1, 2)
		r.eventually("all shards are removed", func() bool { return len(shardsOf(r, f.Node(0))) == 0 })
		time.Sleep(time.Second)
		r = deploy(old, 0, 1, 2)
		r.joins("o1", clubMember{9, "ann", 0}, nil)
	})
}

func TestAnIndexFollowsAChangedKeyFunction(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs().indexed(), newClubs()
		next.byEmail = group.GlobalIndex(next.members, "email", func(m clubMember) string { return strings.ToLower(m.Email) }).Unique()
		next.bySlug = group.GlobalStateIndex(next.Definition, "slug", func(s club) string { return s.Slug }).Unique().Where(func(s club) bool { return s.Slug != "" })
		f := fleettest.Start(t, 3, old)
		clubRig{t, old, t.Context(), f.Node(1)}.joins("a", clubMember{1, "Ann", 0}, nil)
		f.Deploy(0, next)
		r := clubRig{t, old, t.Context(), f.Node(1)}
		for i := range 6 { // some begin on the canary
			r.joins(fmt.Sprint("new", i), clubMember{1, "Ann", 0}, group.ErrDuplicate)
		}
		f.Deploy(1, next)
		f.Deploy(2, next)
		r = clubRig{t, next, patiently(t), f.Node(1)}
		r.must(next.byEmail.CatchUp(r.ctx, r.via))
		r.joins("b", clubMember{1, "ANN", 0}, group.ErrDuplicate)
	})
}

func TestAnIndexOutlivesAShardAndARemovedObject(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().indexed()
		n := fleettest.Start(t, 3, c).Node(0)
		r := clubRig{t, c, patiently(t), n}
		for i := range 20 {
			r.joins(fmt.Sprint("o", i%2), clubMember{i, fmt.Sprint(i), 0}, nil)
		}
		r.must(n.RemoveConsensusGroup(r.ctx, "o0"))
		r.joins("other", clubMember{0, "0", 0}, nil)
		before := shardsOf(r, n)
		r.must(n.RemoveConsensusGroup(r.ctx, before[slices.IndexFunc(before, func(name string) bool { return strings.Contains(name, "/email/") })]))
		for i := 1; i < 20; i += 2 {
			r.joins("other", clubMember{i, fmt.Sprint(i), 0}, group.ErrDuplicate)
		}
		r.must(c.byEmail.CatchUp(r.ctx, n))
		r.owns("7", "o1")
		r.owns("8", "")
	})
}

func TestBuildingAnIndexLeavesNothingInMemory(t *testing.T) {
	integration.Only(t)
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().indexed()
		config := fleet.Config{Types: []group.Type{c}, Defaults: group.Config{SleepAfter: 10 * time.Second, UnloadAfter: 10 * time.Second}}
		f := fleettest.StartWith(t, config, config, config)
		r := clubRig{t, c, t.Context(), f.Node(0)}
		const objects, shards = 40, 12
		for i := range objects {
			r.joins(fmt.Sprint("o", i), clubMember{i, fmt.Sprint(i), i}, nil)
		}
		atMost := func(loaded int) bool {
			return !slices.ContainsFunc(f.Nodes(), func(n *fleet.Node) bool { return n.MembersInMemory() > 1+loaded }) // with the catalog
		}
		r.eventually("the objects are unloaded", func() bool { return atMost(shards) })
		before := shardsOf(r, f.Node(0))
		r.must(f.Node(0).RebuildIndex(r.ctx, "club", "email", 4))
		r.eventually("the old shards are gone", func() bool {
			now := shardsOf(r, f.Node(0))
			return len(now) == shards && !slices.Equal(now, before)
		})
		if time.Sleep(3 * time.Second); !atMost(shards + 4) { // the replicas of the removed shards may still be there
			t.Errorf("in memory: %d, %d, %d", f.Node(0).MembersInMemory(), f.Node(1).MembersInMemory(), f.Node(2).MembersInMemory())
		}
	})
}

func TestANodeThatOnlyCallsReadsAnIndex(t *testing.T) {
	t.Parallel()
	c := newClubs().indexed()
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
	r := clubRig{t, c, patiently(t), front}
	r.must(errors.Join(c.byEmail.CatchUp(r.ctx, front), c.byAge.CatchUp(r.ctx, front)))
	r.joins("a", clubMember{1, "ann", 30}, nil)
	r.owns("ann", "a")
	r.lists(c.byAge.Including("a"), "a1:30")
}

// Each of two functions takes the key that the other one has found missing, so only one may succeed.
func TestFunctionsDoNotSkewOnMissingKeys(t *testing.T) {
	integration.Only(t)
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().indexed()
		f := fleettest.Start(t, 3, c)
		r := clubRig{t, c, patiently(t), f.Node(0)}
		r.joins("o0", clubMember{-1, "first", 0}, nil)
		r.joins("o1", clubMember{-1, "second", 0}, nil)
		for round := range 20 {
			var wins atomic.Int32
			var all sync.WaitGroup
			for side := range 2 {
				all.Go(func() {
					won, err := group.Atomically(r.ctx, f.Node(side), func(tx group.Caller) (bool, error) {
						if _, found, err := c.byEmail.Get(r.ctx, tx, fmt.Sprint(round, 1-side)); found || err != nil {
							return false, err
						}
						_, err := c.put.Call(r.ctx, tx, fmt.Sprint("o", side), clubMember{round, fmt.Sprint(round, side), 0})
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
		first.byEmail = group.GlobalIndex(first.members, "email", email).Unique()
		group.MigrateRows(migrated.members, 1, func(m clubMember) (clubMember, error) { m.Age++; return m, nil })
		migrated.byEmail = group.GlobalIndex(migrated.members, "email", email).Unique().SameKeysSince(1)
		group.MigrateRows(lagging.members, 1, func(m clubMember) (clubMember, error) { m.Age++; return m, nil })
		group.GlobalIndex(lagging.members, "email", email)
		f := fleettest.Start(t, 3, first)
		r := clubRig{t, first, t.Context(), f.Node(0)}
		r.joins("a", clubMember{1, "ann", 30}, nil)
		before := shardsOf(r, f.Node(0))
		deploy := func(c *clubs) {
			for n := range 3 {
				f.Deploy(n, c)
			}
			time.Sleep(5 * time.Second)
			if r.clubs, r.via = c, f.Node(0); !slices.Equal(shardsOf(r, f.Node(0)), before) {
				t.Fatal("the index was replaced")
			}
		}
		deploy(migrated)
		r.owns("ann", "a")
		deploy(lagging)
		r.joins("b", clubMember{1, "ann", 30}, group.ErrStateMismatch)
		r.must(f.Node(0).DropIndex(r.ctx, "club", "email"))
		time.Sleep(time.Second)
		r.joins("b", clubMember{1, "ann", 30}, nil)
	})
}

func TestDeletingOversizedRowsLetsAnIndexBeBuilt(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs(), newClubs().indexed()
		f := fleettest.Start(t, 1, old)
		r := clubRig{t, old, t.Context(), f.Node(0)}
		for i := range 20 {
			r.joins("a", clubMember{i, fmt.Sprint(i, strings.Repeat("x", 66_000)), 0}, nil)
		}
		f.Deploy(0, next)
		r = clubRig{t, next, patiently(t), f.Node(0)}
		r.must(next.byAge.CatchUp(r.ctx, r.via))
		for i := range 20 {
			_, err := next.leave.Call(r.ctx, r.via, "a", i)
			r.must(err)
		}
		r.must(next.byEmail.CatchUp(r.ctx, r.via))
	})
}
