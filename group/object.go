package group

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

const (
	defaultObjectBytes = 1 << 20
	maxObjectBytes     = 8 << 20
)

// DefineObject makes a type whose groups are objects: only the leader runs a command, and the log holds what it did. new returns the state
// of a new group. Call it in package variables. S follows the rules of [Define], and DefineObject panics like it.
//
// No replica, restart or later build runs a command again once it is committed. So what was acknowledged stays as it is through deploys and
// rollbacks, and commands need not be deterministic. A command may run more than once if the leader or the members change, and only one run
// counts. So act on the world in an [Effect].
//
// A command that returns an error or panics leaves nothing behind: no change, timer or effect. The caller gets a [MachineError], which may match
// [ErrPanicked], [ErrStateTooLarge], [ErrCannotEncode] or [ErrStateMismatch]. A timer that returns an error runs again after 1 s, 2 s, 4 s and so on, up
// to 10 times, and is then kept as a failed timer, see [Operation.Schedule]. One that meets these errors, or finds no
// room, runs again until it does not.
// An argument with a field that the leader's build lacks is refused with [ErrInvalidArgument].
//
// The state is decoded before each command and encoded after it, so it should be small, see [Definition.MaxStateBytes]. Only the change is replicated. Queries
// read a decoded copy. A state with a Rebuild, Restore or unmarshal method of its own is also decoded after each command, to see that this works.
//
// Builds may differ in the fields of S:
//
//   - A field that the stored state lacks gets the value that new gives it. Inside a list or map it is zero.
//   - A stored field that the build lacks is kept. If it is not a field of S itself, but lies deeper, commands are refused.
//   - If there are fields of both kinds, as after a rename, commands and queries are refused.
//
// [Definition.Renamed] and [Definition.Dropped] end these refusals, and [Migrate] allows all other changes.
//
// A program may replace Define by DefineObject. Each group then becomes an object with its next command, once all nodes run a release that has
// objects, unless its state is too large. It stays an object if the program goes back to Define.
func DefineObject[S any](name string, new func() *S) *Definition[S] {
	return &Definition[S]{core: newDefinition(name, stateTypeOf(new), true)}
}

// MaxStateBytes sets how large the encoded state of an object may be: 1 byte to 8 MiB, and 1 MiB by default. A command that makes it grow
// beyond that fails with [ErrStateTooLarge]. Call it in package variables. It panics for another number. It returns d.
func (d *Definition[S]) MaxStateBytes(n int) *Definition[S] {
	d.core.setMaxStateBytes(n)
	return d
}

func (d *definition) setMaxStateBytes(n int) {
	d.mustBeOpen()
	if n < 1 || n > maxObjectBytes {
		panic(fmt.Sprintf("group: type %q: MaxStateBytes is %d: give 1 to %d, or use Define for a larger state", d.name, n, maxObjectBytes))
	}
	d.maxBytes = n
}

// Renamed declares that the field of the state which older builds stored as from is now named to. from is a path, such as "Total" or
// "Items.Price" for a field of the structs in the list or map Items; its other names are those of today. to is a field of the same struct.
// Names are those of msgpack tags, if there are any. Keep the declaration: a group that is seldom used keeps its old state.
//
// An object is written with the new name once a majority of its members can read it. A build without that name cannot serve it then. To rename only in Go and keep rollbacks possible, give the
// field the tag `msgpack:"OldName"` instead.
//
// The declaration also holds where the result of one of the type's operations has the same Go struct, so callers with
// either build get the value. If the result of a query then exceeds 1 MiB, or that of a command 256 KiB, callers with
// the older build get an error instead.
//
// The declaration applies to S, and to the old type of each [Migrate] that has to and lacks from. If it fits only an old type, call it after Migrate.
//
// Call it in package variables. It panics if from still exists, if to does not, or if *S is a [Snapshotter]. It returns d.
func (d *Definition[S]) Renamed(from, to string) *Definition[S] {
	d.core.renameField(from, to)
	return d
}

func (d *definition) renameField(from, to string) {
	d.declare("Renamed", func() error { return d.history.Rename(from, to) })
}

// Dropped declares that fields of the state, which older builds stored, are no longer needed. Their values are deleted with the next command
// of an object, or the next snapshot of a state machine. It takes paths and panics like [Definition.Renamed]. It returns d.
func (d *Definition[S]) Dropped(paths ...string) *Definition[S] {
	d.core.dropFields(paths)
	return d
}

func (d *definition) dropFields(paths []string) {
	for _, path := range paths {
		d.declare("Dropped", func() error { return d.history.Drop(path) })
	}
}

func (d *definition) declare(method string, do func() error) {
	d.mustBeOpen()
	if d.history.Empty() {
		panic(fmt.Sprintf("group: type %q: %s: a Snapshotter reads its own fields", d.name, method))
	}
	if err := do(); err != nil {
		panic(fmt.Sprintf("group: type %q: %s: %v", d.name, method, err))
	}
}

func (d *definition) Check(command []byte, rules int, strict bool) error {
	o, payload, err := d.find(command, false)
	if err != nil {
		return err
	}
	return o.check(payload, rules, strict)
}

func (d *definition) Object() (wanted bool, limit int) {
	if !d.object { // after a rollback: the build that made the object may have allowed more
		return false, cmp.Or(d.maxBytes, maxObjectBytes)
	}
	return true, cmp.Or(d.maxBytes, defaultObjectBytes)
}

// Definition implements typedef.Machine.
func (m *stateMachine) Definition() typedef.Definition { return m.definition }

// AppendObject implements typedef.Machine.
func (m *stateMachine) AppendObject(dst []byte) ([]byte, error) {
	b, err := m.appendObject(dst)
	_, rebuilds := m.state.(Rebuilder)
	if err == nil && (rebuilds || m.definition.codec == nil || m.definition.codec.Foreign()) {
		// Code of the program reads this state. If that fails, it must not be committed: no command could mend it.
		again := stateMachine{definition: m.definition}
		err = again.restore(bytes.NewBuffer(bytes.Clone(b[len(dst):])), &stateReading{object: true})
	}
	return b, err
}

// Renew implements typedef.Machine.
func (m *stateMachine) Renew() (ok bool) {
	if _, rebuilds := m.state.(Rebuilder); rebuilds || m.definition.codec == nil {
		return false
	}
	if m.state, ok = codec.Copy(m.state); !ok {
		m.state = m.definition.state.none
	}
	return ok
}

func (m *stateMachine) appendObject(dst []byte) ([]byte, error) {
	d := m.definition
	if d.codec != nil {
		return d.codec.AppendWhole(d.appendStateHead(dst, formatFields), m.current(), m.drift)
	}
	write, _, err := m.SnapshotInPlace()
	if err != nil {
		return nil, err
	}
	b := bytes.NewBuffer(dst)
	err = write(b)
	return b.Bytes(), err
}

// LoadObject implements typedef.Machine.
func (m *stateMachine) LoadObject(b []byte) *typedef.Drift {
	refusal := func(queries bool, format string, args ...any) *typedef.Drift {
		drift := &typedef.Drift{Detail: fmt.Sprintf(format, args...)}
		if drift.Commands = fmt.Errorf("%s: %w", drift.Detail, ErrStateMismatch); queries {
			drift.Queries = drift.Commands
		}
		return drift
	}
	how := stateReading{object: true}
	// b is the replicated state. An UnmarshalText or Restore of the program that keeps or changes its input must not reach it.
	if d := m.definition; d.codec == nil || d.codec.Lends() || len(d.former) > 0 {
		b = bytes.Clone(b)
	}
	if err := m.restore(bytes.NewBuffer(b), &how); err != nil {
		return refusal(true, "the state cannot be read (%v): run the build that wrote it, or convert it with group.Migrate", err)
	}
	found := how.drift
	if found == nil || len(found.Unknown) == 0 {
		return nil
	}
	unknown := strings.Join(found.Unknown, ", ")
	switch {
	case len(found.Missing) > 0:
		return refusal(true, "this build has %s, and the stored state has %s instead: run the build that wrote it, or declare the stored field with Renamed or Dropped", strings.Join(found.Missing, ", "), unknown)
	case how.migrated:
		return refusal(false, "the stored state has %s, which the type in group.Migrate lacks: add it there", unknown)
	case len(found.Lost) > 0:
		return refusal(false, "the stored state has %s, which a command of this build would lose: run the build that wrote it, or declare the field with Dropped", strings.Join(found.Lost, ", "))
	}
	m.drift = found
	return &typedef.Drift{Detail: unknown}
}
