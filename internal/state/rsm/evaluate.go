package rsm

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/indexing"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
)

// Evaluate runs the timers that are due and the commands among the items, and returns the entry that has their results. now is the leader's
// time. The replicated state does not change. The entry counts only as the next one of the log.
//
// If the group is still a state machine, the entry makes it an object. Evaluate fails if that is not possible, with the error of Withheld if it
// is not possible yet, or with ErrDiffers.
func (s *State) Evaluate(now int64, items []protocol.Item, allRuns bool) (*trial.Evaluation, error) {
	return s.EvaluateAs(trial.Leader{}, now, items, allRuns)
}

// EvaluateAs is Evaluate for the leader of a group with other members.
func (s *State) EvaluateAs(l trial.Leader, now int64, items []protocol.Item, allRuns bool) (*trial.Evaluation, error) {
	done, err := s.evaluate(l, now, items, allRuns, true)
	if err == errOwesCut {
		return s.evaluate(l, now, items, allRuns, false)
	}
	return done, err
}

var errOwesCut = errors.New("the entry claims keys, so the state must be saved for a backup first")

// evaluate takes hopeful for backupcut.Stage.
func (s *State) evaluate(
	l trial.Leader, now int64, items []protocol.Item, allRuns, hopeful bool,
) (*trial.Evaluation, error) {
	data, err := s.objectData()
	if err != nil {
		return nil, err
	}
	e := s.newEvaluator(l, now, items, allRuns)
	e.backups.Hopeful = hopeful
	e.open(data)
	defer e.close()

	lastEffect, sent := s.Effects.Last, s.Ledger.Count(ledger.RecordMessage)
	items = e.spareUnused(items)
	if rises := e.raiseRules(items); rises && s.Ledger.Dormant() { // the version changes such a group, see followRules
		items = nil
	} else {
		for _, st := range e.stages {
			st.Begin(items)
		}
	}
	for ; e.Items < len(items) && e.HasRoom() && e.add(&items[e.Items]); e.Items++ {
		e.Leader.Observer.Evaluated(e.Items, e.TakeUsage())
	}
	for _, st := range e.stages {
		err = cmp.Or(err, st.Finish())
	}
	if err = cmp.Or(s.Object.RowsErr(), err); err != nil {
		return nil, err
	}
	done := e.Evaluation
	grew, deleted := e.RowChanges()
	started := s.Effects.Last > lastEffect || s.Ledger.Count(ledger.RecordMessage) > sent
	done.AddsWork, done.AddsRows = started && (grew || !deleted), grew
	if hopeful && done.Claims != nil && e.backups.Owes() {
		return nil, errOwesCut
	}
	if done.Claims != nil && len(done.Claims.Relied) > 0 {
		s.openNotes().early = &trial.Early{
			Index: s.Index + 1, Changes: bytes.Clone(e.ChangedRows(trial.Mark{})), Ends: e.Ended(),
		}
	} else if s.notes != nil {
		s.notes.early = nil
	}
	if len(items) == 0 || !e.Empty() {
		done.Entry = e.Encode()
	}
	return &done, nil
}

// An evaluator builds one Evaluation.
type evaluator struct {
	trial.Draft
	features
	state  *State
	stages [6]stage.Stage // in the order in which they are called
	claims session.Claims

	// These are reused for each request, since the servers get pointers to them.
	request protocol.Request
	context stage.Context
}

var evaluators = sync.Pool{New: func() any { return new(evaluator) }}

// open begins with an encoded state.
func (e *evaluator) open(data []byte) {
	e.Open(data)
	for _, st := range e.stages {
		st.Open()
	}
}

// close takes everything back, and lets the next evaluation of any object use the memory.
func (e *evaluator) close() {
	e.Discard()
	*e = evaluator{Draft: e.Emptied()}
	evaluators.Put(e)
}

func (s *State) newEvaluator(l trial.Leader, now int64, items []protocol.Item, allRuns bool) *evaluator {
	e := evaluators.Get().(*evaluator)
	d := &e.Draft
	e.state = s
	d.State, d.Leader, d.AllRuns = s.parts(), l, allRuns
	d.Wall, d.Now = max(s.Time, now), max(s.Time, now)
	d.Meta = s.Meta(s.Index + 1)
	d.Meta.Rules = int(max(s.Rules, feature.Objects.Since()))

	e.transactions = transaction.Stage{Draft: d, Others: e, Attempts: s.attempts()}
	if allRuns || s.notes != nil {
		e.transactions.Rehearsal = &s.openNotes().rehearsal
	}
	e.backups = backupcut.Stage{Cut: s.Cut, Newest: l.Cut, Entry: d}
	e.indexes = indexing.Stage{Draft: d, Backup: &e.backups}
	e.timeline = timeline.Stage{Draft: d, Backup: &e.backups}
	e.tables = upkeep.Stage{Draft: d, Backup: &e.backups}
	e.timers = schedule.Stage{Draft: d, Unreadable: &s.unreadable}
	e.pending = schedule.Server{Timers: &s.Timers, Effects: &s.Effects, Draft: d}
	e.retrier = schedule.Retrier{Draft: d}
	e.forgetter = forgetter{s}
	e.stages = [...]stage.Stage{&e.transactions, &e.backups, &e.indexes, &e.timeline, &e.tables, &e.timers}

	if slices.ContainsFunc(e.stages[:], func(st stage.Stage) bool { return st.StopsTime(items) }) {
		d.Now = s.Time
	}
	d.Meta.Time, e.claims = time.Unix(0, d.Now).UTC(), s.sessions.Claims(d.Now)
	return e
}

// spareUnused turns the end of an unused object into a use, if its phase or a stage still needs the object.
func (e *evaluator) spareUnused(items []protocol.Item) []protocol.Item {
	if !endsUnused(items) {
		return items
	}
	needed := e.state.roughFacts().Unsealed().Does(lifecycle.EndUnused) == lifecycle.CountAsUse
	if !needed && !slices.ContainsFunc(e.stages[:], stage.Stage.KeepsAlive) {
		return items
	}
	return append([]protocol.Item{{Kind: protocol.ItemTime}}, items[1:]...)
}

// endsUnused reports whether the first item is an ItemEndUnused, which counts only at the start of an entry.
func endsUnused(items []protocol.Item) bool {
	return len(items) > 0 && items[0].Kind == protocol.ItemEndUnused
}

// raiseRules begins the entry with the leader's version, if that is higher, and reports whether it has.
func (e *evaluator) raiseRules(items []protocol.Item) bool {
	rises := feature.Exceeds(e.Leader.Rules, uint8(e.Meta.Rules)) && !endsUnused(items)
	if rises {
		e.RaiseRules(e.Leader.Rules)
	}
	return rises
}

// HaveWork implements transaction.Others.
func (e *evaluator) HaveWork() bool {
	due := e.state.NextDue()
	return due != 0 && due <= e.Now || e.state.TablesBehind(e.Leader.Members)
}

// add appends an item or its result. It returns false if the item must wait for a later entry.
func (e *evaluator) add(it *protocol.Item) bool {
	phase := e.Phase()
	action := phase.ActionFor(it)
	if !phase.IsClosed() && !e.admitted(it, action) { // a closed group only refuses, so nothing has to wait
		return false
	}
	before := e.Mark()
	switch {
	case it.Kind != protocol.ItemCommand && it.Kind != protocol.ItemRequest:
		e.AppendControl(it)
	case !action.HasResult() || !e.claims.Claim(it):
		e.AppendWithoutResult(it, protocol.ItemCommand)
	case it.Kind == protocol.ItemRequest:
		e.addRequest(it, action)
	default:
		e.addCommand(it, action)
	}
	if e.Refused(before, globalindex.ErrContended) != nil {
		e.Contended = append(e.Contended, e.Items)
	}
	return true
}

func (e *evaluator) admitted(it *protocol.Item, action lifecycle.Action) bool {
	for _, st := range e.stages {
		if !st.Admits(it, action) {
			return false
		}
	}
	return true
}

func (e *evaluator) addCommand(it *protocol.Item, action lifecycle.Action) {
	var run protocol.Run
	if action == lifecycle.End {
		e.End()
	} else if string(it.Body) != typedef.Discard {
		run = e.Run(stage.Command{Body: it.Body}, e.Mark())
	}
	e.AppendResult(*it, &run, protocol.EncodeAnswer(run.Result, run.Err, e.Meta.Rules))
}

func (e *evaluator) addRequest(it *protocol.Item, action lifecycle.Action) {
	terms, r, err := protocol.ReadItem(it.Body)
	if err != nil {
		e.AppendResult(*it, &protocol.Run{}, protocol.EncodeRefusal(err))
		return
	}
	before := e.Mark()
	e.request = r
	e.context = stage.Context{
		Writer: e.Ledger(), Terms: terms, Action: action, Definition: e.state.Build.Definition(),
		IsObject: true, Runner: &e.Draft, Timeline: e.Timeline(),
	}
	answer, dormant := e.serve(&e.context, &e.request, e.state.Cut)
	if dormant { // the session keeps no answer, since the caller may wake the group and repeat the request
		e.RollBack(before)
		e.Timeline().Omit()
		e.AppendWithoutResult(it, protocol.ItemRequest)
		return
	}
	e.Last.Unheard = isUnheard(&e.request) && !errortable.IsRefusal(e.Last.Err)
	e.AppendResult(*it, &e.Last, answer)
}
