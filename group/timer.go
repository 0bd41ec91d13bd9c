package group

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
)

// Schedule has the group run this command at a later time, without a caller. Call it inside a command of the same type, with
// that command's Meta. key tells the timers of an operation apart: a new timer replaces the pending one with the same key.
//
// Timers are part of the replicated state. A timer takes effect once and not before its time, usually within 100 ms
// after it, whichever node leads then. If the group has no leader at that time, the timer fires as soon as there is
// one. The result of the command is dropped.
//
// Timers fire in the order of their times, with two exceptions. A timer that must be retried does not hold up later
// ones. And if the command of a timer schedules another for a time that has already passed, the timers that were due
// by then may fire before the new one.
//
// If the command of an object returns an error, it runs again after 1 s, 2 s, 4 s and so on, up to 10 times. The
// object then keeps it as a failed timer, which is reported until an operator retries or discards it, or Schedule or
// Cancel is called with its key. Failed timers are not pending, and do not keep [OnDemand].RemoveAfter from ending
// the object. It keeps up to 10 000 of them, with 16 MiB of arguments, and reports further ones as lost.
//
// A group can have 100 000 timers, with 64 MiB of arguments. The error for more is [ErrTooManyPending]. A key has at most 200
// bytes.
func (o *Operation[S, A, R]) Schedule(meta Meta, key string, at time.Time, arg A) error {
	return o.core.schedule(&meta, key, at, &arg)
}

func (o *operation) schedule(meta *Meta, key string, at time.Time, arg any) error {
	b, err := o.timerCommand(meta, key, arg)
	if err != nil {
		return err
	}
	return meta.command().Outbox.Schedule(o.info.Name, key, at, b)
}

// shortestPeriod is about the precision of timers.
const shortestPeriod = 100 * time.Millisecond

// ScheduleEvery is [Operation.Schedule] for a timer that recurs: at first, first+every, first+2*every and so on. A late run does not move the later
// times. If several times have passed, as after an outage, the command runs once for all of them.
//
// The timer goes on until it is canceled or replaced, or the group ends. Its own command can do each of these. An error does not end it: an object
// tries the command again as for any timer, but only until its next time. Like any timer, it keeps [OnDemand].RemoveAfter from ending the group.
//
// The error is [ErrInvalidArgument] if every is less than 100 ms.
func (o *Operation[S, A, R]) ScheduleEvery(meta Meta, key string, first time.Time, every time.Duration, arg A) error {
	return o.core.scheduleEvery(&meta, key, first, every, &arg)
}

func (o *operation) scheduleEvery(meta *Meta, key string, first time.Time, every time.Duration, arg any) error {
	b, err := o.timerCommand(meta, key, arg)
	if err != nil {
		return err
	}
	if every < shortestPeriod {
		return fmt.Errorf("schedule %s: %w: a period of %s, the shortest is %s", o.info.Name, ErrInvalidArgument, every, shortestPeriod)
	}
	scheduler, ok := meta.command().Outbox.(outbox.Scheduler)
	if !ok || !meta.has(feature.RecurringTimers) {
		return fmt.Errorf("schedule %s: recurring timers %w", o.info.Name, errNeedUpgrade)
	}
	return scheduler.ScheduleEvery(o.info.Name, key, first, every, b)
}

// timerCommand checks a new timer, and returns its command.
func (o *operation) timerCommand(meta *Meta, key string, arg any) ([]byte, error) {
	if o.info.Query {
		return nil, fmt.Errorf("schedule %s: %w: it is a query", o.info.Name, ErrInvalidArgument)
	}
	if err := checkPending(meta, o.definition.name, key); err != nil {
		return nil, fmt.Errorf("schedule %s: %w", o.info.Name, err)
	}
	b, err := o.argument.Under(meta.Rules).Append(appendOperation(nil, o.info.Name), arg)
	if err != nil {
		return nil, meta.cannotEncode(fmt.Errorf("schedule %s: %w: %w", o.info.Name, ErrInvalidArgument, err))
	}
	return b, nil
}

// A Timer is a pending timer, see [Operation.Timers].
type Timer struct {
	Key   string
	At    time.Time     // when it fires next, in UTC
	Every time.Duration // 0 unless it recurs
}

// Timers returns the pending timers of this command, by time and then by key. The list includes what the running command has changed so far. A timer that
// fires now is in it only if it recurs, with its next time. The cost grows with the number of all timers of the group.
//
// Call it inside a command of the same type, with that command's Meta. Otherwise the error is [ErrInvalidArgument].
func (o *Operation[S, A, R]) Timers(meta Meta) ([]Timer, error) { return o.core.timers(&meta) }

func (o *operation) timers(meta *Meta) ([]Timer, error) {
	if err := checkPending(meta, o.definition.name, ""); err != nil {
		return nil, fmt.Errorf("timers of %s: %w", o.info.Name, err)
	}
	var all []Timer
	if scheduler, ok := meta.command().Outbox.(outbox.Scheduler); ok {
		for _, t := range scheduler.TimersOf(o.info.Name) {
			all = append(all, Timer(t))
		}
	}
	return all, nil
}

// Cancel removes the pending or failed timer of this command with the key, if there is one. Call it like Schedule.
func (o *Operation[S, A, R]) Cancel(meta Meta, key string) { o.core.cancel(&meta, key) }

func (o *operation) cancel(meta *Meta, key string) {
	meta.mustBeInCommand("cancel a timer")
	meta.command().Outbox.CancelTimer(o.info.Name, key)
}

// End ends the group after this command: it refuses later commands, and the fleet removes it with its state and timers. Effects
// that are pending still run, and the group's replicas stay until they succeed. For another minute, a command that is repeated
// with its [CommandID] gets its answer. Call End inside a command, with its Meta. If the type is created [OnDemand], the next
// command creates a new group.
//
// If the type has [Definition.KeepHistory], the state and tables stay readable with [AsOf] until they leave the window.
//
// A group that has keys, messages, effects or decisions of transactions keeps these, and with them its replicas, until they expire or are done. The next
// group of the name inherits them, and may have the same GroupID. See also [OnDemand].MaxLingering.
func End(meta Meta) {
	meta.mustBeInCommand("end a group")
	meta.command().Outbox.End()
}

// checkPending checks what a command gives to a timer or effect of a type.
func checkPending(meta *Meta, typeName, key string) error {
	if !meta.inCommand() {
		return fmt.Errorf("%w: it needs the Meta of a command that runs now", ErrInvalidArgument)
	}
	if meta.typeName != typeName {
		return fmt.Errorf("%w: it belongs to type %q, and the command to type %q: send the other group a message", ErrInvalidArgument, typeName, meta.typeName)
	}
	if len(key) > ident.MaxNameBytes {
		return fmt.Errorf("%w: a key of %d bytes, the limit is %d", ErrInvalidArgument, len(key), ident.MaxNameBytes)
	}
	return nil
}

// cannotEncode returns err, the error of an argument. It tells package grouptest, since the command may ignore the error.
func (m *Meta) cannotEncode(err error) error {
	if test, ok := m.command().Outbox.(interface{ CannotEncode(error) }); ok && m.inCommand() {
		test.CannotEncode(err)
	}
	return err
}

// inCommand reports whether the Meta is that of a command, and is not known to have outlived it.
func (m *Meta) inCommand() bool {
	lent, ok := m.command().Outbox.(outbox.Lent)
	return m.command().Outbox != nil && !(ok && lent.Returned())
}

func (m *Meta) mustBeInCommand(what string) {
	if !m.inCommand() {
		panic("group: " + what + ": it needs the Meta of a command that runs now")
	}
}
