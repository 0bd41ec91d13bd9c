package engine

import (
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/builds"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// builds returns the member's view of the builds of its group. Any goroutine may call it.
func (m *member) builds() builds.Group {
	return builds.Group{Nodes: &m.host.Versions.Nodes, Spec: &m.spec, Config: m.published().Config}
}

// check returns why a command of a state machine must not be proposed.
func (m *member) check(k *applier.Kind, it *protocol.Item) error {
	command, runs, message := it.Body, it.Kind == protocol.ItemCommand, false
	if it.Kind == protocol.ItemRequest { // only on the event loop
		if err := m.checkRules(); err != nil {
			return err
		}
		_, r, _ := protocol.ReadItem(it.Body)
		if r.Kind == protocol.RequestCancelTimers && !m.reaches(feature.CanceledTimers) {
			return errOlderTimers
		}
		if r.Edits() {
			return protocol.ErrEditOfMachine
		} else if r.Kind == protocol.RequestIndex {
			return fmt.Errorf("%w: group %q is still a state machine, so it cannot be indexed: see fleetctl doctor", group.ErrInvalidArgument, m.spec.Name)
		} else if r.Kind == protocol.RequestHistory {
			return fmt.Errorf("group %q is still a state machine: see fleetctl doctor: %w", m.spec.Name, group.ErrNoHistory)
		}
		command, runs, message = r.Body, r.RunsCommand(), r.Kind == protocol.RequestDeliver
	}
	if k.Definition == nil || !runs || m.applier.Sealed() == lifecycle.EndedSeal { // that group runs nothing, and has a better reason
		return nil
	}
	return m.builds().CheckCommand(k, command, m.applier.ReadableRules(), message)
}

var errOlderTimers = fmt.Errorf("%w: to cancel timers, all nodes must run a release after 3: finish the upgrade", group.ErrInvalidArgument)

// checkWaiting refuses the waiting commands that fail the check, unless they have had it.
func (q *proposer) checkWaiting(m *member) {
	k := m.applier.Kind()
	q.Refuse(func(_ int, p *queue.Proposal) error {
		if p.Checked {
			return nil
		}
		return m.check(k, &p.Item)
	})
}

// nextBehavior returns the version of the type's behavior to which the leader can switch the group, 0 if there is none. It runs on the event loop.
func (m *member) nextBehavior() int {
	k := m.applier.Kind()
	if k == nil || k.Definition == nil || k.Definition.Behavior() <= k.Behavior {
		return 0
	}
	if m.applier.Sealed() != 0 || m.applier.AwaitsRestore() || !m.reaches(feature.Behaviors) {
		return 0
	}
	return m.builds().NextBehavior(k, m.peers.nodes, k.IsNew(m.applier.Rules()))
}

// addBuildItem puts a protocol.ItemBuild ahead of the proposals that wait, if the group is new or can switch its behavior.
func (u *upkeep) addBuildItem(m *member) {
	k := m.applier.Kind()
	if k.Definition == nil || m.host.Versions.Own == nil || u.switching.Load() {
		return
	}
	var fields []string
	if k.IsNew(m.applier.Rules()) && !k.Evaluates() && m.reaches(feature.Behaviors) {
		fields = m.builds().FirstFields(m.peers.nodes)
	}
	behavior := m.nextBehavior()
	// That counts only as the first item.
	if behavior == 0 && len(fields) == 0 || m.queue.Len() == 0 ||
		m.queue.Waiting()[0].Item.Kind == protocol.ItemEndUnused {
		return
	}
	u.switching.Store(true)
	m.queue.PushFront(&queue.Proposal{Item: protocol.BuildItem(behavior, fields), Done: func([]byte, error) {
		u.switching.Store(false)
	}})
}
