package rsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/timers"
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
	r.state.Init(Identity{Name: name}, group.Config{}, 0, 0)
	if _, _, err := r.state.readHead(snapshot, false); err != nil {
		return nil, err
	}
	if !r.state.Ledger.Dormant() {
		return nil, ErrAwake
	}
	some := &io.LimitedReader{R: snapshot, N: maxInheritedBytes}
	if err := r.state.readRows(some, nil, nil); some.N == 0 {
		r.state.Cut.GiveUp()
	} else if err != nil {
		return nil, err
	}
	_, err := io.Copy(io.Discard, snapshot) // at the end, the store checks the CRC
	return r, err
}

// NeedType reports whether only a group of the same type can inherit: its actions run the effects, and its commands get the replies.
func (r *Remains) NeedType() bool {
	return r.state.Effects.Len() > 0 || r.state.Ledger.count(recordMessage) > 0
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
	if s.Ledger.awaitsOthers() && old.Ledger.awaitsOthers() {
		return nil, ErrCannotInherit
	}
	s.joinLedger(old)
	if s.Cut = old.Cut; s.Cut != nil && !sameType { // a backup must not take the saved state for one of this type
		s.Cut.GiveUp()
	}
	if s.Effects, err = joinEffects(&old.Effects, &s.Effects); err != nil {
		return nil, fmt.Errorf("the group that had the name still has effects: %w", err)
	}
	if old.sessions.highest > s.sessions.highest {
		s.sessions = old.sessions
	}
	s.Time, s.Rules = max(s.Time, old.Time), max(s.Rules, old.Rules, AnswerRules)
	return io.MultiReader(bytes.NewReader(s.Head()), s.inheritedRows(), snapshot), nil
}

// joinLedger adds the records of a dormant group, but not its life. Where both have one, the dormant group's is the later one.
func (s *State) joinLedger(old *State) {
	horizon := max(s.Ledger.number(counterHorizon), old.Ledger.number(counterHorizon))
	for r := (reader{rest: old.Ledger.appendTo(nil)}); len(r.rest) > 0; {
		s.put(r.text(), r.bytes())
	}
	for _, counter := range []string{counterDormant, counterLife, counterReported, counterHorizon, counterFrozen} {
		s.put(counter, nil)
	}
	if horizon != 0 {
		s.put(counterHorizon, appendNumbers(nil, horizon))
	}
}

// joinEffects returns the effects of a group that has ended, followed by those of the next one.
func joinEffects(old, next *timers.Effects) (timers.Effects, error) {
	all := old.Clone()
	all.Detach()
	all.Detached, all.Last = old.Last+next.Detached, old.Last+next.Last
	for _, e := range next.Ordered() {
		if all.Get(e.Number) != nil {
			continue
		}
		moved := *e
		moved.Order = old.Last + e.Position()
		if _, err := all.Add(&moved); err != nil {
			return all, err
		}
	}
	return all, nil
}

// NewSnapshot returns the snapshot of a new group of a type.
func NewSnapshot(t group.Type) (io.Reader, error) {
	var s State
	s.Init(Identity{Type: t}, group.Config{}, 1, 0)
	s.Begin()
	s.Rules = AnswerRules
	if s.Build.definition != nil {
		if wanted, _ := s.Build.definition.Object(); wanted {
			s.machine, s.Object = nil, new(Object)
		}
	}
	b := bytes.NewBuffer(s.Head())
	write, _, err := s.Capture(AnswerRules)
	if err == nil {
		err = write(b)
	}
	return b, err
}
