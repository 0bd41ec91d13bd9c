package storage_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// watch is a state that its command takes from a clock.
type watch struct{ At time.Time }

// A command that reads the clock gives every member another state. The fleet reports it, and the group goes on.
func TestACommandThatReadsTheClockIsFound(t *testing.T) {
	t.Parallel()
	watches := group.Define("watch", func() *watch { return new(watch) })
	wind := group.Command0(watches, "wind", func(w *watch) (group.None, error) { w.At = time.Now(); return group.None{}, nil })
	f := fleettest.Start(t, 3, watches)
	if err := f.Node(0).AddConsensusGroup(t.Context(), "g", 3, watches); err != nil {
		t.Fatal(err)
	}
	done, stopped := make(chan struct{}), make(chan struct{})
	go func() { // checksums that are lost, as in an election, are only asked for again after another command
		defer close(stopped)
		for {
			_, _ = wind.Call(t.Context(), f.Node(0), "g")
			select {
			case <-done:
				return
			case <-time.After(15 * time.Second):
			}
		}
	}()
	p := awaitProblem(t, f.Node(1), "members_differ")
	close(done)
	<-stopped
	if p.Thing != "g" || !strings.Contains(p.Reason, `type "watch", index `) || !strings.Contains(p.Reason, "these commands ran: wind") || !strings.Contains(p.Remedy, "group add --restore g") {
		t.Errorf("%+v", p)
	}
	if _, err := wind.Call(t.Context(), f.Node(0), "g"); err != nil {
		t.Error(err)
	}
}

// If only one member differs, it is stopped, and another node replaces it.
func TestAMemberThatDiffersIsReplaced(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		var calls atomic.Int64
		watches := group.Define("watch", func() *watch { return new(watch) })
		wind := group.Command0(watches, "wind", func(w *watch) (group.None, error) {
			if calls.Add(1) == 2 {
				w.At = time.Unix(1, 0)
			}
			return group.None{}, nil
		})
		f := fleettest.Start(t, 4, watches)
		if err := f.Node(0).AddConsensusGroup(t.Context(), "g", 3, watches); err != nil {
			t.Fatal(err)
		}
		if _, err := wind.Call(t.Context(), f.Node(0), "g"); err != nil {
			t.Fatal(err)
		}
		p := awaitProblem(t, f.Node(0), "member_failed")
		if p.Thing != "g" || !strings.Contains(p.Reason, "its state differs") || !strings.Contains(p.Remedy, "grouptest") {
			t.Errorf("%+v", p)
		}
		awaitStatus(t.Context(), t, f.Node(0), "another member in its place", func(s view.GroupStatus) bool {
			added := slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.MemberID > 3 })
			return added && len(s.Members) == 3 && !slices.ContainsFunc(s.Members, func(m view.Member) bool {
				return m.Failed != "" || m.Unresponsive || m.Role == "learner"
			})
		})
	})
}
