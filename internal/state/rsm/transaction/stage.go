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
		var successors []protocol.ID
		if protocol.KindOf(it) == protocol.RequestResolve { // no other item depends on them
			successors = Successors(l)
		}
		return s.series.takes(it, l) || Passes(it, l.Holder(), successors)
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
func Passes(it *protocol.Item, holder protocol.ID, successors []protocol.ID) bool {
	switch it.Kind {
	case protocol.ItemCommand, protocol.ItemTime, protocol.ItemEndUnused:
		return false
	case protocol.ItemRequest:
		switch r := protocol.Peek(it); r.Kind {
		case protocol.RequestBegin:
			return takesOver(it, holder)
		case protocol.RequestCommand, protocol.RequestDeliver, protocol.RequestSkipItem, protocol.RequestDirect, protocol.RequestVoted, protocol.RequestHistory:
			return false
		case protocol.RequestIndex:
			return r.Brief
		case protocol.RequestCollect:
			return r.ID != holder
		case protocol.RequestPrepare:
			return r.ID == holder || r.Brief || takesOver(it, holder)
		case protocol.RequestResolve:
			return !slices.Contains(successors, r.ID)
		}
	}
	return true
}

// Conflicts reports whether an item is a prepare that does not wait, of another transaction than the holder.
func Conflicts(it *protocol.Item, holder protocol.ID) bool {
	if it.Kind != protocol.ItemRequest {
		return false
	}
	r := protocol.Peek(it)
	return r.Kind == protocol.RequestPrepare && r.Brief && r.ID != holder && !takesOver(it, holder)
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
		return c.begin(r)
	case protocol.RequestCollect:
		return c.collect(r.ID)
	case protocol.RequestPrepare:
		if r.PreparesDirect() {
			return c.prepareDirect(r)
		}
		if c.takeOver(r); protocol.Attempt(r.Number) == protocol.Hold && r.ID.IsHold() {
			return c.takeHold(r.ID)
		}
		return c.prepare(r)
	case protocol.RequestVoted:
		return c.decideDirect(r)
	case protocol.RequestDecline:
		return protocol.Answer{Status: protocol.Status(r.Number), Body: []byte(r.Name)}, nil
	case protocol.RequestDecide:
		d, ok := decodeDecision(r.Body)
		if !ok {
			return protocol.Answer{}, protocol.ErrBadRequest
		}
		d.Attempt = protocol.Attempt(r.Number)
		c.decide(r.ID, d)
	case protocol.RequestFallBack:
		return c.fallBack(r.ID, r.Name), nil
	case protocol.RequestRelease:
		c.releaseAttempt(r.ID, protocol.Attempt(r.Number))
	case protocol.RequestResolve:
		c.resolve(r.ID, r.Number, r.Body)
	case protocol.RequestInquire:
		return c.inquire(r.ID, r.Name), nil
	case protocol.ChoreForget:
		c.Remove(ledger.KeyFor(ledger.RecordDecision, r.ID))
	}
	return protocol.Answer{}, nil
}

// transactionOf returns the transaction whose steps a request runs while other objects may be locked for it, or zero.
func transactionOf(r *protocol.Request) (id protocol.ID) {
	switch r.Kind {
	case protocol.RequestPrepare:
		return r.ID
	case protocol.RequestVoted:
		copy(id[:], r.Type)
	}
	return id
}
