package engine

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Cut returns the newest number of a backup that this node knows, see backupcut.AtCut. Heartbeats and requests spread it. It is not stored: a backup does not
// outlive all nodes.
func (h *Clock) Cut() uint64 { return h.cut.Load() }

// RaiseCut tells the node a number.
func (h *Clock) RaiseCut(number uint64) {
	for known := h.cut.Load(); number > known; known = h.cut.Load() {
		if number%2 == 0 {
			h.noteEnd(number)
		}
		if h.cut.CompareAndSwap(known, number) {
			for _, k := range h.disk.Rows.Members() {
				h.lookAtRows(k)
			}
		}
	}
}

func (h *Clock) noteEnd(number uint64) {
	for known := h.cutEnd.Load(); number > known; known = h.cutEnd.Load() {
		h.cutEnd.CompareAndSwap(known, number)
	}
}

// CutHasEnded reports whether this node has heard that no backup runs, after one with a number had begun.
func (h *Clock) CutHasEnded(number uint64) bool { return h.cutEnd.Load() > number }

// leaveCut tells a dormant group that the backup is over for which it lingers, since no other group may ever send it a request. It reports whether
// the group must wait for that.
func (u *upkeep) leaveCut(m *member) bool {
	cut := m.applier.Ledger().Cut
	m.host.Clock.RaiseCut(cut)
	newest := m.host.Clock.Cut()
	if cut == 0 || newest == cut {
		return false
	}
	// The group would linger for a backup that runs now, and with increments every few seconds that might never end.
	if newest%2 == 0 {
		nothing := protocol.Chores(nil)
		terms := protocol.TermsOf(typedef.Of(m.applier.Type()), newest, m.spec.Created)
		u.proposeTime(m, protocol.Item{Kind: protocol.ItemRequest, Body: terms.Item(nothing.Encode())})
	}
	return true
}

// MayHaveCommits returns, in order, the groups whose members in memory may have a lock or a decision. Only those that sleep
// are sure to have published what they have applied.
func (h *Directory) MayHaveCommits() (groups []ident.GroupID) {
	v := h.members.View()
	loaded := residency.Loaded[*member](v)
	v.Close()
	for _, m := range loaded {
		l, info := m.applier.Ledger(), m.published()
		if !info.Asleep || info.Sealed != 0 || l.Errands || l.Holder != (protocol.ID{}) {
			groups = append(groups, m.spec.Group)
		}
	}
	slices.Sort(groups)
	return groups
}

// KeepLongCut makes the node keep the states that were saved for a cut, see package longcut. 0 ends that.
func (h *Snapshots) KeepLongCut(number uint64) { h.appliers.LongCut.KeepFor(number) }

// OpenOvertaken returns a state that the node has kept for a long cut, or nil. The caller closes it.
func (h *Snapshots) OpenOvertaken(g ident.GroupID, number uint64) io.ReadCloser {
	if c := h.appliers.LongCut.Find(g, number); c != nil {
		return applier.OpenSaved(c)
	}
	return nil
}

// ReadSmall is OpenState for a state of at most about limit bytes. For a larger one, it returns nil. An object in memory
// takes no snapshot for it.
func (h *Snapshots) ReadSmall(ctx context.Context, g ident.GroupID, limit int64) (index uint64, state []byte, err error) {
	if m := h.member(g); m != nil && m.applier.IsObject() {
		if index, state, err = m.applier.Snapshots.EncodeObject(ctx, limit); !errors.Is(err, applier.ErrUnloaded) {
			return index, state, err
		}
	}
	if size, _ := h.loader.directory.Size(g); size > limit {
		return 0, nil, nil
	}
	info, stream, err := h.OpenState(ctx, g)
	if err != nil {
		return 0, nil, err
	}
	defer stream.Close()
	if state, err = io.ReadAll(io.LimitReader(stream, limit+1)); err != nil || int64(len(state)) > limit {
		return 0, nil, err
	}
	return info.Index, state, nil
}
