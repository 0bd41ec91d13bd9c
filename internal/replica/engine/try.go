package engine

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A trialRun is one typedef.Trial on its way to the apply worker.
type trialRun struct {
	calls *Calls
	query []byte
	trial typedef.Trial
	left  func() error
	trace func(*timing.Call) // may be nil
	done  func(answer []byte, err error)

	received int64 // see scheduler.Elapsed
	used     tables.Usage
	claims   *globalindex.Claims // of its last run
	verdicts *globalindex.Verdicts
}

// Try serves a query that is a typedef.Trial through this node's member, which must lead. done is called exactly once, from any goroutine, and must
// not block. left returns an error once the caller has given up. trace may be nil.
func (h *Calls) Try(
	g ident.GroupID, query typedef.Query, left func() error, trace func(*timing.Call), done func(answer []byte, err error),
) {
	if query.Trial == nil {
		done(nil, protocol.ErrBadRequest)
		return
	}
	t := h.admitTrial(*query.Trial)
	r := &trialRun{
		calls: h, query: query.Encoded, trial: t, left: left, trace: trace, done: done, received: scheduler.Elapsed(h.exec),
	}
	// The commit or a check validates what a call has read, so it needs no quorum. It only waits for a prepared transaction, which would make it conflict.
	m, err := h.leading(g)
	if err != nil || t.Mode != typedef.Try || m.applier.Leadership.Leading() == 0 {
		h.Grant(g, r.granted)
		return
	}
	m.traffic.Add(h.exec.Monotonic(), 0, 1)
	if m.applier.Ledger().ReadsWait && !t.Holding {
		h.grant(g, reads.ForTrial, r.granted)
	} else {
		r.granted(ReadGrant{Member: m}, nil)
	}
}

// admitTrial returns a copy of a trial for one attempt. During an upgrade from release 6, it declines to track the keys
// of an object's first call.
func (h *Calls) admitTrial(t typedef.Trial) typedef.Trial {
	t.Steps = slices.Clone(t.Steps)
	if t.Mode == typedef.Try && len(t.Steps) == 1 && !t.Short && h.versions.FleetHas(feature.TransactionFunctions) &&
		!h.versions.FleetHas(feature.TrackedKeys) {
		t.Steps[0].Tracked = false
	}
	return t
}

func (r *trialRun) granted(grant ReadGrant, err error) {
	m := grantor(grant)
	if err == nil {
		err = m.applier.Busy()
	}
	if err != nil {
		r.done(nil, err)
		return
	}
	m.stay.used.Store(true)
	m.applier.DoOrDrop(func(w *applier.Worker) {
		began := scheduler.Elapsed(r.calls.exec)
		answer, err := r.run(m, w)
		r.report(&grant, began)
		if r.trial.Mode != typedef.Try && r.calls.Expired(grant) {
			answer, err = nil, ErrLeaseOver
		}
		if err == nil && r.claims != nil && m.host.config.Indexes != nil {
			r.checkClaims(grant, answer)
		} else {
			r.answer(m, answer, err)
		}
	}, func() {
		err := m.applier.Ended()
		if errors.Is(err, applier.ErrUnloaded) {
			err = &NotLeaderError{Group: m.spec.Name} // the next attempt loads it
		}
		r.done(nil, err)
	})
}

func (r *trialRun) answer(m *member, answer []byte, err error) {
	if err != nil || !m.applier.HasQueryHook() {
		r.done(answer, handOverFor(err))
		return
	}
	r.calls.exec.Go(func() { // as after other queries, the hook does not keep the object from applying entries
		m.applier.Queries.Tried(&r.trial, answer)
		r.done(answer, nil)
	})
}

func (r *trialRun) run(m *member, w *applier.Worker) ([]byte, error) {
	if err := r.left(); err != nil {
		return nil, err
	}
	if m.applier.AwaitsRestore() {
		return nil, m.applier.RestoreError()
	}
	if size, limit := len(r.query), m.applier.Config().MaxCommandBytes; size > limit && r.trial.Mode == typedef.Try {
		return nil, fmt.Errorf("%w: the calls of a transaction have %d bytes, and MaxCommandBytes allows %d", group.ErrCommandTooLarge, size, limit)
	}
	m.builds().GuardShape(w.State())
	rules := max(m.host.Versions.fleetRules(), feature.TransactionFunctions.Since()) // the caller's node knows that the fleet has reached it
	leader := m.asLeader(w.State(), rules)
	leader.Used, leader.Claims, leader.Verdicts = &r.used, &r.claims, r.verdicts
	a, err := w.Try(leader, r.calls.clock.Now().UnixNano(), r.trial)
	if err != nil {
		return nil, err
	}
	return typedef.TrialAnswerFormat.Append(make([]byte, 0, 64+len(a.Result)), a), nil
}

// report describes a trial that was slow or is traced. It has run since began.
func (r *trialRun) report(grant *ReadGrant, began int64) {
	now := scheduler.Elapsed(r.calls.exec)
	if r.trace == nil && !r.calls.Timing().Slow(time.Duration(now-r.received)) {
		return
	}
	a, waits := &grantor(*grant).applier, &grant.Waits
	c := a.Describe(timing.Trial, r.trial.Operation())
	c.Rows = applier.RowsOf(r.used)
	c.Add(timing.Queue, waits.Early)
	c.Add(timing.Quorum, waits.Quorum)
	c.Add(inflight.WaitPhase(waits.Locked), waits.Applied)
	c.Add(timing.Queue, time.Duration(began-r.received)-c.Took())
	c.Add(timing.Code, time.Duration(now-began))
	a.Report(c, r.trace)
}

// staysForTrials returns how long a leader should stay in memory, because transaction functions may come back for what
// it remembers of their trials. Without that, a function must check its objects again or start over, and would find
// the leader unloaded again each time.
func (m *member) staysForTrials() (left time.Duration) {
	if m.role == consensus.Leader { // while its apply worker is busy, it cannot be unloaded anyway
		m.applier.TryRead(func(s *rsm.State) { left = s.TrialsMatterFor(m.host.Clock.Now().UnixNano()) })
	}
	return left
}

// TryNew serves a trial for an object that has no replicas, see rsm.TryNew. known is false if this node does not have the type.
func (h *Calls) TryNew(name, typeName string, query typedef.Query, absent bool) (answer []byte, known bool, err error) {
	typ, known := h.types[typeName]
	if !known || query.Trial == nil {
		return nil, known, protocol.ErrBadRequest
	}
	t := h.admitTrial(*query.Trial)
	var indexes *globalindex.Policy
	if x := h.config.Indexes; x != nil && t.Tracked() {
		if p := x.Policy(typeName, 0); p != nil && len(p.Indexes) > 0 { // a new fleet is about to record those of this build
			indexes = p
		}
	}
	var a typedef.TrialAnswer
	h.calls.Run(0, name, applier.OnStuck(nil), func(slot *watchdog.Slot) {
		if len(t.Steps) > 0 {
			slot.Set(watchdog.Query, []byte(typedef.Operation(t.Steps[len(t.Steps)-1].Body)), 0)
		}
		var cause error
		a, cause, err = rsm.TryNew(typ, name, h.clock.Now(), t, absent, indexes)
		h.appliers.LogPanic(typeName, name, cause)
	})
	return typedef.TrialAnswerFormat.Append(nil, a), true, err
}
