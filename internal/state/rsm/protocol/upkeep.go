package protocol

import (
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Wake lets a dormant group begin the life that the catalog has given it.
type Wake struct {
	Life uint64
}

// Request packs w for sending.
func (w Wake) Request() Request { return Request{Kind: RequestWake, number: w.Life} }

// Wake unpacks a RequestWake.
func (r *Request) Wake() Wake { return Wake{Life: r.number} }

// LifeReported is the chore that tells a group which of its lives the catalog knows.
type LifeReported struct {
	Group ident.GroupID
	Life  uint64
}

// Request packs l for sending.
func (l LifeReported) Request() Request {
	return Request{Kind: ChoreReported, stamp: uint64(l.Group), number: l.Life}
}

// LifeReported unpacks a ChoreReported.
func (r *Request) LifeReported() LifeReported {
	return LifeReported{Group: ident.GroupID(r.stamp), Life: r.number}
}

// ForgetRejections ends a dormant group for good, if it keeps only old rejections. Otherwise the Status of the answer
// is StatusPending, and its Number is when to ask again, in ns since 1970. It needs feature.ForgottenRejections.
type ForgetRejections struct{}

// Request packs the request for sending.
func (ForgetRejections) Request() Request { return Request{Kind: RequestForgetRejections} }

// CancelTimers removes timers of one operation. In a state machine it needs feature.HeldTimers.
type CancelTimers struct {
	Operation string
	Key       []byte
	Waiting   bool // ignore Key, and remove the timers that wait for a build
}

// Request packs c for sending.
func (c CancelTimers) Request() Request {
	return Request{Kind: RequestCancelTimers, name: c.Operation, Body: c.Key, brief: c.Waiting}
}

// CancelTimers unpacks a RequestCancelTimers.
func (r *Request) CancelTimers() CancelTimers {
	return CancelTimers{Operation: r.name, Key: r.Body, Waiting: r.brief}
}

// RetryTimers makes the failed and the failing timers of an object due, with all their retries. The Number of the
// answer counts them. Its Status is StatusPending if more are left for another request, and StatusBusy if the pending
// timers have no room for more. It needs feature.FailedTimers, so it is sent only to objects that report such timers.
type RetryTimers struct {
	Operation string // empty for all
	Discard   bool   // remove the failed timers instead, and leave the failing ones alone
}

// Request packs t for sending.
func (t RetryTimers) Request() Request {
	return Request{Kind: RequestRetryTimers, name: t.Operation, brief: t.Discard}
}

// RetryTimers unpacks a RequestRetryTimers.
func (r *Request) RetryTimers() RetryTimers { return RetryTimers{Operation: r.name, Discard: r.brief} }

// AskIndex asks an object about its part of a global index. It needs feature.GlobalIndexes.
type AskIndex struct {
	Inquiry []byte // in globalindex.InquiryFormat
	IsProbe bool   // a probe does not wait for a lock
}

// Request packs a for sending.
func (a AskIndex) Request() Request {
	return Request{Kind: RequestIndex, Body: a.Inquiry, brief: a.IsProbe}
}

// AskIndex unpacks a RequestIndex.
func (r *Request) AskIndex() AskIndex { return AskIndex{Inquiry: r.Body, IsProbe: r.brief} }

// SkipItem takes one item out of its consumer's pending batch. The effect keeps its ID and its place, also if its
// object has ended. The Number of the answer is how many pending batches have the item, which is skipped only if that
// is one. It needs feature.NamedStreams.
type SkipItem struct {
	Consumer string
	Item     group.Position
}

// Request packs s for sending.
func (s SkipItem) Request() Request {
	return Request{Kind: RequestSkipItem, name: s.Consumer, number: s.Item.Number, stamp: s.Item.Incarnation}
}

// SkipItem unpacks a RequestSkipItem.
func (r *Request) SkipItem() SkipItem {
	return SkipItem{Consumer: r.name, Item: group.Position{Incarnation: r.stamp, Number: r.number}}
}
