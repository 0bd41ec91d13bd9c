package store

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// The names in a data folder.
const (
	lockName      = "LOCK"
	databaseName  = "node.db"
	newDatabase   = "node.db.new" // node.db while it is created or copied
	walName       = "wal"
	snapshotsName = "snapshots"
	// CallsName is the folder of package crashloop.
	CallsName = "calls"
)

// databaseWait is how long Open waits for another program that reads node.db.
const databaseWait = time.Second

// Options of Open. The zero value is usable.
type Options struct {
	// Name is the node's human-readable name. It replaces the name in the folder,
	// unless it is empty.
	Name string

	// Logger is slog.Default() if nil.
	Logger *slog.Logger
}

// Open opens and locks the data folder dir. A missing or empty folder becomes that of
// a new node. Open does not change a folder that it refuses: see ErrLocked,
// ErrForeign, ErrIncomplete, ErrUnwritable, ErrFormat and ErrCorrupt.
func Open(dir string, o Options) (Store, error) {
	d, err := open(dir, o)
	if err != nil {
		return nil, fmt.Errorf("store: open %s: %w", dir, err)
	}
	return d, nil
}

func open(dir string, o Options) (*disk, error) {
	if dir == "" {
		return nil, fmt.Errorf("the data folder has no name: %w", ErrInvalid)
	}
	if err := checkName(o.Name); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	// The folder is checked before it is locked, since the lock is a file in it, and
	// again in load, when no other process can change it.
	if _, err := look(dir); err != nil {
		return nil, err
	}
	if err := makeFolder(dir); err != nil {
		return nil, err
	}
	lock, err := lockFolder(dir)
	if err != nil {
		return nil, err
	}
	d := &disk{dir: dir, log: o.Logger, lock: lock}
	if err := d.load(o.Name); err != nil {
		lock.release()
		return nil, err
	}
	return d, nil
}

func (d *disk) load(name string) error {
	found, err := look(d.dir)
	if err != nil {
		return err
	}
	path := filepath.Join(d.dir, databaseName)
	if found[newDatabase] {
		if err := os.Remove(filepath.Join(d.dir, newDatabase)); err != nil {
			return folderError(d.dir, err)
		}
	}
	if !found[databaseName] {
		if err := createDatabase(d.dir, Identity{Node: ident.NewNodeID(), Name: name}); err != nil {
			return folderError(d.dir, err)
		}
	}
	id, checkpoint, err := examine(path)
	if err != nil {
		return err
	}
	if checkpoint && !found[walName] {
		return fmt.Errorf("node.db refers to a log, but %s/ is missing: restore it, or let the node join as a new one with an empty folder: %w", walName, ErrIncomplete)
	}
	d.identity.Store(&id)
	err = guard(func() (err error) {
		d.db, err = bbolt.Open(path, 0o600, databaseOptions())
		return err
	})
	if err != nil {
		return databaseError(d.dir, err)
	}
	if err = d.rewriteMeta(); err == nil {
		err = d.prepareSnapshots()
	}
	if err != nil {
		d.db.Close()
		return err
	}
	d.loadStamp()
	d.commits = newCommitter(d.db, &d.stamps)
	if name != "" && name != id.Name {
		renamed := id
		renamed.Name = name
		if err := d.SetIdentity(renamed); err != nil {
			d.commits.close()
			d.db.Close()
			return err
		}
		d.log.Info("the node was renamed", "node", id.Node, "was", id.Name, "name", name)
	}
	d.shrinkLater()
	return nil
}

// rewriteMeta writes the meta pages of node.db again and syncs them. After a failed sync, or if the process was killed
// before its sync, the newest transaction may exist only in the page cache. What the start removes, and pages that the next
// transaction overwrites, could then still be needed after a power failure.
func (d *disk) rewriteMeta() error {
	path := filepath.Join(d.dir, databaseName)
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return folderError(path, err)
	}
	defer file.Close()
	pages := make([]byte, 2*d.db.Info().PageSize)
	if _, err = file.ReadAt(pages, 0); err == nil {
		_, err = file.WriteAt(pages, 0)
	}
	if err == nil {
		err = file.Sync()
	}
	if err != nil && !oslimit.DiskFull(err) { // a full disk must not prevent a start
		return folderError(path, err)
	}
	return nil
}

// look lists a folder and reports why it cannot be used as a data folder.
func look(dir string) (found map[string]bool, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, folderError(dir, err)
	}
	found = make(map[string]bool, len(entries))
	foreign := ""
	for _, e := range entries {
		found[e.Name()] = true
		switch e.Name() {
		case lockName, databaseName, newDatabase, walName, snapshotsName, CallsName:
		case "lost+found": // every fresh ext4 has one
		case ".DS_Store": // the Finder of macOS leaves one in a folder that it has shown
		default:
			foreign = e.Name()
		}
	}
	if found[databaseName] {
		return found, nil
	}
	for _, part := range []string{walName, snapshotsName} {
		if found[part] {
			return nil, fmt.Errorf("it contains %s/ and no %s: put that very file back, not an older copy, or let the node join as a new one with an empty folder: %w", part, databaseName, ErrIncomplete)
		}
	}
	if foreign != "" {
		return nil, fmt.Errorf("it contains %q and no %s: choose an empty folder or a new one: %w", foreign, databaseName, ErrForeign)
	}
	return found, nil
}

// makeFolder creates dir and its parents, durably.
func makeFolder(dir string) error {
	var missing []string
	for at := dir; ; at = filepath.Dir(at) {
		if _, err := os.Stat(at); err == nil || at == filepath.Dir(at) {
			break
		}
		missing = append(missing, at)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return folderError(dir, err)
	}
	for _, made := range missing {
		if err := vfs.SyncDir(filepath.Dir(made)); err != nil {
			return fmt.Errorf("sync %s: %w", filepath.Dir(made), err)
		}
	}
	return nil
}

// createDatabase creates node.db under another name first, so that an interrupted first
// start leaves no incomplete node.db.
func createDatabase(dir string, id Identity) error {
	path := filepath.Join(dir, newDatabase)
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: databaseWait})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range buckets {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		node := tx.Bucket(bucketNode)
		format := binary.LittleEndian.AppendUint32(nil, formatVersion)
		if err := node.Put(keyFormat, seal(bucketNode, keyFormat, format)); err != nil {
			return err
		}
		return node.Put(keyIdentity, seal(bucketNode, keyIdentity, encodeIdentity(id)))
	})
	if err := cmp.Or(err, db.Close()); err != nil {
		return err
	}
	if err := vfs.Rename(path, filepath.Join(dir, databaseName)); err != nil {
		return err
	}
	return vfs.SyncDir(dir)
}

// examine checks node.db without writing to it. It returns the node's identity and
// whether there is a checkpoint of a log.
func examine(path string) (id Identity, checkpoint bool, err error) {
	db, err := openChecked(path, func(tx *bbolt.Tx) (err error) {
		id, checkpoint, err = examineBuckets(tx, formatVersion)
		return err
	})
	if err == nil {
		db.Close()
	}
	return id, checkpoint, err
}

// openChecked opens node.db for reading, if its pages are sound and check accepts it.
func openChecked(path string, check func(*bbolt.Tx) error) (db *bbolt.DB, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, folderError(path, err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() == 0 {
		return nil, damaged("it is empty")
	}
	err = guard(func() (err error) {
		if db, err = bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: databaseWait}); err != nil {
			return databaseError(filepath.Dir(path), err)
		}
		return db.View(func(tx *bbolt.Tx) error {
			checkPages(file, info.Size(), db.Info().PageSize, tx.ID())
			return check(tx)
		})
	})
	if err != nil && db != nil {
		db.Close()
	}
	return db, err
}

func examineBuckets(tx *bbolt.Tx, want uint32) (id Identity, checkpoint bool, err error) {
	node := tx.Bucket(bucketNode)
	if node == nil {
		return id, false, fmt.Errorf("node.db is a bbolt file of another program: choose an empty folder or a new one: %w", ErrForeign)
	}
	format, err := unseal(bucketNode, keyFormat, node.Get(keyFormat))
	if err != nil || len(format) != 4 {
		return id, false, damaged("its format version cannot be read")
	}
	switch v := binary.LittleEndian.Uint32(format); v {
	case want:
	case release1Format:
		return id, false, fmt.Errorf("node.db has format %d of release 1, this program reads %d: stop all nodes, turn their folders into a backup with "+
			"`fleetd migrate --to FILE DIR...` (own types: package fleet/migrate), and restore it into a new fleet: %w", v, formatVersion, ErrFormat)
	case formatVersion:
		return id, false, fmt.Errorf("node.db has format %d, so it is newer than release 1 and needs no migration: run a node on it: %w", v, ErrFormat)
	default:
		return id, false, fmt.Errorf("node.db has format %d, this program reads %d: run the version that wrote it: %w", v, formatVersion, ErrFormat)
	}
	for _, name := range buckets {
		if tx.Bucket(name) == nil {
			return id, false, damaged("bucket %q is missing", name)
		}
	}
	raw, err := unseal(bucketNode, keyIdentity, node.Get(keyIdentity))
	if err == nil {
		id, err = decodeIdentity(raw)
	}
	if err != nil {
		return id, false, damaged("the node's identity cannot be read")
	}
	return id, tx.Bucket(bucketLog).Get(keyCheckpoint) != nil, nil
}

// folderError explains why a folder cannot be used.
func folderError(dir string, err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission), oserror.Is(err, syscall.EROFS):
		user := "this user"
		if uid := os.Getuid(); uid >= 0 { // Windows has none
			user = fmt.Sprintf("this user (uid %d)", uid)
		}
		return fmt.Errorf("%w: let %s write to %s, or choose another folder: %w", ErrUnwritable, user, dir, err)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%w: a file is in the way: choose another folder: %w", ErrForeign, err)
	case oslimit.DiskFull(err):
		return fmt.Errorf("%w: free some space and start again: %w", ErrFull, err)
	}
	return err
}

func databaseError(dir string, err error) error {
	var system syscall.Errno
	switch {
	case errors.Is(err, berrors.ErrTimeout):
		return fmt.Errorf("another program uses node.db: stop it and start again: %w", ErrLocked)
	case errors.As(err, &system):
		return folderError(dir, err)
	}
	return damaged("%w", err)
}

// damaged describes damage that concerns the whole node.
func damaged(format string, args ...any) error {
	return fmt.Errorf("node.db: %w: move the data folder away and let the node join again as a new one, or restore its disk; keep the old folder until fleetctl doctor finds no problem: %w", fmt.Errorf(format, args...), ErrCorrupt)
}
