package engine

import (
	"context"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/effects"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// Effects returns what runs the effects of the groups that are led here. A node that closes stops it before it refuses the calls that
// effects make.
func (h *Host) Effects() *effects.Runner { return h.effects }

// ChangeEffects retries or cancels effects of a group, which may have ended, and returns how many. This node's member must lead.
func (h *Host) ChangeEffects(ctx context.Context, g ident.GroupID, c effects.Change) (int, error) {
	if m := h.member(g); m != nil {
		return m.applier.ChangeEffects(ctx, c)
	}
	if info, ok := h.Info(g); ok && info.Role == consensus.Leader {
		return 0, nil // it is unloaded, so it has none
	}
	return 0, effects.ErrNotLeading
}

// HasEffects reports whether effects of a group are pending, as far as this node's member has applied the log. If a command is
// being applied, it waits a moment for its end, and then returns true.
func (h *Host) HasEffects(g ident.GroupID) bool {
	m := h.member(g)
	if m == nil {
		return false
	}
	has := true
	_ = m.applier.Read(func(*rsm.State) error { has = m.applier.HasEffects(); return nil })
	return has
}

// busyWithEffects reports whether effects are pending or run.
func (m *member) busyWithEffects() bool {
	return m.applier.HasEffects() || m.applier.Effects().Runs() > 0
}
