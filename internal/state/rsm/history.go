package rsm

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// The leader records each result of an evaluation in the object's history. That changes only rows, so members apply it without knowing. See
// internal/data/history/DESIGN.md for how changes get their times.

const (
	// historyLinger is how much longer than its window an object lingers. Readers go by another clock when they rely on its absence.
	historyLinger = time.Minute
	// One step of a burial moves about so much.
	buriedRows, buriedBytes = 2000, 1 << 20
	// maxPeers is how many other groups one change names.
	maxPeers = typedef.MaxGroups
)

// The operations of changes that no command has made.
const (
	OperationUpkeep = "(upkeep)"
	OperationEnd    = "(end)"
	OperationRewind = "(rewind)"
)

// A recorder is the part of a trial that writes history.
type recorder struct {
	*history.Writer

	// These describe the result that is being made.
	at      int64 // its time
	label   history.Label
	orders  bool // later changes must not be before it, even if it changes nothing
	sends   bool // a message
	unknown bool // it is a part of a transaction whose time it cannot have

	timers      []history.Version // of the whole evaluation
	derivations []derivation      // likewise
	versions    []history.Version // memory for those of a result

	// These say how far the trial is recorded.
	rowsDone, timersDone int
	rowBytesDone         int
	data                 []byte
	endDone              bool
}

func (s *State) owner() history.Owner {
	return history.Owner{Group: uint64(s.Group), Created: s.Created}
}

// History returns the record of the object's history, or nil.
func (o *Object) History() *history.Record { return history.Read(o.Rows()) }

// KeepsHistory reports whether History has a record.
func (o *Object) KeepsHistory() bool { return history.Kept(o.Rows()) }

// historyPolicy returns what the fleet or else this build asks for. Without either, an object goes on as before.
func (e *evaluator) historyPolicy() (history.Policy, bool) {
	if p := e.leader.History; p != nil {
		return *p, true
	}
	if d := e.state.Build.definition; d != nil {
		return d.History()
	}
	return history.Policy{}, false
}

// spareForHistory turns the end of an unused object into a use if its rules are too old for the history that it should leave behind.
func (e *evaluator) spareForHistory(items []Item) []Item {
	if len(items) == 0 || items[0].Kind != ItemEndUnused || e.meta.Rules >= HistoryRules || e.leader.Rules < HistoryRules || e.state.Ledger.Dormant() {
		return items
	}
	if policy, _ := e.historyPolicy(); policy.Keep == 0 {
		return items
	}
	return append([]Item{{Kind: ItemTime}}, items[1:]...)
}

// openHistory begins, continues or removes the history, and does one step of its upkeep.
func (e *evaluator) openHistory(items []Item) {
	s := e.state
	policy, asked := e.historyPolicy()
	if !s.Object.KeepsHistory() && policy.Keep == 0 || e.meta.Rules < HistoryRules || s.Sealed != 0 {
		return
	}
	r := s.Object.History()
	if r == nil {
		r = &history.Record{Owner: s.owner(), Floor: s.Time}
		if len(e.data) > 0 || s.Ledger.Life() > 0 {
			r.Since = s.Time // nothing has changed since the last entry
		}
	}
	h := &recorder{Writer: history.NewWriter(e.journal(), *r), data: e.data}
	if e.history, e.owned = h, false; h.Owner != s.owner() {
		e.adoptHistory()
	}
	if s.InFleet && e.leader.History == nil { // this build may be the only one that asks for less
		policy = policy.Covering(h.Policy)
	}
	if asked && policy.Epoch >= h.Policy.Epoch && !s.Ledger.Frozen() {
		h.Policy = policy
	}
	if h.Policy.Keep == 0 {
		e.dropRemains()
		h.Remove()
		e.history = nil
		return
	}
	if h.BeginsAtCreation() {
		h.RecordCreation(e.beganWithTimers())
	}
	if !h.Rewind.Pending() {
		h.Paused = !s.Ledger.Frozen() && !slices.ContainsFunc(items, isForHistory) && (e.leader.DiskFull || e.leader.Members.ShortOfSpace())
		if h.Paused && !h.Empty() {
			h.Restart(h.Floor, history.NoSpace)
		} else if !e.leader.DiskFull {
			h.Trim(e.wall)
		}
	}
	e.nextResult()
	switch {
	case e.leader.DiskFull && !h.Paused, len(items) > 0 && e.nextCut(&items[0]) != 0:
	case h.Burying:
		e.bury()
	case h.Rewind.Runs():
		e.stepRewind()
		e.appendUpkeep()
	}
}

// beganWithTimers reports whether the object had a timer when its history began.
func (e *evaluator) beganWithTimers() bool {
	past, added := e.history.Before(e.rows, history.Position{}), 0
	for w := range past.Written(history.TimerSpace, rows.Range{}) {
		if timerIn(w.Old) != nil {
			return true
		}
		if e.state.Timers.Get(timerNamed(w.Key)) != nil {
			added++
		}
	}
	return added < e.state.Timers.Len()
}

// wasRewound reports whether a rewind may have taken back changes of the object's present life. h may be nil.
func (h *recorder) wasRewound() bool {
	return h != nil && h.Rewind != nil && h.LastChange() > h.Ended
}

// putsOffItems reports whether timers have used so much of the entry that the versions of a large command might not fit. The next entry then fires none.
func (e *evaluator) putsOffItems() bool {
	return e.history != nil && e.Timers > 0 && (e.rows.Len() > 8*BatchBytes || e.history.derives())
}

// appendUpkeep ends a result that nobody waits for.
func (e *evaluator) appendUpkeep() {
	e.appendResult(Item{}, &Run{}, nil)
	e.Timers++
}

// adoptHistory takes over the history that came with the state of another group. That group may have changed more, so no earlier time can be read.
func (e *evaluator) adoptHistory() {
	h, s := e.history, e.state
	h.Floor = max(h.Floor, s.Created)
	h.Owner, h.Since, h.Cause, h.Policy.Epoch = s.owner(), h.Floor, history.Restored, 0
	if e.resumeRevival() || h.Rewind.Runs() {
		h.Rewind.Orphan = true
		e.books().setNumber(counterFrozen, 1)
	} else if h.Rewind = nil; s.Ledger.Frozen() {
		e.books().remove(counterFrozen)
	} else {
		return
	}
	e.nextResult()
	e.appendUpkeep()
}

// nextResult prepares the recorder for it.
func (e *evaluator) nextResult() {
	h := e.history
	h.rowsDone, h.timersDone, h.data, e.owned = e.rows.Count(), len(h.timers), e.data, false
	h.rowBytesDone = e.rows.Len()
	h.at, h.label, h.orders, h.sends, h.unknown = max(e.now, h.Floor), history.Label{}, false, false, false
}

// record adds what has changed since the last result. ends says that the object ends with this one.
func (e *evaluator) record(run *Run, answer int, ends bool) {
	h, s := e.history, e.state
	if h.label.Operation == "" {
		h.label.Operation = typedef.Operation(run.Command)
	}
	var skips func(string) bool
	if h.label.Operation == OperationUpkeep { // the entries of a new index would displace all other history
		skips = tables.IsIndex
	}
	all := h.Overwritten(h.versions[:0], h.rowsDone, h.at, skips)
	if run.Timer != nil && run.Err == nil {
		h.timers[h.timersDone].Old[0] = timerFired
	}
	all = append(all, h.timers[h.timersDone:]...)
	data := e.data
	if ends = ends && !h.endDone && !s.Ledger.Dormant(); ends {
		h.endDone, data = true, nil
		for t := range s.Timers.All() {
			all = append(all, timerVersion(t.Operation, t.Key, t))
		}
	}
	if (ends || !h.endDone) && !bytes.Equal(h.data, data) {
		all = append(all, history.Version{Space: history.StateSpace, Old: h.data, New: data})
	}
	// A command that only sends is a change too, so that a rewind can warn of its receiver.
	sent := h.sends && (run.Command != nil || h.orders) && run.Err == nil && s.Ledger.Holder() == (ID{}) && !s.Ledger.Dormant()
	switch {
	case h.unknown:
		h.Restart(h.at, history.TurnedOn)
	case len(all) > 0 || sent:
		e.addVersions(all, maxEndBytes-e.rows.Len()-len(e.items)-len(e.requests)-len(e.data)-answer, ends)
	case h.orders:
		h.Floor = max(h.Floor, h.at)
	}
	if ends && (!h.Empty() || h.Since != 0) {
		h.Ended, h.Burying = h.at, len(e.remains()) > 0
	}
	h.versions = all
	e.nextResult()
}

// The first byte of a version of a timer. The request that sets the timer follows, if there was one.
const (
	timerChanged = iota
	timerFired
)

func timerVersion(operation, key string, old *timers.Timer) history.Version {
	v := history.Version{Space: history.TimerSpace, Key: appendStrings(nil, operation, key), Old: []byte{timerChanged}}
	if old != nil {
		v.Old = appendPeriod(appendTimer(v.Old, old), old)
	}
	return v
}

// timerIn returns that of a version, or nil.
func timerIn(version []byte) *timers.Timer {
	if len(version) < 2 {
		return nil
	}
	r := reader{rest: version[1:]}
	t := &timers.Timer{Operation: r.text(), Key: r.text(), At: r.varint()}
	t.SetTries(r.uvarint())
	t.Command = r.bytes()
	readPeriod(&r, t)
	return t
}

// noteTimer is called before a timer changes. old may be nil.
func (t *trial) noteTimer(operation, key string, old *timers.Timer) {
	if h := t.history; h != nil {
		h.timers = append(h.timers, timerVersion(operation, key, old))
		t.undo = append(t.undo, func() { h.timers = h.timers[:len(h.timers)-1] })
	}
}

// notePeer names another group in the result. h may be nil.
func (h *recorder) notePeer(name string) {
	if h != nil && name != "" && len(h.label.Peers) < maxPeers && !slices.Contains(h.label.Peers, name) {
		h.label.Peers = append(h.label.Peers, name)
	}
}

// labelLock gives a new lock the earliest time at which the object can commit it, and what the history will say about it.
func (h *recorder) labelLock(l *Lock, own typedef.Steps, self string) {
	if h == nil {
		return
	}
	var operations []string
	for _, step := range own {
		if name := typedef.Operation(step.Body); !step.Query && !slices.Contains(operations, name) {
			operations = append(operations, name)
		}
	}
	label := history.Label{Operation: strings.Join(operations, ", "), Token: own[0].Token, Peers: []string{l.Coordinator}}
	if l.Coordinator == "" {
		all, _ := typedef.StepsFormat.Decode(l.Steps)
		label.Peers = slices.DeleteFunc(all.Groups(), func(name string) bool { return name == self })
	}
	l.Time, l.Label = h.at, label.Append(nil)
}

// commitTime returns the time of a transaction that this group decides. voted is the latest that its participants have asked for.
func (h *recorder) commitTime(voted int64) int64 {
	if h == nil {
		return voted
	}
	return max(h.at, voted)
}

// commitAt is called before a lock is committed.
func (h *recorder) commitAt(l *Lock, at int64) {
	if h == nil {
		return
	}
	h.label, _ = history.CutLabel(l.Label)
	switch h.orders = true; {
	case l.Coordinator == "":
		h.at = max(h.at, at)
	case l.Time == 0 || at < h.Floor: // the history has begun during the transaction
		h.at, h.unknown = max(h.at, at), true
	default:
		h.at = at
	}
}

// remains returns the spaces that an object has beside its history.
func (e *evaluator) remains() []string { return slices.DeleteFunc(e.journal().Spaces(), history.Owns) }

func (e *evaluator) dropRemains() {
	if h := e.history; h.Burying {
		for _, space := range e.remains() {
			e.rows.Drop(space)
		}
		h.Burying = false
	}
}

// bury moves some rows of an object that has ended into its history. Its next life waits until all are moved.
func (e *evaluator) bury() {
	h, j := e.history, e.rows
	if left := j.Total().Bytes - history.Bytes(j); h.Since >= h.Ended || h.Paused {
		e.dropRemains()
		h.Restart(h.Since, h.Cause) // older changes may be deltas from those rows
	} else if left > h.Policy.MaxBytes() {
		e.dropRemains()
		h.Restart(h.Ended, history.EndedLarge)
	}
	if !h.Burying {
		e.nextResult()
		return
	}
	var some []history.Version
	size := 0
	for _, space := range e.remains() {
		for key, value := range j.Scan(space, rows.Range{}) {
			if len(some) == buriedRows || size > buriedBytes {
				break
			}
			some, size = append(some, history.Version{Space: space, Key: key}), size+len(key)+len(value)
		}
	}
	for _, row := range some {
		j.Set(row.Space, row.Key, nil)
	}
	h.at, h.label.Operation, h.Burying = h.Ended, OperationEnd, len(e.remains()) > 0
	if h.Burying {
		e.appendUpkeep() // so that there is an entry even if all items wait
	} else {
		e.record(&Run{}, 0, false)
	}
}

// wakes reports whether an item can begin the next life of a dormant object.
func wakes(it *Item) bool {
	if it.Kind != ItemRequest {
		return false
	}
	terms, r, _ := ReadItem(it.Body)
	return r.Kind == RequestWake || terms.OnDemand && (r.RunsCommand() || r.Locks())
}

// endsUnused reports whether an item will end the object when its entry is applied.
func (e *evaluator) endsUnused(it *Item) bool {
	return it.Kind == ItemEndUnused && len(e.items) == 0 && len(it.Body) == 8 && binary.LittleEndian.Uint64(it.Body) == e.state.Index
}

// historyDue returns when the history needs an entry, 0 for never.
func (s *State) historyDue() int64 {
	r := s.Object.History()
	if r == nil || s.Sealed != 0 {
		return 0
	}
	at, full := r.TrimDue(s.Object.Rows())
	switch {
	case r.Burying, r.Rewind.Runs() && r.Rewind.Failure == "", s.Ledger.Frozen() && r.Owner != s.owner():
		return s.Time
	case r.Rewind.Runs(): // a step has failed, and nobody else may ask for it again
		return s.Time + int64(time.Minute)
	case r.Rewind.Pending(), at == 0:
		return 0
	case full:
		return s.Time
	case s.endsWithoutUse(): // see TrimDue
		return 0
	}
	return max(at, s.Time)
}

func (s *State) endsWithoutUse() bool { return s.Build.RemoveAfter() != 0 && !s.Ledger.Dormant() }

// TrimDue returns when the history of an object with RemoveAfter needs a TrimRequest, 0 for never. Any other entry would count as a use.
func (s *State) TrimDue() int64 {
	if !s.endsWithoutUse() || s.Sealed != 0 {
		return 0
	}
	r := s.Object.History()
	if r == nil || r.Rewind.Pending() {
		return 0
	}
	at, _ := r.TrimDue(s.Object.Rows())
	return at
}

// TrimRequest returns a request whose entry trims the history, and does not move the group's time.
func TrimRequest() Request { return HistoryRequest(HistorySettle, history.Rewind{}) }

// historyUntil returns until when an object that has ended must linger for its history, 0 if it need not.
func (s *State) historyUntil() int64 {
	if r := s.Object.History(); r != nil && r.Ended != 0 {
		return r.Ended + int64(r.Policy.Keep+historyLinger)
	}
	return 0
}
