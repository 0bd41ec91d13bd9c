package pebblekv

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/raftfleet/raftfleet/internal/rows"
	"github.com/raftfleet/raftfleet/internal/rowstore"
	"github.com/raftfleet/raftfleet/internal/store"
)

func (k *kv) Reclaim(r rows.Range) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.shrunk = withRanges(k.shrunk, r)
}

// reclaimAll runs until the store ends. By itself, Pebble compacts only when more is written. A compaction keeps what any snapshot may still read, so
// a range is compacted again when the snapshots of that time have ended.
func (k *kv) reclaimAll() {
	defer k.leave()
	var pinned []rows.Range
	var pins []*pebble.Snapshot // that these wait for
	for collected := (time.Time{}); k.pause(time.Second); {
		k.mu.Lock()
		shrunk := k.shrunk
		k.shrunk = nil
		k.mu.Unlock()
		collect := (shrunk != nil || pinned != nil) && time.Since(collected) > k.collectEvery()
		if collect {
			collected = time.Now()
		}
		live := k.unpin(collect)
		if pins = slices.DeleteFunc(pins, func(pin *pebble.Snapshot) bool { return !slices.Contains(live, pin) }); len(pins) == 0 {
			shrunk, pinned, pins = withRanges(shrunk, pinned...), nil, live
		}
		if shrunk == nil {
			continue
		}
		if !k.hasRoom(0) {
			k.dropBallast()
		}
		unsynced := k.Sync()
		for _, r := range shrunk {
			err := unsynced
			if err == nil {
				err = cmp.Or(k.compact(k.ctx, r), k.rewriteLastLevel(k.ctx, r))
			}
			if unsynced != nil || isFull(err) || errors.Is(err, store.ErrFull) {
				k.Reclaim(r)
			} else if len(k.unpin(false)) > 0 {
				pinned = withRanges(pinned, r)
			}
		}
	}
}

// collectEvery returns how often the garbage collector may be run to end snapshots.
func (k *kv) collectEvery() time.Duration {
	if rowstore.LevelOf(k.folder.Space()) >= rowstore.Scarce {
		return 3 * time.Second
	}
	return 30 * time.Second
}

// withRanges adds the ranges that a list does not have yet.
func withRanges(list []rows.Range, more ...rows.Range) []rows.Range {
	for _, r := range more {
		if !slices.ContainsFunc(list, func(o rows.Range) bool { return bytes.Equal(o.Low, r.Low) }) {
			list = append(list, r)
		}
	}
	return list
}
