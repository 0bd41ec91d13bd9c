package rsm

import (
	"bytes"
	"io"

	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
)

// LargeAtCut returns what belongs into the backup with a number, as backupcut.AtCut does, and whether it was saved
// for that. It returns nil unless that is the state of an object with large tables.
func (s *State) LargeAtCut(number uint64, rules int) (_ *rowpatch.State, saved bool) {
	switch {
	case s.Object == nil || s.Object.Incomplete != nil:
		return nil, false
	case s.Cut.Number() >= number:
		return s.Cut.Large(number), true
	case s.Object.Rows().Total().Bytes < rowpatch.MinBytes:
		return nil, false
	}
	var head, machine bytes.Buffer
	stripped, err := backupcut.Strip(bytes.NewReader(s.Head()))
	if err != nil {
		return nil, false
	}
	_, _ = io.Copy(&head, stripped) // from memory
	if write, _, err := s.CaptureMachine(rules); err != nil || write(&machine) != nil {
		return nil, false
	}
	return &rowpatch.State{Head: head.Bytes(), Rows: s.Object.PinnedRows(), Machine: machine.Bytes()}, false
}
