package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// bbolt reuses free pages, but never gives them back. So node.db is copied when most of it is free. The copy gets its name by a rename,
// so a crash leaves either file, and both have the same content. Writes wait meanwhile, and reads go on.
const (
	// shrinkFactor and shrinkLeast say when to copy: if the file has that many times the bytes of its data, and at least that many.
	shrinkFactor = 4
	shrinkLeast  = 4 << 20
	// shrinkPause is the least time from a write that may have freed pages to a look at the file. After a look, it is shrinkShare times
	// as long as that took, if that is more.
	shrinkPause = 5 * time.Second
	shrinkShare = 100
	// copyBytes limits each transaction of the copy.
	copyBytes = 16 << 20
)

// shrinker schedules the looks at node.db.
type shrinker struct {
	mu    sync.Mutex
	timer *time.Timer // nil unless a look is planned or under way
	again bool        // pages may have become free since that look began
	pause time.Duration
}

// shrinkLater plans a look, unless one is planned.
func (d *disk) shrinkLater() {
	s := &d.shrinker
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.again = true; s.timer != nil {
		return
	}
	s.timer = time.AfterFunc(max(shrinkPause, s.pause), func() {
		s.mu.Lock()
		s.again = false
		s.mu.Unlock()
		began := time.Now()
		err := d.shrink()
		if err != nil && !oslimit.DiskFull(err) && !errors.Is(err, ErrClosed) {
			d.log.Warn("node.db cannot give back its free space", "error", err)
		}
		s.mu.Lock()
		again := s.again || oslimit.DiskFull(err)
		s.timer, s.pause = nil, shrinkShare*time.Since(began)
		s.mu.Unlock()
		if again && !errors.Is(err, ErrClosed) {
			d.shrinkLater()
		}
	})
}

func (s *shrinker) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
}

// shrink replaces node.db by a copy if most of it is free.
func (d *disk) shrink() error {
	var size, used int64
	err := d.view(func(tx *bbolt.Tx) error {
		if size = tx.Size(); size < shrinkLeast {
			return nil
		}
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			s := b.Stats()
			used += int64(s.BranchInuse + s.LeafInuse)
			return nil
		})
	})
	if err != nil || size < max(shrinkLeast, shrinkFactor*used) {
		return err
	}
	return d.commits.alone(func() error { return guard(d.replaceByCopy) })
}

// replaceByCopy runs while nothing is written.
func (d *disk) replaceByCopy() error {
	path, temporary := filepath.Join(d.dir, databaseName), filepath.Join(d.dir, newDatabase)
	if err := d.checkFileOf(path); err != nil { // a copy would hide the damage
		return err
	}
	_ = os.Remove(temporary) // bbolt would add to what an earlier attempt has left
	copied, err := bbolt.Open(temporary, 0o600, databaseOptions())
	if err != nil {
		return errors.Join(err, os.Remove(temporary))
	}
	renamed := false
	defer func() {
		if !renamed {
			copied.Close()
			os.Remove(temporary)
		}
	}()
	if err := bbolt.Compact(copied, d.db, copyBytes); err != nil {
		return err
	}
	// bbolt falls back to the transaction before the last one if a meta page is damaged. That must be complete too.
	if err := copied.Update(func(*bbolt.Tx) error { return nil }); err != nil {
		return err
	}
	d.step("copied")
	if runtime.GOOS == "windows" {
		return d.replaceClosed(copied, temporary, path)
	}
	if err := os.Rename(temporary, path); err != nil {
		return err
	}
	renamed = true
	d.dbMu.Lock()
	old := d.db
	d.db, d.commits.db = copied, copied
	d.dbMu.Unlock()
	if err := vfs.SyncDir(d.dir); err != nil { // the old file could come back, without later writes
		return errors.Join(d.commits.fail(fmt.Errorf("sync %s: %w", d.dir, err)), old.Close())
	}
	return old.Close()
}

// replaceClosed is for Windows, which cannot replace a file that is open or mapped. It closes both databases, so reads wait too.
// If the rename fails, it opens the old file again.
func (d *disk) replaceClosed(copied *bbolt.DB, temporary, path string) error {
	if err := copied.Close(); err != nil {
		return err
	}
	d.dbMu.Lock()
	defer d.dbMu.Unlock()
	notReplaced := d.db.Close()
	if notReplaced == nil {
		notReplaced = vfs.Rename(temporary, path)
	}
	db, err := bbolt.Open(path, 0o600, databaseOptions())
	if err != nil {
		return d.commits.fail(fmt.Errorf("open %s again: %w", path, err))
	}
	d.db, d.commits.db = db, db
	if err := vfs.SyncDir(d.dir); err != nil {
		return d.commits.fail(fmt.Errorf("sync %s: %w", d.dir, err))
	}
	return notReplaced
}

func (d *disk) checkFileOf(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	return d.db.View(func(tx *bbolt.Tx) error {
		checkPages(file, info.Size(), d.db.Info().PageSize, tx.ID())
		return nil
	})
}

func databaseOptions() *bbolt.Options {
	return &bbolt.Options{Timeout: databaseWait, FreelistType: bbolt.FreelistMapType, NoStatistics: true}
}
