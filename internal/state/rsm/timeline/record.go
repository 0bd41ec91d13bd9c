package timeline

import (
	"bytes"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// The operations of changes that no command has made.
const (
	operationUpkeep = "(upkeep)"
	operationEnd    = "(end)"
	operationRewind = "(rewind)"
)

// maxPeers is how many other groups one change names.
const maxPeers = typedef.MaxGroups

// A recorder writes the history during one evaluation. It is the trial.Recorder.
type recorder struct {
	*history.Writer
	draft *trial.Draft
	rows  *rows.Journal // of the draft

	// These describe the result that is being made.
	at      int64 // its time
	label   history.Label
	orders  bool // later changes must not be before it, even if it changes nothing
	sends   bool // a message
	unknown bool // it is a part of a transaction whose time it cannot have

	timers      []history.Version // of the whole evaluation
	effects     []history.Version // likewise
	derivations []derivation      // likewise
	versions    []history.Version // memory for those of a result

	// These say how far the trial is recorded.
	rowsDone, timersDone int
	rowBytesDone         int
	effectsDone          int
	data                 []byte
	endDone              bool
}

// Omit implements stage.Timeline.
func (h *recorder) Omit() { h.nextResult() }

// nextResult prepares the recorder for it. What has changed so far is not recorded again.
func (h *recorder) nextResult() {
	h.rowsDone, h.timersDone, h.data = h.rows.Count(), len(h.timers), h.draft.LastingData()
	h.rowBytesDone, h.effectsDone = h.rows.Len(), len(h.effects)
	h.at, h.label, h.orders, h.sends, h.unknown = max(h.draft.Now, h.Floor), history.Label{}, false, false, false
}

// Record implements trial.Recorder.
func (h *recorder) Record(run protocol.Run, answer int) { h.record(&run, answer, h.draft.Ended()) }

// RecordUnused implements trial.Recorder.
func (h *recorder) RecordUnused() {
	h.label.Operation = operationEnd
	h.record(&protocol.Run{}, 0, true)
}

// record adds what has changed since the last result. ends says that the object ends with this one.
func (h *recorder) record(run *protocol.Run, answer int, ends bool) {
	s := &h.draft.State
	if h.label.Operation == "" {
		h.label.Operation = typedef.Operation(run.Command)
	}
	var skips func(string) bool
	if h.label.Operation == operationUpkeep { // the entries of a new index would displace all other history
		skips = tables.IsIndex
	}
	all := h.Overwritten(h.versions[:0], h.rowsDone, h.at, skips)
	if run.Timer != nil && run.Err == nil {
		h.timers[h.timersDone].Old[0] = timerFired
	} else if run.Timer != nil && len(h.timers) > h.timersDone {
		h.timers[h.timersDone].Old[0] = timerChanged
	}
	all = append(all, h.timers[h.timersDone:]...)
	data := h.draft.Data()
	if ends = ends && !h.endDone && !s.Ledger.Dormant(); ends {
		h.endDone, data = true, nil
		for t := range s.Timers.Stored() {
			all = append(all, timerVersion(h.usualChange(), t.Operation, t.Key, t))
		}
		for _, e := range s.Effects.Ordered() {
			if s.Effects.IsAttached(e) {
				h.EffectChanges(e, false)
			}
		}
	}
	all = append(all, h.effects[h.effectsDone:]...)
	if (ends || !h.endDone) && !bytes.Equal(h.data, data) {
		all = append(all, history.Version{Space: history.StateSpace, Old: h.data, New: data})
	}
	switch {
	case h.unknown:
		h.Restart(h.at, history.TurnedOn)
	case len(all) > 0 || h.hasSent(run):
		h.addVersions(all, trial.MaxEndBytes-h.draft.Bytes()-answer, ends)
	case h.orders:
		h.Floor = max(h.Floor, h.at)
	}
	if ends && (!h.Empty() || h.Since != 0) {
		if h.draft.Has(feature.Identities) {
			lifecycle.NoteFormer(&h.Writer.Record, s.Effects.Object, h.at)
		}
		h.Ended, h.Burying = h.at, len(h.remains()) > 0
	}
	h.versions = all
	h.nextResult()
}

// hasSent reports whether the result sends a message for good. A command that only sends is a change too, so that a rewind can warn of its receiver.
func (h *recorder) hasSent(run *protocol.Run) bool {
	committed := (run.Command != nil || h.orders) && run.Err == nil
	held := !h.orders && h.draft.State.Ledger.Locked() // after a commit, the lock is that of the next transaction
	return h.sends && committed && !held && !h.draft.State.Ledger.Dormant()
}

// TimerChanges implements trial.Recorder.
func (h *recorder) TimerChanges(operation, key string, old *timers.Timer) (undo func()) {
	h.timers = append(h.timers, timerVersion(h.usualChange(), operation, key, old))
	return func() { h.timers = h.timers[:len(h.timers)-1] }
}

// AddFacts implements trial.Recorder.
func (h *recorder) AddFacts(f lifecycle.Facts) lifecycle.Facts {
	return AddFacts(f, &h.Writer.Record, h.draft.State.Ledger.Life())
}

// The first byte of a version of a timer. The request that sets the timer follows, if there was one.
const (
	timerChanged  = iota // it is retried or put off. Before feature.RecordedWork, it may also have been replaced
	timerFired           // its command has succeeded
	timerReplaced        // a command or a rewind has set or canceled the timer of this key
)

// usualChange returns the first byte of a version that the timer's own command has not caused.
func (h *recorder) usualChange() byte {
	if h.draft.Has(feature.RecordedWork) {
		return timerReplaced
	}
	return timerChanged
}

func timerVersion(change byte, operation, key string, old *timers.Timer) history.Version {
	v := history.Version{Space: history.TimerSpace, Key: binfmt.AppendStrings(nil, operation, key), Old: []byte{change}}
	if old != nil {
		v.Old = logentry.AppendPeriod(logentry.AppendTimer(v.Old, old), old)
	}
	if old != nil && old.Failure != nil {
		v.Old = logentry.AppendFailure(v.Old, old)
	}
	return v
}

// timerIn returns that of a version, or nil.
func timerIn(version []byte) *timers.Timer {
	if len(version) < 2 {
		return nil
	}
	r := binfmt.Reader{Rest: version[1:]}
	t := logentry.ReadTimer(&r)
	logentry.ReadPeriod(&r, t)
	if len(r.Rest) > 0 { // only with feature.FailedTimers
		logentry.ReadFailure(&r, t)
	}
	return t
}
