package rowstore

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/rows"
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

// breakingReader gives one row, and then fails.
type breakingReader struct{ Reader }

func (breakingReader) Scan(r rows.Range, yield func(key, value []byte) bool) error {
	yield(append(slices.Clip(r.Low), 'k'), []byte("value"))
	return syscall.EIO
}

// Otherwise a query would answer with a part of its rows.
func TestHazard276_AFailedScanIsNotTakenForTheEnd(t *testing.T) {
	v, found := &view{set: new(set), from: breakingReader{}}, 0
	for range v.Scan("posts", rows.Range{}) {
		found++
	}
	if found != 1 || !errors.Is(v.Err(), syscall.EIO) {
		t.Errorf("after %d rows: %v", found, v.Err())
	}
}
