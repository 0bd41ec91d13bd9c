package program

import (
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Build is what this program knows about the group's type. It is not replicated.
type Build struct {
	definition  typedef.Definition // nil for raw machines
	removeAfter time.Duration
	withheld    error // see Withhold
	unencoded   error // see CannotEncode
	translates  bool  // see MayTranslate
	direct      bool  // the typed machine has no wrapper
}

// KnownBehavior returns the newest version of the type's behavior in this build.
func (b *Build) KnownBehavior() int {
	if b.definition == nil {
		return 0
	}
	return b.definition.Behavior()
}

// Definition returns the definition of the type, nil if it has raw machines.
func (b *Build) Definition() typedef.Definition { return b.definition }

// MayTranslate reports whether a wrapper may understand commands that the Definition does not. Then nobody can tell beforehand whether a
// command is readable. So none is refused for that, and none stops a member: the machine answers it, as a raw one does.
func (b *Build) MayTranslate() bool { return b.translates }

// RemoveAfter returns how long the group lasts without being used, 0 for always. It comes from the program and is not replicated.
func (b *Build) RemoveAfter() time.Duration { return b.removeAfter }

// Adopt learns about the type from one of its machines.
func (b *Build) Adopt(m group.Machine) *Instance {
	in := NewInstance(m)
	if in.Typed != nil {
		b.definition, b.translates = in.Typed.Definition(), mayTranslate(m)
	}
	_, b.direct = m.(typedef.Machine)
	b.removeAfter = RemoveAfter(m)
	return in
}

// HasStateQueries reports whether some queries are known to see only the state. A wrapper could turn them into others.
func (b *Build) HasStateQueries() bool { return b.direct && len(b.definition.StateQueries()) > 0 }

// Withhold makes Evaluate refuse all commands with an error that matches group.ErrStateMismatch, or ends that with nil. It is not replicated.
func (b *Build) Withhold(refusal error) { b.withheld = refusal }

// Withheld returns what Withhold got last.
func (b *Build) Withheld() error { return b.withheld }

// Schema returns the tables of this build, nil if it declares none.
func (b *Build) Schema() *tables.Schema {
	if b.definition == nil {
		return nil
	}
	return b.definition.Tables()
}

// Operation returns the name of the operation in a command or query. It is empty for raw machines.
func (b *Build) Operation(command []byte) []byte {
	if b.definition == nil {
		return nil
	}
	return typedef.OperationBytes(command)
}

// Reads reports whether this build can read the whole command of a timer.
func (b *Build) Reads(t *timers.Timer) bool {
	return b.definition == nil || b.definition.Check(t.Command, 0, true) == nil
}

// WantsObject reports whether this build defines the type as one of objects.
func (b *Build) WantsObject() bool {
	if b.definition == nil {
		return false
	}
	wanted, _ := b.definition.Object()
	return wanted
}

// CannotEncode notes why the argument of a timer or effect could not be encoded. The command may ignore that error.
func (b *Build) CannotEncode(err error) {
	if b.unencoded == nil || len(b.unencoded.Error()) < 1000 {
		b.unencoded = errors.Join(b.unencoded, err)
	}
}

// Unencoded returns what CannotEncode has noted since the last call.
func (b *Build) Unencoded() error {
	err := b.unencoded
	b.unencoded = nil
	return err
}
