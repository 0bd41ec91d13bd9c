package rsm

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/delta"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
)

const (
	// BatchBytes is the size at which a batch takes no more items. With larger ones, followers would acknowledge their first entries later.
	BatchBytes = 512 << 10
	// maxResultBytes limits the answer, timers and effects of one command of an object. With the largest state, they fit into an entry.
	maxResultBytes = 7 << 20
	// maxEndBytes limits that together with the state and the last batches of the consumers, in the command that ends an object.
	maxEndBytes = maxResultBytes + 8<<20
	// maxErrorBytes limits the text of the error of a command or query.
	maxErrorBytes = 64 << 10
	// TimerRetries is how often a timer of an object runs again after it has failed. The first pause is a second, and each is twice the last.
	TimerRetries = 10
	// mostRefusals limits the pause of a timer that is refused, which grows in the same way, to about a minute. It runs again until it is not.
	mostRefusals = 6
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
}

// An ItemRun is what ran for one item of an entry.
type ItemRun struct {
	Run         // its Command is nil if only Steps ran
	Steps []Run // the commands of a transaction that the item commits, see rehearsal
}

// A Panic is the error of a command or query that panicked. It matches group.ErrPanicked.
type Panic struct {
	Operation, Value string
	Stack            []byte
}

// newPanic must be called by the deferred function that recovers.
func newPanic(command []byte, value any) *Panic {
	return &Panic{typedef.Operation(command), fmt.Sprint(value), debug.Stack()}
}

func (p *Panic) Error() string { return fmt.Sprintf("%.1000s: %v", p.Value, group.ErrPanicked) }
func (p *Panic) Unwrap() error { return group.ErrPanicked }

// Evaluate runs the timers that are due and the commands among the items, and returns the entry that has their results. now is the leader's
// time. The replicated state does not change. The entry counts only as the next one of the log.
//
// If the group is still a state machine, the entry makes it an object. Evaluate fails if that is not possible, with the error of Withheld if it
// is not possible yet, or with ErrDiffers.
func (s *State) Evaluate(now int64, items []Item, allRuns bool) (*Evaluation, error) {
	return s.EvaluateAs(Leader{}, now, items, allRuns)
}

// EvaluateAs is Evaluate for the leader of a group with other members.
func (s *State) EvaluateAs(l Leader, now int64, items []Item, allRuns bool) (*Evaluation, error) {
	rules := l.Rules
	if l.Members == nil {
		l.Members = tables.Alone{}
	}
	if l.Observer == nil {
		l.Observer = noObserver{}
	}
	e := evaluator{leader: l, trial: trial{state: s, now: max(s.Time, now)}, allRuns: allRuns, closed: s.Sealed != 0}
	if e.wall = e.now; onlySettles(items) {
		e.now = s.Time
	}
	var base []byte
	if o := s.Object; o != nil {
		base, e.data, o.evaluated = o.data, o.data, true
	} else if err := e.takeOver(); err != nil {
		return nil, err
	}
	defer e.rollBack(mark{})
	if keys := s.keyChecks(); keys != nil {
		keys.Follow(s.Object.Rows().Total().Sum)
		defer func() { keys.Expect(s.Object.Rows().Total().Sum) }() // before the changes are taken back
	}
	e.meta = s.Meta(s.Index + 1)
	e.meta.Time, e.meta.Rules = time.Unix(0, e.now).UTC(), max(e.meta.Rules, DeployRules)
	if s.Ledger.Holder() == (ID{}) {
		s.rehearsal = nil
	}
	items = e.spareForHistory(s.spareUnconsumed(items))
	var head []byte
	if int(rules) > e.meta.Rules && (len(items) == 0 || items[0].Kind != ItemEndUnused) { // that counts only as the first item
		head, e.meta.Rules, e.Timers, e.item = AppendItem(nil, &Item{Kind: ItemRules, Body: []byte{rules}}), int(rules), 1, 1
		e.rules = rules
		if s.Ledger.Dormant() { // the rules change such a group, see followRules
			items = nil
		}
	}
	itemsFirst := s.Object != nil && s.Object.itemsWaited && len(items) > 0
	if head == nil || !s.Ledger.Dormant() {
		e.staysFree = e.heldUp()
		e.openHistory(items)
		e.keepUp(items)
		e.takeUsage()
		l.Observer.Prepared()
		if !itemsFirst {
			e.fireTimers()
		}
	}
	itemsWait := len(items) > 0 && !itemsFirst && e.putsOffItems()
	if s.Object != nil {
		s.Object.itemsWaited = itemsWait
	}
	for ; e.Items < len(items) && (e.Items == 0 && !itemsWait || !e.full() && !l.Observer.Overdue()) && e.admits(&items[e.Items]); e.Items++ {
		e.evaluate(&items[e.Items])
		l.Observer.Evaluated(e.Items, e.takeUsage())
	}
	if e.history != nil {
		e.history.Save()
	}
	if err := s.Object.RowsErr(); err != nil {
		return nil, err
	}
	if e.broken != nil {
		return nil, e.broken
	}
	var change []byte
	if !bytes.Equal(base, e.data) {
		change = delta.Append(nil, base, e.data)
	}
	done := e.Evaluation
	if len(items) > 0 && len(e.items) == 0 {
		return &done, nil
	}
	entry := appendEvaluatedHeader(make([]byte, 0, 56+len(change)+e.mark().rows+min(e.mark().rows, 256)+len(e.items)), e.now, s.Index, change)
	done.Entry = append(append(e.appendRows(entry), head...), e.items...)
	return &done, nil
}

func (e *evaluator) full() bool {
	return len(e.items)+e.mark().rows >= BatchBytes || e.rows != nil && e.rows.Replaced() >= 8*BatchBytes || e.history.derives()
}

// evaluator builds one Evaluation.
type evaluator struct {
	Evaluation
	trial
	meta    group.Meta
	leader  Leader
	tables  *tables.Leader // nil until they are used
	shared  *tables.Tx     // likewise
	usage   tables.Usage   // see takeUsage
	allRuns bool
	wall    int64 // the leader's time, which the entry may not have, see onlySettles

	items   []byte
	body    []byte // memory for the body of an item
	closed  bool   // the group may refuse commands at this point of the entry
	unfit   bool   // this build can run no command on the state
	claimed map[[2]uint64]bool

	staysFree bool     // once the lock is released, no other transaction gets it in this entry
	removals  [][]byte // the bodies of each ItemEffectDone so far. They take effect only when the entry is applied

	// Of the request that is served.
	last       Run
	committed  []Run // see endRehearsal
	resultRoom int   // how many bytes of a result can be kept or sent on, 0 for all
	broken     error // see commit
	edits      bool  // its command is an edit
}

// admits reports whether an item can be the next one of the entry. It cannot while it waits for a transaction. And the state must be saved for a backup
// in an entry of its own, since members have no state between two items.
func (e *evaluator) admits(it *Item) bool {
	s := e.state
	if e.closed || e.ended {
		return true
	}
	if holder := s.Ledger.Holder(); holder != (ID{}) && !Passes(it, holder) {
		return false
	}
	if e.staysFree && s.Ledger.Holder() == (ID{}) && it.Kind == ItemRequest {
		if kind := peekItem(it.Body).Kind; kind == RequestBegin || kind == RequestPrepare {
			return false
		}
	}
	number := e.nextCut(it)
	if number == 0 {
		return e.history == nil || !e.history.Burying || !wakes(it)
	}
	if len(e.items) == 0 {
		e.moveCut(number)
		e.appendUpkeep()
	}
	return false
}

// nextCut returns the number to which the cut must move before an item, or 0. Saved rows cost more with each change, so any item gives them up.
func (e *evaluator) nextCut(it *Item) uint64 {
	s := e.state
	if in := (reader{rest: it.Body}); it.Kind == ItemRequest && in.uvarint() > s.Cut.Number() { // the terms begin with the cut
		if terms, r, err := ReadItem(it.Body); err == nil && s.Cut.passesCut(terms, &r) {
			return terms.Cut
		}
	}
	if s.Cut.KeepsRowsForBackup() && e.leader.Cut > s.Cut.Number() && len(e.items) == 0 {
		return e.leader.Cut
	}
	return 0
}

// serve appends the result of a request.
func (e *evaluator) serve(it *Item) {
	terms, r, err := ReadItem(it.Body)
	if err != nil {
		e.appendResult(*it, &Run{}, EncodeRefusal(err))
		return
	}
	before := e.mark()
	answer, dormant := (&clerk{books: e.books(), Terms: terms, runner: e, object: e}).serve(&r)
	if dormant && e.meta.Rules >= AnswerRules { // the session keeps no answer, since the caller may wake the group and repeat the request
		if e.rollBack(before); e.history != nil {
			e.nextResult()
		}
		e.items, e.resultRoom = AppendItem(e.items, &Item{Kind: ItemRequest, Owner: it.Owner, Session: it.Session, Sequence: it.Sequence, Slots: it.Slots}), 0
		return
	}
	e.last.Unheard = r.Kind == RequestDeliver && r.Reply == "" && !retryable.Is(e.last.Err)
	e.appendResult(*it, &e.last, answer)
	e.last, e.resultRoom = Run{}, 0
}

func (e *evaluator) runCommand(command []byte) ([]byte, bool, error) {
	e.last = e.run(command, e.mark())
	return e.last.Result, retryable.Is(e.last.Err), e.last.Err
}

// takeOver begins with the state of a state machine.
func (e *evaluator) takeOver() (err error) {
	s := e.state
	defer func() {
		if p := recover(); p != nil {
			err = newPanic(nil, p)
		}
	}()
	if err := s.machine.checkWrapper(); err != nil || s.pristine {
		return err
	}
	_, limit := s.Build.definition.Object()
	write, _, err := s.Capture(DeployRules)
	if err == nil {
		err = write(&limitedWriter{limit}) // so that a huge state is not encoded in memory
	}
	if err == nil {
		e.data, err = s.machine.typed.AppendObject(nil)
	}
	if errors.Is(err, group.ErrStateTooLarge) || len(e.data) > limit {
		return fmt.Errorf("its state has more than %d bytes: %w", limit, group.ErrStateTooLarge)
	}
	if err != nil || s.Build.withheld == nil {
		return err
	}
	// This build must not write its shape yet. A group that was never used needs none, also if it has come from a snapshot.
	if fresh, err := newInstance(s.Type.NewMachine()).typed.AppendObject(nil); err != nil || !bytes.Equal(fresh, e.data) {
		return s.Build.withheld
	}
	e.data = nil
	return nil
}

// checkWrapper returns an error if a machine wraps the typed one, and has a state of its own. An object would lose that.
func (in *instance) checkWrapper() error {
	if _, bare := in.Machine.(typedef.Machine); bare {
		return nil
	}
	var sizes [2]limitedWriter
	for i, m := range []group.Machine{in.Machine, in.typed.(group.Machine)} {
		sizes[i].left = math.MaxInt
		write, err := m.Snapshot()
		if err == nil {
			err = write(&sizes[i])
		}
		if err != nil {
			return err
		}
	}
	if sizes[0] != sizes[1] {
		return errors.New("a machine wraps that of the type and writes snapshots of its own, and an object stores only the inner state: move all fields there")
	}
	return nil
}

// limitedWriter discards a number of bytes, and then fails.
type limitedWriter struct{ left int }

func (w *limitedWriter) Write(b []byte) (int, error) {
	if w.left -= len(b); w.left < 0 {
		return 0, group.ErrStateTooLarge
	}
	return len(b), nil
}

func (e *evaluator) fireTimers() {
	s := e.state
	if s.Ledger.count(recordLock) > 0 || s.Ledger.Frozen() {
		return
	}
	for t := range s.Timers.Firing(e.now) {
		if e.closed || e.ended || e.full() {
			return
		}
		before := e.mark()
		next := advanceTimer(&e.trial, t, e.now)
		run := e.run(t.Command, before)
		e.leader.Observer.Fired(t, e.takeUsage())
		switch run.Timer = t; {
		case run.Err == nil:
		case isUnreadable(run.Err):
			if !slices.Contains(s.unreadable, t.Operation) {
				s.unreadable = append(slices.Clip(s.unreadable), t.Operation)
			}
			continue // it waits, see Unrunnable
		case e.unfit: // all timers wait
			return
		case retryable.Is(run.Err):
			again := *t
			if again.At = e.now + int64(time.Second)<<t.Refusals; e.meta.Rules >= AnswerRules { // release 3 would count them as failures
				again.Refusals = min(t.Refusals+1, mostRefusals)
			}
			_ = e.setTimer(&again) // it replaces one of the same size
		case next != nil && (t.Failures >= TimerRetries || next.At <= e.now+int64(time.Second)<<t.Failures):
			_ = e.setTimer(next)
		case t.Failures < TimerRetries:
			again := *t
			again.At, again.Failures, again.Refusals = e.now+int64(time.Second)<<t.Failures, t.Failures+1, 0
			_ = e.setTimer(&again)
		default:
			e.CancelTimer(t.Operation, t.Key)
		}
		e.appendResult(Item{}, &run, nil)
		e.Timers++
	}
}

// evaluate appends an item, or the result of a command.
func (e *evaluator) evaluate(it *Item) {
	switch it.Kind {
	case ItemCommand, ItemRequest:
		if e.closed || e.ended || it.Kind == ItemCommand && e.state.Ledger.Dormant() || e.state.Ledger.Frozen() && WaitsForRewind(it) || !e.claim(it) {
			// Apply finds the stored answer, or the reason to refuse it.
			e.items = AppendItem(e.items, &Item{Owner: it.Owner, Session: it.Session, Sequence: it.Sequence, Slots: it.Slots})
			return
		}
		if it.Kind == ItemRequest {
			e.serve(it)
			return
		}
		run := Run{}
		if string(it.Body) != typedef.Discard {
			run = e.run(it.Body, e.mark())
		} else if len(e.data) == 0 && !e.history.wasRewound() { // a rewind leaves an object without a state, although commands have succeeded
			e.End()
		}
		e.appendResult(*it, &run, EncodeAnswer(run.Result, run.Err, e.meta.Rules))
		return
	case ItemSeal, ItemUnseal, ItemEndUnused:
		if e.closed = true; e.history != nil && e.endsUnused(it) {
			e.history.label.Operation = OperationEnd
			e.record(&Run{}, 0, true)
		}
	case ItemEffectDone:
		e.removals = append(e.removals, it.Body)
	case ItemBuild:
		if version, _, ok := readBehavior(it.Body); ok {
			e.meta.Behavior = max(e.meta.Behavior, version)
		}
	}
	e.items = AppendItem(e.items, it)
}

// claim reports whether a command was certainly not applied yet, and whether it is the first one of its slot in this entry.
func (e *evaluator) claim(it *Item) bool {
	if it.Session == 0 {
		return true
	}
	slot := [2]uint64{it.Session, uint64(SlotOf(it.Sequence))}
	if e.claimed[slot] || e.state.sessions.foreign(it) || !e.state.sessions.fresh(it.Session, it.Sequence, e.now, len(e.claimed)) {
		return false
	}
	if e.claimed == nil {
		e.claimed = make(map[[2]uint64]bool)
	}
	e.claimed[slot] = true
	return true
}

func (e *evaluator) appendResult(it Item, run *Run, answer []byte) {
	if e.history != nil {
		e.record(run, len(answer), e.ended)
	}
	if run.Command != nil && (e.allRuns || run.Err != nil) || e.committed != nil {
		if e.Runs == nil {
			e.Runs = make(map[int]ItemRun)
		}
		e.Runs[e.Timers+e.Items], e.committed = ItemRun{*run, e.committed}, nil
	}
	e.body = append(appendBytes(e.body[:0], answer), e.requests...)
	it.Kind, it.Body = itemResult, e.body
	e.items, e.requests, e.item = AppendItem(e.items, &it), e.requests[:0], e.item+1
}

// run runs a command. If it fails, nothing is left of it, and all changes after the mark are undone.
func (e *evaluator) run(command []byte, before mark) Run {
	run := Run{Command: command}
	run.Result, run.Err = e.try(command)
	if run.Err != nil {
		run.Result = nil
		e.rollBack(before)
	}
	return run
}

func (e *evaluator) try(command []byte) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = newPanic(command, p)
		}
	}()
	s := e.state
	if _ = s.before(0, command); s.Build.withheld != nil {
		e.unfit = true
		return nil, s.Build.withheld
	}
	work := e.takeMachine()
	if work.drift != nil && work.drift.Commands != nil {
		e.unfit = true
		return nil, work.drift.Commands
	}
	e.noRoom = nil
	meta, before := withCommand(e.meta, typedef.Command{Outbox: &e.trial, Strict: true, Tables: e.access()}), e.mark()
	if result, err = e.carryOut(work, &meta, command); err != nil {
		return nil, e.failure(err)
	}
	if e.resultRoom > 0 && len(result) > e.resultRoom {
		return nil, resultTooLarge(len(result), e.resultRoom)
	}
	size := len(result) + len(e.requests) + len(e.changedRows(before))
	if size > maxResultBytes {
		err := fmt.Errorf("its result, rows, timers and effects have %d bytes, and an object allows %d: %w", size, maxResultBytes, group.ErrStateTooLarge)
		if len(e.changedRows(before)) > 0 { // a fixed limit of tables, so it is an answer
			err = fmt.Errorf("%w: %w", err, group.ErrTableLimit)
		}
		return nil, err
	}
	if cap(e.spare) == 0 {
		e.spare = make([]byte, 0, len(e.data)+64)
	}
	data, err := work.typed.AppendObject(e.spare[:0])
	if err != nil {
		return nil, fmt.Errorf("%v: %w", err, group.ErrCannotEncode)
	}
	if _, limit := s.Build.definition.Object(); len(data) > max(limit, len(e.data)) { // it may still shrink after the limit was lowered
		return nil, fmt.Errorf("the state would have %d bytes, and the limit is %d: %w", len(data), limit, group.ErrStateTooLarge)
	}
	if e.ended {
		if err := e.flush(maxEndBytes - size - len(data)); err != nil {
			return nil, err
		}
	}
	e.setData(data, true)
	if _, bare := work.Machine.(typedef.Machine); bare && work.typed.Renew() {
		e.next = work
	}
	return result, nil
}

// failure returns the error of a command as it is kept. If the command has passed on only the text of an error that it met, it is that error.
// The text of a refusal has its reason, since release 4 reads nothing else.
func (e *evaluator) failure(err error) error {
	whole := err.Error()
	text := quote.Shorten(whole, maxErrorBytes)
	if e.noRoom != nil && strings.Contains(whole, e.noRoom.Error()) {
		err = &retold{whole, errors.Join(err, e.noRoom)}
	}
	if l := e.tables; l != nil {
		for _, met := range [...]error{l.Refused, l.Rejected} {
			if met != nil && strings.Contains(whole, met.Error()) {
				err = &retold{whole, errors.Join(err, met)}
			}
		}
	}
	explains := e.meta.Rules >= StreamRules && errors.Is(err, tables.ErrBehind) // see flush
	if reason := retryable.Reason(err); reason != nil && !explains && !strings.Contains(text, reason.Error()) {
		text = reason.Error() + ": " + text // at the end, callers look for a registered error
	}
	if retryable.Reason(err) != nil && !errors.Is(err, group.ErrPanicked) {
		return &retold{text, errors.Join(err, errorid.ErrUnapplied)}
	}
	if text == whole {
		return err
	}
	return &retold{text, err}
}

// retold is an error with another text.
type retold struct {
	text  string
	cause error
}

func (e *retold) Error() string { return e.text }
func (e *retold) Unwrap() error { return e.cause }

// takeMachine returns a machine for one command or step, see decodeAnew.
func (e *evaluator) takeMachine() (work *decoded) {
	if work, e.next = e.next, nil; work == nil {
		work = e.state.decodeAnew(e.data)
	}
	return work
}

// resultTooLarge is the error of a command whose result does not fit under a key or into a reply. The first is a refusal. The second is an
// answer, since the group that has asked would otherwise never hear of it.
func resultTooLarge(size, room int) error {
	if room == maxMessageCommand {
		return fmt.Errorf("its result has %d bytes, and a reply at most %d, so the command was not applied", size, room)
	}
	return fmt.Errorf("its result has %d bytes, and a key allows %d: %w", size, room, group.ErrStateTooLarge)
}
