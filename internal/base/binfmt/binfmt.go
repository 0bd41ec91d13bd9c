// Package binfmt reads and writes the elements of the compact binary formats: varints, and strings that have their length before them.
package binfmt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/bits"
)

// Uvarint is binary.Uvarint, but reads eight bytes at once. Sessions and sequences are long, and each member reads those of each command.
func Uvarint(b []byte) (v uint64, n int) {
	if len(b) > 0 && b[0] < 0x80 {
		return uint64(b[0]), 1
	}
	if len(b) < binary.MaxVarintLen64 {
		return binary.Uvarint(b)
	}
	const more = 0x8080808080808080
	v = binary.LittleEndian.Uint64(b)
	ends := ^v & more
	v &= (ends - 1) ^ ends // up to the first end, if there is one
	v = v&0x007f007f007f007f | v&0x7f007f007f007f00>>1
	v = v&0x00003fff00003fff | v&0x3fff00003fff0000>>2
	v = v&0x000000000fffffff | v&0x0fffffff00000000>>4
	switch {
	case ends != 0:
		return v, bits.TrailingZeros64(ends)/8 + 1
	case b[8] < 0x80:
		return v | uint64(b[8])<<56, 9
	case b[9] <= 1:
		return v | uint64(b[8]&0x7f)<<56 | uint64(b[9])<<63, 10
	}
	return binary.Uvarint(b) // too large
}

// A Reader reads varints, and strings that have their length before them. After the first failure, nothing that it returns counts.
type Reader struct {
	Rest   []byte
	Failed bool
}

func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 {
		r.Failed = true
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

func (r *Reader) Varint() int64 {
	v, n := binary.Varint(r.Rest)
	if n <= 0 {
		r.Failed = true
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Next returns the next string, which aliases the input.
func (r *Reader) Next() []byte {
	n := r.Uvarint()
	if n > uint64(len(r.Rest)) {
		r.Failed = true
		return nil
	}
	b := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return b
}

func (r *Reader) Text() string { return string(r.Next()) }

func (r *Reader) Bytes() []byte { return bytes.Clone(r.Next()) }

func AppendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func AppendStrings(dst []byte, all ...string) []byte {
	for _, s := range all {
		dst = append(binary.AppendUvarint(dst, uint64(len(s))), s...)
	}
	return dst
}

func AppendNumbers(dst []byte, all ...uint64) []byte {
	for _, n := range all {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func ByteOf(b bool) byte {
	if b {
		return 1
	}
	return 0
}

var (
	// ErrMalformed is returned for bytes that do not follow their format.
	ErrMalformed = errors.New("malformed data")
	// ErrUnknownVersion is returned for data in a format that this program does not know.
	ErrUnknownVersion = errors.New("unknown format version: use a newer program")
)
