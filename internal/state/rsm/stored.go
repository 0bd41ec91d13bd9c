package rsm

import (
	"encoding/binary"
	"io"
	"iter"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/delta"
)

// Stored is the head of a snapshot, for readers that lack the group's type.
type Stored struct {
	// Ledger has what Commit adds.
	*Ledger
	// HasRows says that rows follow the head. The machine's part follows them.
	HasRows bool
	// Gone says that the group has ended, so that callers find neither its state nor its rows.
	Gone bool
	// Whole says that the machine's part has every field that its writer knew. Only objects that have run a command promise that.
	Whole bool

	state  State
	change []byte // of the state, by Commit
}

// ReadStored reads the head of the snapshot of a named group.
func ReadStored(snapshot io.Reader, name string) (*Stored, error) {
	s := new(Stored)
	s.state.Init(Identity{Name: name}, group.Config{}, 0, 0)
	o, blank, err := s.state.readHead(snapshot, false)
	s.Ledger, s.HasRows, s.Whole = s.state.Ledger, s.state.rowsFollow, o != nil && !blank
	s.Gone = s.state.Sealed == EndedSeal || s.Dormant()
	return s, err
}

// Prepared returns the lock of a transaction that another group decides.
func (s *Stored) Prepared() (Lock, bool) {
	l, held := s.Lock(s.Holder())
	return l, held && l.Coordinator != ""
}

// Commit carries out the Prepared lock, as a RequestResolve with its token would. It returns the changes of the rows, see package rows.
func (s *Stored) Commit() (changes []byte, err error) {
	l, _ := s.Prepared()
	t := trial{state: &s.state, now: s.state.Time}
	if len(l.Change)+len(l.Requests) > 0 { // that wakes a dormant group
		err = carryOut(l.Requests, &t)
		s.change, s.Gone = l.Change, t.ended || s.state.Sealed == EndedSeal
	}
	return t.changedRows(mark{}), err
}

// Machine returns the machine's part of the snapshot with the change that Commit has made.
func (s *Stored) Machine(stored []byte) ([]byte, error) {
	if len(s.change) == 0 {
		return stored, nil
	}
	if !s.Whole { // the snapshot shows a new machine, but the object has no data
		stored = nil
	}
	return delta.Apply(stored, s.change, maxObjectBytes)
}

// Received yields the open streams of messages to the group, each with the number of the last message that the group has applied.
func (l *Ledger) Received() iter.Seq2[ID, uint64] {
	return func(yield func(ID, uint64) bool) {
		for id, value := range l.scan(keyOf(recordSender, ""), "") {
			if last, _ := binary.Uvarint(value); !yield(ID([]byte(id)), last) {
				return
			}
		}
	}
}
