package attempts

// An Event is something that the caller has done or learned.
type Event uint8

const (
	// Sent means that an attempt is on its way. The next event says how it has ended.
	Sent Event = iota + 1

	// Answered is a result or an error that the group has stored, under the command's ID and under its key.
	Answered
	// AnsweredWithoutKey is an error that the group has stored under the command's ID, but not under its key. The
	// command has changed nothing, for example because the object does not exist or is full.
	AnsweredWithoutKey
	// Withdrawn means that the group has stored a withdrawal under the command's ID.
	Withdrawn

	// NoAnswer means that the attempt may have been applied or may still be, and that another one can help.
	NoAnswer
	// Failed is like NoAnswer, but another attempt cannot help.
	Failed

	// RefusedForNow means that the attempt was not applied or could not be sent, and that another one can help.
	RefusedForNow
	// Refused means that the attempt was not applied, and that only a later call can help, as when a type is full.
	Refused
	// RefusedForGood means that the attempt was not applied, because the call itself is wrong.
	RefusedForGood

	// SessionExpired means that the group does not know the command's ID, and will apply no attempt with it from now on.
	// It may have applied one before, or the ID may belong to another group.
	SessionExpired
	// GroupEnded means that the group has ended for good, without applying the ID. A client also reports it when a node
	// has returned HandBack.
	GroupEnded
	// GroupLingers means that the group has ended without applying the ID, but that a call can still wake it. A late
	// attempt would then be applied.
	GroupLingers
	// NoGroup means that a lookup has found no group. In the state AskingFormer, that is the group of the command's ID.
	NoGroup
	// OtherGroup means that the name now stands for another group than that of the command's ID.
	OtherGroup

	// DeadlinePassed means that the caller stops waiting, for whatever reason.
	DeadlinePassed
)

// A Step is what the caller must do next, or the outcome of the command.
type Step uint8

const (
	// Wait for the end of the attempt.
	Wait Step = iota + 1
	// Retry with the same ID. In the states AskingFormer and Withdrawing, repeat that step.
	Retry
	// Renew means that the caller drops the ID, and retries with a new one.
	Renew
	// Create the group, and retry.
	Create
	// Wake the group, and retry with the same ID.
	Wake
	// AskFormer means that the caller looks for the ID's group among those that have ended, and retries there.
	AskFormer
	// Withdraw means that the caller sends a request that does nothing, under the command's ID.
	Withdraw

	// Answer is the first of the outcomes. The caller returns the group's result or error.
	Answer
	// NotProposed means that the command is never applied, and can be sent again.
	NotProposed
	// Final means that the command is never applied, and that the same call would fail again.
	Final
	// HandBack takes the place of Renew and Create for a ClientID. The command is never applied under that ID, and the
	// client retries with a new one.
	HandBack
	// Unknown means that the command may have been applied, or may still be.
	Unknown
)

// IsOutcome reports whether the step ends the call.
func (s Step) IsOutcome() bool { return s >= Answer }
