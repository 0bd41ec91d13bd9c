package pebblekv

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFolder(dir string) *Folder {
	return &Folder{Dir: filepath.Join(dir, "rows"), Log: slog.New(slog.DiscardHandler), MayRebuild: func() bool { return true }}
}

var unheard = rowstore.Events{Damaged: func(_, _ []byte, _ error) {}, Failed: func(error) {},
	CheckSet: func(rowstore.Reader, []byte) error { return nil }, MayLackSets: func() {}, Starting: func() bool { return false }}

func open(t testing.TB, f *Folder) *kv {
	t.Helper()
	k, err := f.Open(unheard)
	must(t, err)
	t.Cleanup(func() { must(t, k.Close()) })
	return k.(*kv)
}

func keysOf(set byte) rows.Range {
	return rows.Range{}.Prefix(bytes.Repeat([]byte{set}, rowstore.PrefixBytes))
}

// marked returns bytes that no compression hides.
func marked(what string, set byte, n int) []byte {
	sum := sha256.Sum256(fmt.Append(nil, what, set, n))
	return sum[:]
}

func keyOf(set byte, n int) []byte {
	return append(binary.BigEndian.AppendUint32(keysOf(set).Low, uint32(n)), marked("key", set, n)...)
}

// write sets the rows from one number up to another, or deletes them for an empty name.
func write(k *kv, name string, set byte, from, to int) error {
	return k.Write(0, func(b rowstore.Batch) {
		for n := from; n < to; n++ {
			if name == "" {
				b.Set(keyOf(set, n), nil)
			} else {
				b.Set(keyOf(set, n), marked(name, set, n))
			}
		}
	})
}

func count(r rowstore.Reader, set byte) (n int, err error) {
	err = r.Scan(keysOf(set), func(_, _ []byte) bool { n++; return true })
	return n, err
}

func expectRows(t *testing.T, r rowstore.Reader, set byte, want int) {
	t.Helper()
	if got, err := count(r, set); got != want || err != nil {
		t.Fatalf("set %d has %d rows, want %d: %v", set, got, want, err)
	}
}

func allBytes(f *Folder) (all []byte) {
	names, _ := filepath.Glob(f.path("[^b]*"))
	for _, name := range names {
		b, _ := os.ReadFile(name)
		all = append(all, b...)
	}
	return all
}

func TestEraseLeavesNeitherKeysNorValues(t *testing.T) {
	f := newFolder(t.TempDir())
	k := open(t, f)
	for set := range byte(4) {
		must(t, write(k, "old", set+1, 0, 200))
	}
	must(t, k.sink(t.Context(), allKeys))
	pin := k.Snapshot()
	must(t, errors.Join(write(k, "", 1, 0, 10), write(k, "", 1, 190, 200), write(k, "new", 2, 0, 200), write(k, "", 5, 0, 200)))
	must(t, k.Write(0, func(b rowstore.Batch) { b.DeleteRange(keysOf(3)) }))
	must(t, k.sink(t.Context(), allKeys)) // the last level now has what only the snapshot needs
	left := func() (n int) {
		all := allBytes(f)
		for _, i := range []int{0, 5, 199} {
			for _, secret := range [][]byte{marked("key", 1, i), marked("old", 1, i), marked("old", 2, i), marked("key", 3, i), marked("old", 3, i), marked("key", 5, i)} {
				n += min(1, bytes.Count(all, secret[8:24]))
			}
		}
		return n
	}
	if left() < 15 {
		t.Fatalf("only %d marks are found before", left())
	}
	soon, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := k.Erase(soon); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("beside a snapshot: %v", err)
	}
	expectRows(t, pin, 3, 200)
	runtime.KeepAlive(pin)
	if must(t, k.Erase(t.Context())); left() > 0 {
		t.Errorf("%d marks are left in\n%s", left(), k.db.DebugString())
	}
	for set, want := range []int{180, 200, 0, 200, 0} {
		expectRows(t, k, byte(set+1), want)
	}
}

func TestDamageStaysInOneSet(t *testing.T) {
	f := newFolder(t.TempDir())
	k := open(t, f)
	must(t, errors.Join(write(k, "a", 1, 0, 500), write(k, "a", 2, 0, 500), write(k, "a", 3, 0, 500), k.Sync()))
	expectRows(t, k, 2, 500) // the cache must not hide it
	files, err := k.filesIn(keysOf(2))
	must(t, err)
	for name := range files {
		b, err := os.ReadFile(f.path(name))
		b[len(b)/2]++
		must(t, errors.Join(err, os.WriteFile(f.path(name), b, 0o600)))
	}
	for set, want := range []error{nil, store.ErrCorrupt, nil} {
		if err := k.Verify(keysOf(byte(set+1)), func(int) error { return nil }); !errors.Is(err, want) {
			t.Errorf("set %d: %v", set+1, err)
		}
	}
	must(t, k.Close())
	k = open(t, f)
	if _, err := count(k, 2); !errors.Is(err, store.ErrCorrupt) {
		t.Fatalf("a read: %v", err)
	}
	must(t, errors.Join(k.Excise(keysOf(2)), k.Erase(t.Context())))
	for set, want := range []int{500, 0, 500} {
		expectRows(t, k, byte(set+1), want)
	}
}

func TestWhatIsSyncedSurvivesAPowerFailure(t *testing.T) {
	f, disk := newFolder("data"), vfs.NewCrashableMem()
	f.FS = disk
	k := open(t, f)
	must(t, errors.Join(f.syncDir(""), write(k, "a", 1, 0, 100), k.Sync(), write(k, "a", 1, 100, 200)))
	after := *f
	after.FS = disk.CrashClone(vfs.CrashCloneCfg{})
	expectRows(t, open(t, &after), 1, 100)
}

func TestABrokenDiskEndsTheStoreAndNotTheProcess(t *testing.T) {
	for _, files := range []string{"MANIFEST-*", "*.sst"} {
		t.Run(files, func(t *testing.T) {
			if files == "*.sst" { // it tries for some seconds
				integration.Only(t)
			}
			f, failed := newFolder(t.TempDir()), make(chan error, 1)
			broken := &errorfs.Toggle{Injector: errorfs.ErrInjected.If(errorfs.PathMatch(f.path(files)))}
			f.FS = errorfs.Wrap(vfs.Default, broken)
			events := unheard
			events.Failed = func(err error) { failed <- err }
			k, err := f.Open(events)
			must(t, errors.Join(err, write(k.(*kv), "a", 1, 0, 100)))
			broken.On()
			if err := k.Sync(); !errors.Is(err, store.ErrFailed) || !errors.Is(<-failed, store.ErrFailed) {
				t.Fatal(err)
			}
			if _, err := count(k, 1); !errors.Is(err, store.ErrClosed) || k.Close() != nil {
				t.Fatal(err)
			}
			broken.Off()
			if _, err := f.Open(unheard); err == nil || errors.Is(err, store.ErrCorrupt) {
				t.Fatalf("a folder that is only locked: %v", err)
			}
		})
	}
}

func TestAStartListsTheSetsAroundADamagedOne(t *testing.T) {
	f, snapshots := newFolder(t.TempDir()), store.OpenMemory("n")
	f.MayRebuild = func() bool { return false }
	k := open(t, f)
	for set := range byte(3) {
		must(t, k.Write(0, func(b rowstore.Batch) { b.Set(append(keysOf(set+1).Low, 1), append([]byte{1}, make([]byte, 24)...)) }))
	}
	must(t, k.Sync())
	files, err := k.filesIn(keysOf(2))
	must(t, errors.Join(err, k.Close()))
	for name := range files {
		b, err := os.ReadFile(f.path(name))
		b[3]++
		must(t, errors.Join(err, os.WriteFile(f.path(name), b, 0o600)))
	}
	damaged := make(chan store.Key, 3)
	s := rowstore.New(rowstore.Config{Options: rowstore.Options{Folder: f}, Snapshots: snapshots, Exec: scheduler.System, OnDamage: func(k store.Key) { damaged <- k }})
	must(t, errors.Join(s.Resume(), s.Erase(t.Context()), s.Close()))
	if len(damaged) != 1 || byte((<-damaged).Group) != 2 {
		t.Error("the damage was not found in exactly one set")
	}
	k = open(t, f)
	for set := range byte(3) { // none has a snapshot, so those that were listed are deleted
		expectRows(t, k, set+1, 0)
	}
}

func TestAnEraseGoesOnBesideADamagedSet(t *testing.T) {
	integration.Only(t)
	const sets = 12
	f := newFolder(t.TempDir())
	k := open(t, f)
	for set := range byte(sets) {
		must(t, write(k, "a", set+1, 0, 200))
	}
	must(t, k.sink(t.Context(), allKeys))
	files, err := k.filesIn(keysOf(1))
	must(t, errors.Join(err, k.Close()))
	for name := range files {
		b, _ := os.ReadFile(f.path(name))
		b[len(b)/2]++
		must(t, os.WriteFile(f.path(name), b, 0o600))
	}
	k = open(t, f)
	for set := range byte(sets) {
		must(t, write(k, "", set+1, 0, 10))
	}
	if k.Erase(t.Context()) == nil {
		t.Error("the damaged set counts as erased")
	}
	for all, set := allBytes(f), byte(2); set <= sets; set++ {
		if bytes.Contains(all, marked("a", set, 5)[8:24]) {
			t.Errorf("set %d has a deleted row", set)
		}
	}
}

func TestNoCallHangsBehindALargeWriteThatCannotBeFlushed(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for fault, want := range map[error]error{syscall.ENOSPC: store.ErrFull, syscall.EIO: store.ErrFailed} {
		f, mended := newFolder(t.TempDir()), new(atomic.Bool)
		f.FS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if filepath.Ext(op.Path) == ".sst" && !mended.Load() {
				return fault
			}
			return nil
		}))
		k := open(t, f)
		must(t, write(k, "a", 1, 0, 30_000))
		if written, synced := write(k, "a", 2, 0, 100), k.Sync(); !errors.Is(written, want) || !errors.Is(synced, want) {
			t.Fatalf("%v: a write returns %v, and a sync %v", fault, written, synced)
		}
		if want == store.ErrFull {
			must(t, errors.Join(write(k, "a", 3, 0, 1), k.Excise(keysOf(3)), write(k, "", 1, 0, 1)))
			for mended.Store(true); k.Sync() == store.ErrFull; { // an attempt may just have failed
			}
			expectRows(t, k, 1, 29_999)
			expectRows(t, k, 3, 0)
		}
	}
}
