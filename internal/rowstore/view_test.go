package rowstore

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/rows"
)

func FuzzManifest(f *testing.F) {
	f.Add(manifest{rows.Size{Rows: 1, Bytes: 2, Sum: 3}, []string{"", "posts", "posts\x00by author"}}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		m, ok := decodeManifest(b)
		if again, same := decodeManifest(m.encode()); ok && (!same || again.total != m.total || !slices.Equal(again.spaces, m.spaces)) {
			t.Fatalf("%+v became %+v", m, again)
		}
	})
}
