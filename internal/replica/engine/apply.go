package engine

import (
	"context"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/audit"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/handover"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
)

// enqueueCommitted gives entries to the applier. The workers hear of all members at once, see flush.
func (m *member) enqueueCommitted(entries []consensus.Entry) {
	if len(entries) == 0 {
		return
	}
	m.handedOver = entries[len(entries)-1].Index
	more := m.core.Role() == consensus.Follower && m.handedOver == m.core.HardState().Commit && m.handedOver < m.core.LastIndex()
	m.loop.apply(m.applier.Commit(entries, &m.inflight, m.core.Role() == consensus.Leader, more))
}

// resumeApplying has the entries applied that a follower has put off. That is due at each tick, and as soon as the member gets no more ticks.
func (l *eventLoop) resumeApplying(m *member) {
	if m.appliedAt < m.handedOver {
		l.apply(m.applier.Resume())
	}
}

func (l *eventLoop) apply(run func()) {
	if run != nil {
		l.applies = append(l.applies, run)
	}
}

// applyEvents is a member as the applier.Events of its applier. Its methods do not run on the event loop, so they pass their news to it.
type applyEvents member

func (e *applyEvents) Applied(index uint64) {
	_ = e.loop.post(0, func(in *inbox) { in.applied = append(in.applied, reached{(*member)(e), index}) })
}

func (e *applyEvents) Failed(reason error) { e.loop.call(func() { (*member)(e).fail(reason) }) }
func (e *applyEvents) SettingsChanged()    { e.loop.call((*member)(e).adoptSettings) }
func (e *applyEvents) Failure() error      { return atomics.Load(&e.info).Failed }

func (e *applyEvents) LifeChanged() {
	e.loop.call(func() { e.applier.Leadership.AdoptLife((*member)(e).running()) })
}

func (e *applyEvents) Summed(index, sum uint64) {
	c := audit.Checksum{Member: consensus.MemberID(e.spec.Member), Index: index, Program: e.host.config.Program, Sum: sum}
	e.loop.call(func() { e.checksums.sendChecksum((*member)(e), c) })
}

func (e *applyEvents) Saved(meta consensus.SnapshotMeta) {
	(*member)(e).whileRunning(func() { e.log.snapshotSaved((*member)(e), meta) })
}

func (e *applyEvents) Encoded(err error) {
	m, why := (*member)(e), ""
	if err != nil {
		why = err.Error()
	} else if m.published().Unsaved == "" {
		return
	}
	m.whileRunning(func() {
		if m.unsaved() != why {
			m.openRare().unsaved = why
			m.publish()
		}
	})
}

// ExplainQuery marks the error if another voter may answer the query.
func (e *applyEvents) ExplainQuery(s *rsm.State, q []byte, err, cause error) error {
	m := (*member)(e)
	if o := offerForQuery(m.advisor(), s, q, cause); o != nil {
		return &elsewhereError{err, m, o}
	}
	return err
}

// offerForQuery returns the voters that may answer a query which has failed here, or nil.
func offerForQuery(a handover.Advisor, s *rsm.State, q []byte, cause error) *handover.Offer {
	operations := []string{typedef.Operation(q)}
	if o := a.OfferForRows(cause, operations); o != nil {
		return o
	}
	return a.OfferFor(s, operations, 0, cause)
}

func (e *applyEvents) Resting(index uint64) (mark durable.IdleMark) {
	m, info := (*member)(e), atomics.Load(&e.info)
	asleep := info.Asleep && !info.AwaitsTurn && m.host.ctx.Err() == nil // a snapshot at Close gets no mark
	if asleep && m.applier.UnloadAfter() > 0 && m.mayStayOnDisk() {
		mark = m.applier.MarkAt(index)
	}
	return mark
}

// leadingChanged calls the hooks and starts or stops the effects when this member starts or stops leading, in order with the
// entries of the log. In a closed group, nobody leads in this sense. It runs on the event loop.
func (m *member) leadingChanged() {
	term := uint64(0)
	if sealed := m.applier.Sealed(); m.running() && m.core.Role() == consensus.Leader && (sealed == 0 || sealed == lifecycle.EndedSeal) { // the effects of an ended group go on
		// Once an entry of its term is applied, the state has everything that was committed before.
		if applied, ok := m.core.TermOf(m.appliedAt); ok && applied == m.core.Term() {
			term = applied
		}
	}
	if m.applier.AwaitsRestore() {
		term = 0
	}
	m.applier.Leadership.Lead(term)
}

// ChangeEffects retries or cancels effects of a group, which may have ended, and returns how many. This node's member must lead.
func (h *Calls) ChangeEffects(ctx context.Context, g ident.GroupID, c effects.Change) (changed int, err error) {
	found, err := h.loader.withLeader(ctx, g, func(m *member) error {
		n, err := m.applier.Leadership.ChangeEffects(ctx, c)
		changed += n
		return err
	})
	if found || err != nil {
		return changed, err
	}
	if info, ok := h.directory.Info(g); ok && info.Role == consensus.Leader {
		return changed, nil // it is unloaded, and has none
	}
	h.appliers.Effects.Forget(g) // its record no longer leads, as after the loss of its quorum
	return 0, effects.ErrNotLeading
}

// Postponed returns how many members with a quorum still wait to be loaded since the start. They may have effects.
func (h *Calls) Postponed() (count int) {
	var waiting []ident.GroupID
	v := h.members.View()
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, _ *residency.Common) {
		if n.Due == residency.DueSinceStart && n.Work == residency.HasEffects {
			waiting = append(waiting, g)
		}
	})
	v.Close()
	for _, g := range waiting {
		_, u := h.find(g)
		if u != nil && h.loader.health.tally(u).Quorum() {
			count++
		}
	}
	return count
}

// HasFinished reports whether this node's member has ended, and has no effects left. It loads the member.
func (h *Calls) HasFinished(ctx context.Context, g ident.GroupID) (finished bool, err error) {
	m, err := h.loader.loaded(ctx, g)
	if err != nil {
		return false, err
	}
	err = m.applier.Read(func(*rsm.State) error {
		finished = m.published().Ended() && !m.applier.Leadership.HasEffects()
		return nil
	})
	return finished, err
}

// HasEffects reports whether effects of a group are pending, as far as this node's member has applied the log. If a command is
// being applied, it waits a moment for its end, and then returns true.
func (h *Calls) HasEffects(g ident.GroupID) bool {
	m, u := h.find(g)
	if m == nil {
		return u != nil && u.Work != residency.NoWork
	}
	has := true
	_ = m.applier.Read(func(*rsm.State) error { has = m.applier.Leadership.HasEffects(); return nil })
	return has
}
