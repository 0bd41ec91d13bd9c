package rsm

import (
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Phase returns where the group is in its life.
func (s *State) Phase() lifecycle.Phase { return s.facts().Phase() }

// roughPhase is Phase without reading the history, unless the object is frozen. It may say Active for New, and Dormant for Burying. That is
// enough for the requests that these phases treat alike.
func (s *State) roughPhase() lifecycle.Phase { return s.roughFacts().Phase() }

func (s *State) roughFacts() lifecycle.Facts {
	if s.Ledger.Frozen() {
		return s.facts()
	}
	return s.Facts(&s.Ledger)
}

func (s *State) facts() lifecycle.Facts {
	f := s.Facts(&s.Ledger)
	if s.Object == nil {
		f.Blank = s.Pristine()
	} else if s.Object.Blank() { // no other object can be buried or revived
		f.Blank = true
		f = timeline.AddFacts(f, s.Object.History(), s.Ledger.Life())
	}
	return f
}

// isBlank reports whether the group is new, or has ended, and no command has succeeded since.
func (s *State) isBlank() bool { return s.Object.Blank() || s.Object == nil && s.SeemsNew() }

// Uncreated reports whether the group holds no object, because its type wants a command to create it.
func (s *State) Uncreated() bool {
	d := s.Build.Definition()
	return s.isBlank() && d != nil && d.NeedsCreation()
}

// Reviving reports whether a rewind is about to give an ended object its state back.
func (s *State) Reviving() bool { return s.roughFacts().Reviving }

// Gone returns an error if a group that has ended and lingers answers no queries. rules is the newest version that the reader knows.
func (s *State) Gone(rules int) error {
	switch d := s.Build.Definition(); {
	case s.roughFacts().Unsealed().Does(lifecycle.Query) == lifecycle.Serve:
		return nil
	case feature.Lives.In(feature.Version(rules)):
		return protocol.ErrDormant
	case d != nil && d.OnDemand():
		return nil // it has the state of a new group
	}
	return protocol.ErrStaysDormant
}

// linger is called after each item or timer that may have ended the group. A group that still owes something becomes dormant: it loses its state
// and its timers like any group that ends, and callers find no group. Then linger returns its last state.
func (s *State) linger() (last *State) {
	if s.Sealed != lifecycle.EndedSeal {
		return nil
	}
	if s.Ledger.RejectedAt() != 0 && !s.Object.Blank() { // it has existed, so its keys get their whole time
		s.Ledger.Put(ledger.CounterRejected, nil)
	}
	if !s.owesSomething() {
		return nil
	}
	if !s.Ledger.Dormant() {
		last = &State{Identity: s.Identity, Index: s.begun, Time: s.Time, Rules: s.Rules, Behavior: s.Behavior, machine: s.machine, Object: s.Object, Build: s.Build}
	}
	s.BecomeDormant(&s.Ledger)
	s.Ledger.Put(ledger.CopyKey, nil)
	s.forgetLife(s.Object.Successor())
	return last
}

// forgetLife leaves nothing that the next group of the name could notice. An object is replaced by next.
func (s *State) forgetLife(next *object.Object) {
	if s.Object != nil {
		s.Object = next
	} else {
		s.machine = s.Build.Adopt(s.Type.NewMachine())
	}
	if feature.Lives.In(s.Rules) {
		s.Timers = timers.Timers{} // a command can set one after End
		lifecycle.EndObject(&s.Effects, s.Rules)
	}
}

func (s *State) owesSomething() bool {
	return s.Ledger.OwesAnswers(s.Time) || s.owesMoreThanAnswers(s.Time)
}

func (s *State) owesMoreThanAnswers(now int64) bool {
	return s.Ledger.AwaitsOthers() || s.owesEffects() || s.owesUntil() > now
}

// owesEffects reports whether the group must linger for its effects. One that has ended for good is in no backup, and its members are not replaced.
func (s *State) owesEffects() bool {
	return s.InFleet && feature.Lives.In(s.Rules) && s.Effects.Len() > 0
}

// owesUntil returns until when the group must last, apart from its answers, if it waits for no other group.
func (s *State) owesUntil() int64 {
	return max(1, s.Past().OwedUntil(), messages.OwedUntil(&s.Ledger), s.Cut.OwedUntil())
}

// Unreported returns the group's life if the catalog may not know it, and otherwise 0.
func (s *State) Unreported() uint64 { return lifecycle.Unreported(&s.Ledger, s.Group, s.Rules) }

// lives serves the requests with which the group and the catalog agree on its life.
type lives struct{}

func (lives) Serve(c *stage.Context, r *protocol.Request) (protocol.Answer, error) {
	if r.Kind == protocol.RequestWake {
		lifecycle.WakeInto(&c.Writer, r.Wake().Life)
	} else {
		reported := r.LifeReported()
		lifecycle.NoteReported(&c.Writer, reported.Group, reported.Life)
	}
	return protocol.Answer{Number: c.Life()}, nil
}
