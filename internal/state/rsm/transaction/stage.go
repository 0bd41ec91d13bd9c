package transaction

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/state/rsm/attempt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Stage keeps other work away from a locked object, and serves the requests of transactions. In a state machine all its fields are nil.
type Stage struct {
	stage.Idle
	Draft     *trial.Draft
	Others    Others
	Rehearsal *Rehearsal
	Attempts  *attempt.Records

	series    series
	staysFree bool  // once the lock is released, no other transaction gets it in this entry
	broken    error // see commit
}

// Others are the stages whose own work needs an entry that begins without a lock.
type Others interface {
	// HaveWork reports whether a timer or the upkeep of tables is due.
	HaveWork() bool
}

// Begin implements stage.Stage.
func (s *Stage) Begin([]protocol.Item) {
	if s.Draft.State.Ledger.Locked() {
		s.staysFree = s.Others.HaveWork()
	} else {
		s.Rehearsal.forget()
	}
}

// Admits implements stage.Stage.
func (s *Stage) Admits(it *protocol.Item, _ lifecycle.Action) bool {
	if l := s.Draft.State.Ledger; l.Locked() {
		head := protocol.Peek(it)
		var successors []protocol.ID
		if head.Kind == protocol.RequestResolve { // no other item depends on them
			successors = Successors(l)
		}
		return s.series.takes(it, head, l) || Passes(it, head, l.Holder(), successors)
	}
	if !s.staysFree {
		return true
	}
	kind := protocol.KindOf(it)
	return kind != protocol.RequestBegin && kind != protocol.RequestPrepare
}

// Finish implements stage.Stage.
func (s *Stage) Finish() error { return s.broken }

// Passes reports whether an item can be evaluated while a transaction holds the object. All others wait in their order.
func Passes(it *protocol.Item, head protocol.Head, holder protocol.ID, successors []protocol.ID) bool {
	switch it.Kind {
	case protocol.ItemCommand, protocol.ItemTime, protocol.ItemEndUnused:
		return false
	case protocol.ItemRequest:
		switch head.Kind {
		case protocol.RequestBegin:
			return head.TakesOver(it, holder)
		case protocol.RequestCommand, protocol.RequestDeliver, protocol.RequestSkipItem, protocol.RequestDirect, protocol.RequestVoted, protocol.RequestHistory:
			return false
		case protocol.RequestRetryTimers: // it would take room that the holder counts on
			return false
		case protocol.RequestIndex:
			return head.IsProbe()
		case protocol.RequestCollect:
			return head.Transaction() != holder
		case protocol.RequestPrepare:
			return head.Transaction() == holder || head.NoWait() || head.TakesOver(it, holder)
		case protocol.RequestResolve:
			return !slices.Contains(successors, head.Transaction())
		}
	}
	return true
}

// Conflicts reports whether an item is a prepare that does not wait, of another transaction than the holder.
func Conflicts(it *protocol.Item, head protocol.Head, holder protocol.ID) bool {
	return head.NoWait() && head.Transaction() != holder && !head.TakesOver(it, holder)
}

// A call is one request that the stage serves.
type call struct {
	*stage.Context
	stage    *Stage
	ends     bool     // the steps that it has rehearsed end the object
	tookOver string   // the encoded hold whose place it has taken
	groups   []string // of the transaction, if the request names them
}

// Serve implements stage.Server.
func (s *Stage) Serve(context *stage.Context, r *protocol.Request) (protocol.Answer, error) {
	if d := s.Draft; d != nil {
		d.Transaction = transactionOf(r)
		defer func() { d.Transaction = protocol.ID{} }()
	}
	switch c := (&call{Context: context, stage: s}); r.Kind {
	case protocol.RequestBegin:
		c.takeOver(r)
		return c.begin(new(r.Begin()))
	case protocol.RequestCollect:
		return c.collect(r.Collect().Transaction)
	case protocol.RequestPrepare:
		if r.PreparesDirect() {
			return c.prepareDirect(new(r.DirectPrepare()))
		}
		c.takeOver(r)
		p := r.Prepare()
		if p.Attempt == protocol.Hold && p.Transaction.IsHold() {
			return c.takeHold(p.Transaction)
		}
		return c.prepare(&p)
	case protocol.RequestVoted:
		return c.decideDirect(r)
	case protocol.RequestDecline:
		decline := r.Decline()
		return protocol.Answer{Status: decline.Status, Body: []byte(decline.Cause)}, nil
	case protocol.RequestDecide:
		decide := r.Decide()
		d, ok := decodeDecision(decide.Decision)
		if !ok {
			return protocol.Answer{}, protocol.ErrBadRequest
		}
		d.Attempt = decide.Attempt
		c.decide(decide.Transaction, d)
	case protocol.RequestFallBack:
		fallBack := r.FallBack()
		return c.fallBack(fallBack.Transaction, fallBack.Conflict), nil
	case protocol.RequestRelease:
		release := r.Release()
		c.releaseAttempt(release.Transaction, release.Attempt)
	case protocol.RequestResolve:
		resolve := r.Resolve()
		c.resolve(resolve.Transaction, resolve.LockToken, resolve.Outcome)
	case protocol.RequestInquire:
		inquiry := r.Inquire()
		return c.inquire(inquiry.Transaction, inquiry.Participant), nil
	case protocol.ChoreForget:
		c.Remove(ledger.KeyFor(ledger.RecordDecision, r.Forget().Transaction))
	}
	return protocol.Answer{}, nil
}

// transactionOf returns the transaction whose steps a request runs while other objects may be locked for it, or zero.
func transactionOf(r *protocol.Request) protocol.ID {
	switch r.Kind {
	case protocol.RequestPrepare:
		return r.Head().Transaction()
	case protocol.RequestVoted:
		v, _ := r.Voted()
		return v.Transaction
	}
	return protocol.ID{}
}
