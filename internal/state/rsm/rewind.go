package rsm

import (
	"bytes"
	"cmp"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A rewind freezes all its objects, applies its changes to each in steps, and releases them. Package undo sends these requests. Each can be repeated
// at any time, since an object remembers the number and the stage of its last rewind.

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
	return Request{Kind: RequestHistory, Number: uint64(verb), Body: rewindFormat.Append(nil, r)}
}

// NeedsSpace reports whether a RequestHistory must wait while a disk is full.
func (r *Request) NeedsSpace() bool { return HistoryVerb(r.Number) >= RewindFreeze }

// Errors of these requests.
var (
	ErrHistoryTooEarly = fmt.Errorf("all nodes must run a release after 4: finish the upgrade: %w", history.ErrUnknown)
	ErrFrozen          = retryable.Errorf(retryable.ErrLocked, "it takes no commands until a rewind is complete: see fleetctl rewind --status")
)

// ErrFuture returns an error if a time is too far ahead of a clock.
func ErrFuture(at, now int64) error {
	if at > now+int64(FutureTolerance) {
		return fmt.Errorf("that time is in the future, since it is now %s: %w", history.Format(now), history.ErrUnknown)
	}
	return nil
}

// Frozen reports whether a rewind holds the object.
func (l *Ledger) Frozen() bool { return l != nil && l.frozen }

// Reviving reports whether a rewind has woken the object, and has not yet given it its state. Callers must still find that it has ended.
func (s *State) Reviving() bool {
	if !s.Ledger.Frozen() || s.Ledger.Life() == 0 || !s.Object.Blank() {
		return false
	}
	r := s.Object.History()
	return r != nil && r.Rewind.Pending() && r.Rewind.Revives
}

// WaitsForRewind reports whether an item must not run while its object is frozen.
func WaitsForRewind(it *Item) bool {
	if it.Kind != ItemRequest {
		return it.Kind == ItemCommand
	}
	r := Request{Kind: peekItem(it.Body).Kind}
	return r.RunsCommand() || r.Locks()
}

func isForHistory(it Item) bool {
	return it.Kind == ItemRequest && peekItem(it.Body).Kind == RequestHistory
}

// Freezes reports whether an item is the first request of a rewind.
func Freezes(it *Item) bool {
	if !isForHistory(*it) {
		return false
	}
	_, r, _ := ReadItem(it.Body)
	return HistoryVerb(r.Number) == RewindFreeze
}

// onlySettles reports whether items only read or drop history. Their entry does not move the group's time, so it is no use of the object.
func onlySettles(items []Item) bool {
	for i := range items {
		if !isForHistory(items[i]) {
			return false
		}
		if _, r, _ := ReadItem(items[i].Body); HistoryVerb(r.Number) > HistoryFree {
			return false
		}
	}
	return len(items) > 0
}

var pending = Answer{Status: StatusPending}

// serveHistory serves a RequestHistory. No transaction holds the object, see Passes.
func (c *clerk) serveHistory(request *Request) (Answer, error) {
	r, err := rewindFormat.Decode(request.Body)
	verb, e := HistoryVerb(request.Number), c.object
	switch {
	case err != nil || e == nil: // no leader proposes this for a state machine
		return Answer{}, errBadRequest
	case c.Rules < HistoryRules:
		return Answer{}, ErrHistoryTooEarly
	case e.history == nil && (verb == HistorySettle || verb == RewindFreeze):
		return Answer{}, errKeepsNone
	case e.history == nil:
		return Answer{}, nil
	}
	switch h := e.history; verb {
	case HistorySettle:
		return e.settle(r.To), nil
	case HistoryDrop, HistoryFree:
		if h.Rewind.Pending() {
			return pending, nil
		}
		why := history.Dropped
		if verb == HistoryFree {
			why = history.NoSpace
		}
		if e.dropRemains(); !h.Empty() || h.Ended > h.Since {
			h.Restart(h.Floor, why)
		}
		e.nextResult()
		return Answer{}, nil
	case RewindFreeze:
		return e.freeze(r)
	case RewindApply:
		return e.applyRewind(r)
	case RewindRelease:
		return e.releaseRewind(r.Number), nil
	}
	return Answer{}, errBadRequest
}

// settle gives all later changes a later time. It waits for a time that has not come here, since the leader's time may lag by any amount.
// The sender refuses a time in the future.
func (e *evaluator) settle(at int64) Answer {
	h := e.history
	if at > max(e.wall, h.Floor) || h.Rewind.Pending() && at >= h.Rewind.At {
		return pending
	}
	h.Floor = max(h.Floor, at+1)
	return Answer{}
}

// freeze takes the place of an older rewind that has not begun to apply, since a recovered catalog may have forgotten that one.
func (e *evaluator) freeze(r history.Rewind) (Answer, error) {
	h := e.history
	switch last := h.Rewind; {
	case last != nil && last.Number > r.Number:
		return Answer{}, fmt.Errorf("%w: it has taken part in a rewind that began at %s by a clock that was ahead: try again after that time", group.ErrInvalidArgument, history.Format(last.Number))
	case last != nil && last.Number == r.Number:
		return Answer{Number: uint64(last.At)}, nil
	case e.resumeRevival() || last.Runs():
		return e.awaitSteps(), nil
	case h.Burying:
		return pending, nil
	}
	if err := h.Covers(r.To); err != nil {
		return Answer{}, err
	}
	h.Floor = max(h.Floor, r.To+1)
	h.Rewind = &history.Rewind{Number: r.Number, To: r.To, At: max(e.now, h.Floor) + 1}
	e.books().setNumber(counterFrozen, 1)
	return Answer{Number: uint64(h.Rewind.At)}, nil
}

func (e *evaluator) applyRewind(r history.Rewind) (Answer, error) {
	h, own := e.history, e.history.Rewind
	if own == nil || own.Number != r.Number || !own.Pending() {
		return Answer{}, nil
	}
	if own.Stage == history.Frozen {
		if l := e.state.Ledger; l.Dormant() {
			if data, err := h.Before(e.rows, history.After(own.To)).State(nil); err != nil || len(data) > 0 {
				own.Revives, own.At, own.FireTimers, own.By = err == nil, max(own.At, r.At), r.FireTimers, r.By
				return Answer{Status: StatusDeclined, Number: l.Life()}, err
			}
			own.Stage = history.Applied
			return Answer{}, nil
		}
		own.Stage, own.At, own.FireTimers, own.By = history.PuttingRows, max(own.At, r.At), r.FireTimers, r.By
		h.Floor = max(h.Floor, own.At)
		e.stepRewind()
	}
	if own.Pending() {
		return Answer{Status: StatusPending, Body: []byte(own.Failure)}, nil
	}
	return Answer{}, nil
}

func (e *evaluator) releaseRewind(number int64) Answer {
	h := e.history
	switch last := h.Rewind; {
	case last != nil && last.Number > number && e.state.Ledger.Frozen():
		return Answer{Number: uint64(last.Number)}
	case last != nil && last.Number > number:
		return Answer{}
	case e.resumeRevival() || last.Runs():
		return e.awaitSteps()
	case last.Pending() && last.Revives: // its wake may be in flight
		return Answer{Status: StatusDeclined, Number: e.state.Ledger.Life()}
	}
	if h.Rewind = (&history.Rewind{Number: number, Stage: history.Released}); e.state.Ledger.Frozen() {
		e.books().remove(counterFrozen)
	}
	return Answer{}
}

// awaitSteps returns the answer of an object whose rewind is running. It has the reason if the rewind makes no progress.
func (e *evaluator) awaitSteps() Answer {
	if e.leader.DiskFull {
		return Answer{Status: StatusPending, Body: []byte("its leader's disk is full")}
	}
	return Answer{Status: StatusPending, Body: []byte(e.history.Rewind.Failure)}
}

// resumeRevival begins the steps in an object that a rewind has woken and then abandoned. It would otherwise be left as a new one.
func (e *evaluator) resumeRevival() bool {
	h, r := e.history, e.history.Rewind
	if r == nil || r.Stage != history.Frozen || !r.Revives || e.state.Ledger.Dormant() {
		return false
	}
	r.Stage, h.Floor = history.PuttingRows, max(h.Floor, r.At)
	return true
}

// stepRewind goes on until the entry is large enough. A step that fails leaves only its Failure.
func (e *evaluator) stepRewind() {
	h, before := e.history, e.lastingMark()
	r := *h.Rewind
	h.at, h.label = r.At, history.Label{Operation: OperationRewind, Token: r.By}
	_ = e.state.before(0, upkeepOperation)
	past := h.Before(e.rows, history.After(r.To))
	var err error
	for more := false; err == nil && !more && r.Pending() && (r.Stage != history.PuttingState || !e.full()); {
		switch r.Stage {
		case history.PuttingRows:
			more, err = e.rewindRows(&r, past)
		case history.CancelingTimers, history.SettingTimers:
			more = e.rewindTimers(&r, past)
		default:
			var data []byte
			if data, err = past.State(e.data); err == nil {
				e.setUndecoded(data)
			}
		}
		if !more {
			r.Stage, r.Table, r.Cursor = r.Stage+1, "", nil
		}
	}
	if r.Failure, err = "", cmp.Or(err, past.Err()); err != nil {
		e.rollBack(before)
		h.Rewind.Failure, e.RewindFailure = fmt.Sprintf("%.1000s", err), err
		return
	}
	if *h.Rewind = r; r.Orphan && !r.Pending() {
		e.releaseRewind(r.Number)
	}
}

func (e *evaluator) rewindRows(r *history.Rewind, past *history.Past) (more bool, err error) {
	schema := cmp.Or(e.state.Build.Schema(), new(tables.Schema))
	all, err := schema.Rewound(past, e.leader.Members)
	tx := e.writing().Begin(schema)
	for _, t := range all {
		if t.Name < r.Table {
			continue
		}
		if t.Name > r.Table {
			if r.Table, r.Cursor = t.Name, nil; tx.StepIsFull() {
				return true, nil
			}
		}
		if r.Cursor, err = tx.PutBack(t, past, r.Cursor); err != nil || r.Cursor != nil {
			return true, err
		}
	}
	return false, err
}

// rewindTimers first cancels and shrinks timers, so that there is room for the others. It replaces one in place, so its key keeps counting as one timer.
func (e *evaluator) rewindTimers(r *history.Rewind, past *history.Past) (more bool) {
	var rest rows.Range
	if r.Cursor != nil {
		rest = rest.Rest(r.Cursor)
	}
	n := 0
	for w := range past.Written(history.TimerSpace, rest) {
		if n++; n > 1 && (n > buriedRows || e.full() || len(e.requests) > BatchBytes) {
			return true
		}
		operation, key := timerNamed(w.Key)
		present := e.state.Timers.Get(operation, key)
		want, _ := rewoundTimer(past, w, present, r.FireTimers, e.now)
		switch r.Cursor = w.Key; {
		case sameTimer(want, present):
		case want == nil:
			e.CancelTimer(operation, key)
		case r.Stage == history.SettingTimers || present != nil && len(want.Command) < len(present.Command):
			_ = e.setTimer(want) // they all had room together
		}
	}
	return false
}

func timerNamed(versionKey []byte) (operation, key string) {
	in := reader{rest: versionKey}
	return in.text(), in.text()
}

func sameTimer(a, b *timers.Timer) bool {
	return a == b || a != nil && b != nil && a.At == b.At && a.Every == b.Every && a.Phase == b.Phase && bytes.Equal(a.Command, b.Command)
}

// rewoundTimer returns the timer that a key has after a rewind, or nil, and whether its old one has fired since. Unless it may fire again, the key then
// gets what that firing has left: nothing, or the next one of a timer that sets itself again. A recurring one keeps its old schedule and argument.
func rewoundTimer(past *history.Past, w history.Written, present *timers.Timer, again bool, now int64) (want *timers.Timer, fired bool) {
	old := timerIn(w.Old)
	switch {
	case !w.Changed:
		return present, false
	case old == nil:
		return nil, false
	}
	// held says that the key has want, maybe put off or changed. After a cancel, it has another timer, whose firing does not count.
	want, held, justFired := old, true, false
	for v := range past.Versions(history.TimerSpace, w.Key) {
		t := timerIn(v)
		if justFired {
			want = t
		}
		held = t != nil && (held || sameTimer(t, want))
		if justFired = held && v[0] == timerFired; justFired {
			if fired = true; again || old.Every != 0 {
				break
			}
		}
	}
	switch {
	case !fired || again:
		return old, fired
	case old.Every != 0:
		return old.Following(max(now, old.At-1)), true // the timer that has fired may have replaced it before its time
	case justFired, want == nil && sameTimer(present, old): // an earlier rewind has let it fire again
		return present, true
	}
	return want, true
}
