package pebblekv

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func newStore(f *Folder) *rowstore.Store {
	return rowstore.New(rowstore.Config{Options: rowstore.Options{Folder: f}, Snapshots: store.OpenMemory("n"), Exec: scheduler.System})
}

// dirSyncFS lets only one sync of a directory fail, so a second attempt would succeed.
type dirSyncFS struct {
	vfs.FS
	left *atomic.Int64
}

type dirSyncFile struct {
	vfs.File
	left *atomic.Int64
}

func (d dirSyncFS) OpenDir(name string) (vfs.File, error) {
	f, err := d.FS.OpenDir(name)
	return dirSyncFile{f, d.left}, err
}

func (d dirSyncFile) Sync() error {
	if d.left.Add(-1) == 0 {
		return syscall.EIO
	}
	return d.File.Sync()
}

func TestEachFailedSyncOfTheDirectoryEndsTheStore(t *testing.T) {
	for _, files := range []image{{}, storeImage(t)} {
		for nth, left := int64(1), new(atomic.Int64); left.Load() <= 0; nth++ {
			left = new(atomic.Int64)
			left.Store(nth)
			f, events, failed := files.folder(t), unheard, make(chan error, 1)
			f.FS, events.Failed = dirSyncFS{f.FS, left}, func(err error) { failed <- err }
			k, err := f.Open(events)
			if err == nil {
				err = errors.Join(write(k.(*kv), "a", 7, 0, 10), k.Sync(), k.Close())
			}
			if left.Load() > 0 {
				must(t, err)
			} else if !errors.Is(err, store.ErrFailed) || !errors.Is(<-failed, store.ErrFailed) {
				t.Fatalf("sync %d: %v", nth, err)
			}
		}
	}
}

// fill makes one kind of operation fail for lack of space, until the result is set to false.
func fill(f *Folder, kind errorfs.OpKind) *atomic.Bool {
	full := new(atomic.Bool)
	full.Store(true)
	f.FS = fullFS{plain: f.FS, FS: errorfs.Wrap(f.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == kind && full.Load() {
			return syscall.ENOSPC
		}
		return nil
	}))}
	return full
}

type fullFS struct {
	vfs.FS
	plain vfs.FS
}

// Remove reports a missing file, which errorfs does not.
func (f fullFS) Remove(name string) error { return f.plain.Remove(name) }

// On some file systems even an empty file needs space.
func TestAStoreOpensAndClosesWithoutAnySpace(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWrite} {
		synctest.Test(t, func(t *testing.T) {
			f := storeImage(t).folder(t)
			full := fill(f, kind)
			for range 3 {
				k := open(t, f)
				expectRows(t, k, 1, 30)
				excised := make(chan error, 1)
				go func() { excised <- k.Excise(keysOf(1)) }()
				synctest.Wait() // the manifest waits for space
				if must(t, k.Close()); <-excised == nil {
					t.Fatal("a change that is not on the disk has succeeded")
				}
			}
			full.Store(false)
			expectRows(t, open(t, f), 1, 30)
		})
	}
}

func TestAStartNeedsNoSpaceForAStoreThatWasNeverCreated(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWrite} {
		f := image{}.folder(t)
		full := fill(f, kind)
		for range 2 {
			s := newStore(f)
			must(t, errors.Join(s.Resume(), s.Close()))
		}
		if _, err := f.Open(unheard); !errors.Is(err, store.ErrFull) {
			t.Fatal(err)
		}
		full.Store(false)
		k := open(t, f)
		must(t, errors.Join(write(k, "a", 1, 0, 10), k.Sync()))
	}
}

func TestAStartWithoutFileDescriptorsFailsAndQuarantinesNothing(t *testing.T) {
	integration.Only(t)
	f := storeImage(t).folder(t)
	f.FS = errorfs.Wrap(f.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpOpen && isTable(op.Path) {
			return syscall.EMFILE
		}
		return nil
	}))
	s := newStore(f)
	err := s.Resume()
	if must(t, s.Close()); !errors.Is(err, syscall.EMFILE) || !strings.Contains(err.Error(), "raise the limit") || len(f.quarantined()) > 0 {
		t.Fatal(err)
	}
}

func TestTablesLeaveMostFileDescriptorsToTheRestOfTheNode(t *testing.T) {
	for limit, want := range map[int]int{64: 16, 256: 64, 1024: 256, 8192: 1024, 1 << 20: 2000} {
		if got := openTables(limit); got != want {
			t.Errorf("with a limit of %d, %d tables stay open, want %d", limit, got, want)
		}
	}
}
