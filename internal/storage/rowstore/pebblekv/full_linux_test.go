package pebblekv

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestAFullDiskOpensReadsAndFreesSpace(t *testing.T) {
	integration.Only(t)
	dir := t.TempDir()
	if err := syscall.Mount("raftfleet", dir, "tmpfs", 0, "size=32M"); err != nil {
		t.Skipf("cannot mount a small volume: %v; run as root", err)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	f := newFolder(dir)
	k := open(t, f)
	must(t, errors.Join(write(k, "a", 1, 0, 100_000), write(k, "a", 2, 0, 100), k.sink(t.Context(), allKeys)))
	if err := os.WriteFile(filepath.Join(dir, "other"), make([]byte, 32<<20), 0o600); !oslimit.DiskFull(err) {
		t.Fatal(err)
	}
	if err := write(k, "a", 2, 100, 200); !errors.Is(err, store.ErrFull) {
		t.Fatalf("a write: %v", err)
	}
	must(t, k.Close())
	k = open(t, f)
	expectRows(t, k, 1, 100_000)
	must(t, k.Write(0, func(b rowstore.Batch) { b.DeleteRange(keysOf(1)) }))
	for k.Reclaim(keysOf(1)); !k.hasRoom(5 << 20); {
		time.Sleep(10 * time.Millisecond)
	}
	must(t, errors.Join(write(k, "a", 2, 100, 200), k.Sync()))
	expectRows(t, k, 2, 200)
}
