package rsm

import (
	"errors"
	"hash/crc32"

	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Stored describes the state of an object. It is zero for a state machine.
func (s *State) Stored() appversion.Stored {
	if s.Object == nil || s.Build.definition == nil {
		return appversion.Stored{}
	}
	return s.Build.definition.Stored(s.Object.data)
}

// StoredSum returns the checksum of an object's state.
func (o *Object) StoredSum() uint32 {
	if o == nil {
		return 0
	}
	return crc32.ChecksumIEEE(o.data)
}

// Withhold makes Evaluate refuse all commands with an error that matches group.ErrStateMismatch, or ends that with nil. It is not replicated.
func (b *Build) Withhold(refusal error) { b.withheld = refusal }

// Withheld returns what Withhold got last.
func (b *Build) Withheld() error { return b.withheld }

// Operations returns the operations that an item runs in the group with a name.
func Operations(it *Item, name string) (operations []string) {
	if it.Kind == ItemCommand {
		return []string{typedef.Operation(it.Body)}
	}
	if it.Kind != ItemRequest {
		return nil
	}
	_, r, err := ReadItem(it.Body)
	if err == nil && r.RunsCommand() {
		return []string{typedef.Operation(r.Body)}
	}
	if steps, failed := typedef.StepsFormat.Decode(r.Body); errors.Join(err, failed) == nil && r.Locks() {
		own, _ := steps.Of(name)
		for _, step := range own {
			operations = append(operations, typedef.Operation(step.Body))
		}
	}
	return operations
}
