package rsm

import (
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
)

// A bare state is the part of an object that a query without a Meta can see. It has no rows, timers, keys or sessions,
// so it is smaller than a snapshot, and quicker to restore. It is never stored or sent:
//
//	rules 1 | behavior 4 | the object's data

const bareHead = 5

// AppendBare appends the bare state. It appends nothing unless that is enough for some queries of this build, see
// typedef.Definition.StateQueries, and the object would answer them at once.
func (s *State) AppendBare(b []byte, limit int) []byte {
	data := s.Object.Data()
	if !s.Build.HasStateQueries() || len(data) == 0 || bareHead+len(data) > limit {
		return b
	}
	if s.Ledger.Locked() || s.Ledger.Dormant() || s.Sealed != 0 {
		return b
	}
	return append(binary.LittleEndian.AppendUint32(append(b, s.Rules), uint32(s.Behavior)), data...)
}

// RestoreBare gives a state that was just initialized what AppendBare has written. It keeps b.
func (s *State) RestoreBare(b []byte) {
	s.Build.Adopt(s.Type.NewMachine())
	s.Rules, s.Behavior = b[0], int(binary.LittleEndian.Uint32(b[1:]))
	s.BecomeActive()
	s.Object = object.Restored(b[bareHead:], nil)
}
