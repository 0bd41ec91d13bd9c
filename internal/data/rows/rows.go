// Package rows stores the tables of an object as bytes: named key spaces, each an ordered map. It knows nothing of types or indexes, so every
// member applies changes alike, whatever its build. Package tables gives the bytes their meaning.
//
// The package is pure. Reads may run at the same time as each other, and a version may be read at any time. The caller runs all else one at a time.
//
//	rows.go      the interface that a store implements
//	memory.go    the store in memory; abbreviate.go speeds up its comparisons
//	layer.go     the same store on top of a disk; merge.go scans both
//	change.go    changes, as the log has them
//	snapshot.go  one or two versions, as a snapshot has them
//	delta.go     the snapshot of a store on top of a disk
//	keys.go      the keys that have changed, and the patch with their rows
//	patch.go     merges patches into a snapshot; sorted.go reads both
package rows

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// ErrMalformed is returned for bytes that do not follow their format.
var ErrMalformed = errors.New("malformed rows")

// A Source has rows. The bytes that it returns never change, and callers must not change them.
type Source interface {
	// Get returns the value of a key, nil if there is none.
	Get(space string, key []byte) []byte
	// Scan yields keys and values in order. The store must not change meanwhile.
	Scan(space string, r Range) iter.Seq2[[]byte, []byte]
}

// A Reader reads a store or a version of it.
type Reader interface {
	Source
	// Spaces returns the names of those that are not empty, in order.
	Spaces() []string
	Size(space string) Size
	Total() Size
}

// A Store has the rows of one object. No method takes a time that grows with them more than logarithmically.
type Store interface {
	Reader
	// Set stores a copy of a value, or deletes the key if the value is nil. It returns the former value.
	Set(space string, key, value []byte) []byte
	// Drop empties a space. undo may be called after all later changes were undone.
	Drop(space string) (undo func())
	// Version returns the rows as they are now. Later changes do not show in it.
	Version() Reader
}

// A Range has the keys from Low on, and below High. A nil High is above all keys.
type Range struct {
	Low, High []byte
	Reverse   bool
}

// From returns the part of the range at or above a key.
func (r Range) From(key []byte) Range {
	if bytes.Compare(key, r.Low) > 0 {
		r.Low = key
	}
	return r
}

// Before returns the part of the range below a key, or all of it for nil.
func (r Range) Before(key []byte) Range {
	if key != nil && (r.High == nil || bytes.Compare(key, r.High) < 0) {
		r.High = key
	}
	return r
}

// After returns the part of the range above all keys that begin with a prefix.
func (r Range) After(prefix []byte) Range {
	if end := endOf(prefix); end != nil {
		return r.From(end)
	}
	return r.Before([]byte{})
}

// Through returns the part that After leaves out.
func (r Range) Through(prefix []byte) Range { return r.Before(endOf(prefix)) }

// Prefix returns the part of the range whose keys begin with a prefix.
func (r Range) Prefix(prefix []byte) Range { return r.From(prefix).Through(prefix) }

// Rest returns what a scan yields after a key.
func (r Range) Rest(key []byte) Range {
	if r.Reverse {
		return r.Before(key)
	}
	return r.From(append(key[:len(key):len(key)], 0))
}

// until returns what a scan yields before a key.
func (r Range) until(key []byte) Range {
	if r.Reverse {
		return r.From(append(key[:len(key):len(key)], 0))
	}
	return r.Before(key)
}

// precedes reports whether a scan yields one key before another.
func (r Range) precedes(a, b []byte) bool {
	order := bytes.Compare(a, b)
	return order != 0 && order > 0 == r.Reverse
}

// Contains reports whether a key is in the range.
func (r Range) Contains(key []byte) bool {
	return bytes.Compare(r.Low, key) <= 0 && (r.High == nil || bytes.Compare(key, r.High) < 0)
}

// Empty reports whether no key is in the range.
func (r Range) Empty() bool { return !r.Contains(r.Low) }

// endOf returns the lowest key above all that begin with a prefix, nil if there is none.
func endOf(prefix []byte) []byte {
	for n := len(prefix); n > 0; n-- {
		if prefix[n-1] != 0xff {
			return append(prefix[:n-1:n-1], prefix[n-1]+1)
		}
	}
	return nil
}

// Size sums up rows.
type Size struct {
	Rows, Bytes int64  // Bytes are those of keys and values
	Sum         uint64 // a checksum that does not depend on the order of changes. The log has it, so sizeOf must not change
}

func sizeOf(space string, key, value []byte) Size {
	if value == nil {
		return Size{}
	}
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], xxhash.Sum64String(space)^bits.RotateLeft64(xxhash.Sum64(key), 1))
	binary.LittleEndian.PutUint64(b[8:], xxhash.Sum64(value))
	return Size{1, int64(len(key) + len(value)), xxhash.Sum64(b[:])}
}

// With returns the size with one more row of a space.
func (s Size) With(space string, key, value []byte) Size { return s.plus(sizeOf(space, key, value)) }

func (s Size) plus(o Size) Size  { return Size{s.Rows + o.Rows, s.Bytes + o.Bytes, s.Sum + o.Sum} }
func (s Size) minus(o Size) Size { return Size{s.Rows - o.Rows, s.Bytes - o.Bytes, s.Sum - o.Sum} }
