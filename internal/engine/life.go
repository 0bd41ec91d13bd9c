package engine

import (
	"context"
	"math"

	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// LifeOver is the life of a group that has ended for good.
const LifeOver = math.MaxUint64

// KnowsLives reports whether all nodes know groups that the catalog wakes.
func (h *Host) KnowsLives() bool {
	c := h.catalog()
	if c == nil {
		return !h.knowsOlderNode(rsm.AnswerRules)
	}
	return c.applier.Rules() >= rsm.AnswerRules
}

// Life returns the life of a group that is led here. It is 0 while the group is closed, as during a restore.
func (h *Host) Life(ctx context.Context, g ident.GroupID) (uint64, error) {
	if info, here := h.Info(g); here && info.Ended() {
		return LifeOver, nil
	} else if here && info.Sealed != 0 {
		return 0, nil
	}
	if _, err := h.Committed(ctx, g); err != nil {
		return 0, err
	}
	m, err := h.loaded(ctx, g)
	if err != nil {
		return 0, err
	}
	_ = m.applier.Read(func(*rsm.State) error { return nil }) // the caller that has ended it may have its answer before the entry is published
	life := m.applier.Ledger().Life
	if m.applier.Sealed() == rsm.EndedSeal {
		return LifeOver, nil
	}
	return life, nil
}
