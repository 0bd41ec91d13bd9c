package group

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Meta describes the log entry that a command came with. It is the same on every replica, so a machine that needs the time
// takes this one instead of the clock. A query gets the Meta of the last entry in the state.
type Meta struct {
	// Group is the group's id, a fleet.GroupID. A group that is added later has a higher id, also under the same name or with
	// the state of a former group.
	Group ident.GroupID
	// Name is the group's name.
	Name string
	// Index is the entry's position in the group's log. It never decreases, has gaps, and is shared by the commands of one
	// entry.
	Index uint64
	// Time is when the leader received the command, by the median clock of the nodes that it hears. It never decreases, and
	// commands may share it. In a query it is the time of the last entry, which may be long ago: use [Meta.Now] there.
	Time time.Time
	// Behavior is the version of the type's behavior that the group has switched to, see [Definition.Behavior]. It never decreases.
	Behavior int
	// Rules is a version for the machines that come with this module. Ignore it.
	Rules int

	typeName string     // of the command that runs now
	slot     `yaml:"-"` // has the rest of that command or query; YAML libraries would panic on an unexported embedded field
}

// Now returns the fleet's current time, in UTC. Use it wherever an answer depends on the time, such as for a session
// that expires. It is never before Time.
//
//   - In a command, and in any call of a transaction, it is Time.
//   - In a query, it is the clock at this moment. Two nodes may differ by a little.
//   - In a watch, it is the time at which the result was computed. That happens after each change of the group, and the
//     first result is at most a second old. To notify watchers at a certain time, let a timer change the state.
//   - In a query with [AsOf], it is the time that is read.
func (m Meta) Now() time.Time {
	if clock := typedef.ViewOf(&m.slot).Clock; clock != nil {
		if now := (*clock)(); now.After(m.Time) {
			return now.UTC()
		}
	}
	return m.Time
}

type slot = typedef.Slot

func (m *Meta) command() *typedef.Command { return typedef.Attached(&m.slot) }

// A Machine is one replica's copy of a group's state. Most programs use [Define] instead.
//
// All replicas apply the same commands in the same order, so Apply must be deterministic: its effect and its result depend
// only on the state, the Meta and the command, not on the clock, random numbers or the iteration order of maps.
//
// Apply and Restore are called one at a time, and never together with Query. Queries run concurrently with each other. A
// panic stops this replica and marks it as failed; other replicas and groups continue.
//
// A machine may wrap the one of a [Definition], for example to time Apply. It must pass the Meta on unchanged, and either embed the Machine
// or have a method Unwrap() Machine. Then timers, effects and objects work through it. An object stores only the inner state.
//
// The [Type] that makes such wrappers keeps all that the Definition declares, if both have the same name. To find the
// Definition, a node makes one machine when it starts. It logs a warning if a wrapper hides the Definition.
//
// A wrapper with Unwrap must pass commands on unchanged. One without it may translate them, or have its own. As a state machine it then gets
// every command, like a raw machine: one that the Definition cannot read is neither refused by the leader, nor does it stop a replica.
type Machine interface {
	// Apply carries out one command. The caller gets the text of an error as a [MachineError]. Apply must not keep the
	// command, and must not change the result later.
	Apply(meta Meta, command []byte) (result []byte, err error)

	// Query answers from the state and must not change it.
	Query(query []byte) (result []byte, err error)

	// Snapshot captures the state and returns a function that writes it. The function is called at most once, from another
	// goroutine, while commands are applied. It must write the state as it was when Snapshot returned. Equal states should
	// be equal bytes.
	Snapshot() (write func(io.Writer) error, err error)

	// Restore replaces the whole state by one that Snapshot wrote, possibly in an earlier build. The machine is not used
	// after an error.
	Restore(r io.Reader) error
}

// A Type makes the machines of groups. Register it with the same name on every node, in fleet.Config.Types. [Define] and
// [RawType] return types. Its methods are safe for concurrent use.
type Type interface {
	// TypeName is the type's name in the catalog and on the command line. It must never change.
	TypeName() string
	// NewMachine returns a machine with the state of a new group.
	NewMachine() Machine
}

// RawType returns a type whose machines read commands and queries as plain bytes. It has no JSON form. Call it in package
// variables. It panics if name is not 1 to 200 bytes of printable text.
func RawType(name string, new func() Machine) Type {
	if err := checkDefinition(name, ident.MaxNameBytes, new == nil); err != nil {
		panic(fmt.Sprintf("group: type %q: %v", name, err))
	}
	return rawType{name: name, newMachine: new}
}

type rawType struct {
	name       string
	newMachine func() Machine
}

func (t rawType) TypeName() string    { return t.name }
func (t rawType) NewMachine() Machine { return t.newMachine() }

// checkDefinition checks what all types and operations have: a name of at most max bytes, and a function.
func checkDefinition(name string, max int, noFunction bool) error {
	if noFunction {
		return errors.New("the function is nil")
	}
	return ident.CheckName(name, max)
}

// has reports whether the group's cluster version has a feature.
func (m *Meta) has(f feature.Feature) bool { return f.In(feature.Version(m.Rules)) }
