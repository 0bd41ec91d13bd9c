package rsm

import (
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/attempt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Try serves a trial of a transaction function, and leaves the replicated state as it is. now is the leader's time. cause is the error of the
// operation that was tried, which the answer also has. Like an evaluation, it needs the state for itself.
func (s *State) Try(l trial.Leader, now int64, t typedef.Trial) (a typedef.TrialAnswer, cause, err error) {
	switch {
	case s.Sealed != 0:
		return a, nil, fmt.Errorf("group %q: %w", s.Name, s.SealedError())
	case !s.IsObject() && !s.Build.WantsObject():
		return a, nil, transaction.NoObject(s.Name)
	case s.Ledger.Frozen():
		return a, nil, fmt.Errorf("group %q: %w", s.Name, protocol.ErrFrozen)
	case t.Mode == typedef.LookUp:
		a, err = keys.LookUpValue(&s.Ledger, t.Key, max(s.Time, now))
		return a, nil, err
	}
	rules := feature.Newest
	if !s.InFleet { // no catalog wakes the group, so it begins its next life by itself
		rules = feature.Release3
	}
	if err := s.Gone(rules); err != nil {
		return a, nil, fmt.Errorf("group %q: %w", s.Name, err)
	}
	data, err := s.objectData()
	if err != nil {
		return a, nil, fmt.Errorf("%w: group %q cannot become an object: %v", group.ErrInvalidArgument, s.Name, err)
	}
	e := s.newEvaluator(l, now, nil, false)
	e.IsTrial = true
	e.open(data)
	defer e.close()
	defer e.MakesNoEntry()
	if e.AwaitsCatalog && t.Mode == typedef.Try {
		return a, nil, globalindex.Postponed(s.Name, globalindex.ErrUnread)
	}
	e.raiseRules(nil)
	for _, st := range e.stages {
		st.BeginTrial(t.Tracked())
	}
	a, cause = s.openNotes().attempts.Try(&e.Draft, t)
	a.Time, s.notes.triedAt = now, now
	for _, st := range e.stages {
		st.FinishTrial()
	}
	if l.Used != nil {
		*l.Used = e.TakeUsage()
	}
	return a, cause, s.Object.RowsErr()
}

// TrialsMatterFor returns how long the records of trials may still serve a check or a commit. now is the leader's time.
func (s *State) TrialsMatterFor(now int64) time.Duration {
	if s.notes == nil {
		return 0
	}
	// Records expire by the group's time, which stands still while it is ahead of the clock.
	longest := attempt.KeepTime - time.Duration(now-s.notes.triedAt).Abs()
	return max(0, min(s.notes.attempts.TimeLeft(max(s.Time, now)), longest))
}

// TryNew is Try for an object that has no replicas yet. absent says that it does not exist at all. indexes is the
// fleet's policy for the type, or nil for the indexes that this build declares.
func TryNew(
	typ group.Type, name string, now time.Time, t typedef.Trial, absent bool, indexes *globalindex.Policy,
) (a typedef.TrialAnswer, cause, err error) {
	var s State
	s.Init(program.Identity{Name: name, Type: typ, KnownRules: feature.Newest}, group.Config{}, 0, now.UnixNano())
	s.Begin()
	s.Rules, s.Behavior = feature.Newest, s.Build.KnownBehavior()
	fromNew := t.Mode == typedef.Check && t.Ticket == 0
	if fromNew {
		t.Steps = nil // a new state is the same as before, whatever the steps would answer now
	}
	for t.Mode == typedef.Try && t.Ticket == 0 && len(t.Steps) > 1 && t.Steps[0].Query {
		t.Steps = t.Steps[1:] // likewise for a call that has changed nothing
	}
	if a, cause, err = s.Try(trial.Leader{Indexes: indexes}, now.UnixNano(), t); fromNew {
		a.Status = typedef.Answered
	}
	a.Ticket, a.Absent, a.Unfit = 0, absent, program.IsUnreadable(cause) ||
		indexes != nil && errors.Is(cause, group.ErrStateMismatch)
	return a, cause, err
}
