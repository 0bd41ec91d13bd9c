package pebblekv

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raftfleet/raftfleet/internal/rows"
	"github.com/raftfleet/raftfleet/internal/store"
)

// Pebble repeats a flush or compaction that meets a full disk, without a pause. It cannot go on after a failed write to its manifest. So a table waits
// after one has failed, and all other files wait for space. To begin with, they get that of the ballast, so that a node starts and deletes on a full disk.
const (
	ballastName  = "ballast"
	ballastBytes = 2 << 20
	tablePause   = 2 * time.Second
	fullPause    = 200 * time.Millisecond
)

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

func (k *kv) hasRoom(bytes int64) bool {
	total, free := k.folder.Space()
	return total == 0 || free > bytes+ballastBytes/8
}

func (k *kv) keepBallast() {
	files, path := k.folder.files(), k.folder.path(ballastName)
	if info, err := files.Stat(path); err == nil && info.Size() == ballastBytes || !k.hasRoom(4*ballastBytes) {
		return
	}
	if f, err := files.Create(path, vfs.WriteCategoryUnspecified); err == nil {
		_, _ = f.Write(make([]byte, ballastBytes)) // the next Sync tries again
		_ = f.Close()
	}
}

func (k *kv) dropBallast() bool { return k.folder.files().Remove(k.folder.path(ballastName)) == nil }

// retries takes the error of a write to a file, and reports whether that should be repeated.
func (k *kv) retries(name string, err error) bool {
	if strings.HasSuffix(name, ".sst") {
		k.tableFailed.Store(true)
		return false
	}
	return isFull(err) && k.dropBallast() || (isFull(err) || passes(err)) && k.running.Load() && k.pause(fullPause)
}

type guardedFS struct {
	vfs.FS
	kv *kv
}

func (g guardedFS) Unwrap() vfs.FS { return g.FS }

func (g guardedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasSuffix(name, ".sst") && g.kv.tableFailed.Swap(false) { // only now: the failed attempt has given its space back
		g.kv.pause(tablePause)
	}
	if g.kv.running.Load() && errors.Is(context.Cause(g.kv.ctx), store.ErrFailed) {
		select {} // as in Fatalf: nothing more may be written, and Pebble would repeat an error without end
	}
	if category == compactionOutput && g.kv.ctx.Err() != nil {
		return nil, store.ErrClosed
	}
	for {
		if f, err := g.FS.Create(name, category); err == nil && strings.HasSuffix(name, ".sst") {
			return tableFile{f, bufio.NewWriterSize(guardedFile{f, name, g.kv}, 128<<10)}, nil
		} else if err == nil {
			return guardedFile{f, name, g.kv}, nil
		} else if !g.kv.retries(name, err) {
			return nil, err
		}
	}
}

// A tableFile collects the blocks that Pebble writes one by one.
type tableFile struct {
	vfs.File
	buffer *bufio.Writer
}

func (f tableFile) Write(b []byte) (int, error) { return f.buffer.Write(b) }
func (f tableFile) Sync() error                 { return cmp.Or(f.buffer.Flush(), f.File.Sync()) }
func (f tableFile) SyncData() error             { return cmp.Or(f.buffer.Flush(), f.File.SyncData()) }
func (f tableFile) Close() error                { return cmp.Or(f.buffer.Flush(), f.File.Close()) }

func (f tableFile) SyncTo(length int64) (fullSync bool, err error) {
	if err := f.buffer.Flush(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}

type guardedFile struct {
	vfs.File
	name string
	kv   *kv
}

func (f guardedFile) Write(b []byte) (written int, err error) {
	for {
		n, err := f.File.Write(b[written:])
		if written += n; err == nil || !f.kv.retries(f.name, err) {
			return written, err
		}
	}
}

func (k *kv) Reclaim(r rows.Range) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !slices.ContainsFunc(k.shrunk, func(o rows.Range) bool { return bytes.Equal(o.Low, r.Low) }) {
		k.shrunk = append(k.shrunk, r)
	}
}

// reclaimAll runs until the store ends. By itself, Pebble compacts only when more is written.
func (k *kv) reclaimAll() {
	defer k.leave()
	for collected := (time.Time{}); k.pause(time.Second); {
		k.mu.Lock()
		shrunk := k.shrunk
		k.shrunk = nil
		k.mu.Unlock()
		collect := shrunk != nil && time.Since(collected) > 30*time.Second
		if collect {
			collected = time.Now()
		}
		if k.unpin(collect); shrunk == nil { // Pebble compacts again when the other snapshots end
			continue
		}
		if !k.hasRoom(0) {
			k.dropBallast()
		}
		unsynced := k.Sync()
		for _, r := range shrunk {
			if unsynced != nil || isFull(k.compact(k.ctx, r)) {
				k.Reclaim(r)
			}
		}
	}
}
