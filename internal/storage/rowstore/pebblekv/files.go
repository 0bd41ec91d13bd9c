package pebblekv

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

var allKeys = rows.Range{Low: make([]byte, rowstore.PrefixBytes), High: bytes.Repeat([]byte{0xff}, rowstore.PrefixBytes+1)}

// tablesIn returns the files of each level that overlap a range.
func (k *kv) tablesIn(r rows.Range, more ...pebble.SSTablesOption) ([][]pebble.SSTableInfo, error) {
	if !k.enter() {
		return nil, store.ErrClosed
	}
	defer k.leave()
	return k.db.SSTables(append(more, pebble.WithKeyRangeFilter(r.Low, r.High))...)
}

// filesIn returns the sizes of those by their names.
func (k *kv) filesIn(r rows.Range) (map[string]int, error) {
	levels, err := k.tablesIn(r)
	sizes := make(map[string]int)
	for _, t := range slices.Concat(levels...) {
		sizes[t.BackingSSTNum.String()+".sst"] += int(t.Size)
	}
	return sizes, err
}

func (k *kv) Verify(r rows.Range, read func(bytes int) error) error {
	files, err := k.filesIn(r)
	for name, size := range files {
		if failed := k.verifyFile(name); passes(failed) {
			return failed
		} else if failed != nil {
			if now, _ := k.filesIn(r); now[name] != 0 { // else it was compacted meanwhile
				return fmt.Errorf("%s: %v: %w", k.folder.path(name), failed, store.ErrCorrupt)
			}
		}
		if err := read(size); err != nil {
			return err
		}
	}
	return err
}

func (k *kv) verifyFile(name string) error {
	return k.readTable(name, (*sstable.Reader).ValidateBlockChecksums)
}

// readTable opens a table past all caches.
func (k *kv) readTable(name string, read func(*sstable.Reader) error) error {
	f, err := k.folder.files().Open(k.folder.path(name))
	if err != nil {
		return err
	}
	defer f.Close()
	readable, err := sstable.NewSimpleReadable(keptOpen{f})
	if err != nil {
		return err
	}
	table, err := sstable.NewReader(k.ctx, readable, k.options.MakeReaderOptions())
	if err != nil {
		return err
	}
	defer table.Close()
	return read(table)
}

type keptOpen struct{ sstable.ReadableFile }

func (keptOpen) Close() error { return nil }

func (k *kv) Erase(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return k.await(func() error {
		err := k.awaitPins(ctx)
		if err == nil {
			err = cmp.Or(k.rewriteAll(ctx), k.replaceManifest(ctx), k.awaitRemovals(ctx), k.folder.removeLeftovers(), syncDir(k.options.FS, k.folder.Dir)) // each runs
		}
		if err != nil {
			return fmt.Errorf("erase in %s: %w", k.folder.Dir, err)
		}
		return nil
	})
}

// rewriteAll leaves only live rows in the tables. After an error it goes on set by set, so that a damaged file keeps only its own.
func (k *kv) rewriteAll(ctx context.Context) error {
	failed := k.rewrite(ctx, allKeys)
	if failed == nil || oslimit.DiskFull(failed) || errors.Is(failed, store.ErrFull) {
		return failed
	}
	levels, _ := k.tablesIn(allKeys)
	done := make(map[string]bool)
	for _, t := range slices.Concat(levels...) {
		if set := setOf(t.Smallest.UserKey); !done[string(set.Low)] && ctx.Err() == nil {
			done[string(set.Low)] = true
			_ = k.rewrite(ctx, set) // the erase has failed already
		}
	}
	return failed
}

func (k *kv) rewrite(ctx context.Context, r rows.Range) error {
	if err := k.sink(ctx, r); err != nil {
		return err
	}
	return k.rewriteLastLevel(ctx, r)
}

// awaitPins waits a while until the present snapshots have ended.
func (k *kv) awaitPins(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	older := k.unpin(true)
	for pause := 10 * time.Millisecond; len(older) > 0; pause = min(2*pause, 10*time.Second) {
		if err := scheduler.Sleep(ctx, scheduler.System, pause); err != nil {
			return fmt.Errorf("a backup or a move still reads older rows: %w", err)
		}
		live := k.unpin(true)
		older = slices.DeleteFunc(older, func(pin *pebble.Snapshot) bool { return !slices.Contains(live, pin) })
	}
	return nil
}

// sink takes all that is written now to the last level. One compaction does not: it ends a level below the deepest one with keys of its range.
func (k *kv) sink(ctx context.Context, r rows.Range) error {
	if err := k.Sync(); err != nil {
		return err
	}
	var newest pebble.SeqNum
	for first := true; ; first = false {
		levels, err := k.tablesIn(r)
		if err != nil {
			return err
		}
		upper := slices.Concat(levels[:len(levels)-1]...)
		for i := 0; first && i < len(upper); i++ {
			newest = max(newest, upper[i].LargestSeqNum)
		}
		if !slices.ContainsFunc(upper, func(t pebble.SSTableInfo) bool { return t.SmallestSeqNum <= newest }) {
			return nil
		}
		if err := k.compact(ctx, r); err != nil {
			return err
		}
	}
}

// rewriteLastLevel compacts the files there that have more than live rows, which Pebble does only if newer keys fall into them.
func (k *kv) rewriteLastLevel(ctx context.Context, r rows.Range) error {
	levels, err := k.tablesIn(r, pebble.WithProperties())
	if err != nil {
		return err
	}
	for _, t := range levels[len(levels)-1] {
		if p := t.Properties; !t.Virtual && p.NumDeletions+p.NumRangeDeletions+p.SnapshotPinnedKeys == 0 {
			continue
		}
		key := t.Smallest.UserKey
		if err := k.touch(key); err != nil {
			return err
		}
		if err := k.sink(ctx, rows.Range{Low: key, High: append(slices.Clip(key), 0)}); err != nil {
			return err
		}
	}
	return nil
}

// touch writes a key again as it is. A tombstone would name a deleted one, so then it deletes the range between its neighbors.
func (k *kv) touch(key []byte) error {
	k.writing.Lock()
	defer k.writing.Unlock()
	value, err := k.Get(key)
	if err != nil {
		return err
	} else if value != nil {
		return k.db.Set(key, value, pebble.NoSync)
	}
	gap := setOf(key)
	if err := errors.Join(
		k.Scan(gap.From(key), func(next, _ []byte) bool { gap.High = next; return false }),
		k.Scan(rows.Range{Low: gap.Low, High: key, Reverse: true}, func(last, _ []byte) bool { gap.Low = append(last, 0); return false }),
	); err != nil {
		return err
	}
	return k.db.DeleteRange(gap.Low, gap.High, pebble.NoSync)
}

// setOf returns the keys of the set that has a key.
func setOf(key []byte) rows.Range {
	return rows.Range{}.Prefix(key[:min(len(key), rowstore.PrefixBytes)])
}

func (k *kv) names(matches func(name string) bool) ([]string, error) {
	all, err := k.folder.files().List(k.folder.Dir)
	return slices.DeleteFunc(all, func(name string) bool { return !matches(name) }), err
}

// replaceManifest makes edits until Pebble has replaced its manifest, and dropped the former one. These name the first and last key of each file that there was.
func (k *kv) replaceManifest(ctx context.Context) error {
	older, err := k.names(func(name string) bool { return strings.HasPrefix(name, "MANIFEST-") })
	for err == nil && slices.ContainsFunc(older, k.exists) {
		if err = k.db.Delete(allKeys.Low, pebble.NoSync); err == nil {
			err = errors.Join(k.Sync(), ctx.Err())
		}
	}
	return err
}

func (k *kv) exists(name string) bool {
	_, err := k.folder.files().Stat(k.folder.path(name))
	return !errors.Is(err, fs.ErrNotExist)
}

// awaitRemovals waits until each table in the folder is in use or gone.
func (k *kv) awaitRemovals(ctx context.Context) error {
	others, err := k.names(func(name string) bool { return strings.HasSuffix(name, ".sst") })
	for err == nil && len(others) > 0 {
		var live map[string]int
		live, err = k.filesIn(allKeys)
		others = slices.DeleteFunc(others, func(name string) bool { return live[name] != 0 || !k.exists(name) })
		err = errors.Join(err, scheduler.Sleep(ctx, scheduler.System, 10*time.Millisecond))
	}
	return err
}

func (f *Folder) syncDir(name string) error { return syncDir(f.files(), name) }

func syncDir(files vfs.FS, name string) error {
	dir, err := files.OpenDir(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
