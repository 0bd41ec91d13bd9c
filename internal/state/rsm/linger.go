package rsm

import (
	"bytes"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A group that ends may still owe something: answers to keys, messages, decisions, effects. Then it lingers: it loses its state and its timers like any group
// that ends, and is dormant. Callers find no group. It ends for good when it owes nothing.
//
// The next group of the name must know what this one owes. So a dormant group is woken with the state of a new one, or it is replaced, see Inherit. Its
// life counts its ends and wakes, and is odd while it is dormant. The catalog has that number too, so that it neither lists nor counts a dormant
// group. It hears of an end afterwards, from the courier, and decides about a wake beforehand. Before AnswerRules, and without a catalog, the next
// command wakes the group, see Terms.

// horizonTime is how long a group lingers after the stamp of its last stream. The next group of the name begins with the time of its creation as
// its horizon, so the fleet's time must not go back further than this.
const horizonTime = time.Minute

// Dormant reports whether the group has ended and lingers.
func (l *Ledger) Dormant() bool { return l != nil && l.dormant }

// Life returns how often the group has become dormant and was woken.
func (l *Ledger) Life() uint64 {
	if l == nil {
		return 0
	}
	return l.life + uint64(byteOf(l.dormant))
}

// Gone returns an error if a dormant group answers no queries. rules is the newest version that the reader knows.
func (s *State) Gone(rules int) error {
	switch {
	case !s.Ledger.Dormant() && !s.Reviving():
		return nil
	case rules >= AnswerRules:
		return ErrDormant
	case s.Build.definition != nil && s.Build.definition.OnDemand():
		return nil // it has the state of a new group
	}
	return errDormant
}

// linger is called after each item or timer that may have ended the group. If the group has become dormant, it returns its last state.
func (s *State) linger() (last *State) {
	if s.Sealed != EndedSeal || !s.Ledger.awaitsOthers() && !s.owesEffects() && !s.Ledger.hasAnswers(s.Time) && s.owesUntil() <= s.Time {
		return nil
	}
	if !s.Ledger.Dormant() {
		last = &State{Identity: s.Identity, Index: s.begun, Time: s.Time, Rules: s.Rules, Behavior: s.Behavior, machine: s.machine, Object: s.Object, Build: Build{definition: s.Build.definition}}
	}
	var kept *rows.Memory
	if s.Object.KeepsHistory() { // the next entries move the rows into the history, see bury. Even an empty history knows which times are settled
		kept = s.Object.rows
	}
	if s.Object.RowsOnDisk() != nil || kept != nil { // the next snapshot deletes them
		s.Object.rows = s.Object.rows.Pinned()
		s.Object.Forget()
	}
	s.Sealed = 0
	s.put(counterDormant, []byte{1})
	was := s.Object
	if s.forgetLife(); kept != nil {
		s.Object.rows, s.Object.incomplete = kept, was.incomplete
	}
	return last
}

// forgetLife leaves nothing that the next group of the name could notice.
func (s *State) forgetLife() {
	if s.Object != nil {
		s.Object = new(Object)
	} else {
		s.machine = s.Build.adopt(s.Type.NewMachine())
	}
	if s.Rules >= AnswerRules {
		s.Timers = timers.Timers{} // a command can set one after End
		s.Effects.Detach()
	}
}

// owesEffects reports whether the group must linger for its effects. One that has ended for good is in no backup, and its members are not replaced.
func (s *State) owesEffects() bool { return s.InFleet && s.Rules >= AnswerRules && s.Effects.Len() > 0 }

func (l *Ledger) awaitsOthers() bool { return l.hasErrands() || l.count(recordSender) > 0 }

func (l *Ledger) hasAnswers(now int64) bool {
	return l != nil && (l.answersOf(recordKey).outlast(now) || l.answersOf(recordOutcome).outlast(now))
}

// owesUntil returns until when the group must last, apart from its answers, if it waits for no other group.
func (s *State) owesUntil() int64 {
	until := max(1, s.historyUntil())
	if horizon := s.Ledger.number(counterHorizon); horizon != 0 {
		until = max(until, int64(horizon)+int64(horizonTime))
	}
	if s.Cut != nil && s.Cut.number%2 == 1 {
		until = max(until, s.Cut.until)
	}
	return until
}

// staysDormant reports whether the group is dormant, and no command may wake it.
func (c *clerk) staysDormant() bool { return !c.OnDemand && c.Ledger.Dormant() }

// run runs a command. That wakes a dormant group, unless it leaves nothing behind.
func (c *clerk) run(command []byte) (result []byte, refused bool, err error) {
	if result, refused, err = c.runner.runCommand(command); err == nil || c.object == nil {
		c.wake(c.Ledger.Life() + 1)
	}
	return result, refused, err
}

// wake begins a life, if the group is dormant.
func (b books) wake(life uint64) {
	if !b.Ledger.Dormant() {
		return
	}
	if b.remove(counterDormant); b.Rules >= AnswerRules {
		b.setNumber(counterLife, life)
	}
}

// beginLife serves a RequestWake. A late copy finds the group in a later life, and does nothing.
func (b books) beginLife(life uint64) Answer {
	if b.Rules >= AnswerRules && b.Ledger.Dormant() && life > b.Ledger.Life() && life%2 == 0 {
		b.wake(life)
		b.set(counterReported, b.report(life))
	}
	return Answer{Number: b.Ledger.Life()}
}

// report is what counterReported has when the catalog knows a life. It names the group, since one that is recovered or restored has a new record there.
func (s *State) report(life uint64) []byte { return appendNumbers(nil, life, uint64(s.Group)) }

// noteReported serves a ChoreReported.
func (b books) noteReported(group, life uint64) {
	if group == uint64(b.Group) && life == b.Ledger.Life() {
		b.set(counterReported, b.report(life))
	}
}

// Unreported returns the group's life if the catalog may not know it, and otherwise 0.
func (s *State) Unreported() uint64 {
	life := s.Ledger.Life()
	switch {
	case life == 0, s.Rules < AnswerRules:
		return 0
	case !s.Ledger.Dormant() && s.Ledger.number(counterReported) == life: // also in another group: a new record says that it is awake
		return 0
	case bytes.Equal(s.Ledger.get(counterReported), s.report(life)):
		return 0
	}
	return life
}
