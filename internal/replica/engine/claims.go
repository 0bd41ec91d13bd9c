package engine

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// An evaluation whose commands take keys of unique global indexes is proposed only once these are granted. It is the very entry that was evaluated, so
// it does not matter that a command may make other keys when it runs again. If a key is refused, the same items are evaluated again with the verdict. No
// later item joins them, because the verdict would be older than its call.

// Indexes is what a host needs of global indexes.
type Indexes interface {
	// Policy returns what an object must follow, or nil if this node cannot know. It must not wait.
	Policy(typeName string, g ident.GroupID) *globalindex.Policy
	// Confirm adds verdicts on claims, and sets Again unless all are granted. It then calls done, from any goroutine. It must not block.
	Confirm(c *globalindex.Claims, v *globalindex.Verdicts, done func())
	// SendEntries runs the effect that passes the changes of an object to its indexes.
	SendEntries(ctx context.Context, of effects.Names, arg []byte) error
}

// confirm finishes an evaluation that has claims. cut is the number of the backup that it has known.
func (e *evaluation) confirm(done *trial.Evaluation, cut uint64) {
	m := e.member
	if e.verdicts == nil {
		e.verdicts = new(globalindex.Verdicts)
	}
	if len(done.Claims.Relied) == 0 {
		e.claim(done, cut)
		return
	}
	m.loop.call(func() {
		if m.queue.evaluation == e {
			m.reads.RaiseBarrier((*reader)(m), e, m.queue.evaluation)
			e.claim(done, cut)
		}
	})
}

func (e *evaluation) claim(done *trial.Evaluation, cut uint64) {
	m := e.member
	m.host.config.Indexes.Confirm(done.Claims, e.verdicts, func() {
		m.loop.call(func() {
			switch q := &m.queue; {
			case q.evaluation != e:
			case !e.verdicts.Again && m.host.Clock.Cut() == cut: // else the key may have become free after a backup has read its owner
				q.evaluated(m, e, done, nil, nil)
			case e.intact < len(e.items) || !m.running():
				q.evaluation = nil
				m.loop.touch(m)
			default:
				m.applier.Do(e.run)
			}
		})
	})
}

// postponed returns the error with which the leader refuses an item instead of answering it, or nil. A command that
// has found an index unavailable goes back to its caller's node, which tries again. A transaction may hold locks
// elsewhere, so it waits only for the leader to read the catalog. Timers and messages have their own ways to wait.
func (e *evaluation) postponed(done *trial.Evaluation, item int) error {
	if item >= done.Items {
		return nil
	}
	it, err := &e.items[item], done.Runs[done.Timers+item].Err
	if !done.AwaitsCatalog && !globalindex.IsUnavailable(err) {
		return nil
	}
	switch kind := protocol.KindOf(it); {
	case done.AwaitsCatalog && kind.Locks():
		return globalindex.Postponed(e.member.spec.Name, globalindex.ErrUnread)
	case globalindex.IsUnavailable(err) && (it.Kind == protocol.ItemCommand || kind == protocol.RequestCommand):
		return globalindex.Postponed(e.member.spec.Name, err)
	}
	return nil
}

// postpones reports whether postponed refuses any item, or any is contended.
func (e *evaluation) postpones(done *trial.Evaluation) bool {
	for i := 0; (len(done.Runs) > 0 || done.AwaitsCatalog) && i < done.Items; i++ {
		if e.postponed(done, i) != nil {
			return true
		}
	}
	return len(done.Contended) > 0
}

// postpone removes such items, and reports whether there were any. The evaluation must then be dropped.
func (q *proposer) postpone(e *evaluation, done *trial.Evaluation) bool {
	if !e.postpones(done) {
		return false
	}
	if len(done.Contended) > 0 {
		q.stepAside(e, done.Contended)
	} else {
		q.Refuse(func(i int, _ *queue.Proposal) error { return e.postponed(done, i) })
	}
	return true
}

// stepAside takes the items at some positions out of the queue until the other writes of their keys have ended. The
// object goes on meanwhile, since those writes may need it.
func (q *proposer) stepAside(e *evaluation, positions []int) {
	m := e.member
	aside := q.StepAside(positions, len(e.items))
	aside[0].Verdicts = e.verdicts.Recalled()
	resume := func(ended bool) {
		for i := range aside {
			if p := &aside[i]; ended {
				p.Locked = true
				m.host.Calls.offer(m.spec.Group, p)
			} else {
				p.Done(nil, globalindex.Postponed(m.spec.Name, globalindex.ErrContended))
			}
		}
	}
	if e.verdicts.Await != nil {
		e.verdicts.Await(resume)
	} else { // the other write is a transaction in this very evaluation
		resume(false)
	}
}

// checkClaims finishes a trial whose calls take keys. If one is taken, the trial runs again.
func (r *trialRun) checkClaims(grant ReadGrant, answer []byte) {
	if r.verdicts == nil {
		r.verdicts = new(globalindex.Verdicts)
	}
	grantor(grant).host.config.Indexes.Confirm(r.claims, r.verdicts, func() {
		if r.verdicts.Again {
			r.granted(grant, nil)
		} else {
			r.answer(grantor(grant), answer, nil)
		}
	})
}
