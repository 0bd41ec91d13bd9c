package trial

import (
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
)

// An insert may set a state only while that is unset: in a new object, in one that only edits of its rows have created,
// and after an edit has deleted the state. Any command of the program sets the state, even if it changes nothing, since
// the object then belongs to somebody. The bytes of the state cannot show this, so the ledger does.

// edit runs an operator's edit. It passes no wrapper, since that knows only the type's operations.
func (t *Trial) edit(machine typedef.Machine, command []byte) ([]byte, error) {
	unset := len(t.data) == 0 || t.State.Ledger.StateUnset()
	result, err := machine.Edit(t.access(), command, &unset)
	t.noteUnset(unset)
	return result, err
}

// noteUnset records whether the state is unset.
func (t *Trial) noteUnset(unset bool) {
	switch {
	case unset == t.State.Ledger.StateUnset(), !t.Has(feature.UnsetStates):
	case unset:
		t.PutRecord(ledger.CounterUnset, []byte{1})
	default:
		t.PutRecord(ledger.CounterUnset, nil)
	}
}
