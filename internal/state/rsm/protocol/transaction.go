package protocol

import (
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// An Attempt is a way to lock the participants of a transaction. Each lock, prepare, release and decision names one.
//
// Releases 4 and 5 began a transaction of more than two groups with a Parallel lock in its coordinator. Such a transaction falls back to Ordered
// with an entry of the coordinator, which comes before any release. A deposed leader may have got all locks of the parallel attempt, and from that
// entry on its decision is ignored. So no decision commits a lock that is released.
type Attempt uint64

const (
	// Ordered locks one group after another, by name. Its locks stay until the decision.
	Ordered Attempt = iota
	// Parallel asks all groups at once. Its locks can be released before the decision.
	Parallel
	// Direct marks the prepare of a direct transaction. Its lock is a Parallel one if the prepare does not wait, and otherwise an Ordered one.
	Direct
	// Hold marks a prepare that has no steps, and asks for a hold. Its lock is an Ordered one whose ID IsHold.
	Hold
)

// IsHold reports whether a lock only holds its object for a transaction function.
func (id ID) IsHold() bool { return string(id[len(id)-len(typedef.HoldMark):]) == typedef.HoldMark }

// ReadHold returns the ID in some bytes, and whether it is that of a hold.
func ReadHold(b []byte) (ID, bool) {
	if len(b) != len(ID{}) {
		return ID{}, false
	}
	return ID(b), ID(b).IsHold()
}

// A HoldRef names the hold whose place a request takes. It has the bytes of the ID as the caller gave them. Any other
// bytes, or none, match no hold.
type HoldRef string

// TakesOver reports whether a begin or a prepare takes the place of a hold.
func (r *Request) TakesOver(holder ID) bool {
	if r.id.IsHold() && (holder[0]&typedef.RenewedHold != 0 || r.id[0]&typedef.RenewedHold == 0) {
		return false // it passes the queue, so a hold is renewed only once
	}
	return holder.IsHold() && r.reply == string(holder[:])
}

// StatusResult returns an encoded answer that promises nothing, so that a leader can give it without an entry: StatusBusy for an item that Conflicts,
// or StatusPending for an inquiry.
func StatusResult(s Status) []byte { return binfmt.AppendNumbers([]byte{resultOK}, uint64(s), 0, 0) }

// DirectID returns the ID of a direct transaction, for numbers that no other one has.
func DirectID(unique ...uint64) ID { return HashOf(binfmt.AppendNumbers([]byte("direct"), unique...)) }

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
	return r.Kind == RequestPrepare && Attempt(r.number) == Direct
}

// HoldsOthers reports whether the transaction of a prepare already keeps others away from some group.
func (r *Request) HoldsOthers() bool {
	return r.Kind == RequestPrepare && (!r.PreparesDirect() || r.previous&prepareHoldsOthers != 0)
}

// SeriesOf returns the coordinator of a prepare that can lock its group together with others of that coordinator, and otherwise "".
func (r *Request) SeriesOf() string {
	if r.PreparesDirect() && !r.brief && r.previous&prepareInSeries != 0 {
		return r.name
	}
	return ""
}

// TakesHold reports whether a request asks for a hold.
func (r *Request) TakesHold() bool { return r.Kind == RequestPrepare && r.number == uint64(Hold) }

// RenewsHold reports whether a request asks for more time for a hold. The leader answers it without an entry:
// StatusDone, StatusPending if it is the last renewal, or StatusBusy if the hold has ended.
func (r *Request) RenewsHold() bool { return r.TakesHold() && r.reply == string(r.id[:]) }
