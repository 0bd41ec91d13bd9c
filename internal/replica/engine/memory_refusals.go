package engine

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reserve"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// This file has what a node does when unloading is not enough. It finds out what keeps its members in memory, and as a
// last resort refuses the calls that would add to that. It never refuses work that ends a wait: the result of an
// effect, a message, or the end of a transaction.

const (
	// An event loop pauses between two censuses for at least censusPause, and for censusPausePerMember for each of its
	// members. That keeps their cost at a small share of its time.
	censusPause          = 200 * time.Millisecond
	censusPausePerMember = 20 * time.Microsecond
)

// takeCensus reports what keeps the members of the event loop in memory, for as long as that is crowded.
func (l *eventLoop) takeCensus() {
	memory, members := &l.host.memory, scheduleOf(l)
	if l.now() < l.censusAt {
		return
	}
	if !memory.Crowded() {
		if l.censusAt != 0 {
			l.censusAt = 0
			memory.Report(l.index, nil)
		}
		return
	}
	census := make(residency.Census)
	for i := range members.Len() {
		if m := members.At(i); m.stay.bytes > 0 {
			holder := residency.Holder{Type: m.spec.Type, Cause: m.causeToStay()}
			census.Add(residency.Share{Holder: holder, Groups: 1, Bytes: m.stay.bytes, Rows: m.applier.Snapshots.RowMemory()})
		}
	}
	memory.Report(l.index, census)
	l.censusAt = l.now() + int64(max(censusPause, censusPausePerMember*time.Duration(members.Len())))
}

// causeToStay returns why a member is in memory. Any goroutine may call it.
func (m *member) causeToStay() residency.Cause {
	switch a := &m.applier; {
	case a.UnloadAfter() == 0:
		return residency.Kept
	case m.outgrowsNode():
		return residency.Outgrown
	case a.Leadership.Effects().Bytes() > 0:
		return residency.Effects
	case a.Ledger().Errands:
		return residency.Messages
	}
	return residency.Called
}

// loadedForBackup is loaded for a reader of a member's state, which can wait. It yields to calls, so it returns
// ErrMemoryShort while their loads are refused.
func (h *loader) loadedForBackup(ctx context.Context, g ident.GroupID) (*member, error) {
	if _, u := h.find(g); u != nil && h.memory.RefusesLoads(1) {
		return nil, errortable.Errorf(errortable.ErrMemoryShort,
			"group %q: node %s has no memory to load it now: try again later", u.Name, h.node)
	}
	return h.loadedFor(ctx, g, residency.Waiter{Folds: true})
}

// delaysAppointment reports whether an unloaded member with a due time must stay on disk for now. Its timers may start
// more effects. Besides, a member that is loaded ahead of its time cannot leave until then, so that is done only while
// there is room. An open transaction never waits, because it holds locks in other groups.
func (h *loader) delaysAppointment(u *residency.Unloaded) bool {
	if u.Work == residency.HasTransaction || u.Work == residency.WorkUnknown {
		return false
	}
	overrun := h.memory.IsOverrun(u.Common.Type) && !leadsWithWork(u) // its retry may end its wait
	return overrun || (h.memory.IsFullOfCalled() && u.Due > h.clock.Now().UnixNano())
}

// checkMachineCommand returns an error if a command of a state machine might keep one group too many in memory. Unlike
// the leader of an object, that of a state machine does not know what a command does before it is committed.
func (m *member) checkMachineCommand(p *queue.Proposal) error {
	if !m.host.memory.IsOverrun(m.spec.Type) {
		return nil
	}
	k := m.applier.Kind()
	if k != nil && !k.Evaluates() && m.causeToStay() == residency.Called && m.mayRefuseForMemory(p) {
		return m.memoryIsTaken()
	}
	return nil
}

// refuseForMemory refuses the evaluated commands of an object if their entry takes memory that cannot be freed. It
// reports whether there were any. The other items must then be evaluated again.
func (q *proposer) refuseForMemory(m *member, done *trial.Evaluation) (refused bool) {
	if !m.lacksMemoryFor(done) {
		return false
	}
	q.Refuse(func(i int, p *queue.Proposal) error {
		if i >= done.Items || !m.mayRefuseForMemory(p) {
			return nil
		}
		refused = true
		return m.memoryIsTaken()
	})
	return refused
}

func (m *member) lacksMemoryFor(done *trial.Evaluation) bool {
	switch memory := &m.host.memory; {
	case done.AddsWork && memory.RefusesWork(m.spec.Type) && m.causeToStay() == residency.Called:
		return true
	case done.AddsWork || done.AddsRows:
		return memory.IsOverrun(m.spec.Type) && m.causeToStay().Waits()
	}
	return false
}

// mayRefuseForMemory reports whether a proposal is a caller's command that is not known to free anything.
func (m *member) mayRefuseForMemory(p *queue.Proposal) bool {
	command := p.Item.Body
	if p.Item.Kind == protocol.ItemRequest {
		_, r, err := protocol.ReadItem(p.Item.Body)
		if err != nil || r.Kind != protocol.RequestCommand || r.GivesUp() {
			return false
		}
		command = r.Body
	}
	return p.IsCall() && !reserve.FreesSpace(m.applier.Type(), command)
}

func (m *member) memoryIsTaken() error {
	return errortable.Errorf(errortable.ErrMemoryShort,
		"group %q: too many groups of type %s stay in the memory of node %s "+
			"for effects or messages: try again later, and see fleetctl doctor", m.spec.Name, m.spec.Type, m.host.node)
}
