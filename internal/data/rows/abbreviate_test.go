package rows

import (
	"bytes"
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"
)

func TestAbbreviationsKeepTheOrderOfKeys(t *testing.T) {
	word := rapid.Custom(func(t *rapid.T) uint64 {
		base := rapid.SampledFrom([]uint64{0, 1 << 32, 1 << 63, 1<<63 + 1<<32}).Draw(t, "base")
		return base + uint64(rapid.Int64().Draw(t, "offset"))
	})
	key := func(t *rapid.T, prefix []byte) []byte {
		b := bytes.Clone(prefix)
		for _, w := range rapid.SliceOfN(word, 0, 3).Draw(t, "words") {
			b = binary.BigEndian.AppendUint64(b, w)
		}
		return b[:max(len(b)-rapid.IntRange(0, 7).Draw(t, "cut"), 0)]
	}
	rapid.Check(t, func(t *rapid.T) {
		prefix := key(t, nil)
		for range 20 {
			a, b := key(t, prefix), key(t, prefix)
			if bytes.Compare(a, b) > 0 {
				a, b = b, a
			}
			if abbreviate(a) > abbreviate(b) {
				t.Fatalf("%x gives %x, and %x gives %x", a, abbreviate(a), b, abbreviate(b))
			}
		}
	})
}

func TestAbbreviationsTellKeysOfSmallIntegersApart(t *testing.T) {
	last := uint64(0)
	for _, parts := range [][]uint64{{9, 3000, 14}, {9, 3000, 15}, {9, 3001, 0}, {9, 3001, 1}, {9, 1_000_000, 1}, {9, 1_000_000, 2}, {10, 0, 0}} {
		var key []byte
		for _, n := range parts {
			key = binary.BigEndian.AppendUint64(key, n|1<<63)
		}
		if head := rowAt(key).head; head > last {
			last = head
		} else {
			t.Errorf("%v gives %x after %x", parts, head, last)
		}
	}
}
