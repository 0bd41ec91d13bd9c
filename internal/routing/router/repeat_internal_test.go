package router

import (
	"testing"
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
		c := &commandCall{router: r, name: "g"}
		c.command.ID = id
		c.resumeID(1)
		return c
	}
	first, second := repeat(), repeat()
	first.releaseID(true)   // gives up
	second.releaseID(false) // gets the answer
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
