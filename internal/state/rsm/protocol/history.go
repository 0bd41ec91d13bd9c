package protocol

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A HistoryVerb says what a RequestHistory asks for.
type HistoryVerb uint64

// The verbs. StatusPending means that the request must be repeated.
const (
	HistorySettle HistoryVerb = iota // makes the time To readable
	HistoryDrop                      // drops all changes
	HistoryFree                      // likewise, for a disk that is short of space
	RewindRelease                    // its answer is that of RewindApply if the object has begun, or has the number of a later rewind that holds it
	RewindFreeze                     // its answer has the earliest At
	RewindApply                      // its answer has the failure of a step, or StatusDeclined and the life of an object that must first be woken
)

// FutureTolerance is how far a time may be ahead of a node's clock, so that a read waits for it and is not refused.
const FutureTolerance = 2 * time.Second

var rewindFormat = typedef.NewFormat[history.Rewind]()

// HistoryRequest returns a RequestHistory. Of r it needs Number, To, At, FireTimers and By, as far as the verb uses them.
func HistoryRequest(verb HistoryVerb, r history.Rewind) Request {
	return Request{Kind: RequestHistory, number: uint64(verb), Body: rewindFormat.Append(nil, r)}
}

// Verb returns the verb of a RequestHistory.
func (r *Request) Verb() HistoryVerb { return HistoryVerb(r.number) }

// NeedsSpace reports whether a RequestHistory must wait while a disk is full.
func (r *Request) NeedsSpace() bool { return r.Verb() >= RewindFreeze }

// Errors of these requests.
var (
	ErrHistoryTooEarly = fmt.Errorf("all nodes must run a release after 4: finish the upgrade: %w", history.ErrUnknown)
	ErrFrozen          = errortable.Errorf(errortable.ErrLocked,
		"it takes no commands until a rewind is complete: see fleetctl rewind --status")
)

// ErrFuture returns an error if a time is too far ahead of a clock.
func ErrFuture(at, now int64) error {
	if at > now+int64(FutureTolerance) {
		return fmt.Errorf("that time is in the future, since it is now %s: %w", history.Format(now), history.ErrUnknown)
	}
	return nil
}

// TrimRequest returns a request whose entry trims the history, and does not move the group's time.
func TrimRequest() Request { return HistoryRequest(HistorySettle, history.Rewind{}) }

// Rewind returns what HistoryRequest has put into the request.
func (r *Request) Rewind() (history.Rewind, error) { return rewindFormat.Decode(r.Body) }

// VerbOf returns the verb of an item that has a RequestHistory.
func VerbOf(it *Item) (verb HistoryVerb, ok bool) {
	if KindOf(it) != RequestHistory {
		return 0, false
	}
	_, r, _ := ReadItem(it.Body)
	return r.Verb(), true
}

// Freezes reports whether an item is the first request of a rewind.
func Freezes(it *Item) bool {
	verb, ok := VerbOf(it)
	return ok && verb == RewindFreeze
}

// CheckWatch refuses a watch of the past.
func CheckWatch(query []byte, o *calloption.Options) error {
	if typedef.ReadQuery(query).At != 0 || o.AsOf != 0 {
		return fmt.Errorf("%w: the past does not change, so AsOf is only for queries", group.ErrInvalidArgument)
	}
	return nil
}
