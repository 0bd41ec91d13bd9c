package engine

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Cut returns the newest number of a backup that this node knows, see backupcut.AtCut. Heartbeats and requests spread it. It is not stored: a backup does not
// outlive all nodes.
func (h *Clock) Cut() uint64 { return h.cut.Load() }

// RaiseCut tells the node a number.
func (h *Clock) RaiseCut(number uint64) {
	if number%2 == 0 {
		h.noteEnd(number)
	}
	for known := h.cut.Load(); number > known; known = h.cut.Load() {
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

// CutEnd returns the highest even number that the node has heard of. All backups with lower numbers are over.
func (h *Clock) CutEnd() uint64 { return h.cutEnd.Load() }

// leaveCut tells a dormant group that the backup is over for which it lingers, since no other group may ever send it a
// request. It reports whether it did. The group does not hear of a backup that runs now, or it would linger for that
// one, and with increments every few seconds that might never end.
func (u *upkeep) leaveCut(m *member) bool {
	cut := m.applier.Ledger().Cut
	m.host.Clock.RaiseCut(cut)
	end := m.host.Clock.CutEnd()
	if cut == 0 || end <= cut {
		return false
	}
	nothing := protocol.Chores(nil)
	terms := protocol.TermsOf(typedef.Of(m.applier.Type()), end, m.spec.Created)
	u.proposeTime(m, protocol.Item{Kind: protocol.ItemRequest, Body: terms.Item(nothing.Encode())})
	return true
}

// MayHaveCommits returns, in order, the groups whose members may have a lock or a decision. Only those that sleep are
// sure to have published what they have applied.
func (h *Directory) MayHaveCommits() (groups []ident.GroupID) {
	v := h.members.View()
	loaded := residency.Loaded[*member](v)
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, _ *residency.Common) {
		if n.Work == residency.HasTransaction || n.Work == residency.WorkUnknown {
			groups = append(groups, g)
		}
	})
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

// ReadIdle is ReadSmall for an object in memory that has nothing to do. It never waits, and is not done for any
// other group. The body is in scratch.
func (h *Snapshots) ReadIdle(
	scratch *bytes.Buffer, g ident.GroupID, r applier.SmallRead,
) (_ applier.SmallState, done bool) {
	m := h.member(g)
	if m == nil || h.appliers.LongCut.Find(g, r.Cut) != nil {
		return applier.SmallState{}, false
	}
	return m.applier.Snapshots.EncodeIdle(scratch, r)
}

// ReadSmall returns the state of a group for a backup, if it is small enough. An object in memory takes no
// snapshot for it.
func (h *Snapshots) ReadSmall(
	ctx context.Context, g ident.GroupID, r applier.SmallRead,
) (applier.SmallState, error) {
	var none applier.SmallState
	if saved := h.OpenOvertaken(g, r.Cut); saved != nil {
		defer saved.Close()
		return readSmall(applier.SmallState{Saved: true}, saved, r.Limit)
	}
	if m := h.member(g); m != nil && m.applier.IsObject() {
		if s, err := m.applier.Snapshots.EncodeObject(ctx, r); !errors.Is(err, applier.ErrUnloaded) {
			return s, err
		}
	}
	if size, _ := h.loader.directory.Size(g); size > r.Limit {
		return none, nil
	}
	info, present, err := h.OpenState(ctx, g)
	if err != nil {
		return none, err
	}
	defer present.Close()
	state, saved, _, err := backupcut.AtCut(present, r.Cut)
	if err == nil && !saved {
		state, err = backupcut.Strip(state)
	}
	if err != nil {
		return none, err
	}
	return readSmall(applier.SmallState{Index: info.Index, Saved: saved}, state, r.Limit)
}

func readSmall(s applier.SmallState, body io.Reader, limit int64) (_ applier.SmallState, err error) {
	if s.Body, err = io.ReadAll(io.LimitReader(body, limit+1)); err != nil || int64(len(s.Body)) > limit {
		return applier.SmallState{}, err
	}
	return s, nil
}
