package pebblekv

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// heldCompactions is a small volume. It reports each file that a compaction creates, and holds that up until release.
type heldCompactions struct {
	vfs.FS
	created  chan string
	released <-chan struct{}
	release  func()
}

func holdCompactions(t *testing.T, f *Folder) heldCompactions {
	held, release := context.WithCancel(t.Context())
	h := heldCompactions{vfs.Default, make(chan string, 1000), held.Done(), release}
	f.FS = h
	return h
}

func (h heldCompactions) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == compactionOutput {
		h.created <- name
		<-h.released
	}
	return h.FS.Create(name, category)
}

func (heldCompactions) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 64 << 20, AvailBytes: 64 << 20}, nil
}

func TestNeitherCloseNorOpenWaitsForACompaction(t *testing.T) {
	integration.Only(t)
	const count = 20_000 // they fill several files
	f := newFolder(t.TempDir())
	k := open(t, f)
	must(t, errors.Join(write(k, "a", 1, 0, count), k.sink(t.Context(), allKeys), k.Close()))

	disk := holdCompactions(t, f)
	k = open(t, f)
	for range 3 {
		must(t, errors.Join(write(k, "b", 1, 0, 1), write(k, "b", 1, count-1, count), k.Sync()))
	}
	<-disk.created
	context.AfterFunc(k.ctx, disk.release)
	if must(t, k.Close()); len(disk.created) > 0 {
		t.Fatalf("Close has waited for %d more files", len(disk.created))
	}

	disk = holdCompactions(t, f)
	k = open(t, f)
	<-disk.created // it begins again without a write
	disk.release()
	must(t, k.sink(t.Context(), allKeys))
	if expectRows(t, k, 1, count); len(disk.created) == 0 {
		t.Error("the compaction has only one file, so Close had nothing to leave out")
	}
}

func TestAnEraseMayBeCanceledAtAnyTime(t *testing.T) {
	integration.Only(t)
	k := open(t, newFolder(t.TempDir()))
	for limit := time.Duration(0); limit < 20*time.Millisecond; limit += limit/4 + 50*time.Microsecond {
		must(t, write(k, "a", 1, 0, 2000))
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		if err := k.Erase(ctx); !errors.Is(err, context.DeadlineExceeded) {
			must(t, err)
		}
		cancel()
	}
	must(t, k.Erase(t.Context()))
	expectRows(t, k, 1, 2000)
}

func TestACanceledEraseDoesNotWaitForItsCompaction(t *testing.T) {
	f := newFolder(t.TempDir())
	disk := holdCompactions(t, f)
	k := open(t, f)
	must(t, errors.Join(write(k, "a", 1, 0, 10), k.Sync(), write(k, "b", 1, 0, 10)))
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-disk.created; cancel() }()
	if err := k.Erase(ctx); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}
