// Package errortable is the one table of the library's errors. Each row declares an error and decides all of its
// properties. The router, the client, the replicated state, the HTTP API, the metrics and the reference page all derive
// their behavior from it, and other packages export its errors under their own names.
//
// An error can match several rows, because it may wrap several errors and because a row may be a special case of
// another. Each function says how it combines them. Where the first row counts, a special case precedes its general
// one.
//
// The texts and the names of errors are stored in answers and travel between nodes, so they must not change. The column
// Key decides what goes into a log, so a change there needs a new cluster version.
package errortable

import (
	"cmp"
	"errors"
	"slices"
)

// A Row has the properties of an error. The zero value of a column means that nobody has decided it, which fails a
// test.
type Row struct {
	Err    error
	Origin Origin

	Outcome  Outcome
	Earlier  Earlier
	Duration Duration
	Retry    Retry
	Key      Key
	Own      Own
	HTTP     HTTP
	// Cause is the failurerate.Cause under which a failed call is counted, or Mistake.
	Cause string

	// Name is how programs refer to the error. Name, Advice and Meaning are empty if it is not public.
	Name string
	// Advice and Meaning are the columns "Retry" and "Meaning" of the reference page.
	Advice, Meaning string
}

// Origin says where an error arises.
type Origin uint8

const (
	// Fleet errors come from a node or a group, outside of the application's code.
	Fleet Origin = iota + 1
	// Operation errors arise while a command or query runs.
	Operation
	// Tables is Operation for errors that only objects can meet. No state machine has kept changes before it got one.
	Tables
	// Process errors describe the caller's own process, or a replica. They have no fixed form in the HTTP API.
	Process
)

// Outcome says what an error proves about the attempt that got it, without the help of a group.CallError or a
// group.MachineError around it. See group.OutcomeOf.
type Outcome uint8

const (
	// Unknown means that the attempt may have been applied.
	Unknown Outcome = iota + 1
	// NotProposed means that the attempt was not applied, and that a later call may be.
	NotProposed
	// Final means that the attempt was not applied, and that the same call would fail again.
	Final
)

// Earlier says what an error proves about the earlier attempts of the same command, which may still be on their way.
type Earlier uint8

const (
	// Open proves nothing.
	Open Earlier = iota + 1
	// NotYetApplied means that none has been applied, but that a late one still can be.
	NotYetApplied
	// NeverApplied means that none has been applied or will be.
	NeverApplied
	// Forgotten means that none will be applied from now on, but that one may have been.
	Forgotten
)

// Duration says whether the same call can succeed later. See group.IsTemporary.
type Duration uint8

const (
	// ByOutcome errors are temporary if the call's outcome is NotProposed.
	ByOutcome Duration = iota + 1
	// Temporary errors are so even if an operation has returned them, provided that it has changed nothing. They are
	// also temporary in an administrative request, which has no outcome.
	Temporary
	// UntilRoom errors are Temporary, but usually last until somebody deletes data or raises a limit.
	UntilRoom
	// UntilDeploy errors last until the program is fixed or deployed.
	UntilDeploy
	// Lasting errors need a different call.
	Lasting
)

// Retry says who repeats an attempt within the same call.
type Retry uint8

const (
	// NoRetry leaves the decision to the other rows that the error matches. Without any, the call ends.
	NoRetry Retry = iota + 1
	// Anywhere errors are retried by a node, and by a client if the node returns one.
	Anywhere
	// OnlyByNode errors are retried by a node. A client passes them on, so that its caller slows down.
	OnlyByNode
	// ByClient errors make a client ask another node. The node itself goes by the other rows that the error matches.
	ByClient
	// OnlyByClient is like ByClient, but ends the call at the node whatever else the error matches.
	OnlyByClient
)

// Key says what happens if the command of an object fails with an error. The command of a state machine keeps its
// changes, so all of its errors are stored.
type Key uint8

const (
	// Stored errors are the command's answer. An idempotency key stores them, and they use up a message or one of a
	// timer's tries.
	Stored Key = iota + 1
	// Refusal means that there is no room now, or that this build cannot run the command. No key stores the error, and
	// a message or timer waits.
	Refusal
	// Absence means that the object does not exist. No key stores the error, but it uses up a message.
	Absence
)

// Own says how an error reaches the caller if an operation returns it.
type Own uint8

const (
	// AsText errors come as the text of a group.MachineError, and do not end a watch. errors.Is does not find them,
	// because a caller would take them for the fleet's.
	AsText Own = iota + 1
	// AsAnswer errors come in a group.MachineError that matches them, and do not end a watch.
	AsAnswer
	// RejectsCommand is RejectsCall for the command of an object, and AsAnswer for all other operations.
	RejectsCommand
	// RejectsCall errors come in a group.CallError, and end a watch.
	RejectsCall
)

// HTTP is the form of an error in the HTTP API. See httpapi.Error.
type HTTP struct {
	Status int
	Kind   string
	Code   string // empty for most errors
	Remedy string // empty if the usual one of the kind will do
}

var (
	invalid        = HTTP{Status: 400, Kind: "invalid"}
	notFound       = HTTP{Status: 404, Kind: "not_found"}
	exists         = HTTP{Status: 409, Kind: "exists"}
	refused        = HTTP{Status: 409, Kind: "refused"}
	rejected       = HTTP{Status: 422, Kind: "rejected"}
	overloaded     = HTTP{Status: 429, Kind: "overloaded"}
	internal       = HTTP{Status: 500, Kind: "internal"}
	unavailable    = HTTP{Status: 503, Kind: "unavailable"}
	unknownOutcome = HTTP{Status: 504, Kind: "unknown_outcome"}
	// byOutcome leaves the status and the kind to the outcome of the call.
	byOutcome = HTTP{Status: -1}
)

func (h HTTP) status(status int) HTTP    { h.Status = status; return h }
func (h HTTP) code(code string) HTTP     { h.Code = code; return h }
func (h HTTP) remedy(remedy string) HTTP { h.Remedy = remedy; return h }

const (
	// Mistake is the Cause of an error with which a healthy fleet answers a wrong call.
	Mistake = "mistake"
	// Other is the Cause of an error that has no more specific one.
	Other = "other"
	// bug is the Cause of an error that only a fix of the program ends.
	bug = "bug"
)

var rows []Row

// Rows returns the table. The caller must not change it.
func Rows() []Row { return rows }

// add appends a row, or inserts it before the first row of which it is a special case.
func add(r Row) error {
	at := slices.IndexFunc(rows, func(general Row) bool { return errors.Is(r.Err, general.Err) })
	if at < 0 {
		at = len(rows)
	}
	rows = slices.Insert(rows, at, r)
	return r.Err
}

// addInternal adds an error that arises only outside of operations, which decides three of its properties.
func addInternal(r Row) error {
	r.Origin, r.Key, r.Own = Fleet, Stored, AsText
	return add(r)
}

// addAdministrative adds an error that is no part of any command, which decides all that concerns commands.
func addAdministrative(r Row) error {
	r.Outcome, r.Earlier, r.Duration, r.Retry = Unknown, Open, cmp.Or(r.Duration, ByOutcome), NoRetry
	r.Key, r.Own, r.Cause = Stored, AsText, Other
	return add(r)
}
