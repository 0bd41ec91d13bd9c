package applier

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
)

// MaxMomentState limits a state that a Moment holds or returns as a whole, in bytes. Every object fits.
const MaxMomentState = 16 << 20

// A Moment is a group between two entries. It can be read at any pace and without a lock, also after the member has stopped. It holds memory and disk
// space until it is garbage.
type Moment struct {
	Rows rows.Reader // ask Err after reading
	// History is set in place of all other fields, if it is wanted.
	History *timeline.History
	// Keyed has those of Wanted.Keyed whose declared key fields hold for all present rows.
	Keyed []string
	// Checking says that the member is still comparing keys, so a later Moment may have more in Keyed.
	Checking bool
	// Copied is the size of the state, if the apply worker had to encode it.
	Copied int
	// LastEdit is keys.LastEdit for Wanted.EditKey.
	LastEdit uint64
	// IsCopy says that the object was restored under another name, so it is in no global index.
	IsCopy bool
	// StateUnset says that an insert would take the state for absent.
	StateUnset bool

	pinned *rows.Memory
	write  func(io.Writer) error
}

// Err returns an error if rows may have seemed to be missing.
func (m *Moment) Err() error {
	if err := m.pinned.Err(); err != nil {
		return fmt.Errorf("its rows: %v: %w", err, ErrStopped)
	}
	return timeline.Gap(m.Rows)
}

// Pinned returns the rows as they are stored, with those of the history.
func (m *Moment) Pinned() rows.Reader { return m.pinned }

// Wanted says what a Moment needs beside the rows.
type Wanted struct {
	State   bool
	Keyed   []string // names of tables
	AsOf    int64    // a time in the past, or 0. See timeline.Reader.AsOf for its errors
	History bool
	Members timeline.Members // for History
	EditKey string
}

// Moment returns what the member has applied. It fails if the group is closed or has ended.
func (sn *Snapshots) Moment(ctx context.Context, want Wanted) (*Moment, error) {
	return Between(ctx, sn.a, func(*Worker) (m *Moment, err error) {
		s := &sn.a.state
		switch {
		case !s.Ready():
			return nil, sn.a.Ended()
		case s.Sealed != 0: // it may be an archive, and another group may have the name
			return nil, s.SealedError()
		case sn.a.AwaitsRestore():
			return nil, sn.a.RestoreError()
		case want.History:
			h, err := s.Past().Pinned(want.AsOf, want.Members)
			return &Moment{History: h}, cmp.Or(sn.a.Unread(s), err)
		case want.AsOf != 0:
			m, err := pastMoment(s, want.AsOf)
			if err == nil && !s.Ledger.Dormant() && !s.Reviving() {
				defer sn.a.guard.slot.Wait()
				sn.proveKeys(m, want.Keyed)
			}
			return m, cmp.Or(sn.a.Unread(s), err)
		case s.Ledger.Dormant() || s.Reviving():
			return nil, protocol.ErrDormant
		case s.Uncreated():
			return nil, history.ErrAbsent
		}
		defer sn.a.guard.slot.Wait()
		m = &Moment{pinned: s.Object.PinnedRows(), IsCopy: s.Ledger.IsCopy(s.Name)}
		m.StateUnset = s.Object.Blank() || s.Ledger.StateUnset()
		m.Rows = timeline.Shown(m.pinned)
		if want.EditKey != "" {
			m.LastEdit = keys.LastEdit(&s.Ledger, want.EditKey)
		}
		sn.proveKeys(m, want.Keyed)
		if err := sn.a.Unread(s); err != nil {
			return nil, err
		}
		if want.State {
			sn.a.guard.slot.Set(watchdog.Snapshot, nil, 0)
			err = safely("captured", func() error { return m.capture(s, sn.a.ReadableRules()) })
		}
		return m, err
	})
}

// proveKeys sets Keyed and Checking.
func (sn *Snapshots) proveKeys(m *Moment, tables []string) {
	s := &sn.a.state
	for _, table := range tables {
		if !s.Ledger.Frozen() && s.ProveKeyFields(table) {
			m.Keyed = append(m.Keyed, table)
		}
	}
	if len(m.Keyed) < len(tables) && sn.a.Unread(s) == nil {
		sn.a.Leadership.followKeyChecks()
		m.Checking, _ = s.Object.KeyStatus()
	}
}

func pastMoment(s *rsm.State, at int64) (*Moment, error) {
	pinned := s.Object.PinnedRows()
	past, state, err := s.Past().AsOf(pinned, at)
	return &Moment{Rows: past, pinned: pinned, write: func(w io.Writer) error { _, err := w.Write(state); return err }}, err
}

func (m *Moment) capture(s *rsm.State, rules int) (err error) {
	inPlace := false
	if m.write, inPlace, err = s.CaptureMachine(rules); err != nil || !inPlace {
		return err
	}
	encoded, err := m.State()
	m.Copied = len(encoded)
	m.write = func(w io.Writer) error { _, err := w.Write(encoded); return err }
	return err
}

// WriteState writes the snapshot of the machine, whatever its size. Call it or State only once.
func (m *Moment) WriteState(w io.Writer) error {
	return safely("written", func() error { return m.write(w) })
}

// State returns the snapshot of the machine.
func (m *Moment) State() ([]byte, error) {
	var b limitedState
	err := m.WriteState(&b)
	return b.all.Bytes(), err
}

type limitedState struct{ all bytes.Buffer }

func (b *limitedState) Write(p []byte) (int, error) {
	if b.all.Len()+len(p) > MaxMomentState {
		return 0, fmt.Errorf("a scan shows states of at most %d MiB: read this one with a query", MaxMomentState>>20)
	}
	return b.all.Write(p)
}
