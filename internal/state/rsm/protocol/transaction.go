package protocol

import (
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
)

// An Attempt is a way to lock the participants of a transaction. Each lock, prepare, release and decision names one. A transaction of more than two
// groups begins with Parallel, and can fall back to Ordered once. Others, and all without feature.ParallelTransactions, have only Ordered.
//
// To fall back is an entry of the coordinator, and comes before any release. A deposed leader may have got all locks of the parallel attempt, and from
// that entry on its decision is ignored. So no decision commits a lock that is released.
type Attempt uint64

const (
	// Ordered locks one group after another, by name. Its locks stay until the decision.
	Ordered Attempt = iota
	// Parallel asks all groups at once. Its locks can be released, if their names come after the Conflict of the coordinator's lock.
	Parallel
	// Direct marks the prepare of a direct transaction. Its lock is an Ordered one.
	Direct
)

// StatusResult returns an encoded answer that promises nothing, so that a leader can give it without an entry: StatusBusy for an item that Conflicts,
// or StatusPending for an inquiry.
func StatusResult(s Status) []byte { return binfmt.AppendNumbers([]byte{resultOK}, uint64(s), 0, 0) }

// DirectID returns the ID of a direct transaction, for numbers that no other one has.
func DirectID(unique ...uint64) ID { return HashOf(binfmt.AppendNumbers([]byte("direct"), unique...)) }

// Decline returns the request that takes the place of a RequestDirect for which nothing is done. The caller gets the status.
func Decline(status Status) Request { return Request{Kind: RequestDecline, Number: uint64(status)} }

// Refusal returns the result that a leader gives without an entry, if it has dropped so many copies of a RequestDirect. It proves that nothing was
// done only to a caller that has sent no other copy.
func Refusal(status Status, copies int) []byte {
	return binfmt.AppendNumbers([]byte{resultOK}, uint64(status), 0, uint64(copies))
}

// RefusedCopies returns the number in a Refusal, or 0 for any other result of a RequestDirect.
func RefusedCopies(result []byte) int {
	body, _ := DecodeResult(result)
	if a, _ := DecodeAnswer(body); a.Status != StatusDone {
		return int(a.Number)
	}
	return 0
}

// PreparesDirect reports whether the request is the prepare of a direct transaction.
func (r *Request) PreparesDirect() bool {
	return r.Kind == RequestPrepare && Attempt(r.Number) == Direct
}

// KeyIsWithParticipant reports whether a RequestDirect has a key that its coordinator does not keep.
func (r *Request) KeyIsWithParticipant(coordinator string) bool {
	return r.ID != ID{} && r.Reply < coordinator
}

// Prepare returns the prepare for the participant of a RequestDirect. Its Type is the name of the caller's token, its Reply is empty or the caller's
// key and the byte Brief, and its Body has the steps of both groups.
func (r *Request) Prepare(id ID, coordinator string) Request {
	prepare := Request{Kind: RequestPrepare, ID: id, Name: coordinator, Number: uint64(Direct), Type: r.Name, Body: r.Body}
	if r.KeyIsWithParticipant(coordinator) {
		prepare.Reply = string(append(r.ID[:], binfmt.ByteOf(r.Brief)))
	}
	return prepare
}

// Voted returns what a RequestDirect becomes with the answer to its prepare. Its Number and Reply are those of the vote. Its Type has the ID of the
// transaction, and then those of earlier decisions that all participants know.
func (r *Request) Voted(id ID, vote Answer, forget []ID) Request {
	ids := append(make([]byte, 0, len(id)*(1+len(forget))), id[:]...)
	for _, known := range forget {
		ids = append(ids, known[:]...)
	}
	voted := *r
	voted.Kind, voted.Type, voted.Number, voted.Reply = RequestVoted, string(ids), vote.Number, string(vote.Body)
	return voted
}
