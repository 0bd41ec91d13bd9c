package rsm

import (
	"encoding/binary"
	"errors"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
)

// A bare state is the part of an object that a query without a Meta can see. It has no rows, timers, keys or sessions,
// so it is much smaller than a snapshot, and needs no decoding. It is never stored or sent:
//
//	rules 1 | behavior 4 | the object's data

const bareHead = 5

// errWrapped says that a wrapper may turn any query into one that needs the whole state.
var errWrapped = errors.New("the machine is inside a wrapper")

// AppendBare appends the bare state. It appends nothing unless that is enough for some queries of this build, see
// typedef.Definition.StateQueries, and the object would answer them at once.
func (s *State) AppendBare(b []byte, limit int) []byte {
	d, data := s.Build.Definition(), s.Object.Data()
	if d == nil || len(d.StateQueries()) == 0 || len(data) == 0 || bareHead+len(data) > limit {
		return b
	}
	if l := s.Summary(); l.ReadsWait || l.Dormant || s.Sealed != 0 {
		return b
	}
	return append(binary.LittleEndian.AppendUint32(append(b, s.Rules), uint32(s.Behavior)), data...)
}

// RestoreBare gives a state that was just initialized what AppendBare has written. It keeps b.
func (s *State) RestoreBare(b []byte) error {
	if _, direct := s.Build.Adopt(s.Type.NewMachine()).Machine.(typedef.Machine); !direct {
		return errWrapped
	}
	s.Rules, s.Behavior = b[0], int(binary.LittleEndian.Uint32(b[1:]))
	s.BecomeActive()
	s.Object = object.Restored(b[bareHead:], nil)
	return nil
}
