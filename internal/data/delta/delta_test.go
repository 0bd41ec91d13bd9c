package delta

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

func noise(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// Wherever a few changes are, and whether or not they move the rest, the delta is about as long as they are.
func TestPropertySmallChangesMakeSmallDeltas(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		base := noise(rapid.Byte().Draw(t, "seed"), rapid.IntRange(0, 100_000).Draw(t, "size"))
		target, most := bytes.Clone(base), 5+block // a base that is shorter than a block is not referred to
		for range rapid.IntRange(0, 5).Draw(t, "changes") {
			from := rapid.IntRange(0, len(target)).Draw(t, "from")
			added := rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, "added")
			target = slices.Replace(target, from, min(len(target), from+rapid.IntRange(0, 300).Draw(t, "removed")), added...)
			most += len(added) + 10*block
		}
		d := Append(nil, base, target)
		if got, err := Apply(base, d, len(target)); err != nil || !bytes.Equal(got, target) || len(d) > most {
			t.Fatalf("%v; the delta has %d bytes, want at most %d", err, len(d), most)
		}
	})
}

func TestADeltaFitsOnlyItsBase(t *testing.T) {
	base := noise(1, 1000)
	d := Append(nil, base, append(bytes.Clone(base), 1))
	if _, err := Apply(base, d, 1000); !errors.Is(err, ErrMismatch) {
		t.Errorf("beyond the limit: %v", err)
	}
	base[500]++
	if _, err := Apply(base, d, 2000); !errors.Is(err, ErrMismatch) {
		t.Errorf("with another base: %v", err)
	}
}

func FuzzDelta(f *testing.F) {
	f.Add([]byte{}, []byte{})
	f.Add(noise(1, 100), Append(nil, noise(1, 100), noise(1, 120)))
	f.Add(bytes.Repeat([]byte("ab"), 100), append([]byte("x"), bytes.Repeat([]byte("ba"), 90)...))
	f.Fuzz(func(t *testing.T, base, other []byte) {
		_, _ = Apply(base, other, 1<<16) // must not panic
		d := Append(nil, base, other)
		if got, err := Apply(base, d, len(other)); err != nil || !bytes.Equal(got, other) || len(d) > len(other)+20 {
			t.Fatalf("%d bytes became %d by a delta of %d: %v", len(other), len(got), len(d), err)
		}
	})
}
