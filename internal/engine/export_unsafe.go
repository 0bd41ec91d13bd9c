package engine

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/running"
	"github.com/raftfleet/raftfleet/internal/store"
)

// ErrExportRefused is returned by ExportUnsafe for a member that leads or is installing a snapshot.
var ErrExportRefused = errors.New("the group may not need a recovery: look at it again")

// UnsafeExport describes the state of one member of a group without a quorum.
type UnsafeExport struct {
	Index, Term uint64 // of the last entry in it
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
func (h *Host) ExportUnsafe(ctx context.Context, g ident.GroupID, number uint64) (UnsafeExport, io.ReadCloser, error) {
	m, s, err := h.fence(ctx, g, number)
	if err != nil {
		return UnsafeExport{}, nil, err
	}
	err = m.saveRecord()
	var state io.ReadCloser
	if err == nil {
		s, state, err = m.replayLog(s, nil, nil)
	}
	if err != nil {
		return UnsafeExport{}, nil, errors.Join(err, h.Unfence(g, number))
	}
	return s, state, nil
}

// OpenLog returns the state that this node's member reaches with its whole durable log, as ExportUnsafe does. But the member is not
// fenced, and nothing is written. It fails if a leader replaces the end of the log meanwhile.
func (h *Host) OpenLog(ctx context.Context, g ident.GroupID) (StateInfo, io.ReadCloser, error) {
	var m *member
	end, err := await(ctx, h.exec, func(done func(UnsafeExport, error)) {
		h.onLoop(g, func(err error) { done(UnsafeExport{}, err) }, func(found *member) {
			m = found
			s := m.core.Status()
			done(UnsafeExport{Index: s.Durable, Term: s.DurableTerm}, nil)
		})
	})
	if err != nil {
		return StateInfo{}, nil, err
	}
	s, state, err := m.replayLog(end, nil, nil)
	if err == nil && s.Index == end.Index && s.Term != end.Term {
		return StateInfo{}, nil, errors.Join(fmt.Errorf("group %q: %w", m.spec.Name, ErrLeadershipLost), state.Close())
	}
	return StateInfo{Index: s.Index, Term: s.Term}, state, err
}

// Fence fences this node's member like ExportUnsafe does, also if it leads: it is no longer part of the group until Unfence. If it is
// fenced already, only the number may rise.
func (h *Host) Fence(g ident.GroupID, number uint64) error {
	m, err := h.onMember(g, func(m *member) {
		if m.running() && m.core.Role() == consensus.Leader {
			m.core.Resign()
			m.changed()
			m.failWaiting(m.notLeader())
		}
		if m.fenced = max(m.fenced, number); m.running() {
			m.publish()
			return
		}
		info := *m.info.Load()
		info.Fenced = m.fenced
		m.setInfo(&info)
	})
	if err != nil {
		return err
	}
	return m.saveRecord()
}

// fence fences this node's member. It returns the index of the last durable entry, since later ones were never acknowledged.
func (h *Host) fence(ctx context.Context, g ident.GroupID, number uint64) (fenced *member, s UnsafeExport, err error) {
	if _, err := h.loaded(ctx, g); err != nil {
		return nil, s, err
	}
	s, err = await(ctx, h.exec, func(done func(UnsafeExport, error)) {
		refuse := func(err error) { done(UnsafeExport{}, err) }
		h.onLoop(g, refuse, func(m *member) {
			switch {
			case m.core.Role() == consensus.Leader:
				refuse(fmt.Errorf("group %q is led from here: %w", m.spec.Name, ErrExportRefused))
			case m.fenced > number:
				refuse(fmt.Errorf("group %q: another recovery began later: %w", m.spec.Name, ErrExportRefused))
			case m.core.Installing():
				refuse(fmt.Errorf("group %q: the member is installing a snapshot: %w", m.spec.Name, ErrExportRefused))
			default:
				m.fenced = number
				m.publish()
				fenced = m
				done(UnsafeExport{Leader: m.info.Load().Leader, Index: m.core.Status().Durable}, nil)
			}
		})
	})
	return fenced, s, err
}

// saveRecord records whether the member is fenced, differs from the others or has nothing to do, so that a restart does not change it.
func (m *member) saveRecord() error {
	m.storeMu.Lock()
	defer m.storeMu.Unlock()
	if m.destroyed {
		return errDestroyed
	}
	if len(m.spec.InitialVoters) == 0 {
		return fmt.Errorf("group %q: the member's record could not be read: %w", m.spec.Name, store.ErrCorrupt)
	}
	mark := m.mark.Load()
	r := record{Spec: m.spec, Fenced: m.info.Load().Fenced, Differs: m.differs.Load(), Idle: mark.index}
	if mark.due.Time != 0 {
		r.Due = &mark.due
	}
	return m.host.save(&r)
}

// Unfence ends the fence of a recovery with at most the given number.
func (h *Host) Unfence(g ident.GroupID, number uint64) error {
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
		m.applyState.guard.halting.Store(false)
		unreported := m.unreported
		m.fenced, m.unreported = 0, nil
		if !m.running() {
			info := *m.info.Load()
			info.Fenced = 0
			m.setInfo(&info)
			return
		}
		m.publish()
		for _, ticket := range unreported {
			m.persisted(ticket)
		}
		m.loop.touch(m)
	})
	if !ended {
		return nil
	}
	if err := m.saveRecord(); !errors.Is(err, errDestroyed) {
		return err
	}
	return nil
}

// A DetachableType has machines that show their state to others. Those of the detached type do not, but are the same otherwise.
type DetachableType interface{ Detached() group.Type }

// replayLog builds the state at s.Index from the member's disk, without changing the member. The commands at skip do not run.
func (m *member) replayLog(s UnsafeExport, skip []running.Position, stuck onStuck) (UnsafeExport, io.ReadCloser, error) {
	last := s.Index
	var err error
	for range 3 { // the log may be compacted while it is read, but a fenced member takes few snapshots
		var state *rsm.State
		g := &guard{skip: skip}
		m.host.calls.Run(m.spec.Group, m.spec.Name, stuck, func(slot *running.Slot) {
			g.slot = slot
			state, s.Term, err = m.stateAt(last, g)
		})
		if _, halted := errors.AsType[*HaltedError](err); halted {
			break
		}
		if err == nil && len(g.skip) > 0 {
			return s, nil, &HaltedError{err: fmt.Errorf("the log has no command at %s", g.skip[0])}
		}
		if err == nil {
			s.Index = state.Index
			stream, err := m.stream(state)
			return s, stream, err
		}
	}
	return s, nil, err
}

// stateAt returns another copy of the member's state, which has its log up to an index, and the term of the last entry in it.
func (m *member) stateAt(last uint64, g *guard) (state *rsm.State, term uint64, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("group %q: while its log was applied: %w", m.spec.Name, g.panicked(p))
		}
	}()
	config, err := DecodeConfig(m.spec.Config)
	if err != nil {
		return nil, 0, err
	}
	id, first := m.identity(), m.spec.initialMeta()
	id.Guard = g
	if t, ok := m.typ.(DetachableType); ok {
		id.Type = t.Detached()
	}
	if m.spec.Loaded {
		first = consensus.SnapshotMeta{}
	}
	state = new(rsm.State)
	state.Init(id, config, first.Index, m.spec.Created)
	s, _, err := m.readSnapshot(state, g.slot, nil)
	if err != nil {
		return nil, 0, err
	}
	if !state.Ready() {
		return nil, 0, fmt.Errorf("group %q: the member never got the group's first state: %w", m.spec.Name, ErrExportRefused)
	}
	for term = max(first.Term, s.Term); state.Index < last; {
		entries, err := m.Entries(state.Index+1, last+1, 1<<20)
		if err == nil && len(entries) == 0 {
			err = fmt.Errorf("group %q: the log ends at %d, and had entries up to %d: %w", m.spec.Name, state.Index, last, ErrMalformed)
		}
		if err != nil {
			return nil, 0, err
		}
		for _, e := range entries {
			if term = e.Term; e.Kind != consensus.EntryCommand {
				state.Pass(e.Index)
			} else if err := state.Apply(e.Index, e.Data, nil); err != nil {
				return nil, 0, g.explain(fmt.Errorf("entry %d: %w", e.Index, err))
			}
		}
	}
	return state, term, nil
}

// stream encodes a state that nobody else uses, as it is read.
func (m *member) stream(state *rsm.State) (io.ReadCloser, error) {
	if state.Sealed == rsm.EndedSeal {
		return nil, fmt.Errorf("group %q: %w", m.spec.Name, ErrEnded)
	}
	write, _, err := capture(state, max(int(state.Rules), m.readableRules()))
	if err != nil {
		return nil, err
	}
	return piped(state.Head(), write), nil
}

// piped returns a stream that has head, and then what write writes.
func piped(head []byte, write func(io.Writer) error) io.ReadCloser {
	out, in := io.Pipe()
	go func() {
		buffer := bufio.NewWriterSize(in, 64<<10)
		err := func() (err error) {
			defer func() {
				if p := recover(); p != nil {
					err = fmt.Errorf("the machine panicked while its state was written: %v", p)
				}
			}()
			if _, err := buffer.Write(head); err != nil {
				return err
			}
			return write(buffer)
		}()
		if err == nil {
			err = buffer.Flush()
		}
		in.CloseWithError(err) // nil means io.EOF
	}()
	return out
}
