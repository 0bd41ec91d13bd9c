package vfs

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// ZFS, some containers and some network file systems refuse to reserve space that they
// have.
func TestSpaceThatCannotBeReservedIsWritten(t *testing.T) {
	defer func() { fallocate = unix.Fallocate }()
	for _, refusal := range []error{unix.ENOSPC, unix.EINVAL, unix.EPERM, unix.EOPNOTSUPP} {
		fallocate = func(int, uint32, int64, int64) error { return refusal }
		name := filepath.Join(t.TempDir(), "f")
		file, err := OS{}.Create(name)
		must(t, err)
		if err := file.Allocate(3 << 20); err != nil {
			t.Errorf("%v: %v", refusal, err)
		}
		must(t, file.Close())
		if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, make([]byte, 3<<20)) {
			t.Errorf("%v: %d bytes, %v, or not zeros", refusal, len(got), err)
		}
	}
}

// What a full disk still has is for others.
func TestFailedAllocationTakesNoSpace(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("raftfleet", dir, "tmpfs", 0, "size=4M"); err != nil {
		t.Skipf("cannot mount a small volume: %v; run as root", err)
	}
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	file, err := OS{}.Create(filepath.Join(dir, "f"))
	must(t, err)
	defer file.Close()
	must(t, file.Allocate(1<<20))
	for range 2 {
		if err := file.Allocate(8 << 20); !errors.Is(err, unix.ENOSPC) {
			t.Fatal(err)
		}
		if size, err := file.Size(); err != nil || size != 1<<20 {
			t.Fatalf("%d bytes, %v", size, err)
		}
	}
}

// Docker Desktop's mounts report these sizes.
func TestBlocksAreCountedInFragments(t *testing.T) {
	if got := blockBytes(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096}); got != 4096 {
		t.Errorf("a block has %d bytes", got)
	}
}
