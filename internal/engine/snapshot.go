package engine

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/engine/workers"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/running"
	"github.com/raftfleet/raftfleet/internal/store"
)

// restore loads the member's newest snapshot. Before the first one, the machine is new. It runs while machineMu is held.
func (m *member) restore() error {
	a := &m.applyState
	loading := m.opened != nil // then load has read the same snapshot, and begin adopts the settings
	s, found, err := m.restoreState()
	if err != nil || !a.state.Ready() { // then the state comes later, see LoadState
		return err
	}
	if found {
		if !loading {
			if a.membership, err = consensus.DecodeConfiguration(s.Config); err != nil {
				return fmt.Errorf("snapshot at %d: %w", s.Index, err)
			}
		}
		a.memberIndex, a.term, a.restored = s.ConfigIndex, s.Term, s.Index
		a.logBytes.Store(0)
		a.savedAt.Store(s.Index)
		m.reportUnknownFields()
		a.snapshotSize.Store(s.Size)
		a.effects.Replace(a.state.Effects.Clone())
	}
	a.removeAfter.Store(int64(a.state.RemoveAfter()))
	a.publishSettings()
	a.reconfigured.Store(false)
	a.publish()
	a.beginCommands()
	m.measure.calls = 0
	m.measureState()
	if found && !loading {
		m.loop.call(m.adoptSettings)
	}
	return nil
}

// A smallSnapshot was read at once, and is intact.
type smallSnapshot struct {
	store.Snapshot
	body bytes.Buffer
}

// openSmall returns the member's newest snapshot if that is small and can be read, or else nil.
func (m *member) openSmall() *smallSnapshot {
	s, body, err := m.host.store.OpenSnapshot(m.key())
	if err != nil {
		return nil
	}
	defer body.Close()
	if s.Size > longSnapshot {
		return nil
	}
	b, err := store.ReadBody(s, body)
	if err != nil {
		return nil
	}
	return &smallSnapshot{s, *bytes.NewBuffer(b)}
}

// restoreState is readSnapshot for the member's own state.
func (m *member) restoreState() (s store.Snapshot, found bool, err error) {
	a, small := &m.applyState, m.opened
	if small == nil {
		return m.readSnapshot(&a.state, a.guard.slot, m.host.applyWorkers)
	}
	m.opened = nil
	a.guard.slot.Set(running.Restore, nil, 0)
	if err := a.state.Restore(&small.body, small.Index); err != nil {
		return s, false, fmt.Errorf("snapshot at %d: %w", small.Index, err)
	}
	return small.Snapshot, true, nil
}

// readSnapshot gives a state the member's newest snapshot, or else the machine of a new group. The caller runs on a worker of pool, if that
// is not nil.
func (m *member) readSnapshot(state *rsm.State, slot *running.Slot, pool *workers.Pool) (s store.Snapshot, found bool, err error) {
	s, body, err := m.host.store.OpenSnapshot(m.key())
	if errors.Is(err, store.ErrNotFound) && m.spec.Loaded && state.Index == 0 {
		return s, false, nil
	}
	if errors.Is(err, store.ErrNotFound) && state.Index == 1 {
		slot.Set(running.Restore, nil, 0)
		state.Begin()
		return s, false, nil
	}
	if err != nil {
		return s, false, fmt.Errorf("open the snapshot: %w", err)
	}
	defer body.Close()
	defer func() {
		if p := recover(); p != nil { // a machine may panic on bytes that it did not write
			if err = explainByDamage(nil, body); err == nil {
				panic(p)
			}
		} else if err != nil {
			err = explainByDamage(err, body)
		}
	}()
	if s.Size > longSnapshot && pool != nil {
		defer pool.StandIn()()
	}
	if err := state.Restore(&snapshotReader{Reader: bufio.NewReaderSize(body, int(min(s.Size, 64<<10))), left: s.Size, slot: slot, ours: m.spec.Group.IsCatalog()}, s.Index); err != nil {
		return s, false, fmt.Errorf("snapshot at %d: %w", s.Index, err)
	}
	return s, true, nil
}

// snapshotReader knows how many bytes are left, so that a machine can allocate its memory at once.
type snapshotReader struct {
	io.Reader
	left int64
	slot *running.Slot // a machine that reads on is not stuck
	ours bool          // nor is the catalog, which builds its tables for seconds after it has read a million groups
}

func (r *snapshotReader) Len() int { return int(r.left) }

func (r *snapshotReader) Read(b []byte) (int, error) {
	r.slot.Wait()
	n, err := r.Reader.Read(b)
	if !r.ours {
		r.slot.Set(running.Restore, nil, 0)
	}
	r.left -= int64(n)
	return n, err
}
