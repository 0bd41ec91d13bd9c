package engine

import (
	"context"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/held"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Members that move in batches are driven by package held. This file chooses and opens them.

// Hold holds those of the wanted members that are small and unloaded. driver is the node whose members lead, or are about to. The caller must call Release.
func (h *Lifecycle) Hold(ctx context.Context, driver ident.NodeID, wanted []store.Key) *held.Batch {
	b := held.NewBatch(h.loader.heldHost(), driver)
	if !h.HasRoom() {
		return b
	}
	rows := make([]*residency.Unloaded, len(wanted))
	for i, k := range wanted {
		rows[i] = h.members.Hold(k.Group, func(u *residency.Unloaded) bool {
			return u.Common.Member == k.Member && mayMoveUnloaded(u)
		})
	}
	submitted := h.submitAll(ctx) // an event loop may have deleted the log of one of them, which must not overtake our writes
	for i, u := range rows {
		if u == nil {
			continue
		}
		if r, ok := h.loader.openHeld(wanted[i], u); ok && submitted {
			b.Add(r, u)
		} else {
			h.loader.releaseHeld(wanted[i].Group, u)
		}
	}
	return b
}

// heldHost returns what a batch needs from this node.
func (h *loader) heldHost() held.Host {
	return held.Host{
		Node: h.node, Ctx: h.ctx, Exec: h.exec, Log: h.wal, Disk: &h.disk, Peers: &h.health.peers, Behind: &h.health.behind,
		Submit: h.submit, DeleteLogs: h.deleteLogs,
		Release: h.releaseHeld, Fold: h.fold, Deliver: h.deliver,
		Elected: func(s *Spec, term uint64) {
			if report := h.config.OnElected; report != nil {
				report(Info{Group: s.Group, Name: s.Name, Type: s.Type, Member: s.Member, Role: consensus.Leader, Leader: h.node, Term: term})
			}
		},
		Changed: h.directory.reportUnloaded,
	}
}

// openHeld makes the core of a member. It returns false if the member has rows on disk or a long log, and also if it has a lease, since that needs ticks.
func (h *loader) openHeld(k store.Key, u *residency.Unloaded) (held.Replica, bool) {
	m, snapshot, err := h.reopen(k.Group, u)
	m.disk.ForgetTail()
	if err != nil || snapshot == nil || h.disk.Rows.Has(k) || h.disk.Rows.CheckPresent(k) != nil {
		return held.Replica{}, false
	}
	if m.core.UsesLeases() || m.core.LogDiscarded() || m.core.LastIndex() != u.Index || u.Index > snapshot.Index+longLog {
		return held.Replica{}, false
	}
	return held.Replica{Spec: &m.spec, Core: m.core, Disk: &m.disk, Snapshot: snapshot, Unlogged: m.log.unlogged}, true
}

// releaseHeld ends the hold of one member, and loads it if that is needed.
func (h *loader) releaseHeld(g ident.GroupID, u *residency.Unloaded) {
	if h.members.Release(g, u) {
		h.loadWorkers.Push(func() { h.reload(g, u) })
	}
}

// MayHold reports whether the member of a group is small and unloaded.
func (h *Lifecycle) MayHold(g ident.GroupID) bool {
	_, u := h.find(g)
	return h.isSmall(g, u)
}

func (h *shared) isSmall(g ident.GroupID, u *residency.Unloaded) bool {
	return u != nil && mayMoveUnloaded(u) && !h.disk.Rows.Has(store.Key{Group: g, Member: u.Common.Member})
}

// mayMoveUnloaded is false for a leader with work, because a seed cannot tell a new member of that.
func mayMoveUnloaded(u *residency.Unloaded) bool {
	return u.Size <= held.SmallState && u.Common.Sealed == 0 && !leadsWithWork(u)
}

// HasRoom reports whether the disk is well enough for held members and seeds. Held members count as loading, so they would hold up the loads that shrink
// a tight log.
func (h *Lifecycle) HasRoom() bool {
	return !h.wal.Tight() && !h.health.StoreFull() && !h.disk.Rows.Tight() && h.health.mayBeHeard()
}

// submitAll reports whether the log has got everything that the event loops have written so far.
func (h *shared) submitAll(ctx context.Context) bool {
	for _, l := range h.loops {
		if left, err := ask(ctx, l, l.submitNow); left > 0 || err != nil {
			return false
		}
	}
	return true
}

// isChanging reports whether the member of a group is held, or is being loaded after that.
func (h *shared) isChanging(g ident.GroupID) bool {
	_, u := h.find(g)
	return u != nil && u.Common.Changing
}
