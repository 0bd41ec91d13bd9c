package binfmt

import (
	"bytes"
	"encoding/binary"
	"testing"
)

func FuzzUvarint(f *testing.F) {
	for length := range 12 {
		for _, last := range []byte{0, 1, 2, 0x55, 0x7f} {
			number := append(bytes.Repeat([]byte{0xa7 + byte(length)}, length), last)
			f.Add(number[:length])
			f.Add(number)
			f.Add(append(number, "\xff\x01\x80 and what follows"...))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		want, length := binary.Uvarint(b)
		if got, n := Uvarint(b); got != want || n != length {
			t.Errorf("%x: %d in %d bytes, want %d in %d", b, got, n, want, length)
		}
	})
}
