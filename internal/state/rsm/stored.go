package rsm

import (
	"io"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/delta"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Stored is the head of a snapshot, for readers that lack the group's type.
type Stored struct {
	// Ledger has what Commit adds.
	*ledger.Ledger
	// HasRows says that rows follow the head. The machine's part follows them.
	HasRows bool
	// Gone says that the group has ended, so that callers find neither its state nor its rows.
	Gone bool
	// Whole says that the machine's part has every field that its writer knew. Only objects that have run a command promise that.
	Whole bool

	blank   bool // it is an object on which no command has succeeded
	state   State
	changes [][]byte // of the state, by Commit
}

// ReadStored reads the head of the snapshot of a named group.
func ReadStored(snapshot io.Reader, name string) (*Stored, error) {
	s := new(Stored)
	s.state.Init(program.Identity{Name: name}, group.Config{}, 0, 0)
	h, err := s.state.readHead(snapshot, false)
	s.Ledger, s.HasRows, s.Whole = &s.state.Ledger, s.state.rowsFollow, err == nil && h.isObject && !h.blank
	s.Gone, s.blank = s.state.Sealed == lifecycle.EndedSeal || s.Dormant(), err == nil && h.blank
	return s, err
}

// Commit carries out a lock of transaction.AllPrepared, as a RequestResolve with its token would. The locks before it must have been committed.
// It returns the changes of the rows, see package rows.
func (s *Stored) Commit(l *transaction.Lock) (changes []byte, err error) {
	t := trial.Trial{State: s.state.parts(), Now: s.state.Time, Meta: s.state.Meta(0)}
	if len(l.Change)+len(l.Requests) > 0 { // that wakes a dormant group
		err = logentry.CarryOut(l.Requests, &t)
		s.Gone = t.Ended() || s.state.Sealed == lifecycle.EndedSeal
	}
	if len(l.Change) > 0 {
		s.changes = append(s.changes, l.Change)
	}
	return t.ChangedRows(trial.Mark{}), err
}

// Machines returns the machine's part of the snapshot, and then its version after each change that Commit has made.
func (s *Stored) Machines(stored []byte) ([][]byte, error) {
	all := [][]byte{stored}
	if !s.Whole { // the snapshot shows a new machine, but the object has no data
		stored = nil
	}
	for _, change := range s.changes {
		var err error
		if stored, err = delta.Apply(stored, change, object.MaxObjectBytes); err != nil {
			return all, err
		}
		all = append(all, stored)
	}
	return all, nil
}
