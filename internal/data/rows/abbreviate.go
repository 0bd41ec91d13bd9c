package rows

import (
	"encoding/binary"
	"math/bits"
)

// abbreviate returns a number that sorts like the key: if one key is below another, its number is not higher. The number is never stored.
//
// The first eight bytes would do for text, but not for the common key that consists of a few small integers, each in eight bytes. So each word of eight
// bytes is replaced by a code that keeps the order and is short for such integers, and the result has as many of these codes as fit:
//
//	sign(1) 0 length(6) digits   if the other 63 bits are below 2^32; the digits are those after the leading 1
//	sign(1) 1 rest(63)           otherwise
func abbreviate(key []byte) (short uint64) {
	for used := 0; used < 64 && len(key) > 0; {
		var word uint64
		if len(key) >= 8 {
			word, key = binary.BigEndian.Uint64(key), key[8:]
		} else {
			var padded [8]byte
			copy(padded[:], key)
			word, key = binary.BigEndian.Uint64(padded[:]), nil
		}
		sign, rest := word&(1<<63), word&^(1<<63)
		if rest >= 1<<32 {
			return short | (sign|1<<62|rest>>1)>>used
		}
		length := bits.Len64(rest)
		digits := rest << (65 - length) // nothing is left of 0 and 1
		short |= (sign | uint64(length)<<56 | digits>>8) >> used
		used += 8 + max(length-1, 0)
	}
	return short
}
