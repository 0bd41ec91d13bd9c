package timeline

import (
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// A rewind freezes all its objects, applies its changes to each in steps, and releases them. Package undo sends these requests. Each can be repeated
// at any time, since an object remembers the number and the stage of its last rewind.

var pending = protocol.Answer{Status: protocol.StatusPending}

// Serve serves a RequestHistory. No transaction holds the object, see transaction.Passes.
func (s *Stage) Serve(c *stage.Context, request *protocol.Request) (protocol.Answer, error) {
	r, err := request.Rewind()
	verb, h := request.Verb(), s.recorder
	switch {
	case err != nil || !c.IsObject: // no leader proposes this for a state machine
		return protocol.Answer{}, protocol.ErrBadRequest
	case !feature.History.In(c.Rules):
		return protocol.Answer{}, protocol.ErrHistoryTooEarly
	case h == nil && (verb == protocol.HistorySettle || verb == protocol.RewindFreeze):
		return protocol.Answer{}, errKeepsNone
	case h == nil:
		return protocol.Answer{}, nil
	}
	switch verb {
	case protocol.HistorySettle:
		return h.settle(r.To), nil
	case protocol.HistoryDrop:
		return h.drop(history.Dropped), nil
	case protocol.HistoryFree:
		return h.drop(history.NoSpace), nil
	case protocol.RewindFreeze:
		return h.freeze(r)
	case protocol.RewindApply:
		return h.applyRewind(r)
	case protocol.RewindRelease:
		return h.releaseRewind(r.Number), nil
	}
	return protocol.Answer{}, protocol.ErrBadRequest
}

func (h *recorder) drop(why history.Cause) protocol.Answer {
	if h.Rewind.Pending() {
		return pending
	}
	h.dropRemains()
	if !h.Empty() || h.Ended > h.Since {
		h.Restart(h.Floor, why)
	}
	h.nextResult()
	return protocol.Answer{}
}

func (h *recorder) freezeObject() { lifecycle.Freeze(new(h.draft.Ledger())) }
func (h *recorder) thawObject()   { lifecycle.Thaw(new(h.draft.Ledger())) }

// settle gives all later changes a later time. It waits for a time that has not come here, since the leader's time may lag by any amount.
// The sender refuses a time in the future.
func (h *recorder) settle(at int64) protocol.Answer {
	if at > max(h.draft.Wall, h.Floor) || h.Rewind.Pending() && at >= h.Rewind.At {
		return pending
	}
	h.Floor = max(h.Floor, at+1)
	return protocol.Answer{}
}

// freeze takes the place of an older rewind that has not begun to apply, since a recovered catalog may have forgotten that one.
func (h *recorder) freeze(r history.Rewind) (protocol.Answer, error) {
	switch last := h.Rewind; {
	case last != nil && last.Number > r.Number:
		return protocol.Answer{}, fmt.Errorf("%w: it has taken part in a rewind that began at %s by a clock that was ahead: try again after that time", group.ErrInvalidArgument, history.Format(last.Number))
	case last != nil && last.Number == r.Number:
		return protocol.Answer{Number: uint64(last.At)}, nil
	case h.resumeRevival() || last.Runs():
		return h.awaitSteps(), nil
	case h.Burying:
		return pending, nil
	}
	if err := h.Covers(r.To); err != nil {
		return protocol.Answer{}, err
	}
	h.Floor = max(h.Floor, r.To+1)
	h.Rewind = &history.Rewind{Number: r.Number, To: r.To, At: max(h.draft.Now, h.Floor) + 1}
	h.freezeObject()
	return protocol.Answer{Number: uint64(h.Rewind.At)}, nil
}

func (h *recorder) applyRewind(r history.Rewind) (protocol.Answer, error) {
	own := h.Rewind
	if own == nil || own.Number != r.Number || !own.Pending() {
		return protocol.Answer{}, nil
	}
	if own.Stage == history.Frozen {
		if l := h.draft.State.Ledger; l.Dormant() {
			if data, err := h.Before(h.rows, history.After(own.To)).State(nil); err != nil || len(data) > 0 {
				own.Revives, own.At, own.FireTimers, own.By = err == nil, max(own.At, r.At), r.FireTimers, r.By
				return protocol.Answer{Status: protocol.StatusDeclined, Number: l.Life()}, err
			}
			own.Stage = history.Applied
			return protocol.Answer{}, nil
		}
		own.Stage, own.At, own.FireTimers, own.By = history.PuttingRows, max(own.At, r.At), r.FireTimers, r.By
		h.Floor = max(h.Floor, own.At)
		h.stepRewind()
	}
	if own.Pending() {
		return protocol.Answer{Status: protocol.StatusPending, Body: []byte(own.Failure)}, nil
	}
	return protocol.Answer{}, nil
}

func (h *recorder) releaseRewind(number int64) protocol.Answer {
	switch last := h.Rewind; {
	case last != nil && last.Number > number && h.draft.State.Ledger.Frozen():
		return protocol.Answer{Number: uint64(last.Number)}
	case last != nil && last.Number > number:
		return protocol.Answer{}
	case h.resumeRevival() || last.Runs():
		return h.awaitSteps()
	case last.Pending() && last.Revives: // its wake may be in flight
		return protocol.Answer{Status: protocol.StatusDeclined, Number: h.draft.State.Ledger.Life()}
	}
	h.Rewind = &history.Rewind{Number: number, Stage: history.Released}
	h.thawObject()
	return protocol.Answer{}
}

// awaitSteps returns the answer of an object whose rewind is running. It has the reason if the rewind makes no progress.
func (h *recorder) awaitSteps() protocol.Answer {
	if h.draft.Leader.DiskFull {
		return protocol.Answer{Status: protocol.StatusPending, Body: []byte("its leader's disk is full")}
	}
	return protocol.Answer{Status: protocol.StatusPending, Body: []byte(h.Rewind.Failure)}
}

// resumeRevival begins the steps in an object that a rewind has woken and then abandoned. It would otherwise be left as a new one.
func (h *recorder) resumeRevival() bool {
	r := h.Rewind
	if r == nil || r.Stage != history.Frozen || !r.Revives || h.draft.State.Ledger.Dormant() {
		return false
	}
	r.Stage, h.Floor = history.PuttingRows, max(h.Floor, r.At)
	return true
}
