package rsm

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Build is what this program knows about the group's type. It is not replicated.
type Build struct {
	definition  typedef.Definition // nil for raw machines
	removeAfter time.Duration
	withheld    error // see Withhold
	translates  bool  // see MayTranslate
}

// The members of a group may run different builds. An ItemBuild makes them act alike:
//
//	body = behavior(uvarint) field(4)*
//
// behavior is a version of the type's behavior, which is in force from here on unless a higher one is.
//
// The fields are the checksums of the paths of the fields with which a new state machine begins. A build that has more fields clears the
// others, as they are after a snapshot of the build that had only these. Otherwise they would have the constructor's values on a member
// that applies the log from its start, and be zero on a member that has such a snapshot.

// BuildItem returns the item that raises the behavior to a version. If there are fields, a new group begins with these.
func BuildItem(behavior int, fields []string) Item {
	body := binary.AppendUvarint(nil, uint64(behavior))
	for _, path := range fields {
		body = binary.LittleEndian.AppendUint32(body, crc32.ChecksumIEEE([]byte(path)))
	}
	return Item{Kind: ItemBuild, Body: body}
}

// maxBehavior fits an int on all platforms.
const maxBehavior = 1<<31 - 1

// readBehavior returns the version at the start of b, and the rest.
func readBehavior(b []byte) (version int, rest []byte, ok bool) {
	r := reader{rest: b}
	v := r.uvarint()
	return int(v), r.rest, !r.failed && v <= maxBehavior
}

func (c *command) applyBuild(body []byte) error {
	s := c.state
	version, fields, ok := readBehavior(body)
	if !ok || len(fields)%4 != 0 {
		return errBadBatch
	}
	if s.Rules < DeployRules { // snapshots could not keep the version
		c.out.Refusal = ErrAgain
		return nil
	}
	c.out.Answer = EncodeResult(nil, nil, nil)
	s.Behavior = max(s.Behavior, version)
	if err := s.checkBehavior(); err != nil {
		return err
	}
	if len(fields) == 0 || !s.pristine || s.machine == nil || s.machine.typed == nil {
		return nil
	}
	sums := make(map[uint32]bool, len(fields)/4)
	for ; len(fields) > 0; fields = fields[4:] {
		sums[binary.LittleEndian.Uint32(fields)] = true
	}
	return s.machine.typed.KeepFields(func(path string) bool { return sums[crc32.ChecksumIEEE([]byte(path))] })
}

// KnownBehavior returns the newest version of the type's behavior in this build.
func (b *Build) KnownBehavior() int {
	if b.definition == nil {
		return 0
	}
	return b.definition.Behavior()
}

func (s *State) checkBehavior() error {
	if known := s.Build.KnownBehavior(); s.Behavior > known {
		return fmt.Errorf("the group has switched to behavior %d of type %q, and this build has only %d: %w", s.Behavior, s.Type.TypeName(), known, ErrNeedsBuild)
	}
	return nil
}

// UnknownFields returns the fields in the last snapshot of a state machine that this build lacks, and then also those that only this build has.
func (s *State) UnknownFields() (unknown, missing []string) {
	if s.machine == nil || s.machine.typed == nil {
		return nil, nil
	}
	return s.machine.typed.Unknown()
}

// Definition returns the definition of the type, nil if it has raw machines.
func (b *Build) Definition() typedef.Definition { return b.definition }

// MayTranslate reports whether a wrapper may understand commands that the Definition does not. Then nobody can tell beforehand whether a
// command is readable. So none is refused for that, and none stops a member: the machine answers it, as a raw one does.
func (b *Build) MayTranslate() bool { return b.translates }

// RemoveAfter returns how long the group lasts without being used, 0 for always. It comes from the program and is not replicated.
func (b *Build) RemoveAfter() time.Duration { return b.removeAfter }

// adopt learns about the type from one of its machines.
func (b *Build) adopt(m group.Machine) *instance {
	in := newInstance(m)
	if in.typed != nil {
		b.definition, b.translates = in.typed.Definition(), mayTranslate(m)
	}
	b.removeAfter = RemoveAfter(m)
	return in
}
