package router

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Two callers may repeat the same command at the same time. Only one of them frees its slot: freed twice, it would be
// taken from the command that uses it next.
func TestOnlyOneRepetitionOwnsTheSlot(t *testing.T) {
	r := &Router{}
	s := r.Registered(1)
	s.SetSession(7)
	id, _, err := s.Begin()
	if err != nil {
		t.Fatal(err)
	}
	s.Retain(id)
	repeat := func() *commandCall {
		c := &commandCall{router: r, name: "g", repeated: true}
		c.command.ID = id
		if err := c.prepare(t.Context(), cache.Route{Group: 1}); err != nil {
			t.Fatal(err)
		}
		return c
	}
	first, second := repeat(), repeat()
	first.retain()  // gives up
	second.finish() // gets the answer
	live, _, err := s.Begin()
	if err != nil {
		t.Fatal(err)
	}
	for range 2000 { // the outcomes of these are unknown, and the oldest of them are forgotten
		unknown, _, err := s.Begin()
		if err != nil {
			t.Fatal(err)
		}
		s.Retain(unknown)
	}
	if s.Retain(live); !s.Resume(live) {
		t.Error("a command has lost its slot while it was under way")
	}
}

// Hazard 310: a leader drops the copies of a direct transaction that it has, and the caller begins again although another copy is committed.
func TestHazard310_ARefusalMustCoverAllAttempts(t *testing.T) {
	for copies, proven := range map[int]bool{1: false, 2: false, 3: true} {
		c := commandCall{fallBackAt: time.Unix(1, 0), proposed: true, unsettled: 2}
		if err := c.settle(cache.Route{}, &attempt{result: protocol.Refusal(protocol.StatusDeclined, copies)}); (err == nil) != proven {
			t.Errorf("%d of 3 copies are refused: %v", copies, err)
		}
	}
}
