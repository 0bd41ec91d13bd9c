package rsm

import "time"

// A group that ends may still owe something: answers to keys, messages, decisions. Then it lingers: it loses its state and its timers like any group
// that ends, and is dormant. Callers find no group, or a new one if the type is created on demand. The next command of such a type wakes it with the state
// of a new group. Otherwise it ends for good when it owes nothing.

// horizonTime is how long a group lingers after the stamp of its last stream. The next group of the name begins with the time of its creation as
// its horizon, so the fleet's time must not go back further than this.
const horizonTime = time.Minute

// Dormant reports whether the group has ended and lingers.
func (s *State) Dormant() bool { return s.ledger.get(counterDormant) != nil }

// Gone returns an error if a dormant group answers no queries.
func (s *State) Gone() error {
	if s.ledger != nil && s.Dormant() && (s.definition == nil || !s.definition.OnDemand()) {
		return errDormant
	}
	return nil
}

// linger is called after each item or timer that may have ended the group.
func (s *State) linger() {
	if s.Sealed != EndedSeal || !s.ledger.awaitsOthers() && !s.ledger.hasAnswers(s.Time) && s.owesUntil() <= s.Time {
		return
	}
	s.Sealed = 0
	s.put(counterDormant, []byte{1})
	if s.object != nil {
		s.object = new(object)
	} else {
		s.machine = s.adopt(s.Type.NewMachine())
	}
}

func (l *ledger) awaitsOthers() bool { return l.hasErrands() || l.count(recordSender) > 0 }

func (l *ledger) hasAnswers(now int64) bool {
	return l != nil && (l.answersOf(recordKey).outlast(now) || l.answersOf(recordOutcome).outlast(now))
}

// owesUntil returns until when the group must last, apart from its answers, if it waits for no other group.
func (s *State) owesUntil() int64 {
	until := int64(1)
	if horizon := s.ledger.number(counterHorizon); horizon != 0 {
		until = max(until, int64(horizon)+int64(horizonTime))
	}
	if s.cut != nil && s.cut.number%2 == 1 {
		until = max(until, s.cut.until)
	}
	return until
}

// staysDormant reports whether the group is dormant, and no command may wake it.
func (c *clerk) staysDormant() bool { return !c.OnDemand && c.Dormant() }

// run runs a command. That wakes a dormant group, unless it leaves nothing behind.
func (c *clerk) run(command []byte) (result []byte, refused bool, err error) {
	if result, refused, err = c.runner.runCommand(command); err == nil || c.object == nil {
		c.wake()
	}
	return result, refused, err
}

func (b books) wake() {
	if b.Dormant() {
		b.remove(counterDormant)
	}
}
