// Package lifecycle is the state machine of a group's life: its phases, the transitions between them, and the table that says what each
// phase does with each kind of request.
//
//	from                     to                       when
//	New                      Active                   an object gets a state, or a state machine runs a command (Life.BecomeActive)
//	New, Active              Ended                    a command calls End, or the group was not used for RemoveAfter (Life.BecomeEnded)
//	Ended                    Dormant, Burying         at once, if the group still owes something (Life.BecomeDormant)
//	Burying                  Dormant                  the last row has moved into the history (bury in package timeline)
//	Dormant                  New, Active              the catalog or a command wakes the group (Wake)
//	Dormant                  Ended                    it owes nothing more, or forgets its rejections (Life.BecomeEnded)
//	New, Active, Dormant     Frozen, FrozenDormant    a rewind begins (Freeze), and back when it releases the object (Thaw)
//	FrozenDormant            Reviving                 the rewind wakes an object that was alive at its time (Wake)
//	Reviving                 Frozen                   the rewind has put the state back (stepRewind in package timeline)
//	any but Ended            Sealed                   a removal begins (Life.Seal), and back if it is canceled (Life.Unseal)
//
// The lock of a transaction is not a phase. It is held for a moment within New, Active or Dormant, and package transaction says what waits for it.
package lifecycle

// A Phase is where a group is in its life. It is derived from Facts, and never stored.
type Phase uint8

const (
	// New is an object on which no command has succeeded, or a state machine that has run none.
	New Phase = iota
	// Active is a group in ordinary use.
	Active
	// Frozen is an object that a rewind holds. Queries see it as it was before the rewind, until that is complete.
	Frozen
	// Reviving is an ended object that a rewind has woken, and has not yet given its state. Callers must still find that it has ended.
	Reviving
	// Burying is an ended object that is still moving its rows into its history. It becomes Dormant when all are moved.
	Burying
	// Dormant is a group that has ended and lingers, because it still owes answers to keys, messages, decisions, effects or history.
	// It has lost its state and its timers.
	Dormant
	// FrozenDormant is a Dormant object that a rewind holds.
	FrozenDormant
	// Sealed is a group that is being removed, or waits for the end of a restore. It keeps everything, and can be unsealed.
	Sealed
	// Ended is a group that has ended and owes nothing. It never changes again, and the fleet removes it.
	Ended

	// Phases is the number of phases.
	Phases
)

func (p Phase) String() string {
	return [Phases]string{"New", "Active", "Frozen", "Reviving", "Burying", "Dormant", "FrozenDormant", "Sealed", "Ended"}[p]
}

// IsClosed reports whether the group refuses all calls.
func (p Phase) IsClosed() bool { return p == Sealed || p == Ended }

// Facts are what a group stores about its life. They are spread over the head of its snapshot, its ledger and the record of its history.
type Facts struct {
	Blank    bool // see New
	Frozen   bool
	Reviving bool
	Burying  bool
	Dormant  bool
	Sealed   bool
	Ended    bool
}

// Phase returns the phase that follows from the facts.
func (f Facts) Phase() Phase {
	switch {
	case f.Ended:
		return Ended
	case f.Sealed:
		return Sealed
	}
	return f.Unsealed()
}

// Unsealed returns the phase that the group has once it is not sealed.
func (f Facts) Unsealed() Phase {
	switch {
	case f.Frozen && f.Dormant:
		return FrozenDormant
	case f.Reviving:
		return Reviving
	case f.Frozen:
		return Frozen
	case f.Burying && f.Dormant:
		return Burying
	case f.Dormant:
		return Dormant
	case f.Blank:
		return New
	}
	return Active
}
