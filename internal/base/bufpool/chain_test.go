package bufpool_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/bufpool"
)

func TestAChainHasWhatWasWrittenSinceItWasEmptied(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	var chain bufpool.Chain
	for _, sizes := range [][]int{{0, 1, 256<<10 - 1, 0, 1}, {}, {700_000, 5, 90_000}, {256 << 10, 512 << 10}} {
		var want []byte
		for _, size := range sizes {
			part := make([]byte, size)
			random.Read(part)
			if n, err := chain.Write(part); n != size || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, size, err)
			}
			want = append(want, part...)
			clear(part)
		}
		for _, read := range []func(io.Writer) error{chain.CopyTo, chain.MoveTo} {
			var got bytes.Buffer
			size := chain.Len()
			if err := read(&got); err != nil || !bytes.Equal(got.Bytes(), want) || size != len(want) {
				t.Fatalf("writes of %v bytes: the chain has %d, and wrote %d: %v", sizes, size, got.Len(), err)
			}
		}
	}
}
