package engine

import (
	"cmp"
	"context"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/erasure"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// The steps of an erase are in package erasure. This file gives it the node's members and event loops.

// erasureHost returns what the Eraser needs from this node.
func (h *Maintenance) erasureHost() erasure.Host {
	return erasure.Host{
		Disk: &h.disk, Memory: &h.memory, Loops: h.config.Loops,
		Load: h.loadToErase, MendSnapshot: h.loader.mendSnapshot, RaiseCut: h.clock.RaiseCut,
		KeepsForLongCut: h.appliers.LongCut.Has,
		Forget: func(g ident.GroupID) {
			h.appliers.ChangedKeys.Forget(g)
			h.memory.States.Erase(g)
		},
		Unloaded: func(g ident.GroupID) *residency.Unloaded {
			_, u := h.find(g)
			return u
		},
		Lists: func(k store.Key) (listed, failed bool) {
			info, _ := h.directory.Info(k.Group)
			return info.Member == k.Member, info.Failed != nil
		},
		Submit: func(ctx context.Context, loop int) (int, error) {
			return ask(ctx, h.loops[loop], h.loops[loop].submitNow)
		},
		WentBack: func() bool { return h.judge.Trust() == damage.TrustNone },
	}
}

func (h *Maintenance) loadToErase(ctx context.Context, g ident.GroupID) (erasure.Member, error) {
	m, err := h.loader.loaded(ctx, g)
	if err != nil {
		return erasure.Member{}, err
	}
	compact := func(ctx context.Context, snapshot consensus.SnapshotMeta, index uint64) error {
		_, err := ask(ctx, m.loop, func() (none struct{}, _ error) { return none, m.log.compactNow(m, snapshot, index) })
		return err
	}
	return erasure.Member{Key: m.spec.Key(), Applier: &m.applier, Compact: compact}, nil
}

// compactNow is erasure.Member.Compact on the event loop.
func (ml *memberLog) compactNow(m *member, snapshot consensus.SnapshotMeta, index uint64) error {
	if !m.running() || m.core.Installing() || m.appliedAt < snapshot.Index {
		return cmp.Or(m.failed, erasure.ErrBehind)
	}
	if base, _ := m.core.SnapshotIndex(); base < index && ml.compactAt == nil { // the core refuses a snapshot that overtakes the news of its entries
		ml.compactAt = &snapshot
	}
	if ml.followed(m) {
		ml.compact(m)
	}
	m.loop.touch(m)
	if base, _ := m.core.SnapshotIndex(); base < index {
		return erasure.ErrLogNeeded
	}
	m.core.EvictCompacted() // a member that starts after the erase would log them
	return nil
}

// SeekLeader wakes a member, so that its leader sends what it lacks, or the group elects one. It loads none while memory is short.
func (h *Maintenance) SeekLeader(g ident.GroupID) {
	if h.member(g) == nil && h.memory.RefusesLoads(1) {
		return
	}
	h.loader.onLoop(g, func(error) {}, func(m *member) {
		if m.fenced == 0 {
			m.core.Wake()
			m.core.AskForLeader()
		}
	})
}
