package group

import (
	"fmt"
	"math"
	"strconv"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Behavior declares the newest version of the type's behavior that this build has: 1 to 2147483647. Without it, that is 0. Raise it when a
// command of a state machine must do something else than before, and keep the old code for lower versions:
//
//	if m.Behavior >= 2 { // the fix
//
// A group switches to a version by an entry of its log, once the nodes of all its members run and have that version. A group that sleeps
// does so with its next command, and a new group begins with the newest version that its members have. [Meta].Behavior is the version in
// force. So all replicas run each command with the same version, also when a later build runs the log again. The version never goes
// back, and snapshots, archives and backups keep it.
//
// A replica whose build has a lower version than its group stops, and fleetctl doctor says so. It continues when its node starts with a
// build that has the version. So do not roll back once all nodes have the new build.
//
// Objects need no versions to stay safe, since no command runs twice. They can still have one: use it to turn something on only when all
// members have it, or to keep older builds from a state that they would misread.
//
// Call it in package variables. It panics for another number. It returns d.
func (d *Definition[S]) Behavior(n int) *Definition[S] {
	d.core.setBehavior(n)
	return d
}

func (d *definition) setBehavior(n int) {
	d.mustBeOpen()
	if n < 1 || n > math.MaxInt32 {
		panic(fmt.Sprintf("group: type %q: Behavior is %d: give 1 to %d", d.name, n, math.MaxInt32))
	}
	d.behavior = n
}

func init() {
	typedef.Of = func(t typedef.Named) typedef.Definition {
		if d := definitionOf(t); d != nil {
			return d
		}
		return nil
	}
}

func (d *definition) TypeName() string { return d.name }

func (d *definition) Behavior() int { return d.behavior }

// versionField stands for the version of the state among its fields. The fields of different versions have nothing to do with each other.
func versionField(version int) string { return "#" + strconv.Itoa(version) }

func (d *definition) Fields() []string {
	if d.codec == nil {
		return nil
	}
	return append(d.codec.Fields(), versionField(d.version))
}

// KeepFields implements typedef.Machine.
func (m *stateMachine) KeepFields(keep func(path string) bool) error {
	d := m.definition
	if d.codec == nil || !keep(versionField(d.version)) {
		return nil
	}
	state := d.state.zero()
	lacks, err := d.codec.CopyFields(state, m.current(), keep)
	if lacks && err == nil {
		m.state, err = state, rebuild(state)
	}
	return m.failed("begin", err)
}

// Unknown implements typedef.Machine.
func (m *stateMachine) Unknown() (unknown, missing []string) {
	if m.dropped == nil {
		return nil, nil
	}
	return m.dropped.Unknown, m.dropped.Missing
}
