package rsm

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Any member can answer for the past: its state alone shows whether a time is settled.

var errKeepsNone = fmt.Errorf("its type keeps no history: use KeepHistory, or see fleetctl history keep --help: %w", history.ErrUnknown)

// An OldStateError is the answer of a build that cannot read the state of a time. The build of another member may.
type OldStateError struct {
	error
	State []byte
}

func (e *OldStateError) Unwrap() error { return e.error }

// settled returns the record of the history if it covers a time, and nothing can commit at or before that any more. 0 stands for no time.
func (s *State) settled(at int64) (*history.Record, error) {
	if s.Object == nil {
		if d := s.Build.definition; d == nil {
			return nil, errKeepsNone
		} else if wanted, _ := d.Object(); !wanted {
			return nil, errKeepsNone
		}
	}
	r := s.Object.History()
	if r == nil || r.Owner != s.owner() {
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
	l, locked := s.Ledger.Lock(s.Ledger.Holder())
	if at >= max(s.Time, r.Floor) || locked && l.Coordinator != "" && at >= l.Time || r.Rewind.Pending() && at >= r.Rewind.At {
		return nil, history.ErrUnsettled
	}
	return r, nil
}

// AsOf returns the rows and the encoded state that the object had at a time. present is its rows, or a version of them.
func (s *State) AsOf(present rows.Reader, at int64) (*history.Past, []byte, error) {
	r, err := s.settled(at)
	if err == nil {
		err = r.InWindow(max(s.Time, r.Floor)).Covers(at)
	}
	if err != nil {
		return nil, nil, err
	}
	past := r.Before(present, history.After(at))
	data, err := past.State(s.Object.data)
	if err == nil && len(data) == 0 {
		err = history.ErrAbsent
	}
	return past, data, err
}

func (s *State) queryAsOf(meta group.Meta, at int64, query []byte, used *tables.Usage) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			result, err = nil, newPanic(query, p)
		}
	}()
	past, data, err := s.AsOf(s.Object.Rows(), at)
	if err == history.ErrUnsettled && meta.Rules < DerivedRules && s.Object.KeepsHistory() { // a leader of release 5 would never record the creation
		err = cmp.Or(s.Object.History().Covers(at), err)
	}
	if errors.Is(err, history.ErrUnknown) {
		return nil, fmt.Errorf("object %q: %w", meta.Name, err)
	} else if err != nil {
		return nil, err
	}
	old := load(s.Type, data)
	if old.drift != nil && old.drift.Queries != nil {
		return nil, &OldStateError{old.drift.Queries, data}
	}
	meta.Index, meta.Time = 0, timeOf(at)
	meta = s.queryMeta(meta, past, used)
	old.at(meta)
	result, err = old.query(meta, query)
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

// CheckWatch refuses a watch of the past.
func CheckWatch(query []byte, o *calloption.Options) error {
	if _, at := typedef.CutAsOf(query); at != 0 || o.AsOf != 0 {
		return fmt.Errorf("%w: the past does not change, so AsOf is only for queries", group.ErrInvalidArgument)
	}
	return nil
}
