// Package timers holds what a group has still to do: its timers and effects. They are part of the replicated state, so all
// replicas must treat them alike. Package rsm changes them.
package timers

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/group"
)

const (
	maxTimers     = 100_000
	maxTimerBytes = 64 << 20 // of all commands of a group's timers
	// timersPerEntry is how many timers fire at one entry. A backlog leaves room for other commands.
	timersPerEntry = 1000
)

// A Timer is a command that the group applies at a time.
type Timer struct {
	At             int64 // ns since 1970
	Operation, Key string
	Command        []byte
	// The timer of an object runs again after it has failed or was refused. Refusals are those since the last failure. Each is below 16.
	Failures, Refusals uint8
	Held               bool // it does not fire, whether its operation is held or not
	// A recurring timer has a period, in ns. Its times leave the remainder Phase when they are divided by that. At does not during a retry.
	Every, Phase int64
	Failure      *Failure // nil unless its command has failed since the timer was set, succeeded or was retried
}

// Tries returns Failures and Refusals as they are stored.
func (t *Timer) Tries() uint64 { return uint64(t.Refusals<<4 | t.Failures) }

// SetTries reads what Tries returned.
func (t *Timer) SetTries(n uint64) { t.Failures, t.Refusals = uint8(n)&15, uint8(n)>>4 }

// Time returns a time in ns since 1970, as Timer.At has it. What is too early or too late for that becomes the first or the last
// time, since 0 means no time.
func Time(t time.Time) int64 {
	switch {
	case t.Before(time.Unix(0, 1)):
		return 1
	case t.After(time.Unix(0, math.MaxInt64)):
		return math.MaxInt64
	}
	return t.UnixNano()
}

func (t *Timer) size() int { return len(t.Operation) + len(t.Key) + len(t.Command) }

// slot tells pending timers, or effects, apart.
type slot struct{ name, key string }

// Timers are the timers of a group. The zero value has none. Failed timers share their keys with the pending ones, so
// Get, Set and Cancel cover both. The other methods cover only pending timers, unless they say otherwise.
type Timers struct {
	// only is the timer of a group that has had no second one and holds none, as most. Then there are no map and no trees.
	only *Timer

	bySlot  map[slot]*Timer
	byTime  tree // those that are not held
	waiting tree // the others; nil while nothing is held
	bytes   int

	held       []string
	operations tally
	waits      *tally // of the timers in waiting

	troubled *troubled // nil while no timer is failing or has failed
}

// A tally counts timers by their operations.
type tally struct {
	names  []string // in order. It is replaced, never changed
	counts []int
}

func (t *tally) add(operation string, n int) {
	i, found := slices.BinarySearch(t.names, operation)
	if !found {
		t.names, t.counts = slices.Insert(slices.Clone(t.names), i, operation), slices.Insert(t.counts, i, 0)
	}
	if t.counts[i] += n; t.counts[i] == 0 {
		t.names, t.counts = slices.Delete(slices.Clone(t.names), i, i+1), slices.Delete(t.counts, i, i+1)
	}
}

// Hold keeps the timers of the given operations from firing, and lets all others fire.
func (t *Timers) Hold(operations []string) {
	all := slices.Collect(t.Stored())
	*t = Timers{held: operations}
	for _, timer := range all {
		_ = t.Set(timer) // it had room before
	}
}

// Held returns what Hold got last.
func (t *Timers) Held() []string { return t.held }

// Operations returns the operations that have timers, in order. The caller may keep the list, and must not change it.
func (t *Timers) Operations() []string { return t.operations.names }

// SetHeld holds or releases one pending timer, and returns the timer that replaces it.
func (t *Timers) SetHeld(timer *Timer, held bool) *Timer {
	next := *timer
	next.Held = held
	_ = t.Set(&next) // it has the same size
	return &next
}

// Waits reports whether a timer is held, by itself or with its operation.
func (t *Timers) Waits(timer *Timer) bool {
	return !timer.Failed() && (timer.Held || slices.Contains(t.held, timer.Operation))
}

// Waiting returns the timers that wait, in the order of their times.
func (t *Timers) Waiting() iter.Seq[*Timer] {
	return func(yield func(*Timer) bool) {
		if t.waiting != nil {
			open(t.waiting).Ascend(yield)
		}
	}
}

// WaitingOperations is like Operations for the timers that wait.
func (t *Timers) WaitingOperations() []string {
	if t.waits == nil {
		return nil
	}
	return t.waits.names
}

// Get returns the timer with an operation and key, or nil.
func (t *Timers) Get(operation, key string) *Timer {
	if only := t.only; only != nil && only.Operation == operation && only.Key == key {
		return only
	}
	found := t.bySlot[slot{operation, key}]
	if found == nil && t.troubled != nil {
		return t.troubled.failedBySlot[slot{operation, key}]
	}
	return found
}

// noFreeNodes spares each tree a list of free nodes, which is larger than the one timer that most groups have.
var noFreeNodes = btree.NewFreeListG[*Timer](0)

// A tree has timers in the order in which they fire. It hides the type of its B-tree, which every package that can
// reach Timers would otherwise compile again.
type tree any

func newTree() tree { return btree.NewWithFreeListG(16, timerBefore, noFreeNodes) }

func open(t tree) *btree.BTreeG[*Timer] { return t.(*btree.BTreeG[*Timer]) }

func timerBefore(a, b *Timer) bool {
	if a.At != b.At {
		return a.At < b.At
	}
	return cmp.Or(cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Key, b.Key)) < 0
}

// Set adds a timer in place of the one with the same operation and key. It accepts any failed timer, see CanKeep.
func (t *Timers) Set(added *Timer) error {
	if added.Failed() {
		t.Cancel(added.Operation, added.Key)
		t.addTroubled(added)
		return nil
	}
	old := t.Get(added.Operation, added.Key)
	count, size := t.Len()+1, t.bytes+added.size()
	if old != nil && !old.Failed() {
		count, size = count-1, size-old.size()
	}
	if count > maxTimers || size > maxTimerBytes {
		return fmt.Errorf("%d timers of %d bytes: %w", t.Len(), t.bytes, group.ErrTooManyPending)
	}
	t.operations.add(added.Operation, 1)
	if old != nil {
		t.remove(old)
	}
	t.addTroubled(added)
	t.bytes += added.size()
	if t.bySlot == nil && t.only == nil && len(t.held) == 0 && !added.Held {
		t.only = added
		return nil
	}
	if t.bySlot == nil {
		t.bySlot, t.byTime = make(map[slot]*Timer), newTree()
	}
	if t.only != nil {
		t.enter(t.only)
		t.only = nil
	}
	t.enter(added)
	return nil
}

func (t *Timers) enter(timer *Timer) {
	t.bySlot[slot{timer.Operation, timer.Key}] = timer
	if !t.Waits(timer) {
		open(t.byTime).ReplaceOrInsert(timer)
		return
	}
	if t.waiting == nil {
		t.waiting, t.waits = newTree(), new(tally)
	}
	open(t.waiting).ReplaceOrInsert(timer)
	t.waits.add(timer.Operation, 1)
}

// Cancel removes a timer, if there is one.
func (t *Timers) Cancel(operation, key string) {
	if old := t.Get(operation, key); old != nil {
		t.remove(old)
		t.release()
	}
}

func (t *Timers) remove(old *Timer) {
	t.removeTroubled(old)
	if old.Failed() {
		return
	}
	switch delete(t.bySlot, slot{old.Operation, old.Key}); {
	case old == t.only:
		t.only = nil
	case t.Waits(old):
		open(t.waiting).Delete(old)
		t.waits.add(old.Operation, -1)
	default:
		open(t.byTime).Delete(old)
	}
	t.operations.add(old.Operation, -1)
	t.bytes -= old.size()
}

// release frees the memory if there are no timers, as in most groups most of the time.
func (t *Timers) release() {
	if t.Len() == 0 {
		*t = Timers{held: t.held, troubled: t.troubled}
	}
}

// Len returns how many timers there are.
func (t *Timers) Len() int {
	if t.only != nil {
		return 1
	}
	return len(t.bySlot)
}

// All returns the timers in the order in which they fire, and then those that are held.
func (t *Timers) All() iter.Seq[*Timer] {
	return func(yield func(*Timer) bool) {
		more := t.only == nil || yield(t.only)
		for _, part := range [...]tree{t.byTime, t.waiting} {
			if part != nil && more {
				open(part).Ascend(func(timer *Timer) bool { more = yield(timer); return more })
			}
		}
	}
}

// Next returns when the first timer fires, 0 if none does.
func (t *Timers) Next() int64 {
	if t.only != nil {
		return t.only.At
	}
	if t.byTime == nil || open(t.byTime).Len() == 0 {
		return 0
	}
	first, _ := open(t.byTime).Min()
	return first.At
}

// Firing yields the timers that fire at an entry of the log. The caller removes and applies each before it asks for the next. That may change the
// timers: one that is canceled or replaced does not fire, and a new one waits for the next entry. If many are due, some wait for the next entry too.
func (t *Timers) Firing(now int64) iter.Seq[*Timer] {
	return func(yield func(*Timer) bool) {
		for _, next := range t.Due(now) {
			if t.Get(next.Operation, next.Key) == next && !yield(next) {
				return
			}
		}
	}
}

// Due returns the timers that fire at an entry of the log, in order.
func (t *Timers) Due(now int64) []*Timer {
	if next := t.Next(); next == 0 || next > now {
		return nil
	}
	if t.only != nil {
		return []*Timer{t.only}
	}
	var due []*Timer
	open(t.byTime).Ascend(func(next *Timer) bool {
		if next.At > now || len(due) == timersPerEntry {
			return false
		}
		due = append(due, next)
		return true
	})
	return due
}
