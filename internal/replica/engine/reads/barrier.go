package reads

import "github.com/raftfleet/raftfleet/internal/base/atomics"

// A barrier holds back queries while an entry takes effect before it is committed. That happens if a command goes
// on after it has found a unique key taken: the key may be freed right after it was confirmed, and from then on every
// query must show the command. The barrier is only in memory, because a next leader either commits the entry before it
// answers a query, or never does.
type barrier struct {
	evaluation any    // nil once that is proposed or dropped
	index      uint64 // the end of the log at that time
}

// RaiseBarrier makes all later queries wait for an evaluation. running is as for CheckBarrier.
func (rs *Rounds) RaiseBarrier(m Member, e, running any) {
	rs.CheckBarrier(m, running)
	if rs.barrier == nil || rs.barrier.evaluation != e {
		rs.barrier = &barrier{evaluation: e}
		atomics.Store(&rs.standing, nil)
	}
}

// CheckBarrier follows the barrier's evaluation into the log, and removes the barrier once that is applied.
// running is the member's current evaluation, or nil.
func (rs *Rounds) CheckBarrier(m Member, running any) {
	b := rs.barrier
	if b == nil || b.evaluation != nil && b.evaluation == running {
		return
	}
	if b.evaluation != nil {
		b.evaluation, b.index = nil, m.Core().LastIndex()
		rs.Answer(m)
	}
	if b.index <= m.Applied() {
		rs.barrier = nil
	}
}

// waitsAtBarrier reports whether a round must wait for an evaluation. Afterward, it makes the round wait for the entry.
func (r *round) waitsAtBarrier() bool {
	if r.barrier == nil || !r.kind.awaitsDecision() {
		return false
	}
	r.index = max(r.index, r.barrier.index)
	return r.barrier.evaluation != nil
}
