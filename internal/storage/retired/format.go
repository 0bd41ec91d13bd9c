package retired

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sort"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A list has the same bytes in node.db and between nodes. They are the number of the format, and then two varints for
// each group in ascending order: the distance from the previous GroupID, and the hour. That takes at most 10 bytes for
// a group on average, so a full list fits into one value of the store. An empty list has no bytes.
const (
	format  = 1
	maxHour = 1<<21 - 1
)

var errMalformed = errors.New("it is no list of groups")

type entry struct {
	group ident.GroupID
	hour  uint64 // since 1970, when the group was retired
}

// A version is the list at one moment. It never changes.
type version struct {
	entries []entry // by group
	encoded []byte
	digest  uint64
}

var empty version

func newVersion(entries []entry) *version {
	if len(entries) == 0 {
		return &empty
	}
	b := encode(entries)
	return &version{entries: entries, encoded: b, digest: xxhash.Sum64(b) | 1}
}

func (v *version) has(g ident.GroupID) bool {
	i := sort.Search(len(v.entries), func(i int) bool { return v.entries[i].group >= g })
	return i < len(v.entries) && v.entries[i].group == g
}

func encode(entries []entry) []byte {
	b, last := []byte{format}, ident.GroupID(0)
	for _, e := range entries {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(e.group-last)), e.hour)
		last = e.group
	}
	return b
}

func decode(b []byte) (entries []entry, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	if b[0] != format {
		return nil, fmt.Errorf("it has format %d: %w", b[0], binfmt.ErrUnknownVersion)
	}
	var last ident.GroupID
	for r := (binfmt.Reader{Rest: b[1:]}); len(r.Rest) > 0; {
		e := entry{group: last + ident.GroupID(r.Uvarint()), hour: r.Uvarint()}
		if r.Failed || e.group <= last || e.group.IsCatalog() || e.hour > maxHour || len(entries) == MaxGroups {
			return nil, errMalformed
		}
		entries, last = append(entries, e), e.group
	}
	return entries, nil
}
