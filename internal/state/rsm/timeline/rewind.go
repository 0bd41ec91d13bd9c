package timeline

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// stepRewind goes on until the entry is large enough. A step that fails leaves only its Failure.
func (h *recorder) stepRewind() {
	before := h.draft.LastingMark()
	r, former := *h.Rewind, h.Former
	h.at, h.label = r.At, history.Label{Operation: operationRewind, Token: r.By}
	h.draft.State.AnnounceUpkeep(h.draft.State.Build)
	past := h.Before(h.rows, history.After(r.To))
	var err error
	for more := false; err == nil && !more && r.Pending(); {
		if r.Stage == history.PuttingState && h.draft.Full() {
			break
		}
		switch r.Stage {
		case history.PuttingRows:
			more, err = h.rewindRows(&r, past)
		case history.CancelingTimers, history.SettingTimers:
			more = h.rewindTimers(&r, past)
		default:
			var data []byte
			if data, err = past.State(h.draft.Data()); err == nil {
				err = h.draft.ReindexState(data, true)
			}
			if err == nil {
				err = h.rewindIdentity(&r, len(data) > 0)
			}
			if err == nil {
				h.draft.SetUndecoded(data)
			}
		}
		if !more {
			r.Stage, r.Table, r.Cursor = r.Stage+1, "", nil
		}
	}
	if r.Failure, err = "", cmp.Or(err, past.Err()); err != nil {
		h.draft.RollBack(before)
		h.Former = former
		h.Rewind.Failure, h.draft.RewindFailure = fmt.Sprintf("%.1000s", err), err
		return
	}
	if *h.Rewind = r; r.Orphan && !r.Pending() {
		h.releaseRewind(r.Number)
	}
}

// rewindIdentity gives the name to the object that had it at the rewind's time, or to a new one if none existed.
func (h *recorder) rewindIdentity(r *history.Rewind, existed bool) error {
	if !h.draft.Has(feature.Identities) {
		return nil
	}
	effects := h.draft.State.Effects
	change := tables.Succession{From: effects.Object, Emptied: !existed, KeepUntil: r.At + int64(h.Policy.Keep)}
	change.To = lifecycle.ObjectAfterRewind(&h.Writer.Record, effects, r.To, existed, len(h.draft.Data()) > 0)
	if change.To == change.From {
		return nil
	}
	lifecycle.NoteFormer(&h.Writer.Record, change.From, r.At)
	h.draft.Become(change.To)
	return h.draft.Writing().Begin(nil).HandOverStreams(change)
}

func (h *recorder) rewindRows(r *history.Rewind, past *history.Past) (more bool, err error) {
	schema := cmp.Or(h.draft.State.Build.Schema(), new(tables.Schema))
	all, err := schema.Rewound(past, h.draft.Leader.Members)
	tx := h.draft.Writing().Begin(schema)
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
func (h *recorder) rewindTimers(r *history.Rewind, past *history.Past) (more bool) {
	var rest rows.Range
	if r.Cursor != nil {
		rest = rest.Rest(r.Cursor)
	}
	n := 0
	for w := range past.Written(history.TimerSpace, rest) {
		if n++; n > 1 && (n > buriedRows || h.draft.Full() || h.draft.RequestBytes() > logentry.BatchBytes) {
			return true
		}
		operation, key := timerNamed(w.Key)
		present := h.draft.State.Timers.Get(operation, key)
		want, _ := rewoundTimer(past, w, present, r.FireTimers, h.draft.Now)
		switch r.Cursor = w.Key; {
		case sameTimer(want, present):
		case want == nil:
			h.draft.CancelTimer(operation, key)
		case r.Stage == history.SettingTimers || makesRoom(want, present):
			_ = h.draft.SetTimer(want) // they all had room together
		}
	}
	return false
}

// makesRoom reports whether the pending timers have more room after a timer replaces the present one, which may be nil.
func makesRoom(want, present *timers.Timer) bool {
	return present != nil && !present.Failed() && (want.Failed() || len(want.Command) < len(present.Command))
}

func timerNamed(versionKey []byte) (operation, key string) {
	in := binfmt.Reader{Rest: versionKey}
	return in.Text(), in.Text()
}

func sameTimer(a, b *timers.Timer) bool {
	if a == nil || b == nil {
		return a == b
	}
	sameTimes := a.At == b.At && a.Every == b.Every && a.Phase == b.Phase
	return sameTimes && a.Failed() == b.Failed() && bytes.Equal(a.Command, b.Command)
}

// isRetryOf reports whether t is what an operator's retry makes of a failing timer, which may be nil. Such a retry has
// no version, so it hides the timer that a rewind has brought back just before.
func isRetryOf(t, failing *timers.Timer) bool {
	if failing == nil || t.Failure != nil || t.At < failing.Failure.Since || t.At > failing.At {
		return false
	}
	return t.Every == failing.Every && t.Phase == failing.Phase && bytes.Equal(t.Command, failing.Command)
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
	// held says that the key has want, maybe retried or put off. After a cancel or a replacement, it has another timer,
	// whose firing does not count, until a rewind brings back one of the forms in which it was held.
	want, held, justFired, justReplaced := old, true, false, false
	forms := make(map[int64]*timers.Timer) // by their times
	var failing *timers.Timer              // the last of them that has a failure
	for v := range past.Versions(history.TimerSpace, w.Key) {
		t := timerIn(v)
		if justFired {
			want = t
		}
		if justReplaced {
			held = t != nil && (sameTimer(t, forms[t.At]) || isRetryOf(t, failing))
		}
		if held = t != nil && (held || sameTimer(t, want)); held {
			forms[t.At] = t
		}
		if held && t.Failure != nil {
			failing = t
		}
		justReplaced = len(v) > 0 && v[0] == timerReplaced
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
