package rsm

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// ErrNeedsProgram says that only a loaded replica can apply some entries to a snapshot.
var ErrNeedsProgram = errors.New("the state cannot be computed without the program")

// Fold returns the snapshot that follows from an object's snapshot at an index and the entries after it. An entry
// without a batch is nil. Fold runs no code of the program, and ignores id.Type and id.Guard.
//
// The snapshot may also be that of a new group, whose first command makes it an object. Fold returns ErrNeedsProgram if
// the result is a state machine or an object without data, and for an entry that is not ordinary, see
// logentry.IsOrdinary. The object's rows must not be on disk.
func Fold(id program.Identity, snapshot []byte, index uint64, entries [][]byte) ([]byte, error) {
	var s State
	err := s.Replay(id, snapshot, index, entries)
	if err != nil {
		return nil, err
	}
	folded := bytes.NewBuffer(make([]byte, 0, len(snapshot)+256))
	s.WriteHead(folded)
	err = s.WriteBody(folded, int(s.Rules))
	return folded.Bytes(), err
}

// Replay makes a zero State the one that Fold encodes. It has no program, so it can only be looked at.
func (s *State) Replay(id program.Identity, snapshot []byte, index uint64, entries [][]byte) error {
	id.Type, id.Guard = nil, nil
	s.Init(id, group.Config{}, index, id.Created)
	err := s.restoreObject(bytes.NewBuffer(snapshot), index)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		switch {
		case entry == nil:
			s.Pass(s.Index + 1)
		case !logentry.IsOrdinary(entry):
			return ErrNeedsProgram
		default:
			if err := s.Apply(s.Index+1, entry, nil); err != nil {
				return fmt.Errorf("entry %d: %w", s.Index+1, err)
			}
		}
	}
	if !s.IsObject() || len(s.Object.Data()) == 0 { // its snapshot shows a new machine
		return ErrNeedsProgram
	}
	return nil
}

// restoreObject is Restore for an object, without the program.
func (s *State) restoreObject(r *bytes.Buffer, index uint64) error {
	h, err := s.readHead(r, true)
	switch {
	case err != nil:
		return err
	case !h.isObject && (index != 1 || s.rowsFollow):
		return ErrNeedsProgram
	case s.Index != index:
		return fmt.Errorf("the snapshot of index %d holds the state of index %d: %w", index, s.Index, binfmt.ErrMalformed)
	}
	if err := s.followRules(s.Rules); err != nil || !h.isObject { // the first command replaces the new machine
		return err
	}
	store, err := s.readRows(r, nil)
	if err != nil {
		return err
	}
	var data []byte
	if !h.blank {
		data = r.Bytes()
	}
	s.BecomeActive()
	s.Object = object.Restored(data, store)
	return nil
}
