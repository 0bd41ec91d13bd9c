// Package trial lets a leader try commands on an object, and collect their results in an entry.
//
// A Trial changes the real state, and can take any part of that back. A Draft is a Trial together with the entry so far. Stages work on the Draft,
// and the leader discards it at the end, because the state changes for good only when the entry is applied.
package trial

import (
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// State is the part of a group's state that the stages work on. It points into the real one.
type State struct {
	*program.Identity
	Build   *program.Build
	Life    *lifecycle.Life
	Object  *object.Object // nil in a state machine, also while it becomes an object
	Ledger  *ledger.Ledger
	Timers  *timers.Timers
	Effects *timers.Effects
	Index   uint64 // of the last applied entry
	Time    int64  // likewise
	Early   *Early // may be nil
}

// Early is an entry that takes effect before it is committed, namely when its globalindex.Claims.Relied are confirmed.
// Only its leader knows of it.
type Early struct {
	Index   uint64
	Changes []byte // of the rows
	Ends    bool
}

// A Leader is what an evaluation knows beside the state. The zero value is that of a group without other members.
type Leader struct {
	Rules   uint8  // to which the entry first raises the rules, if they are lower
	Created int64  // as in Terms
	Cut     uint64 // likewise
	Members tables.Members
	// DiskFull leaves out upkeep: there is only room for the small entries that free space.
	DiskFull bool
	Observer Observer             // may be nil
	Used     *tables.Usage        // gets what the trial of a transaction function has used; may be nil
	Claims   **globalindex.Claims // likewise gets its claims
	History  *history.Policy      // what the fleet says about the type, nil if nothing
	// Indexes is what the fleet says about the type's global indexes. It is nil outside of a fleet, and if this node's catalog is behind. Then
	// IndexesUnknown is set.
	Indexes        *globalindex.Policy
	IndexesUnknown bool
	Verdicts       *globalindex.Verdicts // on the claims of earlier evaluations of the same items; may be nil
	// CarriedBytes replaces the limit on the history that an entry carries, unless it is 0. Only tests set it.
	CarriedBytes int
}

// An Observer is told when each part of an evaluation has ended, so that it can time the parts.
type Observer interface {
	// Prepared is called before the first timer or item, after the upkeep of tables.
	Prepared()
	Fired(*timers.Timer, tables.Usage)
	// Evaluated gets the position of an item among those that were given.
	Evaluated(item int, u tables.Usage)
	// Overdue reports whether the items so far have taken so long that the others must wait for the next entry.
	Overdue() bool
}

type noObserver struct{}

func (noObserver) Overdue() bool                     { return false }
func (noObserver) Prepared()                         {}
func (noObserver) Fired(*timers.Timer, tables.Usage) {}
func (noObserver) Evaluated(int, tables.Usage)       {}

// A Recorder is the Timeline of an object that keeps history. It also hears what only the trial knows.
type Recorder interface {
	stage.Timeline
	// TimerChanges is called before a timer changes. old may be nil.
	TimerChanges(operation, key string, old *timers.Timer) (undo func())
	// EffectChanges is called when the object begins to await the result of an effect, or stops because of a command.
	EffectChanges(e *timers.Effect, awaited bool) (undo func())
	// Record adds what has changed since the last result. answer is the size of the result's answer.
	Record(run protocol.Run, answer int)
	// RecordUnused adds that the entry ends the object for lack of use.
	RecordUnused()
	// Derives reports whether the entry leaves versions to the replicas, and Derivations then says which.
	Derives() bool
	Derivations() []byte
	// AddFacts adds what the history knows about the object's life.
	AddFacts(lifecycle.Facts) lifecycle.Facts
}

// A Trial has all that the commands of an evaluation change: timers, effects, the ledger, the rows and the encoded state. It changes the real ones,
// so that limits and replacements are exactly those that all members will find. It records each change as a request for the entry, and
// how to undo it. RollBack is the only way to take any of it back.
type Trial struct {
	State      State
	Leader     Leader
	Meta       group.Meta // of the commands, with the version that the entry may raise
	Now        int64      // the time of the entry
	Recorder   Recorder   // nil unless the object keeps history
	Unfit      bool       // this build can run no command on the state
	EndsEffect bool       // see tables.Leader

	// See claims.go.
	Indexer     tables.Observer // also of the state. It is nil unless the object has global indexes
	IsTrial     bool            // it tries the calls of a transaction function, and makes no entry
	Transaction protocol.ID     // whose steps run now, or zero
	claims      []globalindex.Claim
	refusals    []Refusal
	tracker     tracker
	// HasKey reports whether the object has a unique key, with all changes so far.
	HasKey func(t *Trial, key globalindex.Key) bool
	// Inquire answers a globalindex.Inquiry that is a step of a transaction.
	Inquire func(t *Trial, inquiry []byte) ([]byte, error)

	requests logentry.Requests // of the result that is being made
	undo     []func()
	item     int // counts the results of the entry
	ended    bool
	ran      bool        // see HasRun
	holding  bool        // the requests go into a lock
	noRoom   error       // the last refusal that the command has met, without its context
	token    string      // see TokenName
	outbox   *lentOutbox // nil until a command runs

	rows   *rows.Journal  // nil until tables are used
	tables *tables.Leader // likewise
	shared *tables.Tx     // likewise
	usage  tables.Usage   // see TakeUsage
	reads  *Reads         // see NoteReads

	data   []byte           // the state after the last command that succeeded
	owned  bool             // data is not that of the object, so its memory can be used again
	spare  []byte           // memory for the next state
	next   *program.Decoded // has what decoding data gives, and nothing has run on it. It may be nil
	states int              // counts the changes of data
}

// A Mark is a point to which a trial can go back.
type Mark struct {
	undo, requests, rows, states, claims, refusals int
	data                                           []byte
}

// Mark is good for one command. The next one may use the memory of the marked state again.
func (t *Trial) Mark() Mark {
	return Mark{len(t.undo), len(t.requests), t.RowBytes(), t.states, len(t.claims), len(t.refusals), t.data}
}

// LastingMark is good for any number of commands.
func (t *Trial) LastingMark() Mark {
	t.owned = false
	return t.Mark()
}

// RollBack undoes the changes after a mark.
func (t *Trial) RollBack(to Mark) {
	for _, undo := range slices.Backward(t.undo[to.undo:]) {
		undo()
	}
	clear(t.undo[to.undo:])
	t.undo, t.requests = t.undo[:to.undo], t.requests[:to.requests]
	if t.rows != nil {
		t.rows.RollBack(to.rows)
	}
	if t.states != to.states {
		t.data, t.owned, t.spare, t.next, t.states = to.data, false, nil, nil, to.states
	}
}

// Data returns the encoded state with all changes so far. It is valid until the next command.
func (t *Trial) Data() []byte { return t.data }

// LastingData is Data that stays valid.
func (t *Trial) LastingData() []byte {
	t.owned = false
	return t.data
}

// setData replaces the encoded state. owned says that nothing else has its memory.
func (t *Trial) setData(data []byte, owned bool) {
	if t.spare = nil; t.owned {
		t.spare = t.data
	}
	t.data, t.owned, t.next, t.states = data, owned, nil, t.states+1
}

// SetUndecoded sets a state that this build has not computed. What is known about the drift of the former state does not hold for it.
func (t *Trial) SetUndecoded(data []byte) {
	t.setData(data, false)
	t.State.Object.ComputedHere(false)
}

// Ended reports whether a command has ended the object.
func (t *Trial) Ended() bool { return t.ended }

// HasRun reports whether any operation has run so far.
func (t *Trial) HasRun() bool { return t.ran }

// RequestBytes returns the size of the requests of the result that is being made.
func (t *Trial) RequestBytes() int { return len(t.requests) }

// Has reports whether the entry may use a feature.
func (t *Trial) Has(f feature.Feature) bool { return f.In(uint8(t.Meta.Rules)) }

// Timeline returns the Recorder, or a Timeline that does nothing.
func (t *Trial) Timeline() stage.Timeline {
	if t.Recorder == nil {
		return stage.NoTimeline{}
	}
	return t.Recorder
}

// Ledger returns a writer for the result that is being made.
func (t *Trial) Ledger() ledger.Writer {
	s := &t.State
	return ledger.Writer{
		Ledger: s.Ledger, To: t, Name: s.Name, Group: s.Group, Object: s.Effects.Object,
		Index: s.Index + 1, Item: t.item, Now: t.Now, Rules: uint8(t.Meta.Rules),
	}
}
