package engine

// A readBarrier holds back queries while an entry takes effect before it is committed. That happens if a command goes
// on after it has found a unique key taken: the key may be freed right after it was confirmed, and from then on every
// query must show the command. The barrier is only in memory, because a next leader either commits the entry before it
// answers a query, or never does.
type readBarrier struct {
	evaluation *evaluation // nil once that is proposed or dropped
	index      uint64      // the end of the log at that time
}

// raiseBarrier makes all later queries wait for an evaluation.
func (rs *reads) raiseBarrier(m *member, e *evaluation) {
	rs.checkBarrier(m)
	if rs.barrier == nil || rs.barrier.evaluation != e {
		rs.barrier = &readBarrier{evaluation: e}
		rs.standing.Store(nil)
	}
}

// checkBarrier follows the barrier's evaluation into the log, and removes the barrier once that is applied.
func (rs *reads) checkBarrier(m *member) {
	b := rs.barrier
	if b == nil || b.evaluation != nil && b.evaluation == m.queue.evaluation {
		return
	}
	if b.evaluation != nil {
		b.evaluation, b.index = nil, m.core.LastIndex()
		rs.answerReads(m)
	}
	if b.index <= m.appliedAt {
		rs.barrier = nil
	}
}

// waitsAtBarrier reports whether a round must wait for an evaluation. Afterward, it makes the round wait for the entry.
func (r *readRound) waitsAtBarrier() bool {
	if r.barrier == nil || !r.kind.awaitsDecision() {
		return false
	}
	r.index = max(r.index, r.barrier.index)
	return r.barrier.evaluation != nil
}
