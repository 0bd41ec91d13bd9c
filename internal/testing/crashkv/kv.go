package crashkv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

var errDamaged = fmt.Errorf("crashkv: a bit has flipped: %w", store.ErrCorrupt)

type kv struct {
	folder *Folder
	events rowstore.Events
	closed atomic.Bool
}

func (k *kv) Get(key []byte) ([]byte, error) {
	if k.closed.Load() {
		return nil, store.ErrClosed
	}
	return k.folder.newest().Get(key)
}

func (k *kv) Scan(r rows.Range, yield func(key, value []byte) bool) error {
	if k.closed.Load() {
		return store.ErrClosed
	}
	return k.folder.newest().Scan(r, yield)
}

// Snapshot reports damage at once, as a compaction may, and its result gets no later faults. The goroutines that read snapshots are outside of the
// simulator's control, so they must not be the first to find anything.
func (k *kv) Snapshot() rowstore.Reader {
	v := k.folder.newest()
	if v.damage != nil {
		k.events.Damaged(v.damage.Low, v.damage.High, errDamaged)
	}
	return v
}

func (k *kv) pass(op Op) error {
	if k.closed.Load() {
		return store.ErrClosed
	}
	if k.folder.Fault == nil {
		return nil
	}
	err := k.folder.Fault(op)
	if err != nil && !errors.Is(err, store.ErrFull) {
		err = fmt.Errorf("%w: %w", err, store.ErrFailed)
		k.closed.Store(true)
		k.events.Failed(err)
	}
	return err
}

func (k *kv) Write(_ int, fill func(rowstore.Batch)) error {
	f, b := k.folder, new(batch)
	fill(b)
	if err := k.pass(Op{"write", b.needsSpace}); err != nil {
		return err
	}
	if !f.fits(b) {
		return store.ErrFull
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.store(b)
	next := f.versions[len(f.versions)-1].Clone()
	for _, change := range b.changes {
		change(next)
	}
	f.versions = append(f.versions, next)
	f.forgetDeletedDamage()
	return nil
}

func (k *kv) Sync() error {
	if err := k.pass(Op{"sync", true}); err != nil {
		return err
	}
	f := k.folder
	f.mu.Lock()
	defer f.mu.Unlock()
	f.versions = []*tree{f.versions[len(f.versions)-1]}
	return nil
}

func (k *kv) Excise(r rows.Range) error {
	return k.Write(0, func(b rowstore.Batch) { b.DeleteRange(r) })
}

func (k *kv) Verify(r rows.Range, read func(bytes int) error) error {
	size := 0
	if err := k.Scan(r, func(key, value []byte) bool { size += len(key) + len(value); return true }); err != nil {
		return err
	}
	return read(size)
}

func (k *kv) Erase(context.Context) error { return k.Sync() }

func (k *kv) Close() error {
	k.closed.Store(true)
	return nil
}

type batch struct {
	changes    []func(*tree)
	needsSpace bool
	bytes      int64  // of its keys and values
	key        []byte // one of them: all belong to one set
}

func (b *batch) Set(key, value []byte) {
	i := item{bytes.Clone(key), bytes.Clone(value)}
	b.bytes, b.key = b.bytes+int64(len(key)+len(value)), i.key
	b.needsSpace, b.changes = true, append(b.changes, func(t *tree) {
		if i.value == nil {
			t.Delete(i)
		} else {
			t.ReplaceOrInsert(i)
		}
	})
}

func (b *batch) DeleteRange(r rows.Range) {
	r.Low, r.High = bytes.Clone(r.Low), bytes.Clone(r.High)
	b.changes = append(b.changes, func(t *tree) {
		for _, key := range keysIn(t, r) {
			t.Delete(item{key: key})
		}
	})
}

// A version is the rowstore.Reader of one moment.
type version struct {
	tree   *tree
	damage *rows.Range
}

func (v version) check(key []byte) error {
	if v.damage != nil && contains(*v.damage, key) {
		return errDamaged
	}
	return nil
}

func (v version) Get(key []byte) ([]byte, error) {
	if err := v.check(key); err != nil {
		return nil, err
	}
	i, _ := v.tree.Get(item{key: key})
	return bytes.Clone(i.value), nil
}

func (v version) Scan(r rows.Range, yield func(key, value []byte) bool) (err error) {
	walk(v.tree, r, func(i item) bool {
		err = v.check(i.key)
		return err == nil && yield(bytes.Clone(i.key), bytes.Clone(i.value))
	})
	return err
}

func contains(r rows.Range, key []byte) bool {
	return bytes.Compare(r.Low, key) <= 0 && (r.High == nil || bytes.Compare(key, r.High) < 0)
}

func walk(t *tree, r rows.Range, yield func(item) bool) {
	within := func(i item) bool { return bytes.Equal(i.key, r.High) || contains(r, i.key) && yield(i) }
	switch {
	case !r.Reverse:
		t.AscendGreaterOrEqual(item{key: r.Low}, within)
	case r.High == nil:
		t.Descend(within)
	default:
		t.DescendLessOrEqual(item{key: r.High}, within)
	}
}

// first returns nil if the range has no key.
func first(t *tree, r rows.Range) (key []byte) {
	walk(t, r, func(i item) bool { key = i.key; return false })
	return key
}

func keysIn(t *tree, r rows.Range) (keys [][]byte) {
	walk(t, r, func(i item) bool { keys = append(keys, i.key); return true })
	return keys
}

func (*kv) LimitMemory(int64) {}
