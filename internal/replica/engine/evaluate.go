package engine

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/handover"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reserve"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// The leader of an object has one entry under way at a time. When its whole log is committed, the apply worker evaluates the commands
// that wait, right after it has applied that log. The event loop proposes the entry with their results. Commands that come meanwhile wait, and
// share the next entry.
//
// So no result is computed from a state that is not committed, and nothing must be taken back if an entry is refused or lost. Callers get their
// answers, errors too, only when the entry is applied. An entry that is not the next one after its evaluation is void, see rsm.State.Apply.

// evaluation stands for one that the apply worker was asked for. It is the trial.Observer that times its items.
type evaluation struct {
	member     *member
	items      []protocol.Item
	timed      []inflight.Evaluated // by item
	intact     int                  // so many of the first items are still in their places in the queue, see directCoordinator.Expire
	at         int64                // see lap
	now        int64                // of the entry
	rules      uint8
	verdicts   *globalindex.Verdicts // nil until it has made a claim, see claims.go
	locks      bool                  // one of its items may lock the object
	timerOffer *handover.Offer       // who may run a timer that this build has refused, or nil
}

func newEvaluation(m *member, items int) *evaluation {
	if items > 1 {
		return &evaluation{member: m, items: make([]protocol.Item, items), timed: make([]inflight.Evaluated, items), intact: items}
	}
	one := new(struct { // a single allocation
		evaluation
		item  [1]protocol.Item
		timed [1]inflight.Evaluated
	})
	one.evaluation = evaluation{member: m, items: one.item[:], timed: one.timed[:], intact: 1}
	return &one.evaluation
}

// awaitsState reports whether a leader's commands must wait for the apply worker or for a commit. Either touches the member again.
func (q *proposer) awaitsState(m *member) bool {
	if m.core.Role() != consensus.Leader {
		return false // they are refused
	}
	k := m.applier.Kind()
	if k == nil || q.evaluation != nil || q.confirming || q.AwaitsRelease((*queueObject)(m)) {
		return true
	}
	if m.appliedAt < q.LockedAt() && q.LockedAt() == m.core.LastIndex() { // only the lock tells which proposals can go on
		return true
	}
	if m.applier.Sealed() != 0 { // the leader must know whether the group is still sealed at the next entry, see neverUnknown
		return m.appliedAt < m.core.LastIndex()
	}
	evaluates := k.Evaluates() && (k.Object || !q.tooLarge && m.reaches(feature.Objects))
	return evaluates && max(m.handedOver, m.appliedAt) < m.core.LastIndex()
}

// evaluate takes care of the waiting commands, unless the group must run them as a state machine.
func (q *proposer) evaluate(m *member) bool {
	k := m.applier.Kind()
	if !k.Object && (!k.Evaluates() || q.tooLarge) {
		return false
	}
	if !k.Object && !m.reaches(feature.Objects) {
		if !k.Pristine {
			return false // it switches once all nodes can
		}
		// The fleet is new and has not heard all its nodes yet. Commands that were written for an object must not run on all members meanwhile.
		q.Refuse(func(_ int, p *queue.Proposal) error {
			if !p.IsCall() {
				return nil
			}
			return fmt.Errorf("group %q: not all nodes have said yet that they know objects: %w",
				m.spec.Name, applier.ErrTransferring)
		})
		return false
	}
	q.dropEarlierTerms(m)
	next := q.Next((*queueObject)(m))
	if len(next) == 0 {
		return true
	}
	e := newEvaluation(m, len(next))
	e.now, e.rules = m.stamp(), m.nextRules()
	for i := range e.items {
		p := &next[i]
		e.items[i], e.locks = p.Item, e.locks || p.WantsLock()
		if p.Verdicts != nil && m.reaches(feature.TrackedKeys) {
			e.verdicts, p.Verdicts = p.Verdicts, nil
		}
	}
	q.evaluation = e
	m.applier.Do(e.run)
	return true
}

// run evaluates the items on the apply worker.
func (e *evaluation) run(w *applier.Worker) {
	m := e.member
	m.builds().GuardShape(w.State())
	leader := m.asLeader(w.State(), e.rules)
	leader.Observer, leader.Verdicts = e, e.verdicts
	done, err := w.Evaluate(leader, e.now, e.items)
	offers := m.advisor().OffersFor(w.State(), e.items, done, err)
	if err == nil {
		e.timerOffer = m.advisor().OfferForTimers(w.State(), done)
	}
	if err == nil && done.RewindFailure != nil {
		e.passRewindOn(done.RewindFailure)
	}
	if err == nil && offers == nil && done.Claims != nil && m.host.config.Indexes != nil && !e.postpones(done) {
		e.confirm(done, leader.Cut)
		return
	}
	m.loop.call(func() { m.queue.evaluated(m, e, done, offers, err) })
}

// evaluated proposes the results of an evaluation.
func (q *proposer) evaluated(
	m *member, e *evaluation, done *trial.Evaluation, offers map[int]*handover.Offer, err error,
) {
	if q.evaluation != e {
		return // its commands were refused meanwhile
	}
	q.evaluation = nil
	m.loop.touch(m)
	if e.intact < len(e.items) && (offers != nil || err == nil && done.Items > e.intact) {
		return // one of its items was refused meanwhile, so the others run again
	}
	if offers != nil {
		q.passOn(m, offers)
		return
	}
	if errors.Is(err, protocol.ErrDiffers) || errors.Is(err, object.ErrUnreadRows) {
		m.fail(err)
		return
	}
	if errors.Is(err, group.ErrStateMismatch) { // the commands were written for an object, so they must not run as those of a state machine
		q.RefuseAll(fmt.Errorf("group %q: %v: %w", m.spec.Name, err, applier.ErrTransferring))
		return
	}
	if err != nil {
		q.tooLarge = true
		m.host.troubles.Set(&m.spec, trouble.NotAnObject, err.Error())
		return
	}
	if m.fenced != 0 || done.Entry == nil || q.postpone(e, done) || q.refuseForMemory(m, done) {
		return
	}
	if len(done.Entry) > reserve.MaxDrawn && m.host.wal.Full() && !m.mayRelease(&e.items[0], len(done.Entry)) { // a small command that frees space may still change much
		q.RefuseAll(errortable.Errorf(errortable.ErrDiskFull, "group %q: the disk of node %s is full; free some space",
			m.spec.Name, m.host.node))
		return
	}
	for _, run := range done.Runs {
		if run.Err != nil {
			m.applier.LogPanic(run.Err)
			m.host.troubles.NoteUnreadable(&m.spec, run.Err, m.host.exec.Monotonic())
		}
	}
	m.traffic.Add(m.loop.now(), done.Items, 0)
	n := done.Items
	proposals := q.Waiting()[:n]
	for i := range proposals {
		e.timed[i].Locked, proposals[i].Evaluated = proposals[i].Locked, &e.timed[i]
	}
	q.Proposing(n, m.core.LastIndex()+1)
	err = m.proposeEntry(done.Entry, nil, done.Timers, proposals, done.Runs)
	q.Pop(n)
	if err != nil {
		q.RefuseAll(err) // they must not overtake
	} else if e.timerOffer != nil { // the entry puts the timer off, so the next leader tries it a moment later
		m.handOver(e.timerOffer)
	}
}
