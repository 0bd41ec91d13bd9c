package rowstore

import (
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// PrefixBytes is the length of what all keys of one set begin with.
const PrefixBytes = 24

// A Reader reads a KV or a snapshot of it. The caller may keep all bytes. Errors match store.ErrCorrupt or store.ErrClosed.
type Reader interface {
	// Get returns nil if there is no such key.
	Get(key []byte) ([]byte, error)
	// Scan calls yield, which must not wait, until that returns false.
	Scan(r rows.Range, yield func(key, value []byte) bool) error
}

// A Batch copies the changes of one write.
type Batch interface {
	// Set deletes the key if the value is nil.
	Set(key, value []byte)
	DeleteRange(rows.Range)
}

// KV is an ordered map on disk. Any goroutine may use it. Its errors are those of package store.
type KV interface {
	Reader
	// Snapshot holds space until its result is garbage.
	Snapshot() Reader
	// Write is atomic. A crash may lose the last writes since Sync.
	// bytes is about the size of the batch, or 0.
	Write(bytes int, fill func(Batch)) error
	Sync() error
	// LimitMemory lets its cache and buffers use fewer bytes than they were opened with.
	LimitMemory(bytes int64)
	// Reclaim gives back the space of what was deleted in a range, soon. On a full disk it first frees a little at once.
	Reclaim(rows.Range)
	// Excise deletes a range without reading it, also from snapshots.
	Excise(rows.Range) error
	// Verify reads the files of a range past all caches. It calls read with their sizes, and ends with its error.
	Verify(r rows.Range, read func(bytes int) error) error
	// Erase returns when no file has anything that was deleted or overwritten before. It fails if older snapshots stay.
	Erase(context.Context) error
	// Close also ends the calls that wait.
	Close() error
}

// Events is what a KV finds by itself, and what it asks its owner. Only CheckSet may block.
type Events struct {
	// Damaged gets the first and last key of a damaged file.
	Damaged func(first, last []byte, why error)
	// Failed is called when nobody knows any more what is on the disk.
	Failed func(error)
	// CheckSet returns store.ErrCorrupt if a reader lacks rows that the set with a prefix must have. Open calls it
	// before it gives up a file with rows of that set.
	CheckSet func(from Reader, prefix []byte) error
	// MayLackSets is called by Open if whole sets may have been lost earlier.
	MayLackSets func()
	// Starting reports whether the node's start waits for reads. They then fail instead of waiting for resources.
	Starting func() bool
}

// ErrNotCreated says that Folder.Open has found no rows, and no space to create an empty KV.
var ErrNotCreated = errors.New("the store of rows cannot be created")

// A Folder is where a KV lives.
type Folder interface {
	// Exists reports whether Open was ever called.
	Exists() bool
	Open(Events) (KV, error)
	// SetAside makes the next Open begin with nothing, or returns why it must not.
	SetAside(damage error) error
	// Space returns the size of the volume and its free space in bytes. A size of 0 means that there is no bound.
	Space() (total, free int64)
}
