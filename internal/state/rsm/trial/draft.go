package trial

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/delta"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Evaluation is an entry with the results of an object's commands.
type Evaluation struct {
	Entry  []byte // nil if all items wait for a transaction
	Timers int    // the entry begins with so many results that nobody waits for, such as those of timers
	Items  int    // so many of the given items follow them. The others had no room, or must wait
	// Runs has the commands that ran, by their position in the entry: all of them if that was asked for, and otherwise those that failed.
	Runs map[int]ItemRun
	// RewindFailure is why a step of a rewind has failed, or nil.
	RewindFailure error
	// Claims must be granted before the entry is proposed, unless they are nil.
	Claims *globalindex.Claims
	// Contended has the positions of the items that must wait for another write of a key. The entry must then be dropped.
	Contended []int
	// AwaitsCatalog says that the object cannot change until the leader knows its global indexes. It must not be locked
	// either, since it cannot adopt them while it is.
	AwaitsCatalog bool
	// AddsWork says that the entry starts an effect or sends a message, which keeps the object in memory. It is false if
	// the entry only deletes rows, and passes that on. AddsRows says that it enlarges the tables.
	AddsWork, AddsRows bool
}

// An ItemRun is what ran for one item of an entry.
type ItemRun struct {
	protocol.Run                // its Command is nil if only Steps ran
	Steps        []protocol.Run // the commands of a transaction that the item commits
}

// A Draft builds one Evaluation.
type Draft struct {
	Trial
	Evaluation
	Wall       int64 // the leader's time, which the entry may not have
	AllRuns    bool  // see Evaluation.Runs
	TimersWait bool  // see PutOffTimers

	// These describe the result that is being made.
	Last  protocol.Run   // the command of its request
	Steps []protocol.Run // see ItemRun

	keys        *tables.KeyChecks
	head        []byte // the item that raises the version, if there is one
	items       []byte
	body        []byte   // memory for the body of an item
	closed      bool     // the group may refuse commands at this point of the entry
	itemsWait   bool     // see PutOffItems
	wasComputed bool     // see MakesNoEntry
	removals    [][]byte // the bodies of each ItemEffectDone so far. They take effect only when the entry is applied
}

// Open begins with an encoded state. The fields of the Trial that describe the state and the leader must be set, and Discard must follow.
func (d *Draft) Open(data []byte) {
	if d.Leader.Members == nil {
		d.Leader.Members = tables.Alone{}
	}
	if d.Leader.Observer == nil {
		d.Leader.Observer = noObserver{}
	}
	o := d.State.Object
	d.wasComputed = o.ComputedHere(true)
	d.data, d.keys = data, o.KeyChecks(d.State.Build.Schema())
	if d.keys != nil {
		d.keys.Follow(o.Rows().Total().Sum)
	}
}

// Discard takes everything back. It may be called again.
func (d *Draft) Discard() {
	if d.keys != nil {
		d.keys.Expect(d.State.Object.Rows().Total().Sum)
	}
	if d.RollBack(Mark{}); d.rows != nil {
		d.rows.Close()
		d.rows = nil // another object may have the journal now
	}
	if d.outbox != nil {
		d.outbox.Trial = nil
	}
}

// maxReusedBytes limits each buffer that Emptied keeps.
const maxReusedBytes = 64 << 10

// Emptied returns a zero draft with the buffers of one that was discarded.
func (d *Draft) Emptied() (next Draft) {
	if max(cap(d.items), cap(d.body), cap(d.requests), 8*cap(d.undo)) <= maxReusedBytes {
		next.items, next.body, next.requests, next.undo = d.items[:0], d.body[:0], d.requests[:0], d.undo[:0]
	}
	return next
}

// Phase returns the phase of the object at this point of the entry.
func (d *Draft) Phase() lifecycle.Phase {
	f := d.State.Life.Facts(d.State.Ledger)
	f.Blank, f.Sealed, f.Ended = len(d.data) == 0, f.Sealed || d.closed, f.Ended || d.ended
	if d.Recorder != nil {
		f = d.Recorder.AddFacts(f)
	}
	return f.Phase()
}

// RaiseRules begins the entry with the item that raises the group's version.
func (d *Draft) RaiseRules(version uint8) {
	d.head = logentry.AppendItem(nil, &protocol.Item{Kind: protocol.ItemRules, Body: []byte{version}})
	d.Meta.Rules, d.Timers, d.item = int(version), 1, 1
}

// Empty reports whether the entry has nothing so far, apart from a rise of the version.
func (d *Draft) Empty() bool { return len(d.items) == 0 }

// Bytes returns about how large the entry would be, if the result that is being made were its last.
func (d *Draft) Bytes() int { return d.RowBytes() + len(d.items) + len(d.requests) + len(d.data) }

// Derives reports whether the entry leaves versions of the history to the replicas.
func (d *Draft) Derives() bool { return d.Recorder != nil && d.Recorder.Derives() }

// Full reports whether the entry should take no further result.
func (d *Draft) Full() bool {
	return len(d.items)+d.RowBytes() >= logentry.BatchBytes || d.rows != nil && d.rows.Replaced() >= 8*logentry.BatchBytes || d.Derives()
}

// Crowded reports whether the results so far use so much of the entry that the history of a large command might not fit.
func (d *Draft) Crowded() bool {
	return d.Recorder != nil && d.Timers > 0 && (d.RowBytes() > 8*logentry.BatchBytes || d.Derives())
}

// BeginCommands tells the Observer that all further work is that of timers and items.
func (d *Draft) BeginCommands() {
	d.TakeUsage()
	d.Leader.Observer.Prepared()
}

// PutOffItems leaves even the first item to the next entry.
func (d *Draft) PutOffItems() { d.itemsWait = true }

// HasRoom reports whether the entry takes another item. The first one is taken whatever the size, so that all items get their turn.
func (d *Draft) HasRoom() bool {
	return d.Items == 0 && !d.itemsWait || !d.Full() && !d.Leader.Observer.Overdue()
}

// RunCommand implements stage.Runner.
func (d *Draft) RunCommand(command stage.Command) (result []byte, key errortable.Key, err error) {
	d.Last = d.Run(command, d.Mark())
	return d.Last.Result, errortable.KeyOf(d.Last.Err), d.Last.Err
}

// EndIfBlank implements stage.Runner.
func (d *Draft) EndIfBlank() {
	if d.IsBlank() {
		d.End()
	}
}

// IsBlank implements stage.Runner.
func (d *Draft) IsBlank() bool { return len(d.data) == 0 }

// AppendResult ends the result of an item. It has all requests since the last result.
func (d *Draft) AppendResult(it protocol.Item, run *protocol.Run, answer []byte) {
	if d.Recorder != nil {
		d.Recorder.Record(*run, len(answer))
	}
	if run.Command != nil && (d.AllRuns || run.Err != nil) || d.Steps != nil {
		if d.Runs == nil {
			d.Runs = make(map[int]ItemRun)
		}
		d.Runs[d.Timers+d.Items] = ItemRun{*run, d.Steps}
	}
	d.body = append(binfmt.AppendBytes(d.body[:0], answer), d.requests...)
	it.Kind, it.Body = protocol.ItemResult, d.body
	d.items, d.requests, d.item = logentry.AppendItem(d.items, &it), d.requests[:0], d.item+1
	d.Last, d.Steps = protocol.Run{}, nil
}

// AppendUnasked ends a result that nobody waits for. run is nil unless a timer has fired.
func (d *Draft) AppendUnasked(run *protocol.Run) {
	if run == nil {
		run = new(protocol.Run)
	}
	d.AppendResult(protocol.Item{}, run, nil)
	d.Timers++
}

// AppendCut implements backupcut.Entry.
func (d *Draft) AppendCut(number uint64) {
	d.MoveCut(number)
	d.AppendUnasked(nil)
}

// AppendWithoutResult adds only the session and the sequence of an item. Members then find its stored answer, or the reason to refuse it. The
// kind is ItemRequest if that reason is ErrDormant, and otherwise ItemCommand.
func (d *Draft) AppendWithoutResult(it *protocol.Item, kind protocol.ItemKind) {
	d.items = logentry.AppendItem(d.items, &protocol.Item{Kind: kind, Owner: it.Owner, Session: it.Session, Sequence: it.Sequence, Slots: it.Slots})
}

// AppendControl adds an item that members carry out themselves, and notes what it will mean for the items after it.
func (d *Draft) AppendControl(it *protocol.Item) {
	switch it.Kind {
	case protocol.ItemSeal, protocol.ItemUnseal, protocol.ItemEndUnused:
		d.closed = true
		if d.Recorder != nil && d.endsUnused(it) {
			d.Recorder.RecordUnused()
		}
	case protocol.ItemEffectDone:
		d.removals = append(d.removals, it.Body)
	case protocol.ItemBuild:
		if version, _, ok := protocol.ReadBehavior(it.Body); ok {
			d.Meta.Behavior = max(d.Meta.Behavior, version)
		}
	}
	d.items = logentry.AppendItem(d.items, it)
}

// endsUnused reports whether an item will end the object when its entry is applied.
func (d *Draft) endsUnused(it *protocol.Item) bool {
	return it.Kind == protocol.ItemEndUnused && d.Empty() && len(it.Body) == 8 && binary.LittleEndian.Uint64(it.Body) == d.State.Index
}

// Removes reports whether an earlier item of the entry removes an effect, as when an operator cancels it.
func (d *Draft) Removes(effect *timers.Effect) bool {
	return slices.ContainsFunc(d.removals, func(body []byte) bool { return len(body) == 8 && binary.LittleEndian.Uint64(body) == effect.Number })
}

// Encode returns the entry.
func (d *Draft) Encode() []byte {
	var change, derivations []byte
	if base := d.State.Object.Data(); !bytes.Equal(base, d.data) {
		change = delta.Append(nil, base, d.data)
	}
	if d.Derives() {
		derivations = d.Recorder.Derivations()
	}
	entry := make([]byte, 0, 56+len(change)+d.RowBytes()+min(4*d.RowBytes(), 1024)+len(d.items))
	entry = logentry.AppendEvaluated(entry, d.Now, d.State.Index, change, d.rows, derivations)
	return append(append(entry, d.head...), d.items...)
}
