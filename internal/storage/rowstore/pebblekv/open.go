package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"weak"

	"github.com/cockroachdb/pebble/v2"

	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// format is named, so that a newer Pebble does not change the files.
const format = pebble.FormatTableFormatV6

// Open implements rowstore.Folder. If it finds damage, it has changed no file.
func (f *Folder) Open(events rowstore.Events) (rowstore.KV, error) {
	k := &kv{folder: f, events: events, pins: make(map[*pebble.Snapshot]weak.Pointer[reader]), failed: make(chan struct{})}
	k.ctx, k.stop = context.WithCancelCause(context.Background())
	k.compactions = newScheduler()
	k.options = k.newOptions()
	defer k.options.Cache.Unref() // Pebble has its own reference
	err := f.files().MkdirAll(f.Dir, 0o700)
	if err == nil {
		k.options.Lock, err = pebble.LockDirectory(f.Dir, f.files())
	}
	if err != nil {
		k.stop(store.ErrClosed)
		if oslimit.DiskFull(err) || passes(err) {
			return nil, f.explainOpen(err)
		}
		return nil, fmt.Errorf("lock %s: %w; if a node of this process has failed there, start a new process", f.Dir, err)
	}
	if err := k.await(func() error {
		err := k.openVerified()
		if err != nil {
			_ = k.options.Lock.Close()
		}
		return err
	}); err != nil {
		k.stop(store.ErrClosed)
		return nil, fmt.Errorf("%s: %w", f.Dir, f.explainOpen(err))
	}
	k.reader = reader{k, k.db}
	k.keepBallast()
	if k.enter() {
		go k.reclaimAll()
	}
	if k.enter() {
		go k.expireLeftovers()
	}
	go k.compactAll()
	return k, nil
}

func (k *kv) openVerified() error {
	k.options.FileCache = newFileCache(oslimit.OpenFiles())
	defer k.options.FileCache.Unref() // Pebble has its own reference
	names, err := k.folder.files().List(k.folder.Dir)
	if err != nil {
		return err
	}
	unlisted, err := k.verify(names)
	if err != nil {
		return err
	}
	if err := k.folder.keepLeftovers(unlisted); err != nil {
		return fmt.Errorf("%w: %w", errQuarantine, err)
	}
	if !slices.ContainsFunc(names, hasPrefix(manifestMarker)) || len(k.folder.quarantined()) > 0 {
		k.events.MayLackSets()
	}
	for _, name := range names {
		if isLog(name) { // it has no rows, but Pebble would replay it and then need space for a new manifest
			if err := k.folder.files().Remove(k.folder.path(name)); err != nil {
				return err
			}
		}
	}
	if k.db, err = pebble.Open(k.folder.Dir, k.options); err != nil {
		return err
	}
	k.starting.Lock()
	why := k.detached.Load()
	k.running.Store(why == nil)
	k.starting.Unlock()
	if why != nil {
		return errors.Join(*why, k.db.Close())
	}
	return nil
}

var errQuarantine = errors.New("set aside the files that a crash has left")

// isSystemError reports whether an error says nothing about the contents of the files.
func isSystemError(err error) bool {
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && errno != syscall.ENOENT && !oserror.Is(errno, syscall.EIO, syscall.EBADMSG)
}

// explainOpen takes for damage whatever is not the fault of the system: Pebble does not mark all of it.
func (f *Folder) explainOpen(err error) error {
	switch {
	case oslimit.DiskFull(err):
		if names, unlisted := f.files().List(f.Dir); ignoreMissing(unlisted) == nil && !slices.ContainsFunc(names, isTable) {
			err = fmt.Errorf("%w: %w", rowstore.ErrNotCreated, err)
		}
		return fmt.Errorf("%w: %w", err, store.ErrFull)
	case oserror.Is(err, syscall.EMFILE):
		return fmt.Errorf("%w: raise the limit of %d open files, for example with LimitNOFILE", err, oslimit.OpenFiles())
	case strings.Contains(err.Error(), "unknown format major version"):
		return fmt.Errorf("%w: %w", err, store.ErrFormat)
	case errors.Is(err, store.ErrFailed), errors.Is(err, store.ErrCorrupt), errors.Is(err, errQuarantine), isSystemError(err):
		return err
	}
	return fmt.Errorf("%w: %w", err, store.ErrCorrupt)
}

// openTables returns how many tables stay open in a process with a limit of open files. Below a limit that has room
// for all its connections, the admin API leaves half of the files, at most 2,048, and the tables get half of those.
func openTables(limit int) int {
	if limit >= 32<<10 {
		return 2000
	}
	return min(max(limit/4, 4), 1024)
}

// newFileCache replaces Pebble's own, which keeps at least 64 files open.
func newFileCache(limit int) *pebble.FileCache {
	size := openTables(limit)
	return pebble.NewFileCache(min(runtime.GOMAXPROCS(0), max(size/32, 1)), size)
}
