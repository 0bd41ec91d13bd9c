// Package delta describes a string of bytes by how it differs from another. All numbers are uvarints, except the checksum.
//
//	delta  = checksum(4, CRC-32C of the result) size piece*
//	piece  = length<<1   bytes     these bytes
//	       | length<<1|1 offset    bytes of the base
package delta

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/bits"
)

// ErrMismatch is returned for a delta that is malformed, or that was made for another base.
var ErrMismatch = errors.New("the change does not fit the bytes that it is applied to")

// block is the length of the shortest match that is searched for.
const block = 16

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Append appends the delta that turns base into target. It takes time in proportion to their lengths. The delta is at most 20 bytes
// longer than target.
func Append(dst, base, target []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(target, castagnoli))
	dst = binary.AppendUvarint(dst, uint64(len(target)))
	head := commonPrefix(base, target)
	tail := commonSuffix(base[head:], target[head:])
	if head < block {
		head = 0
	}
	if tail < block {
		tail = 0
	}
	dst = appendCopy(dst, 0, head)
	dst = appendMatches(dst, base[head:len(base)-tail], head, target[head:len(target)-tail])
	return appendCopy(dst, len(base)-tail, tail)
}

// appendMatches appends the pieces of target. It finds blocks of base, which begins at offset in the whole base, by their hashes.
func appendMatches(dst, base []byte, offset int, target []byte) []byte {
	if len(base) < 2*block || len(target) < 2*block {
		return appendBytes(dst, target)
	}
	size := bits.Len(uint(len(base) / block * 2))
	starts := make([]int32, 1<<size)
	for at := (len(base)/block - 1) * block; at >= 0; at -= block { // the first of equal blocks stays
		starts[hash(base[at:], size)] = int32(at)
	}
	written, shift := 0, 0 // shift leads from target to base in the last match. Most changes keep it
	for at := 0; at+block <= len(target); {
		from := at + shift
		if from+block > len(base) || [block]byte(base[from:]) != [block]byte(target[at:]) {
			if from = int(starts[hash(target[at:], size)]); [block]byte(base[from:]) != [block]byte(target[at:]) {
				at++
				continue
			}
		}
		back := commonSuffix(base[:from], target[written:at])
		length := back + commonPrefix(base[from:], target[at:])
		dst = appendCopy(appendBytes(dst, target[written:at-back]), offset+from-back, length)
		shift, at = from-at, at-back+length
		written = at
	}
	return appendBytes(dst, target[written:])
}

// hash returns size bits for the block at the start of b.
func hash(b []byte, size int) uint64 {
	const odd = 0x9e3779b97f4a7c15
	x := binary.LittleEndian.Uint64(b) * odd
	return (x ^ x>>32 ^ binary.LittleEndian.Uint64(b[8:])) * odd >> (64 - size)
}

func commonPrefix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for n+block <= most && [block]byte(a[n:]) == [block]byte(b[n:]) {
		n += block
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}

func commonSuffix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for n+block <= most && [block]byte(a[len(a)-n-block:]) == [block]byte(b[len(b)-n-block:]) {
		n += block
	}
	for n < most && a[len(a)-n-1] == b[len(b)-n-1] {
		n++
	}
	return n
}

func appendBytes(dst, b []byte) []byte {
	if len(b) == 0 {
		return dst
	}
	return append(binary.AppendUvarint(dst, uint64(len(b))<<1), b...)
}

func appendCopy(dst []byte, offset, length int) []byte {
	if length == 0 {
		return dst
	}
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(length)<<1|1), uint64(offset))
}

// Apply returns the target of a delta in new memory. It refuses a target of more than limit bytes.
func Apply(base, delta []byte, limit int) ([]byte, error) {
	if len(delta) < 4 {
		return nil, ErrMismatch
	}
	sum, rest := binary.LittleEndian.Uint32(delta), delta[4:]
	number := func() (uint64, bool) {
		v, n := binary.Uvarint(rest)
		rest = rest[max(n, 0):]
		return v, n > 0
	}
	size, ok := number()
	if !ok || size > uint64(limit) {
		return nil, ErrMismatch
	}
	target := make([]byte, 0, size)
	for len(rest) > 0 {
		piece, ok := number()
		length, from := piece>>1, rest
		if ok && piece&1 == 1 {
			var offset uint64
			offset, ok = number()
			from = base[min(offset, uint64(len(base))):]
		}
		if !ok || length > uint64(len(from)) || length > size-uint64(len(target)) {
			return nil, ErrMismatch
		}
		if target = append(target, from[:length]...); piece&1 == 0 {
			rest = rest[length:]
		}
	}
	if uint64(len(target)) != size || crc32.Checksum(target, castagnoli) != sum {
		return nil, ErrMismatch
	}
	return target, nil
}
