package engine

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// UnsafeExport describes the state of one member of a group without a quorum.
type UnsafeExport struct {
	Index, Term uint64 // of the last entry in it
	Rules       uint8  // see package feature
	// Leader is the leader that the member followed until then, 0 if none. If its node is alive, the group may not need a
	// recovery.
	Leader ident.NodeID
}

// ExportUnsafe returns the state that this node's member reaches with its whole durable log, as a stream like that of OpenState.
// It includes entries which may not be committed, and every acknowledged command that this member has. Use it only for a group that
// has lost its quorum. The caller closes the stream. Until then, the node has the state in memory twice.
//
// The member itself is not changed. But before its log is read, the member is fenced: it behaves as if its node was cut
// off and its clock stood still, so that it acknowledges nothing that the exported state lacks. The fence survives
// restarts. It ends with Unfence, or when ExportUnsafe fails.
//
// The recoveries of a group are numbered from 1. A number that is lower than that of the present fence is refused.
func (h *Snapshots) ExportUnsafe(ctx context.Context, g ident.GroupID, number uint64) (UnsafeExport, io.ReadCloser, error) {
	m, s, err := h.fence(ctx, g, number)
	if err != nil {
		return UnsafeExport{}, nil, err
	}
	err = m.saveRecord()
	var state io.ReadCloser
	if err == nil {
		s, state, err = m.export(s, nil, nil)
	}
	if err != nil {
		return UnsafeExport{}, nil, errors.Join(err, h.Unfence(g, number))
	}
	return s, state, nil
}

// OpenLog returns the state that this node's member reaches with its whole durable log, as ExportUnsafe does. But the member is not
// fenced, and nothing is written. It fails if a leader replaces the end of the log meanwhile.
func (h *Snapshots) OpenLog(ctx context.Context, g ident.GroupID) (applier.StateInfo, io.ReadCloser, error) {
	var m *member
	end, err := askMember(ctx, h.loader, g, func(found *member) (UnsafeExport, error) {
		m = found
		s := m.core.Status()
		return UnsafeExport{Index: s.Durable, Term: s.DurableTerm}, nil
	})
	if err != nil {
		return applier.StateInfo{}, nil, err
	}
	s, state, err := m.export(end, nil, nil)
	if err == nil && s.Index == end.Index && s.Term != end.Term {
		return applier.StateInfo{}, nil, errors.Join(fmt.Errorf("group %q: %w", m.spec.Name, applier.ErrLeadershipLost), state.Close())
	}
	return applier.StateInfo{Index: s.Index, Term: s.Term}, state, err
}

// Fence fences this node's member like ExportUnsafe does, also if it leads: it is no longer part of the group until Unfence. If it is
// fenced already, only the number may rise.
func (h *Snapshots) Fence(g ident.GroupID, number uint64) error {
	m, err := h.loader.onMember(g, func(m *member) { m.resignAndFence(number) })
	if err != nil {
		return err
	}
	return m.saveRecord()
}

func (m *member) resignAndFence(number uint64) {
	if m.running() && m.core.Role() == consensus.Leader {
		m.core.Resign()
		m.changed()
		m.failWaiting(m.notLeader())
	}
	m.setFence(max(m.fenced, number))
}

// fence fences this node's member. It returns the index of the last durable entry, since later ones were never acknowledged.
func (h *Snapshots) fence(ctx context.Context, g ident.GroupID, number uint64) (fenced *member, s UnsafeExport, err error) {
	if _, err := h.loader.loaded(ctx, g); err != nil {
		return nil, s, err
	}
	s, err = askMember(ctx, h.loader, g, func(m *member) (none UnsafeExport, _ error) {
		switch {
		case m.core.Role() == consensus.Leader:
			return none, fmt.Errorf("group %q is led from here: %w", m.spec.Name, applier.ErrExportRefused)
		case m.fenced > number && m.fenced != retiredFence:
			return none, fmt.Errorf("group %q: another recovery began later: %w", m.spec.Name, applier.ErrExportRefused)
		case m.core.Installing():
			return none, fmt.Errorf("group %q: the member is installing a snapshot: %w", m.spec.Name, applier.ErrExportRefused)
		}
		m.setFence(max(m.fenced, number))
		fenced = m
		return UnsafeExport{Leader: m.published().Leader, Index: m.core.Status().Durable}, nil
	})
	return fenced, s, err
}

// setFence changes and publishes the fence, also of a member that has stopped.
func (m *member) setFence(number uint64) {
	if m.fenced = number; m.running() {
		m.publish()
		return
	}
	info := *m.published()
	info.Fenced = number
	m.setInfo(&info)
}

// Unfence ends the fence of a recovery with at most the given number.
func (h *Snapshots) Unfence(g ident.GroupID, number uint64) error {
	m := h.member(g)
	if m == nil {
		return nil
	}
	ended := false
	m.loop.callWait(func() {
		if m.fenced == 0 || m.fenced > number {
			return
		}
		ended = true
		m.applier.SetHalting(false)
		unreported := m.unreportedWrites()
		m.openRare().unreported = nil
		if m.setFence(0); !m.running() {
			return
		}
		for _, ticket := range unreported {
			m.persisted(ticket)
		}
		m.loop.touch(m)
	})
	if !ended {
		return nil
	}
	if err := m.saveRecord(); !errors.Is(err, durable.ErrDestroyed) {
		return err
	}
	return nil
}

func (m *member) saveRecord() error { return m.disk.SaveRecord(m.fence) }

// fence returns the fence that the member's record must have. Any goroutine may call it.
func (m *member) fence() uint64 {
	if number := m.published().Fenced; number != retiredFence {
		return number
	}
	return 0
}

// export is Applier.ReplayLog up to s.Index.
func (m *member) export(s UnsafeExport, skip []watchdog.Position, stuck applier.OnStuck) (UnsafeExport, io.ReadCloser, error) {
	info, state, err := m.applier.Snapshots.ReplayLog(s.Index, skip, stuck)
	s.Index, s.Term, s.Rules = info.Index, info.Term, info.Rules
	return s, state, err
}
