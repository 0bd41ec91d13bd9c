package rsm

import (
	"bytes"
	"io"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// These functions work on the snapshot of any group, without its type.

// ReadConfig returns the configuration in a snapshot.
func ReadConfig(snapshot io.Reader) (group.Config, error) {
	var s State
	s.Init(program.Identity{}, group.Config{}, 0, 0)
	_, err := s.readHead(snapshot, true)
	return *s.Config, err
}

// Transplant reads the head of any group's snapshot, and returns it as the head of the first snapshot of another group. That group has s's
// index and configuration, no sessions, and the given seal. Its time continues from the later one of the two. The rest is left in r.
func (s *State) Transplant(r io.Reader, seal uint64) (head []byte, err error) {
	index, now := s.Index, s.Time
	if err := s.readForeignHead(r); err != nil {
		return nil, err
	}
	defer s.Drop()
	s.Index, s.Time, s.Sealed = index, max(s.Time, now), seal
	return s.Head(), s.followRules(s.Rules)
}

// SkipHead reads a snapshot up to the machine's part.
func SkipHead(r io.Reader) error {
	s := State{sessions: new(session.Sessions)}
	_, err := s.readHead(r, false)
	if err == nil && s.rowsFollow {
		err = rows.Skip(r)
	}
	return err
}

// readForeignHead reads enough of any group's snapshot for Head.
func (s *State) readForeignHead(r io.Reader) error {
	s.Object = nil
	h, err := s.readHead(r, false)
	switch {
	case err != nil || !h.isObject:
	case h.blank:
		s.Object = object.Restored(nil, nil)
	default:
		s.Object = object.Restored([]byte{0}, nil) // Head only asks whether there is any
	}
	return err
}

// AbortUndecided returns the snapshot of a named group without the transaction that it has begun as coordinator and not decided. Participants that ask
// learn that it was aborted. This is for a group that goes back in time while others do not: they may have applied their steps since.
func AbortUndecided(snapshot io.Reader, name string) (io.Reader, error) {
	var s State
	var head bytes.Buffer
	s.Init(program.Identity{Name: name}, group.Config{}, 0, 0)
	if err := s.readForeignHead(io.TeeReader(snapshot, &head)); err != nil {
		return nil, err
	}
	if !transaction.Coordinates(&s.Ledger) {
		return io.MultiReader(&head, snapshot), nil
	}
	s.Ledger.Put(ledger.LockKey, nil)
	return io.MultiReader(bytes.NewReader(s.Head()), snapshot), nil
}
