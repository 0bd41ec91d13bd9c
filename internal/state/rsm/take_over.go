package rsm

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// objectData returns the encoded state that an evaluation begins with.
func (s *State) objectData() ([]byte, error) {
	if s.Object != nil {
		return s.Object.Data(), nil
	}
	return s.takeOver()
}

// takeOver encodes the state of a state machine that becomes an object.
func (s *State) takeOver() (data []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = program.NewPanic(nil, p)
		}
	}()
	if err := s.machine.CheckWrapper(); err != nil || s.SeemsNew() {
		return nil, err
	}
	_, limit := s.Build.Definition().Object()
	write, _, err := s.Capture(int(feature.Objects.Since()))
	if err == nil {
		err = write(&program.LimitedWriter{Left: limit}) // so that a huge state is not encoded in memory
	}
	if err == nil {
		data, err = s.machine.Typed.AppendObject(nil)
	}
	if errors.Is(err, group.ErrStateTooLarge) || len(data) > limit {
		return nil, fmt.Errorf("its state has more than %d bytes: %w", limit, group.ErrStateTooLarge)
	}
	if err != nil || s.Build.Withheld() == nil {
		return data, err
	}
	// This build must not write its shape yet. A group that was never used needs none, also if it has come from a snapshot.
	if !s.isNewState(data) {
		return nil, s.Build.Withheld()
	}
	return nil, nil
}

// awaitsFirstCommand reports whether a restored state machine is certainly a new group that should become an object. The time alone does not
// tell, because it stays while the leader's clock is behind. But each command leaves a session, which cannot expire until the time moves.
func (s *State) awaitsFirstCommand() bool {
	if s.Loaded || s.Time != s.Created {
		return false
	}
	return s.Build.WantsObject() && s.sessions.Len() == 0 && !s.Ledger.Used()
}

// awaitsCreation reports whether a restored state machine stands for an object that no command has created. The
// snapshot of a group that was only added does not say so, but it has the state of a new group.
func (s *State) awaitsCreation() (isNew bool) {
	if d := s.Build.Definition(); d == nil || !d.NeedsCreation() || s.machine.Typed == nil {
		return false
	}
	if s.Timers.Len() > 0 || s.Effects.Len() > 0 {
		return false
	}
	defer func() { _ = recover() }() // the first command reports a panic of the program
	data, err := s.machine.Typed.AppendObject(nil)
	return err == nil && s.isNewState(data)
}

// isNewState reports whether data is the encoded state of a new object. The program's constructor may panic.
func (s *State) isNewState(data []byte) bool {
	fresh, err := program.NewInstance(s.Type.NewMachine()).Typed.AppendObject(nil)
	return err == nil && bytes.Equal(data, fresh)
}
