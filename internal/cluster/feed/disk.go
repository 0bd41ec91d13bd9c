package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// The head is stored under headKey, after a byte for the bank and a byte for the number of further parts. Those are
// rarely needed. They go to the other bank first, so that a crash leaves either the old head or the new one.
// A value of only the two bytes says that the directory was restored, and its replicas are not checked yet.
const (
	headKey     = "catalog-head"
	headerBytes = 2
	partBytes   = store.MaxValueBytes - headerBytes
)

func partKey(bank, part byte) string { return fmt.Sprintf("%s/%d/%d", headKey, bank, part) }

// disk is what the store has.
type disk struct {
	lock        scheduler.Lock
	tag         string // see catalog.Local.ToStore
	bank, parts byte
	unchecked   atomic.Bool
}

// Open reads the stored head, if there is one. It discards that of a restored directory, which may be ahead of the
// fleet. Call it before any member starts.
func (f *Feed) Open(restored bool) error {
	f.loading, f.disk.lock = scheduler.NewLock(), scheduler.NewLock()
	b, err := f.read()
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	f.disk.tag = "unusable"
	if err == nil && len(b) == 0 || restored {
		f.disk.unchecked.Store(true)
		return f.write([]byte{})
	}
	if err == nil {
		err = f.Catalog.OpenStored(f.ID, b)
	}
	switch {
	case errors.Is(err, catalog.ErrVersion):
		return err
	case err != nil:
		f.Log.Warn("the stored head of the catalog is damaged; this node gets it from the others", "error", err)
	default:
		_, f.disk.tag = f.Catalog.ToStore("")
	}
	return nil
}

// Unchecked reports whether this is a subscriber's restored directory, and Checked was not called yet.
func (f *Feed) Unchecked() bool { return f.disk.unchecked.Load() }

// Checked records that the replicas of a restored directory fit the catalog.
func (f *Feed) Checked() { f.disk.unchecked.Store(false) }

// Save makes the stored head that of the view, or removes it on a holder. No replica may start until it has succeeded.
// After a restart without any holder, an object could otherwise take writes that pass a newer unique index.
func (f *Feed) Save(ctx context.Context) error {
	if err := f.disk.lock.Lock(ctx, f.Exec); err != nil {
		return err
	}
	defer f.disk.lock.Unlock()
	b, tag := f.Catalog.ToStore(f.disk.tag)
	if tag == f.disk.tag || f.Unchecked() {
		return nil
	}
	if err := f.write(b); err != nil {
		f.disk.tag = "unknown"
		return fmt.Errorf("save the head of the catalog: %w", err)
	}
	f.disk.tag = tag
	return nil
}

func (f *Feed) read() ([]byte, error) {
	b, err := f.Store.Get(headKey)
	if err != nil || len(b) < headerBytes {
		return nil, cmp.Or(err, store.ErrCorrupt)
	}
	f.disk.bank, f.disk.parts, b = b[0], b[1], slices.Clip(b[headerBytes:])
	for i := range f.disk.parts {
		part, err := f.Store.Get(partKey(f.disk.bank, i))
		if err != nil {
			return nil, fmt.Errorf("%w: part %d: %v", store.ErrCorrupt, i, err)
		}
		b = append(b, part...)
	}
	return b, nil
}

// write replaces the stored head, or removes it if b is nil.
func (f *Feed) write(b []byte) error {
	bank, parts, first := f.disk.bank^1, byte(0), min(len(b), partBytes)
	for part := range slices.Chunk(b[first:], partBytes) {
		if err := f.Store.Put(partKey(bank, parts), part); err != nil {
			return err
		}
		parts++
	}
	if b != nil {
		b = append([]byte{bank, parts}, b[:first]...)
	}
	if err := f.Store.Put(headKey, b); err != nil {
		return err
	}
	for i := range f.disk.parts {
		_ = f.Store.Put(partKey(f.disk.bank, i), nil) // nothing reads it any more
	}
	f.disk.bank, f.disk.parts = bank, parts
	return nil
}
