package history

import (
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/internal/data/delta"
)

// In a segment, the versions of a key lie together, the oldest first, and keys keep their order. So it takes one search, however many changes there are.
//
//	key of a version = space 0 1 key 0 1 position; in space and key, each 0 is followed by 255
//	version          = noValue | wholeValue value(rest) | deltaValue delta(rest), which applies to the value after the change
const (
	endOfPart = "\x00\x01"

	noValue, wholeValue, deltaValue = 0, 1, 2
)

const (
	// A value up to smallValue is stored whole. So is about one in wholeEvery of the others, so that a read applies few deltas, and fewer above largeValue.
	smallValue, largeValue      = 64, 4 << 10
	wholeEvery, largeWholeEvery = 16, 64
)

// A Version is what a key had before a change. Old is nil if it had nothing.
type Version struct {
	Space    string
	Key, Old []byte
	New      []byte // if it is not empty, Old may be stored as a delta from it
}

func appendEscaped[T string | []byte](dst []byte, s T) []byte {
	for i := range len(s) {
		if dst = append(dst, s[i]); s[i] == 0 {
			dst = append(dst, 0xff)
		}
	}
	return dst
}

func spacePrefix(space string, room int) []byte {
	return append(appendEscaped(make([]byte, 0, len(space)+8+room), space), endOfPart...)
}

// versionKey has room for a position.
func versionKey(space string, key []byte) []byte {
	return append(appendEscaped(spacePrefix(space, 2*len(key)+positionBytes), key), endOfPart...)
}

// appendTo appends the stored version. Its key decides whether it is whole, since a count would need a read of the last one. It prefers to fit into room.
func (v *Version) appendTo(dst, key []byte, room int) []byte {
	if v.Old == nil {
		return append(dst, noValue)
	}
	every := uint64(wholeEvery)
	if len(v.Old) > largeValue {
		every = largeWholeEvery
	}
	if len(v.Old) > smallValue && len(v.New) > 0 && (len(v.Old) >= room || xxhash.Sum64(key)%every != 0) {
		if with := delta.Append(append(dst, deltaValue), v.New, v.Old); len(with)-len(dst) < len(v.Old) {
			return with
		}
	}
	return append(append(dst, wholeValue), v.Old...)
}

// resolve returns the value before the first of the versions of a key. It needs the present one only if all are deltas.
func resolve(versions iter.Seq[[]byte], present func() []byte) (value []byte, err error) {
	var deltas [][]byte
	whole := false
	for v := range versions {
		if whole = len(v) == 0 || v[0] != deltaValue; whole {
			value = wholeIn(v)
			break
		}
		deltas = append(deltas, v[1:])
	}
	if !whole {
		value = present()
	}
	for _, d := range slices.Backward(deltas) {
		if value, err = delta.Apply(value, d, 64<<20); err != nil {
			return nil, err
		}
	}
	return value, nil
}

func wholeIn(version []byte) []byte {
	if len(version) == 0 || version[0] != wholeValue {
		return nil
	}
	return version[1:]
}
