package rsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
)

// ErrAwake is returned by ReadRemains for a group that has not ended.
var ErrAwake = errors.New("the group has not ended")

// ErrCannotInherit is returned by Inherit for a snapshot that has ended too, or that has open work of its own while the remains do.
var ErrCannotInherit = errors.New("a group of this name has ended and lingers, and the state has ended too, or both have open messages or transactions: remove that group first")

// ErrBothEnded is the ErrCannotInherit for a snapshot that has ended too.
var ErrBothEnded = fmt.Errorf("%w", ErrCannotInherit)

// maxInheritedBytes limits the rows that a dormant group passes on for a backup, since they go through memory.
const maxInheritedBytes = 32 << 20

// Remains are what a dormant group owes. The group that replaces it inherits them.
type Remains struct{ state State }

// ReadRemains reads the snapshot of the dormant group with a name.
func ReadRemains(snapshot io.Reader, name string) (*Remains, error) {
	r := new(Remains)
	r.state.Init(program.Identity{Name: name}, group.Config{}, 0, 0)
	if _, err := r.state.readHead(snapshot, false); err != nil {
		return nil, err
	}
	if !r.state.Ledger.Dormant() {
		return nil, ErrAwake
	}
	some := &io.LimitedReader{R: snapshot, N: maxInheritedBytes}
	if _, err := r.state.readRows(some, nil); some.N == 0 {
		r.state.Cut.GiveUp()
	} else if err != nil {
		return nil, err
	}
	_, err := io.Copy(io.Discard, snapshot) // at the end, the store checks the CRC
	return r, err
}

// NeedType reports whether only a group of the same type can inherit: its actions run the effects, and its commands get the replies.
func (r *Remains) NeedType() bool {
	return r.state.Effects.Len() > 0 || r.state.Ledger.Count(ledger.RecordMessage) > 0
}

// Inherit returns a snapshot with the remains added. It can be called once. The keys of both stay, and the messages and transactions of the one that has any.
func (r *Remains) Inherit(snapshot io.Reader, sameType bool) (io.Reader, error) {
	old := &r.state
	var s State
	s.Init(old.Identity, group.Config{}, 0, 0)
	err := s.readForeignHead(snapshot)
	if err != nil {
		return nil, err
	}
	if s.Ledger.Dormant() {
		return nil, ErrBothEnded
	}
	if s.Ledger.AwaitsOthers() && old.Ledger.AwaitsOthers() {
		return nil, ErrCannotInherit
	}
	s.Ledger.Join(&old.Ledger)
	if s.Cut = old.Cut; s.Cut != nil && !sameType { // a backup must not take the saved state for one of this type
		s.Cut.GiveUp()
	}
	s.Time, s.Rules = max(s.Time, old.Time), max(s.Rules, old.Rules, feature.Lives.Since())
	if s.Effects, err = schedule.JoinEffects(&old.Effects, &s.Effects, s.Rules); err != nil {
		return nil, fmt.Errorf("the group that had the name still has effects: %w", err)
	}
	if old.sessions.Highest() > s.sessions.Highest() {
		s.sessions = old.sessions
	}
	return io.MultiReader(bytes.NewReader(s.Head()), s.inheritedRows(), snapshot), nil
}

// NewSnapshot returns the snapshot of a new group of a type.
func NewSnapshot(t group.Type) (io.Reader, error) {
	var s State
	s.Init(program.Identity{Type: t}, group.Config{}, 1, 0)
	s.Begin()
	s.Rules = feature.Lives.Since()
	if s.Build.WantsObject() {
		s.machine, s.Object = nil, new(object.Object)
	}
	b := bytes.NewBuffer(s.Head())
	write, _, err := s.Capture(int(s.Rules))
	if err == nil {
		err = write(b)
	}
	return b, err
}

// inheritedRows returns what must follow the head of a foreign snapshot that has got the cut of another group.
func (s *State) inheritedRows() io.Reader {
	b := new(bytes.Buffer) // takes all writes
	switch {
	case !s.Cut.KeepsRowsForBackup():
	case s.rowsFollow:
		_ = rows.WritePrefix(b, s.Cut.Rows())
	default:
		_ = rows.Write(b, s.Cut.Rows(), new(rows.Memory))
	}
	return b
}
