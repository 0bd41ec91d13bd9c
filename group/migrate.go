package group

import (
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// maxStateVersion is the highest version that [Migrate] takes. Snapshots have one byte for it.
const maxStateVersion = 200

// Migrate lets a program read the states of its earlier builds, in which fields had other names or types. Keep the old
// type, and convert it:
//
//	var rooms = group.Migrate(group.Define("room", newRoom), 1, func(old *roomV1) (*Room, error) {
//		return &Room{Members: old.Users}, nil
//	})
//
// The state of a type without migrations has version 1. Each migration converts the given version to S, and S has the version after
// the highest of them. Snapshots and archives are converted when they are loaded. Keep all migrations: a group that is seldom
// used keeps its old snapshot. If convert returns an error, the replica stops. Keep [Definition.Renamed] and [Definition.Dropped] too: they
// also apply to Old.
//
// The log still has commands of the old release. And while nodes are upgraded one by one, some replicas apply a command to the old
// state, and others to the new one. So the commands must keep their names, arguments and results, and convert must be deterministic.
// The state must become the same whether it is converted before or after a command.
//
// The old program cannot load new snapshots. A replica on a node with the old program gets one if it is new or lacks many entries. Then
// it stops until the node is upgraded. So upgrade all nodes soon. It is not possible to go back to the old program.
//
// An object is written in the new version only once a majority of its members can read it. Until then, a leader with the new program hands it over
// to one with the old program. So one node can be tried and rolled back.
//
// Call Migrate in package variables. It returns d. It panics if version is not 1 to 200, if d has a migration from it, or if an Old
// cannot be encoded. If *Old is a [Snapshotter], Restore is called on a zero Old.
//
//go:noinline
func Migrate[S, Old any](d *Definition[S], version int, convert func(old *Old) (*S, error)) *Definition[S] {
	run := func(old any) (any, error) { return convert(old.(*Old)) }
	d.core.addMigration(version, (*Old)(nil), convert == nil, run)
	return d
}

// A migration reads the state of an older version after its head, and converts it.
type migration func(r io.Reader, format byte, how *stateReading) (state any, err error)

// addMigration takes the old type as a nil pointer.
func (d *definition) addMigration(version int, none any, missing bool, convert func(old any) (any, error)) {
	d.mustBeOpen()
	c, err := newStateCodec(none)
	switch {
	case err != nil:
	case missing:
		err = errors.New("the function is nil")
	case version < 1 || version > maxStateVersion:
		err = fmt.Errorf("the version must be 1 to %d", maxStateVersion)
	case d.migrations[version] != nil:
		err = errors.New("the type already has a migration from this version")
	}
	if err != nil {
		panic(fmt.Sprintf("group: type %q: migration from version %d: %v", d.name, version, err))
	}
	if d.version = max(d.version, version+1); d.former == nil {
		d.former = make(map[int]*codec.Codec)
	}
	if d.former[version] = c; c != nil {
		d.history.Add(c)
	}
	oldType := &stateType{none: none}
	oldType.construct = oldType.zero
	d.migrations[version] = func(r io.Reader, format byte, how *stateReading) (any, error) {
		old, err := readState(r, format, c, oldType, how)
		if err != nil {
			return nil, fmt.Errorf("version %d: %w", version, err)
		}
		state, err := convert(old)
		if err == nil && state == d.state.none {
			err = errors.New("there is no state")
		}
		if err != nil {
			return nil, fmt.Errorf("migrate from version %d: %w", version, err)
		}
		return state, rebuild(state)
	}
}
