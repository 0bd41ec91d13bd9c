package pebblekv

import (
	"context"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Pebble would stall all writes and flushes, without an error, while it has too much to flush or compact. That is turned off, and admit takes its place.

// The methods of a pebble.Batch fail only if it has an index.
type batch struct{ *pebble.Batch }

func (b batch) Set(key, value []byte) {
	if value == nil {
		_ = b.Delete(key, nil)
	} else {
		_ = b.Batch.Set(key, value, nil)
	}
}

func (b batch) DeleteRange(r rows.Range) { _ = b.Batch.DeleteRange(r.Low, r.High, nil) }

// smallWrite is the size in bytes up to which a write neither waits nor needs room. It may be the one that frees some.
const smallWrite = 1 << 10

func (k *kv) Write(bytes int, fill func(rowstore.Batch)) error {
	return k.await(func() error {
		b := k.db.NewBatchWithSize(bytes)
		defer b.Close()
		if fill(batch{b}); b.Len() > smallWrite {
			k.awaitCompactions()
			k.admitting.Lock()
			defer k.admitting.Unlock()
			if err := k.admit(b.Len()); err != nil {
				return err
			}
		}
		k.writing.RLock()
		defer k.writing.RUnlock()
		return b.Commit(pebble.NoSync)
	})
}

// maxMemtables is how many times the size of a memtable may be unflushed before a large write.
const maxMemtables = 4

// admit returns when memory and disk have room for a write.
func (k *kv) admit(bytes int) error {
	if k.db.Metrics().MemTable.Size >= maxMemtables*k.options.MemTableSize {
		if err := k.Sync(); err != nil {
			return err
		}
	}
	if !k.hasRoom(int64(bytes)) {
		return store.ErrFull
	}
	if uint64(bytes) > k.options.MemTableSize { // else it would displace all indexes and filters
		k.LimitMemory(math.MaxInt64)
		k.largeBatch.Store(true)
	}
	return nil
}

// awaitCompactions slows writes down while reads must look into too many files. To stop them, as Pebble would, lets one damaged member stop all.
func (k *kv) awaitCompactions() {
	for range 40 {
		if k.db.Metrics().Levels[0].Sublevels < 12 || !k.pause(50*time.Millisecond) {
			return
		}
	}
}

// maxFlushFailures is after how many the disk counts as broken.
const maxFlushFailures = 3

func (k *kv) Sync() error {
	return k.await(func() error {
		if !k.hasRoom(0) {
			return store.ErrFull
		}
		if earlier := k.flushing.Load(); earlier != nil { // each request begins a memtable, and these must not pile up
			if err := k.awaitFlush(*earlier); err != nil {
				return err
			}
		}
		flushed, err := k.db.AsyncFlush()
		if err != nil {
			return err
		}
		k.flushing.Store(&flushed)
		if err = k.awaitFlush(flushed); err == nil {
			k.keepBallast()
		}
		return err
	})
}

func (k *kv) awaitFlush(flushed <-chan struct{}) error {
	for seen, failures := k.lastFlush.Load(), 0; ; {
		select {
		case <-flushed:
			return nil
		case <-k.ctx.Done():
			return context.Cause(k.ctx)
		case <-time.After(time.Second):
		}
		last := k.lastFlush.Load()
		switch {
		case last == seen || *last == nil || passes(*last):
		case oslimit.DiskFull(*last):
			return store.ErrFull
		default:
			if failures++; failures == maxFlushFailures {
				k.fail("flush: " + (*last).Error())
			}
		}
		seen = last
	}
}

func (k *kv) Excise(r rows.Range) error {
	if k.events.Starting() && !k.hasRoom(0) { // the start would wait until the manifest gets space
		return store.ErrFull
	}
	return k.await(func() error {
		k.writing.RLock()
		defer k.writing.RUnlock()
		return k.db.Excise(k.ctx, pebble.KeyRange{Start: r.Low, End: r.High})
	})
}

func (k *kv) LimitMemory(bytes int64) {
	if !k.enter() {
		return
	}
	defer k.leave()
	k.mu.Lock()
	defer k.mu.Unlock()
	if withheld := max(k.options.Cache.MaxSize()-max(bytes, minCacheBytes), 0); withheld != k.withheld && !k.largeBatch.Load() {
		if k.giveBack != nil {
			k.giveBack()
		}
		k.withheld, k.giveBack = withheld, k.options.Cache.Reserve(int(withheld))
	}
}
