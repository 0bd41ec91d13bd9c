package fleettest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

type note struct {
	ID   int
	Text string
}

// A notebook is one build of a type with a table.
type notebook struct {
	*group.Definition[int]
	notes       *group.TableOf[int, note]
	add, remove *group.Operation[int, int, int]
}

func newNotebook(rowBytes int) *notebook {
	b := &notebook{Definition: group.DefineObject("notebook", func() *int { return new(int) }).OnDemand(group.OnDemand{})}
	b.notes = group.Table(b.Definition, "notes", func(n note) int { return n.ID })
	b.add = group.CommandWithMeta(b.Definition, "add", func(m group.Meta, last *int, n int) (int, error) {
		_, _, err := b.notes.In(m).Get(*last)
		for ; n > 0 && err == nil; n-- {
			*last++
			err = b.notes.In(m).Put(note{*last, strings.Repeat("x", rowBytes)})
		}
		return *last, err
	})
	b.remove = group.CommandWithMeta(b.Definition, "remove", func(m group.Meta, _ *int, n int) (int, error) {
		n, _, err := b.notes.In(m).DeleteFirst(n)
		return n, err
	})
	return b
}

// expectCall calls the notebook at a node, after it has made that one the leader.
func expectCall(t *testing.T, f *fleettest.Fleet, leader int, o *group.Operation[int, int, int], n int, want error) int {
	t.Helper()
	time.Sleep(2 * time.Second) // builds are published
	if err := f.Node(leader).TransferLeader(t.Context(), "book", fmt.Sprint("n", leader)); err != nil && !errors.Is(err, group.ErrNoGroup) {
		t.Fatal(err)
	}
	got, err := o.Call(t.Context(), f.Node(leader), "book", n)
	if !errors.Is(err, want) {
		t.Fatalf("the error is %v, want %v", err, want)
	}
	return got
}

func TestAUniqueIndexIsDeployedAndRolledBack(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newNotebook(0), newNotebook(0)
		var runs atomic.Int64
		index := group.Index(next.notes, "negated", func(n note) int { runs.Add(1); return -n.ID }).Unique()
		count := group.QueryWithMeta(next.Definition, "count", func(m group.Meta, _ *int, _ int) (int, error) { return index.In(m).Count() })
		f := fleettest.Start(t, 3, old)
		expectCall(t, f, 0, old.add, 3000, nil)
		f.Deploy(0, next)
		f.Deploy(1, next)
		expectCall(t, f, 0, next.add, 1, nil)
		expectCall(t, f, 0, count, 0, group.ErrIndexNotReady)
		expectCall(t, f, 2, old.add, 1, nil)
		runs.Store(0)
		f.Deploy(2, next)
		if time.Sleep(10 * time.Second); runs.Load() > 0 {
			t.Error("the index was built before the object was used")
		}
		expectCall(t, f, 0, count, 0, group.ErrIndexNotReady)
		expectCall(t, f, 1, count, 0, nil)

		f.Deploy(2, old)
		expectCall(t, f, 2, old.remove, 2, nil)
		_, _ = count.Call(t.Context(), f.Node(2), "book", 0) // a leader with the index rebuilds it
		if last := expectCall(t, f, 2, old.add, 1, nil); f.Leader("book") == 2 || expectCall(t, f, 0, count, 0, nil) != last-2 {
			t.Error("a build without the unique index has stored a row")
		}
	})
}

func TestMigratedRowsWaitForAMajority(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newNotebook(0), newNotebook(0)
		group.MigrateRows(next.notes, 1, func(n note) (note, error) { return n, nil })
		f := fleettest.Start(t, 3, old)
		expectCall(t, f, 0, old.add, 1, nil)
		f.Deploy(0, next)
		expectCall(t, f, 0, next.add, 1, nil)
		f.Deploy(0, old)
		expectCall(t, f, 0, old.add, 1, nil) // it reads the last row
		f.Deploy(0, next)
		f.Deploy(1, next)
		expectCall(t, f, 0, next.add, 1, nil)
		if expectCall(t, f, 2, old.add, 1, nil); f.Leader("book") == 2 {
			t.Error("the old build has read a migrated row")
		}
	})
}

func TestATableIsDroppedOnlyByAllBuilds(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newNotebook(0), group.DefineObject("notebook", func() *int { return new(int) }).DroppedTables("notes")
		use := group.Command(next, "add", func(*int, int) (int, error) { return 0, nil })
		f := fleettest.Start(t, 3, old)
		expectCall(t, f, 0, old.add, 2, nil)
		for nodes, left := 2, 1; nodes <= 3; nodes, left = nodes+1, left-1 {
			for n := range nodes {
				f.Deploy(n, next)
			}
			expectCall(t, f, 0, use, 0, nil)
			if f.Deploy(0, old); expectCall(t, f, 0, old.remove, 1, nil) != left {
				t.Errorf("after %d nodes had the build, want %d rows", nodes, left)
			}
		}
	})
}

func TestTablesDoNotGrowWhileAMemberIsShortOfMemory(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		b := newNotebook(1000_000)
		configs := slices.Repeat([]fleet.Config{{Types: []group.Type{b}}}, 3)
		configs[2].MemberMemory = 1 << 20
		f := fleettest.StartWith(t, configs...)
		expectCall(t, f, 0, b.add, 1, nil)
		expectCall(t, f, 0, b.add, 5, nil)
		expectCall(t, f, 0, b.add, 5, nil)
		expectCall(t, f, 0, b.add, 1, group.ErrNoMemory)
		expectCall(t, f, 0, b.remove, 11, nil)
		time.Sleep(10 * time.Second)
		expectCall(t, f, 0, b.add, 1, nil)
	})
}

func TestConsumersAndTrimmingNeedNoCalls(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		b := newNotebook(0)
		changes := group.Changes(b.Definition, "changes", b.notes).KeepFor(time.Hour)
		var taken, accepts atomic.Uint64
		group.Consume(changes, "export", func(_ context.Context, _ group.Caller, _ string, items []group.Item[group.Change[note]]) error {
			if first := items[0].Position.Number; first > accepts.Load() || first > taken.Load()+1 {
				return errors.New("not now")
			}
			taken.Store(items[len(items)-1].Position.Number)
			return nil
		})
		f := fleettest.Start(t, 3, b)
		accepts.Store(300)
		expectCall(t, f, 0, b.add, 1500, nil)
		time.Sleep(time.Second)
		f.Stop(0, 1, 2)
		accepts.Store(1500)
		f.Start(0, 1, 2)
		if time.Sleep(90 * time.Second); taken.Load() != 1500 { // and the group is unloaded
			t.Fatalf("the consumer has taken %d items", taken.Load())
		}
		f.Advance(time.Hour)
		time.Sleep(15 * time.Second)
		if page, err := changes.Read(t.Context(), f.Node(0), "book", group.Position{}, 0); err != nil || len(page.Items) > 0 || page.Next.Number != 1500 {
			t.Errorf("%d items are left, up to %s: %v", len(page.Items), page.Next, err)
		}
	})
}
