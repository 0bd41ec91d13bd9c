package pebblekv

import (
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// scarceVolume has little free space, so that snapshots are looked at often.
type scarceVolume struct{ vfs.FS }

func (scarceVolume) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 256 << 20, AvailBytes: 70 << 20}, nil
}

// This is also the behavior that package crashkv models.
func TestHazard284_OverwrittenRowsKeepTheirSpaceUntilItIsReclaimed(t *testing.T) {
	t.Parallel()
	const count = 2000
	f := newFolder(t.TempDir())
	f.FS = scarceVolume{vfs.Default}
	k := open(t, f)
	size := func() (bytes int) {
		files, err := k.filesIn(allKeys)
		must(t, err)
		for _, size := range files {
			bytes += size
		}
		return bytes
	}
	must(t, errors.Join(write(k, "a", 1, 0, count), k.sink(t.Context(), allKeys)))
	live, pin := size(), k.Snapshot()
	must(t, errors.Join(write(k, "b", 1, 0, count), k.Sync()))
	k.Reclaim(keysOf(1))
	for sunk := false; !sunk; time.Sleep(10 * time.Millisecond) {
		levels, err := k.tablesIn(allKeys)
		must(t, err)
		sunk = len(levels[0]) == 0
	}
	if size() < live*4/3 {
		t.Fatalf("%d bytes of rows take only %d while a snapshot has their old values", live, size())
	}
	runtime.KeepAlive(pin)
	for size() > live*9/8 { // without another request
		time.Sleep(10 * time.Millisecond)
	}
	expectRows(t, k, 1, count)
}
