// Package outbox lists what a command may ask of its group beside changing the state. The engine carries it out once the
// command is committed; programs use it through package group.
package outbox

import "time"

// An Outbox belongs to one command and must not be used after it. What is asked depends only on the command and the state,
// like every other effect of a command, so that all replicas ask the same.
type Outbox interface {
	// Schedule has the group apply a command at a time. It replaces the pending timer of the same operation and key.
	Schedule(operation, key string, at time.Time, command []byte) error
	// CancelTimer removes a pending timer, if there is one.
	CancelTimer(operation, key string)
	// Do has the leader's node run an action outside of the group. It replaces the pending effect of the same action and key.
	Do(action, key string, arg []byte) error
	// CancelEffect removes a pending effect, if there is one. It may be running or done already.
	CancelEffect(action, key string)
	// End ends the group after this command.
	End()
}

// A Sender is an Outbox that also takes messages.
type Sender interface {
	// Send has another group apply a command exactly once.
	Send(*Message) error
}

// A Scheduler is an Outbox that also has recurring timers, and lists timers.
type Scheduler interface {
	// ScheduleEvery is Schedule for a timer that recurs. The period is positive.
	ScheduleEvery(operation, key string, first time.Time, every time.Duration, command []byte) error
	// TimersOf returns the pending timers of an operation, by time and key.
	TimersOf(operation string) []Timer
}

// A Timer is a group.Timer.
type Timer struct {
	Key   string
	At    time.Time
	Every time.Duration
}

// Authenticated is an Outbox that knows who has called its command.
type Authenticated interface {
	// TokenName returns the name of the caller's token, "" if there is none.
	TokenName() string
}

// MaxMessageBytes limits the command in a message, and the result in a reply.
const MaxMessageBytes = 256 << 10

// A Message is a command for another group.
type Message struct {
	To, Type string // of the receiver
	Command  []byte
	Reply    string // the operation of the sender that gets the result, if any
	IsReply  bool
	Asker    uint64 // the tag of the object that gets the reply, or 0. Package messages sets it
}

// A Lent outbox must not be used once it is Returned.
type Lent interface {
	Returned() bool
}
