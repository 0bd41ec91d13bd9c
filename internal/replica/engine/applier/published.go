package applier

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/intern"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// published is what the event loop and callers need to know of the state. The apply worker writes it, and any goroutine may read it.
type published struct {
	nextTimer       atomic.Int64 // when the first timer is due, 0 if there is none
	timerCount      atomic.Int32
	droppable       atomic.Int32 // see rsm.State.DroppableBytes
	trimDue         atomic.Int64
	timerOperations atomics.Pointer[TimerOperations]
	removeAfter     atomic.Int64
	config          atomics.Pointer[group.Config]
	reconfigured    atomic.Bool // since the state was restored
	rules           atomic.Uint32
	time            atomic.Int64
	sealed          atomic.Uint64
	kind            atomics.Pointer[Kind]          // nil until there is a state
	drift           atomics.Pointer[typedef.Drift] // as it was reported last
	ledger          atomics.Pointer[Ledger]        // nil in most groups
	comparable      atomic.Bool                    // the machine can be compared with others, see checksum.go
	unloaded        atomic.Bool
	awaitsRestore   atomic.Bool
}

// Kind says how a group's commands run.
type Kind struct {
	Definition       typedef.Definition // nil for raw machines
	Translates       bool               // see program.Build.MayTranslate
	Object, Pristine bool               // as in rsm.State
	Behavior         int                // likewise
	History          bool               // the object keeps one
}

var sharedKinds intern.Recent[Kind]

// Evaluates reports whether the group is an object, or should become one.
func (k *Kind) Evaluates() bool {
	if k.Object || k.Definition == nil {
		return k.Object
	}
	wanted, _ := k.Definition.Object()
	return wanted
}

// publishSettings is the part of publish that must be done before a caller gets its answer.
func (p *published) publishSettings(s *rsm.State) {
	p.time.Store(s.Time)
	if atomics.Load(&p.config) != s.Config || p.sealed.Load() != s.Sealed || p.rules.Load() != uint32(s.Rules) {
		if atomics.Swap(&p.config, s.Config) != s.Config {
			p.reconfigured.Store(true)
		}
		p.sealed.Store(s.Sealed)
		p.rules.Store(uint32(s.Rules))
	}
}

// publish copies what others than the apply worker need to know after an entry, an evaluation or a restore.
func (p *published) publish(s *rsm.State) {
	if s.Time != p.time.Load() {
		p.publishSettings(s)
	}
	now := Kind{Definition: s.Build.Definition(), Translates: s.Build.MayTranslate(), Object: s.IsObject(), Pristine: s.Pristine(), Behavior: s.Behavior, History: s.Object.KeepsHistory()}
	if was := atomics.Load(&p.kind); was == nil || *was != now {
		atomics.Store(&p.kind, sharedKinds.Of(now))
	}
	if bytes := int32(s.DroppableBytes()); bytes != p.droppable.Load() {
		p.droppable.Store(bytes)
	}
	p.publishTimers(s)
	p.publishLedger(s)
}

// DroppableBytes is rsm.State.DroppableBytes.
func (p *published) DroppableBytes() int64 { return int64(p.droppable.Load()) }

// IsNew reports whether a group with the given rules has applied no entry with a batch yet, or only under older rules and without a command.
func (k *Kind) IsNew(rules uint8) bool { return k.Pristine && !feature.Behaviors.In(rules) }

// TimerOperations are the operations that have timers.
type TimerOperations struct {
	All, Unrunnable, Held []string // see rsm.State.Unrunnable and schedule.HoldItem
	Waiting               []string // with a timer that is held, also by itself
	Trouble               timers.Trouble
}

func (t *TimerOperations) equal(o *TimerOperations) bool {
	if o == nil || t.Trouble != o.Trouble {
		return false
	}
	return slices.Equal(t.All, o.All) && slices.Equal(t.Unrunnable, o.Unrunnable) && slices.Equal(t.Held, o.Held) && slices.Equal(t.Waiting, o.Waiting)
}

// lastTimerOperations lets members share theirs, see package intern.
var lastTimerOperations atomic.Pointer[TimerOperations]

// publishTimers is the part of publish for the timers.
func (p *published) publishTimers(s *rsm.State) {
	all, was := &s.Timers, atomics.Load(&p.timerOperations)
	mayHaveDue := all.Len()+all.NumFailed()+len(all.Held()) > 0 || s.Build.Schema() != nil || s.Object.KeepsHistory()
	hadDue := was != nil || p.nextTimer.Load()+p.trimDue.Load() != 0
	if !mayHaveDue && !hadDue {
		return // nothing to publish, as in most groups
	}
	now := TimerOperations{all.Operations(), s.Unrunnable(), all.Held(), all.WaitingOperations(), all.Trouble()}
	switch {
	case len(now.All)+len(now.Held)+all.NumFailed() == 0:
		atomics.Store(&p.timerOperations, nil)
	case !now.equal(was):
		last := lastTimerOperations.Load()
		if !now.equal(last) {
			last = new(now)
			lastTimerOperations.Store(last)
		}
		atomics.Store(&p.timerOperations, last)
	}
	next := s.NextDue()
	p.nextTimer.Store(next)
	p.trimDue.Store(s.Past().TrimDue())
	p.timerCount.Store(int32(max(int64(all.Len()), min(next, 1)))) // the upkeep of tables counts as a timer
}

// TimersWait reports whether some timers are held, or should be.
func (p *published) TimersWait() bool {
	t := atomics.Load(&p.timerOperations)
	return t != nil && len(t.Held)+len(t.Unrunnable)+len(t.Waiting) > 0
}

// Ledger is what is published of a group's keys, messages and transactions.
type Ledger struct {
	rsm.Summary
	Successors []protocol.ID // of the holder, see transaction.Successors
	Since      uint64        // index from which on the holder is the same, or is of the same series
	LockedAt   int64         // the group's time then
	// These change in place, so that a command with a key allocates no new Ledger.
	keys, messages atomic.Int32
	sharedKeys     atomic.Int32  // those that count toward the limit of the type
	fullestQuota   atomic.Uint32 // the bits of a float32, see ledger.Ledger.FullestQuota
}

// Counts returns the numbers of keys and of undelivered messages.
func (l *Ledger) Counts() (keys, messages int64) {
	return int64(l.keys.Load()), int64(l.messages.Load())
}

// FullestKeys returns the highest fraction of a limit that keys take up. most is the limit of the type.
func (l *Ledger) FullestKeys(most int) float64 {
	return max(float64(l.sharedKeys.Load())/float64(most), float64(math.Float32frombits(l.fullestQuota.Load())))
}

// Releases reports whether an item may be what all others wait for, since it can end the transaction that holds the object, or one of its successors.
func (l *Ledger) Releases(it *protocol.Item) bool {
	head := protocol.Peek(it)
	return l.Holder != protocol.ID{} && it.Kind == protocol.ItemRequest &&
		transaction.Passes(it, head, l.Holder, nil) && !transaction.Conflicts(it, head, l.Holder)
}

// noLedger is that of a group that uses none of them.
var noLedger Ledger

// Ledger returns what is published of the ledger.
func (p *published) Ledger() *Ledger { return cmp.Or(atomics.Load(&p.ledger), &noLedger) }

// publishLedger is the part of publish for the ledger.
func (p *published) publishLedger(s *rsm.State) {
	now, was, successors := s.Summary(), p.Ledger(), transaction.Successors(&s.Ledger)
	if now != was.Summary || !slices.Equal(successors, was.Successors) {
		next := &Ledger{Summary: now, Since: was.Since, LockedAt: was.LockedAt, Successors: successors}
		if now.Holder != was.Holder && !slices.Contains(was.Successors, now.Holder) {
			next.Since, next.LockedAt = s.Index, s.Time
		}
		atomics.Store(&p.ledger, next)
	}
	if l := atomics.Load(&p.ledger); l != nil {
		counts := s.Ledger.Counts()
		l.keys.Store(int32(s.Ledger.Count(ledger.RecordKey)))
		l.sharedKeys.Store(int32(counts.Keys))
		l.fullestQuota.Store(math.Float32bits(float32(s.Ledger.FullestQuota(s.Build.Definition()))))
		l.messages.Store(int32(counts.Messages))
	}
}

// Kind returns nil until there is a state.
func (p *published) Kind() *Kind { return atomics.Load(&p.kind) }

// Config returns the group's configuration, nil before Begin.
func (p *published) Config() *group.Config { return atomics.Load(&p.config) }

// Reconfigured reports whether that has changed since the state was restored.
func (p *published) Reconfigured() bool { return p.reconfigured.Load() }

// Rules returns the version of the group's rules.
func (p *published) Rules() uint8 { return uint8(p.rules.Load()) }

// Time returns the group's time, in ns since 1970.
func (p *published) Time() int64 { return p.time.Load() }

// Sealed returns rsm.State.Sealed.
func (p *published) Sealed() uint64 { return p.sealed.Load() }

// NextTimer returns when the first timer is due, 0 if there is none.
func (p *published) NextTimer() int64 { return p.nextTimer.Load() }

// TrimDue returns timeline.Reader.TrimDue.
func (p *published) TrimDue() int64 { return p.trimDue.Load() }

// TimerCount returns the number of timers.
func (p *published) TimerCount() int64 { return int64(p.timerCount.Load()) }

// TimerOperations returns nil if there are no timers.
func (p *published) TimerOperations() *TimerOperations { return atomics.Load(&p.timerOperations) }

// TimerTrouble returns nil unless timers are failing or have failed. The result does not change.
func (p *published) TimerTrouble() *timers.Trouble {
	if t := p.TimerOperations(); t != nil && t.Trouble != (timers.Trouble{}) {
		return &t.Trouble
	}
	return nil
}

// RemoveAfter returns after how many ns without use the group ends, 0 for never.
func (p *published) RemoveAfter() int64 { return p.removeAfter.Load() }

// Comparable reports whether the state has checksums that can be compared.
func (p *published) Comparable() bool { return p.comparable.Load() }

// Unloaded reports whether StopIdle has succeeded. Another member may be loaded in place of this one.
func (p *published) Unloaded() bool { return p.unloaded.Load() }

// DeclaresTables reports whether the group is an object whose type has tables in this build, or that has rows for its history.
func (p *published) DeclaresTables() bool {
	k := p.Kind()
	if k == nil || !k.Object {
		return false
	}
	return k.History || k.Definition != nil && k.Definition.Tables() != nil
}

// IsObject reports whether the group is known to be an object.
func (p *published) IsObject() bool {
	k := p.Kind()
	return k != nil && k.Object
}

// MayCoordinate reports whether the group can coordinate a direct transaction, as far as it is known: it must be an object that is in use.
func (p *published) MayCoordinate() bool {
	k := p.Kind()
	return (k == nil || k.Evaluates()) && !p.Ledger().Dormant && p.Sealed() == 0
}

// ForgetDrift makes the next command or query report the drift again.
func (p *published) ForgetDrift() { atomics.Store(&p.drift, nil) }
