package storage_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// rewoundMigration returns three nodes that migrate the state, and a time at which "a" had the new form. A rewind has since given it the old one.
func rewoundMigration(t *testing.T) (f *fleettest.Fleet, migrated time.Time) {
	t.Helper()
	first := newMemos("")
	f = fleettest.Start(t, 3, first)
	before := first.write(t, f.Node(0), "a", "good")
	for i := range 3 {
		f.Deploy(i, newMemos("migrated state"))
	}
	migrated = first.write(t, f.Node(0), "a", "bad")
	if r := rewind(t, f.Node(0), view.RewindOptions{Name: "a", To: before}); r.Failure != "" {
		t.Fatal(r.Failure)
	}
	return f, migrated
}

func TestACanaryCannotRewindToAStateThatOnlyItCanRead(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f, migrated := rewoundMigration(t)
		first, o := newMemos(""), view.RewindOptions{Name: "a", To: migrated}
		f.Deploy(0, first)
		f.Deploy(1, first)
		leadByCanary(t, f, "migrated state")
		if plan, err := testbed.Undoer(f.Node(0)).Plan(t.Context(), o); err != nil || plan.ProblemCount != 1 {
			t.Errorf("the dry run finds %v: %v", plan.Problems, err)
		}
		if r := rewind(t, f.Node(0), o); !strings.Contains(r.Failure, "majority") {
			t.Errorf("the rewind ends with %q", r.Failure)
		}
		f.Deploy(2, first)
		first.expectGood(t, f.Node(0), "a")
	})
}

func TestALeaderThatCannotReadAnOldStateHandsTheQueryOver(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f, migrated := rewoundMigration(t)
		leadByCanary(t, f, "")
		if text, err := newMemos("").text.Call(t.Context(), f.Node(0), "a", group.None{}, group.AsOf(migrated)); text != "bad" {
			t.Errorf("the text was %q: %v", text, err)
		}
	})
}

func TestABusyObjectStopsHandingOverAnOldStateThatNoBuildReads(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		type count struct{ N int }
		var add, get *group.Operation[count, group.None, int]
		build := func() *group.Definition[count] {
			d := group.DefineObject("count", func() *count { return new(count) }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
			add = group.Command(d, "add", func(s *count, _ group.None) (int, error) { s.N++; return s.N, nil })
			get = group.Query(d, "get", func(s *count, _ group.None) (int, error) { return s.N, nil })
			return d
		}
		f := fleettest.Start(t, 3, build())
		write := func() {
			_, err := add.Call(t.Context(), f.Node(0), "a", group.None{})
			noErrors(t, err)
			time.Sleep(time.Second) // in virtual time
		}
		write()
		first := time.Now()
		time.Sleep(time.Second)
		write()
		for i := range 3 {
			d := group.Migrate(build(), 1, func(old *count) (*count, error) {
				if old.N == 1 {
					return nil, errors.New("planted")
				}
				return old, nil
			})
			if i == 2 {
				group.Query(d, "only here", func(*count, group.None) (int, error) { return 0, nil })
			}
			f.Deploy(i, d)
		}
		write()
		ctx, stop := context.WithCancel(t.Context())
		var writer sync.WaitGroup
		writer.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
				_, _ = add.Call(ctx, f.Node(0), "a", group.None{}) // it only keeps the state changing
			}
		})
		_, err := get.Call(t.Context(), f.Node(0), "a", group.None{}, group.AsOf(first))
		stop()
		writer.Wait()
		if !errors.Is(err, group.ErrStateMismatch) {
			t.Errorf("the read ends with %v", err)
		}
	})
}
