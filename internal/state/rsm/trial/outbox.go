package trial

import (
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A Trial is the outbox.Outbox of its commands, and the logentry.Target of a lock that is committed. Each method makes its change, adds the request
// with which members will repeat it, and adds its undo.

// PutRecord implements ledger.Sink. A lock holds back no record but that of an unset state. Its messages get their
// records when it is committed.
func (t *Trial) PutRecord(key string, value []byte) {
	t.undo = append(t.undo, t.State.Ledger.Try(key, value))
	if !t.holding || key == ledger.CounterUnset {
		t.requests.PutRecord(key, value)
	}
}

// Send implements outbox.Sender.
func (t *Trial) Send(m *outbox.Message) error {
	w := t.Ledger()
	err := messages.Send(&w, t.Timeline(), m)
	if err != nil {
		t.noRoom = group.ErrTooManyMessages
	} else if t.holding {
		t.requests.Enqueue(m)
	}
	return err
}

func (t *Trial) Enqueue(m *outbox.Message) {
	w := t.Ledger()
	messages.Enqueue(&w, t.Timeline(), m)
}

// MoveCut changes nothing yet, so the entry must end after it.
func (t *Trial) MoveCut(number uint64) { t.requests.MoveCut(number) }

func (t *Trial) Schedule(operation, key string, at time.Time, command []byte) error {
	return t.SetTimer(&timers.Timer{At: timers.Time(at), Operation: operation, Key: key, Command: command})
}

func (t *Trial) ScheduleEvery(operation, key string, first time.Time, every time.Duration, command []byte) error {
	return t.SetTimer(timers.Recurring(operation, key, first, every, command))
}

func (t *Trial) TimersOf(operation string) []outbox.Timer {
	t.reads.addTimers(operation)
	return t.State.Timers.Of(operation)
}

// noteTimer is called before a timer changes. old may be nil.
func (t *Trial) noteTimer(operation, key string, old *timers.Timer) {
	if t.Recorder != nil {
		t.undo = append(t.undo, t.Recorder.TimerChanges(operation, key, old))
	}
}

func (t *Trial) SetTimer(timer *timers.Timer) error {
	timers := t.State.Timers
	old := timers.Get(timer.Operation, timer.Key)
	if err := timers.Set(timer); err != nil {
		t.noRoom = group.ErrTooManyPending
		return err
	}
	t.noteTimer(timer.Operation, timer.Key, old)
	t.requests.SetTimer(timer)
	t.undo = append(t.undo, func() {
		if timers.Cancel(timer.Operation, timer.Key); old != nil {
			_ = timers.Set(old) // it had room before
		}
	})
	return nil
}

func (t *Trial) CancelTimer(operation, key string) {
	t.reads.addTimers(operation) // it leaves no request if there is no timer
	timers := t.State.Timers
	if old := timers.Get(operation, key); old != nil {
		t.noteTimer(operation, key, old)
		timers.Cancel(operation, key)
		t.requests.CancelTimer(operation, key)
		t.undo = append(t.undo, func() { _ = timers.Set(old) })
	}
}

// noteEffect is called when the object begins or ceases to await an effect, which may be nil.
func (t *Trial) noteEffect(e *timers.Effect, awaited bool) {
	if t.Recorder != nil && e != nil {
		t.undo = append(t.undo, t.Recorder.EffectChanges(e, awaited))
	}
}

func (t *Trial) Do(action, key string, arg []byte) error {
	effects := t.State.Effects
	last := effects.Last
	added := &timers.Effect{Number: last + 1, Action: action, Key: key, Arg: arg, Object: effects.Object}
	old, err := effects.Add(added)
	if err != nil {
		t.noRoom = group.ErrTooManyPending
		return err
	}
	t.noteEffect(old, false)
	t.noteEffect(added, true)
	t.requests.Do(action, key, arg)
	t.undo = append(t.undo, func() {
		if effects.Remove(added); old != nil {
			_, _ = effects.Add(old)
		}
		effects.Last = last
	})
	return nil
}

func (t *Trial) CancelEffect(action, key string) {
	t.reads.addEffect(action, key)
	effects := t.State.Effects
	if old := effects.Find(action, key); old != nil {
		effects.Remove(old)
		t.noteEffect(old, false)
		t.requests.CancelEffect(action, key)
		t.undo = append(t.undo, func() { _, _ = effects.Add(old) })
	}
}

// Become gives the name to another of its objects. The effects that maintain global indexes stay with the name.
func (t *Trial) Become(object uint64) {
	effects := t.State.Effects
	before := effects.Clone()
	effects.Become(object, globalindex.Reserved)
	for _, e := range before.Ordered() {
		if awaited := e.Object == object; awaited != before.IsAttached(e) {
			t.noteEffect(e, awaited)
		}
	}
	t.requests.Become(object)
	t.undo = append(t.undo, func() { *effects = before })
}

// NoteLoss changes nothing. It lets any member that applies the entry report a failed timer that has found no room.
func (t *Trial) NoteLoss(operation, key, lastError string) {
	t.requests.NoteLoss(operation, key, lastError)
}

func (t *Trial) End() {
	was := t.ended
	t.ended = true
	t.requests.End()
	t.undo = append(t.undo, func() { t.ended = was })
}

// Argument implements tables.Effects.
func (t *Trial) Argument(action, key string) []byte {
	t.reads.addEffect(action, key)
	if e := t.State.Effects.Find(action, key); e != nil {
		return e.Arg
	}
	return nil
}

func (t *Trial) ReplaceArgument(number uint64, arg []byte) error {
	effects := t.State.Effects
	old := effects.Get(number)
	if old == nil {
		return logentry.ErrBadBatch
	}
	added, err := ReplaceEffect(effects, old, arg)
	t.requests.ReplaceArgument(number, arg)
	t.undo = append(t.undo, func() {
		effects.Remove(added)
		_, _ = effects.Add(old) // it had room before
	})
	return err
}

// ReplaceEffect removes an effect, and adds it again with a shorter argument unless that is empty.
func ReplaceEffect(effects *timers.Effects, old *timers.Effect, arg []byte) (added *timers.Effect, err error) {
	if effects.Remove(old); len(arg) == 0 {
		return nil, nil
	}
	added = new(*old)
	added.Arg = arg
	_, err = effects.Add(added)
	return added, err
}

// CannotEncode is called by package group.
func (t *Trial) CannotEncode(err error) { t.State.Build.CannotEncode(err) }
