package pebblekv

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// maxCollectDoublings limits the backoff of garbage collections: to 48 s while space is scarce.
const maxCollectDoublings = 4

// request is a range to compact.
type request struct {
	keys  rows.Range
	older []*pebble.Snapshot // than the request; only these can read what it is meant to free
}

func (k *kv) Reclaim(r rows.Range) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.shrunk = withRequest(k.shrunk, request{r, slices.Collect(maps.Keys(k.pins))})
}

// withRequest adds a request, in the place of an earlier one for the same range.
func withRequest(list []request, r request) []request {
	if i := slices.IndexFunc(list, func(o request) bool { return bytes.Equal(o.keys.Low, r.keys.Low) }); i >= 0 {
		list[i] = r
		return list
	}
	return append(list, r)
}

// reclaimer decides when ranges are compacted. A compaction keeps what any snapshot may still read, so a range is compacted once more when the
// snapshots that are older than its request have ended.
type reclaimer struct {
	pinned    []request // compacted, and waiting for snapshots
	collected time.Time
	doublings int // of the pause between collections, which grows while a long copy or backup makes them useless
}

// collects reports whether the garbage collector should run now, to end snapshots that are in the way of fresh or earlier requests.
func (c *reclaimer) collects(fresh []request, now time.Time, pause time.Duration) bool {
	waits := len(c.pinned) > 0 || slices.ContainsFunc(fresh, func(r request) bool { return len(r.older) > 0 })
	if !waits || now.Sub(c.collected) < pause<<c.doublings {
		return false
	}
	c.collected, c.doublings = now, min(c.doublings+1, maxCollectDoublings)
	return true
}

// due returns the ranges to compact now, given the snapshots that are live.
func (c *reclaimer) due(fresh []request, live []*pebble.Snapshot) (due []rows.Range) {
	all := c.pinned
	for _, r := range fresh {
		all = withRequest(all, r)
	}
	c.pinned = nil
	for _, r := range all {
		r.older = slices.DeleteFunc(r.older, func(pin *pebble.Snapshot) bool { return !slices.Contains(live, pin) })
		if len(r.older) > 0 {
			c.pinned = append(c.pinned, r)
		}
		if len(r.older) == 0 || slices.ContainsFunc(fresh, func(o request) bool { return bytes.Equal(o.keys.Low, r.keys.Low) }) {
			due = append(due, r.keys)
		}
	}
	if len(c.pinned) < len(all) || len(all) == 0 {
		c.doublings = 0
	}
	return due
}

// reclaimAll runs until the store ends. By itself, Pebble compacts only when more is written.
func (k *kv) reclaimAll() {
	defer k.leave()
	var c reclaimer
	for k.pause(time.Second) {
		k.mu.Lock()
		fresh := k.shrunk
		k.shrunk = nil
		k.mu.Unlock()
		collect := (fresh != nil || c.pinned != nil) && c.collects(fresh, time.Now(), k.collectEvery())
		shrunk := c.due(fresh, k.unpin(collect))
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
			if unsynced != nil || oslimit.DiskFull(err) || errors.Is(err, store.ErrFull) {
				k.Reclaim(r)
			}
		}
	}
}

// collectEvery returns how often the garbage collector may be run to end snapshots, before any backoff.
func (k *kv) collectEvery() time.Duration {
	if rowstore.LevelOf(k.folder.Space()) >= rowstore.Scarce {
		return 3 * time.Second
	}
	return 30 * time.Second
}
