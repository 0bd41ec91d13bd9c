package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/progress"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
)

// Change proposes a change of a group's members through this node's member, which must lead. It is refused if the index
// of the configuration in force is not expect. done is called when the change is in the leader's log, but not committed
// yet.
func (h *Lifecycle) Change(g ident.GroupID, c consensus.Change, expect uint64, done func(error)) {
	h.loader.onLoop(g, done, func(m *member) {
		err := m.builds().CheckLearners(m.applier.Kind(), c.AddLearners)
		if err == nil {
			_, err = m.core.ProposeChange(c, expect)
		}
		if errors.Is(err, consensus.ErrNotLeader) {
			err = m.notLeader()
		}
		done(err)
	})
}

// ProposeEmpty appends an empty entry through this node's member, which must lead, and returns its index. It does not wait for the commit.
func (h *Lifecycle) ProposeEmpty(ctx context.Context, g ident.GroupID) (uint64, error) {
	return askMember(ctx, h.loader, g, func(m *member) (uint64, error) { return m.core.ProposeEmpty() })
}

// Transfer transfers leadership to the member on a node. done is called when that member leads, or with
// ErrTransferAborted when another one leads or there is no leader for 10 s.
func (h *Lifecycle) Transfer(g ident.GroupID, to ident.NodeID, done func(error)) {
	h.loader.onLoop(g, done, func(m *member) {
		voters := m.core.Configuration().Voters
		switch i := slices.IndexFunc(voters, func(p consensus.Member) bool { return ident.NodeID(p.Node) == to }); {
		case m.core.Role() != consensus.Leader:
			done(m.notLeader())
		case i < 0:
			done(fmt.Errorf("group %q has no voter on node %s: %w", m.spec.Name, to, ErrTransferAborted))
		case voters[i].ID == m.core.ID():
			done(nil)
		case m.handover.Awaited():
			done(fmt.Errorf("group %q: %w", m.spec.Name, applier.ErrTransferring))
		default:
			if err := m.handover.Transfer(m.core, voters[i].ID, h.exec.Monotonic(), done); err != nil {
				done(m.refusal(err))
			}
		}
	})
}

// Campaign starts an election by this node's member.
func (h *Lifecycle) Campaign(g ident.GroupID) {
	h.loader.onLoop(g, func(error) {}, func(m *member) {
		if m.fenced == 0 {
			m.core.Campaign()
		}
	})
}

// onLoop runs f on the event loop of a group's member, or calls refuse if no member runs here.
func (h *loader) onLoop(g ident.GroupID, refuse func(error), f func(*member)) {
	again := func() { h.onLoop(g, refuse, f) }
	m := h.member(g)
	if m == nil {
		h.afterLoad(g, 0, applier.ErrUnloaded, again, refuse)
		return
	}
	if !m.loop.call(func() {
		if m.applier.Unloaded() {
			again()
			return
		}
		if !m.running() {
			refuse(m.applier.Ended())
			return
		}
		m.takeTurn()
		f(m)
		m.loop.touch(m)
	}) {
		refuse(ErrStopped)
	}
}

// askMember is onLoop for a caller that waits for the answer of f.
func askMember[T any](ctx context.Context, h *loader, g ident.GroupID, f func(*member) (T, error)) (T, error) {
	return workers.Await(ctx, h.exec, func(done func(T, error)) {
		h.onLoop(g, func(err error) { done(*new(T), err) }, func(m *member) { done(f(m)) })
	})
}

// WhenLeaderSees calls then as soon as reached is true of the status of this node's member of a group. It calls nothing if the member does not
// lead, if that takes longer than within, or after the next call for the group. Both functions run on the event loop, and must not block.
func (h *Lifecycle) WhenLeaderSees(g ident.GroupID, within time.Duration, reached func(*consensus.Status) bool, then func()) {
	h.loader.onLoop(g, func(error) {}, func(m *member) {
		m.progress = progress.NewWait(reached, then, m.loop.now()+int64(within))
	})
}
