// Package timeline keeps the history of an object: it records each result, moves the rows of an ended object into the history, rewinds an
// object, and reads it as of a time.
//
// The leader records while it evaluates. That changes only rows, so members apply it without knowing, snapshots have it among the rows, and the
// trial's journal is its undo. Package history has the format, and its DESIGN.md says how changes get their times.
package timeline

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Stage opens the history of an object for an entry, does a step of its own work, and serves a RequestHistory. In a state machine its fields are nil.
type Stage struct {
	stage.Idle
	Draft  *trial.Draft
	Backup *backupcut.Stage

	recorder *recorder // nil unless the object keeps history
}

func ownerOf(id *program.Identity) history.Owner {
	return history.Owner{Group: uint64(id.Group), Created: id.Created}
}

// policy returns what the fleet or else this build asks for. Without either, an object goes on as before.
func (s *Stage) policy() (policy history.Policy, asked bool) {
	if p := s.Draft.Leader.History; p != nil {
		return *p, true
	}
	if d := s.Draft.State.Build.Definition(); d != nil {
		return d.History()
	}
	return history.Policy{}, false
}

// KeepsAlive is true if the object's version must first rise, so that it can leave a history behind.
func (s *Stage) KeepsAlive() bool {
	d := s.Draft
	if d.Has(feature.History) || !feature.History.In(d.Leader.Rules) || d.State.Ledger.Dormant() {
		return false
	}
	policy, _ := s.policy()
	return policy.Keep != 0
}

// Begin begins, continues or removes the history. Then it trims it, and does one step of a burial or a rewind.
func (s *Stage) Begin(items []protocol.Item) {
	h := s.open()
	if h == nil {
		return
	}
	if h.BeginsAtCreation() {
		h.RecordCreation(h.beganWithTimers())
	}
	if !h.Rewind.Pending() {
		h.trim(slices.ContainsFunc(items, func(it protocol.Item) bool { return protocol.KindOf(&it) == protocol.RequestHistory }))
	}
	h.nextResult()
	switch {
	case s.Draft.Leader.DiskFull && !h.Paused, s.Backup.Precedes(items):
	case h.Burying:
		h.bury()
	case h.Rewind.Runs():
		h.stepRewind()
		s.Draft.AppendUnasked(nil)
	}
}

// open gives the draft its Recorder, unless the object is to keep no history.
func (s *Stage) open() *recorder {
	d, state := s.Draft, &s.Draft.State
	policy, asked := s.policy()
	if !state.Object.KeepsHistory() && policy.Keep == 0 || !d.Has(feature.History) || state.Life.Sealed != 0 {
		return nil
	}
	r := state.Object.History()
	if r == nil {
		r = &history.Record{Owner: ownerOf(state.Identity), Floor: state.Time}
		if len(d.Data()) > 0 || state.Ledger.Life() > 0 {
			r.Since = state.Time // nothing has changed since the last entry
		}
	}
	h := &recorder{Writer: history.NewWriter(d.Journal(), *r), draft: d, rows: d.Journal(), data: d.LastingData()}
	s.recorder, d.Recorder = h, h
	if h.Owner != ownerOf(state.Identity) {
		h.adoptHistory()
	}
	if state.InFleet && d.Leader.History == nil { // this build may be the only one that asks for less
		policy = policy.Covering(h.Policy)
	}
	if asked && policy.Epoch >= h.Policy.Epoch && !state.Ledger.Frozen() {
		h.Policy = policy
	}
	if h.Policy.Keep == 0 {
		h.dropRemains()
		h.Remove()
		s.recorder, d.Recorder = nil, nil
	}
	return s.recorder
}

// trim drops what has left the window, or everything if a disk is short of space. needed says that a request of this entry may rely on the history.
func (h *recorder) trim(needed bool) {
	leader := &h.draft.Leader
	h.Paused = !h.draft.State.Ledger.Frozen() && !needed && (leader.DiskFull || leader.Members.ShortOfSpace())
	if h.Paused && !h.Empty() {
		h.Restart(h.Floor, history.NoSpace)
	} else if !leader.DiskFull {
		h.Trim(h.draft.Wall)
	}
}

// beganWithTimers reports whether the object had a timer when its history began.
func (h *recorder) beganWithTimers() bool {
	past, added := h.Before(h.rows, history.Position{}), 0
	for w := range past.Written(history.TimerSpace, rows.Range{}) {
		if timerIn(w.Old) != nil {
			return true
		}
		if h.draft.State.Timers.Get(timerNamed(w.Key)) != nil {
			added++
		}
	}
	return added < h.draft.State.Timers.Len()+h.draft.State.Timers.NumFailed()
}

// adoptHistory takes over the history that came with the state of another group. That group may have changed more, so no earlier time can be read.
func (h *recorder) adoptHistory() {
	s := &h.draft.State
	h.Floor = max(h.Floor, s.Created)
	h.Owner, h.Since, h.Cause, h.Policy.Epoch = ownerOf(s.Identity), h.Floor, history.Restored, 0
	if h.resumeRevival() || h.Rewind.Runs() {
		h.Rewind.Orphan = true
		h.freezeObject()
	} else if h.Rewind = nil; s.Ledger.Frozen() {
		h.thawObject()
	} else {
		return
	}
	h.nextResult()
	h.draft.AppendUnasked(nil)
}

// Admits implements stage.Stage.
func (s *Stage) Admits(_ *protocol.Item, action lifecycle.Action) bool {
	return action != lifecycle.AwaitBurial
}

// Finish implements stage.Stage.
func (s *Stage) Finish() error {
	if s.recorder != nil {
		s.recorder.Save()
	}
	return nil
}

// StopsTime is true if the items only read or drop history, so that their entry is no use of the object.
func (*Stage) StopsTime(items []protocol.Item) bool {
	for i := range items {
		if verb, ok := protocol.VerbOf(&items[i]); !ok || verb > protocol.HistoryFree {
			return false
		}
	}
	return len(items) > 0
}

// AddFacts adds what the record of an object's history, which may be nil, knows about its life. life is that of its ledger.
func AddFacts(f lifecycle.Facts, r *history.Record, life uint64) lifecycle.Facts {
	if r == nil {
		return f
	}
	f.Burying = r.Burying
	if f.Blank && r.Rewind != nil {
		f.Reviving = f.Frozen && life > 0 && r.Rewind.Pending() && r.Rewind.Revives
		f.Blank = r.LastChange() <= r.Ended // else a rewind may have left the object without a state, although commands have succeeded
	}
	return f
}
