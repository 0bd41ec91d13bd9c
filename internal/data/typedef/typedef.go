// Package typedef lists what package rsm needs of the types that group.Define and group.DefineObject make, beyond group.Machine.
package typedef

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A Definition is the part of a type that has no state. It is safe for concurrent use.
type Definition interface {
	Named
	// Check returns an *Unreadable if this build cannot run a command. rules is as in group.Meta. If strict is true, it also refuses
	// an argument with fields that the build does not know.
	Check(command []byte, rules int, strict bool) error
	// CheckEffect returns an *Unreadable if this build lacks an action, or cannot read its argument whole.
	CheckEffect(action string, arg []byte) error
	// EffectTimeout returns the limit of an attempt of an action, 0 if it has none.
	EffectTimeout(action string) time.Duration
	// ArgumentFields returns the paths of the fields in the argument of a command, as they are named there.
	ArgumentFields(command []byte) []string
	// Published returns what other nodes must know of the states and arguments that this build reads.
	Published() appversion.Schema
	// Stored describes the data of an object, as far as this build can see inside.
	Stored(object []byte) appversion.Stored
	// Object reports whether the type's groups should be objects, and how many bytes the state of one that is an object may have.
	Object() (wanted bool, limit int)
	// FollowsCallers reports whether the type's groups should be led near their callers.
	FollowsCallers() bool
	// Behavior returns the newest version of the type's behavior.
	Behavior() int
	// Fields returns the paths of the state's fields, and one that stands for its version. There are none if it writes its own snapshots.
	Fields() []string
	// Keys returns for how long a group keeps the keys of callers, and how many. Each is 0 for the default.
	Keys() (keep time.Duration, most int)
	// KeyQuotas returns the limits of the commands that have their own, by name. Nobody may change the map.
	KeyQuotas() map[string]KeyQuota
	// Tables returns the tables and streams, nil if there are none.
	Tables() *tables.Schema
	// EditForm returns an error unless this build has the table and all columns of an edit.
	EditForm(*edit.Command) (edit.Form, error)
	// History returns how much of it objects keep, and whether the build says so.
	History() (p history.Policy, declared bool)
	// RefusesAsOf reports whether callers must not query the past. See CheckAsOf.
	RefusesAsOf() bool
	// OnDemand reports whether a command creates its group.
	OnDemand() bool
	// NeedsCreation reports whether an object exists only after one of the commands that are declared to create it.
	NeedsCreation() bool
	// MayCreate is false for an operation that fails unless its object has been created.
	MayCreate(operation string) bool
	// StateQueries returns the names of the queries that get no Meta, and so see only the state.
	// Nobody may change the map.
	StateQueries() map[string]bool
	// Lease returns the LeaseDrift of new groups, 0 if the type leaves that to the node's defaults.
	Lease() time.Duration
	// Options returns those of every call.
	Options() []calloption.Option
	// Reply returns the command with which an operation of a sender gets the result or error of its message. from is the group that has run it.
	Reply(operation, from string, command, result []byte, failure error, rules int) []byte
}

// The keys of callers.
const (
	DefaultKeyTime = 24 * time.Hour
	DefaultMaxKeys = 100_000
	MaxKeyBytes    = 255
	// BriefKey begins a key that only covers the retries of one call. A group keeps it for some minutes.
	BriefKey = "\x00"
	// EmptyKey stands for a key that the caller has left empty, and is refused.
	EmptyKey = BriefKey
)

// Named is a group.Type.
type Named interface{ TypeName() string }

// Of returns the Definition that a type is or embeds, or nil. Package group sets it.
var Of func(Named) Definition

// Reveal returns a type with the machines of a wrapper, the hooks of the types that it embeds, and the given
// Definition, which may be nil. Package group sets it, and program.Reveal calls it.
var Reveal func(wrapper Named, found Definition) Named

// A Machine is a machine of such a type.
type Machine interface {
	Definition() Definition
	// LoadObject replaces the state by the one that AppendObject wrote, possibly in another build. drift is nil if the stored fields
	// are all known.
	LoadObject(b []byte) (drift *Drift)
	// AppendObject appends the state, with the fields that LoadObject carries along.
	AppendObject(dst []byte) ([]byte, error)
	// Edit runs an encoded edit.Command, and returns as a uvarint how many rows it has left unchanged. After an error, the machine must not be used.
	// unset says whether an insert may take the state for absent, and Edit updates it.
	Edit(shared *tables.Tx, command []byte, unset *bool) ([]byte, error)
	// Renew makes the state what LoadObject would make of the bytes that AppendObject has just written, if there is a quicker way to that.
	Renew() bool
	// KeepFields makes the state what it would be after a snapshot of a build whose Definition.Fields are those for which keep returns true.
	KeepFields(keep func(path string) bool) error
	// Footprint returns about how many bytes of memory the state needs, 0 if it writes its own snapshots. See codec.Codec.Footprint.
	Footprint(sample int) int64
	// Unknown returns the fields that the last Restore has found and this build lacks. If there are any, it also returns those that were missing.
	Unknown() (unknown, missing []string)
}

// Schema has the codecs of all that a type stores.
type Schema struct {
	Version           int                  // of the state
	States            map[int]*codec.Codec // by version; nil for a Snapshotter
	Commands, Effects map[string]*codec.Codec
	Results           map[string]*codec.Codec // of commands and queries
	Tables            *tables.Schema          // may be nil
}

// Drift says how a stored object differs from the type in this build.
type Drift struct {
	Detail string // names the fields, and says what to do
	// Commands and Queries are the errors with which they are refused, nil if they can run.
	Commands, Queries error
}

// A KeyQuota limits the idempotency keys of one command.
type KeyQuota struct {
	ID   uint32 // see QuotaID
	Time time.Duration
	Keys int
}

// QuotaID returns the number under which an object counts the keys of a command. It is stored, and is never 0.
func QuotaID(operation string) uint32 {
	hash := sha256.Sum256([]byte(operation))
	return max(binary.BigEndian.Uint32(hash[:]), 1)
}

// Unreadable is the error of a command that did not run, because this build does not know its operation or cannot decode its argument.
type Unreadable struct{ Err error }

func (e *Unreadable) Error() string { return e.Err.Error() }
func (e *Unreadable) Unwrap() error { return e.Err }

// Is adds the mark without wrapping it, which would change the identity that answers store.
func (e *Unreadable) Is(target error) bool { return target == errortable.ErrUnreadable }

// Command is what a running command has beside the public fields of its group.Meta. It travels inside the Meta, so it also passes a
// machine that wraps another.
type Command struct {
	Outbox outbox.Outbox
	Strict bool       // see Definition.Check
	Tables *tables.Tx // see tables.Tx.Begin. A query has only this
}

// A Slot holds the Command of a group.Meta, which embeds it. It has no exported field or method, so programs cannot use it.
type Slot struct {
	command Command
	view    View
}

// A View is what an operation finds beside the state.
type View struct {
	// Blank says that no command has succeeded in the object.
	Blank bool
	// Clock returns the fleet's time. It is nil if the time in the Meta is the present for the operation. A function
	// itself would keep programs from comparing two Metas.
	Clock *func() time.Time
}

func (s *Slot) setView(v View) { s.view = v }

// SetView puts a View into a *group.Meta.
func SetView(meta interface{ setView(View) }, v View) { meta.setView(v) }

// ViewOf returns the View in a Slot.
func ViewOf(s *Slot) View { return s.view }

func (s *Slot) attach(c Command) { s.command = c }

// Attach puts a Command into a *group.Meta. The call is inlined, so the Meta stays on the stack.
func Attach(meta interface{ attach(Command) }, c Command) { meta.attach(c) }

func (s *Slot) markInVain() {
	if request, ok := s.command.Outbox.(interface{ MarkInVain() }); ok {
		request.MarkInVain()
	}
}

// MarkInVain says that the command of a *group.Meta has changed nothing, and may succeed later. That matters only if it is tentative, see
// calloption.Options.
func MarkInVain(meta interface{ markInVain() }) { meta.markInVain() }

// Attached returns the Command in a Slot.
func Attached(s *Slot) *Command { return &s.command }

// Discard is the command that ends an object on which no command has succeeded yet. No operation has an empty name.
const Discard = "\x00discard"

// Operation returns the name of the operation in a command or query, "" if there is none.
func Operation(command []byte) string { return string(OperationBytes(command)) }
