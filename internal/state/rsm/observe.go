package rsm

import (
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// An Observer is told when each part of an evaluation has ended, so that it can time the parts.
type Observer interface {
	// Prepared is called before the first timer or item, after the upkeep of tables.
	Prepared()
	Fired(*timers.Timer, tables.Usage)
	// Evaluated gets the position of an item among those that were given.
	Evaluated(item int, u tables.Usage)
	// Overdue reports whether the items so far have taken so long that the others must wait for the next entry.
	Overdue() bool
}

type noObserver struct{}

func (noObserver) Overdue() bool                     { return false }
func (noObserver) Prepared()                         {}
func (noObserver) Fired(*timers.Timer, tables.Usage) {}
func (noObserver) Evaluated(int, tables.Usage)       {}

// takeUsage returns what was used since the last call.
func (e *evaluator) takeUsage() (u tables.Usage) {
	u, e.usage = e.usage, tables.Usage{}
	return u
}

// metered lets the operations that begin with tx add to a Usage, unless that is nil.
func (s *State) metered(tx *tables.Tx, u *tables.Usage) *tables.Tx {
	switch {
	case u == nil:
		return tx
	case s.Object.RowsOnDisk() == nil:
		return tx.Metered(u, nil)
	}
	return tx.Metered(u, s.Clock)
}

// KindOf returns the kind of the request in an item. That of an ItemCommand is RequestCommand.
func KindOf(it *Item) RequestKind {
	if it.Kind != ItemRequest {
		return RequestCommand
	}
	return peekItem(it.Body).Kind
}
