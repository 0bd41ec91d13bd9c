package applier

import (
	"encoding/hex"
	"iter"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Pending is what a group still has to do.
type Pending struct {
	Timers, Effects int // how many there are
	FirstTimers     []PendingTimer
	OldestEffects   []PendingEffect
	Ledger          *PendingLedger `msgpack:",omitempty"` // nil if the member is unloaded
	Tables          []tables.Info  `msgpack:",omitempty"` // likewise
	FailedTimers    int            `msgpack:",omitempty"`
	FirstFailed     []PendingTimer `msgpack:",omitempty"`
}

// PendingOnDisk returns what is known of an unloaded member. trouble may be nil.
func PendingOnDisk(pendingTimers int, trouble *timers.Trouble) Pending {
	p := Pending{Timers: pendingTimers}
	if trouble != nil {
		p.FailedTimers = trouble.Failed.Timers
	}
	return p
}

// PendingTimer is a timer that has not fired yet, or a failed one.
type PendingTimer struct {
	At             time.Time
	Operation, Key string
	Waits          bool            // for a build
	Every          time.Duration   `msgpack:",omitempty"`
	Failure        *timers.Failure `msgpack:",omitempty"`
}

func describeTimer(t *timers.Timer, waits bool) PendingTimer {
	return PendingTimer{
		At: time.Unix(0, t.At).UTC(), Operation: t.Operation, Key: t.Key,
		Waits: waits, Every: time.Duration(t.Every), Failure: t.Failure,
	}
}

// TimerQuery selects a TimerPage.
type TimerQuery = timers.Page

// TimerPage has some timers of a group.
type TimerPage struct {
	Page []PendingTimer
	More bool
}

// Timers returns a page of timers. It waits like Read.
func (qs *Queries) Timers(which TimerQuery) (TimerPage, error) {
	var p TimerPage
	err := qs.a.Read(func(s *rsm.State) error {
		if qs.a.unloaded.Load() {
			return ErrUnloaded
		}
		if !s.Ready() {
			return qs.a.Ended()
		}
		if s.Sealed == lifecycle.EndedSeal || s.Ledger.Dormant() { // the catalog may not know that yet
			return group.ErrNoGroup
		}
		var page []*timers.Timer
		page, p.More = s.Timers.Page(which)
		for _, t := range page {
			p.Page = append(p.Page, describeTimer(t, s.Timers.Waits(t)))
		}
		return nil
	})
	return p, err
}

// PendingEffect is an effect that has not succeeded yet, as far as the member knows.
type PendingEffect struct {
	Action, Key, ID string
	Failures        int    // on this node, since it leads the group
	Error           string // the last of them
}

// Pending lists at most limit of each kind. It waits like Read.
func (qs *Queries) Pending(limit int) (p Pending, err error) {
	err = qs.a.Read(func(*rsm.State) error { p, err = qs.pending(limit); return err })
	return p, err
}

func (qs *Queries) pending(limit int) (Pending, error) {
	if qs.a.unloaded.Load() && qs.a.Leadership.HasEffects() {
		return Pending{}, ErrUnloaded
	}
	if qs.a.unloaded.Load() {
		return PendingOnDisk(int(qs.a.timerCount.Load()), qs.a.TimerTrouble()), nil
	}
	if !qs.a.state.Ready() {
		return Pending{}, qs.a.Ended()
	}
	p := Pending{Timers: qs.a.state.Timers.Len(), Ledger: qs.pendingLedger(limit), Tables: qs.a.state.Tables()}
	for i, timers := range [...]iter.Seq[*timers.Timer]{qs.a.state.Timers.Waiting(), qs.a.state.Timers.All()} { // operators look for those that wait
		for t := range timers {
			waits := qs.a.state.Timers.Waits(t)
			if len(p.FirstTimers) == limit || waits && i > 0 {
				break
			}
			p.FirstTimers = append(p.FirstTimers, describeTimer(t, waits))
		}
	}
	p.FailedTimers = qs.a.state.Timers.NumFailed()
	for t := range qs.a.state.Timers.Failed() {
		if len(p.FirstFailed) == limit {
			break
		}
		p.FirstFailed = append(p.FirstFailed, describeTimer(t, false))
	}
	p.Effects = qs.a.Leadership.effects.Len()
	for _, e := range qs.a.Leadership.effects.Oldest((*actor)(&qs.a.Leadership), limit) {
		p.OldestEffects = append(p.OldestEffects, PendingEffect{e.Action, e.Key, e.ID, e.Failures, e.Error})
	}
	return p, nil
}

// PendingLedger describes the keys, messages and transactions of a group.
type PendingLedger struct {
	Keys, MaxKeys, Messages int
	Receivers               []PendingReceiver // the first ones by name
	Decisions               int
	// Of the transaction that holds the object, if there is one.
	Lock, Coordinator string
	LockedAt          time.Time
}

// PendingReceiver has the messages to one group that are not acknowledged.
type PendingReceiver struct {
	To, Operation string // the operation is that of the first message
	Messages      int
}

// pendingLedger lists at most limit receivers. The caller holds machineMu.
func (qs *Queries) pendingLedger(limit int) *PendingLedger {
	s := &qs.a.state
	counts := s.Ledger.Counts()
	p := &PendingLedger{Keys: counts.Keys, MaxKeys: qs.a.MaxKeys(), Messages: counts.Messages, Decisions: counts.Decisions}
	for pair := range messages.Pairs(&s.Ledger) {
		if len(p.Receivers) == limit {
			break
		}
		for first := range messages.Messages(&s.Ledger, pair.To, 0) {
			p.Receivers = append(p.Receivers, PendingReceiver{To: pair.To, Operation: typedef.Operation(first.Command), Messages: pair.Count})
			break
		}
	}
	if l, locked := transaction.LockOf(&s.Ledger, s.Ledger.Holder()); locked {
		p.Lock, p.Coordinator, p.LockedAt = hex.EncodeToString(l.ID[:]), l.Coordinator, time.Unix(0, qs.a.Ledger().LockedAt).UTC()
	}
	return p
}

// MaxKeys returns how many keys the group may have.
func (a *Applier) MaxKeys() int { return protocol.TermsOf(typedef.Of(a.typ), 0, 0).MaxKeys }
