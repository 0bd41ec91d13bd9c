package fleet_test

import (
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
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
		if plan, err := f.Node(0).Undoer().Plan(t.Context(), o); err != nil || plan.ProblemCount != 1 {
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
