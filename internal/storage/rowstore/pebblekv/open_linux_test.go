package pebblekv

import (
	"errors"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestAStartReadsMoreTablesThanTheProcessMayOpen(t *testing.T) {
	integration.Only(t)
	const sets, limit = 200, 64
	inMemory := image{}.folder(t)
	k := open(t, inMemory)
	must(t, k.Write(0, func(b rowstore.Batch) {
		for set := range byte(sets) {
			b.Set(append(keysOf(set+1).Low, 1), append([]byte{1}, make([]byte, 24)...)) // the manifest of an empty set
		}
	}))
	must(t, errors.Join(k.Sync(), k.Close()))
	f := newFolder(t.TempDir())
	f.FS = vfs.Default
	imageOf(t, inMemory.FS, inMemory.Dir).copyTo(t, f)

	var before syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before))
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: before.Max}))
	defer func() { must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before)) }()
	s := newStore(f)
	must(t, errors.Join(s.Resume(), s.Close()))
}
