package protocol

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
)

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

// ReadBehavior returns the version at the start of b, and the rest.
func ReadBehavior(b []byte) (version int, rest []byte, ok bool) {
	r := binfmt.Reader{Rest: b}
	v := r.Uvarint()
	return int(v), r.Rest, !r.Failed && v <= maxBehavior
}
