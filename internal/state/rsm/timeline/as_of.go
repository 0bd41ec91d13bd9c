package timeline

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Any member can answer for the past: its state alone shows whether a time is settled.

// A Reader reads the history of a group between two entries.
type Reader struct{ trial.State }

var errKeepsNone = fmt.Errorf("its type keeps no history: use KeepHistory, or see fleetctl history keep --help: %w", history.ErrUnknown)

// An OldStateError is the answer of a build that cannot read the state of a time. The build of another member may.
type OldStateError struct {
	error
	State []byte
}

func (e *OldStateError) Unwrap() error { return e.error }

// settled returns the record of the history if it covers a time, and nothing can commit at or before that any more. 0 stands for no time.
func (s Reader) settled(at int64) (*history.Record, error) {
	if s.Object == nil && !s.Build.WantsObject() {
		return nil, errKeepsNone
	}
	r := s.Object.History()
	if r == nil || r.Owner != ownerOf(s.Identity) {
		return nil, history.ErrUnsettled
	}
	if at == 0 {
		return r, nil
	}
	if at < r.Since && r.BeginsAtCreation() { // the next entry records the creation
		return nil, history.ErrUnsettled
	}
	if err := r.Covers(at); err != nil {
		return nil, err
	}
	if at >= s.nextChange(r) {
		return nil, history.ErrUnsettled
	}
	return r, nil
}

// nextChange returns the earliest time that a change can still get. A prepared transaction and a rewind have reserved theirs.
func (s Reader) nextChange(r *history.Record) int64 {
	at := max(s.Time, r.Floor)
	if l, prepared := transaction.Prepared(s.Ledger); prepared {
		at = min(at, l.Time)
	}
	if r.Rewind.Pending() {
		at = min(at, r.Rewind.At)
	}
	return at
}

// AsOf returns the rows and the encoded state that the object had at a time. present is its rows, or a version of them.
func (s Reader) AsOf(present rows.Reader, at int64) (*history.Past, []byte, error) {
	r, err := s.settled(at)
	if err == nil {
		err = r.InWindow(max(s.Time, r.Floor)).Covers(at)
	}
	if err != nil {
		return nil, nil, err
	}
	past := r.Before(present, history.After(at))
	data, err := past.State(s.Object.Data())
	if err == nil && len(data) == 0 {
		err = history.ErrAbsent
	}
	return past, data, err
}

// Query answers a query as of a time.
func (s Reader) Query(meta group.Meta, at int64, query []byte, used *tables.Usage) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			result, err = nil, program.NewPanic(query, p)
		}
	}()
	if err := typedef.CheckAsOf(s.Build.Definition()); err != nil {
		return nil, err
	}
	past, data, err := s.AsOf(s.Object.Rows(), at)
	if err == history.ErrUnsettled && !feature.RecordedCreation.In(feature.Version(meta.Rules)) && s.Object.KeepsHistory() { // a leader of release 5 would never record the creation
		err = cmp.Or(s.Object.History().Covers(at), err)
	}
	if errors.Is(err, history.ErrUnknown) {
		return nil, fmt.Errorf("object %q: %w", meta.Name, err)
	} else if err != nil {
		return nil, err
	}
	old := program.Load(s.Type, data)
	if err := old.QueriesErr(); err != nil {
		return nil, &OldStateError{err, data}
	}
	meta.Index, meta.Time = 0, time.Unix(0, at).UTC()
	meta = s.Object.QueryMeta(meta, s.Build.Schema(), past, used, s.Clock)
	old.At(meta)
	result, err = old.Ask(meta, query)
	if _, is := errors.AsType[*tables.Misfit](err); is {
		err = fmt.Errorf("this build gives the rows other keys than they had at that time, so only fleetctl sql --as-of can read them: %w", history.ErrUnknown)
	} else if errors.Is(err, tables.ErrIndexNotReady) {
		err = fmt.Errorf("the query uses an index that was not ready at that time: %w", history.ErrUnknown)
	}
	if err = cmp.Or(past.Err(), err); err != nil {
		return nil, err
	}
	return result, nil
}

// Shown returns the rows as callers see them. That is as they were before a rewind, until it is complete. present is the rows, or a version of them.
func Shown(present rows.Reader) rows.Reader {
	if r := history.Read(present); r != nil && r.Rewind.Runs() {
		return r.Before(present, history.After(r.Rewind.At-1))
	}
	return present
}

// Gap returns an error if what was read from the result of Shown or AsOf must be dropped.
func Gap(shown rows.Reader) error {
	if past, is := shown.(*history.Past); is {
		return past.Err()
	}
	return nil
}
