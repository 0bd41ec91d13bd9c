package pebblekv

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble's Open and Close wait for a running compaction, which may rewrite a gigabyte. So compactions begin only while the store runs, and
// guardedFS fails the last one at its next file.

// compactionOutput is Pebble's category of those files.
const compactionOutput vfs.DiskWriteCategory = "pebble-compaction"

// A scheduler is a pebble.CompactionScheduler that leaves all compactions to compactAll. It is also their pebble.CompactionGrantHandle.
type scheduler struct{ wanted, ended chan struct{} }

func newScheduler() scheduler { return scheduler{make(chan struct{}, 1), make(chan struct{}, 1)} }

func (s scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	select {
	case s.wanted <- struct{}{}:
	default:
	}
	return false, nil
}

func (s scheduler) Done() { s.ended <- struct{}{} }

func (scheduler) Register(int, pebble.DBForCompaction)              {}
func (scheduler) Unregister()                                       {}
func (scheduler) UpdateGetAllowedWithoutPermission()                {}
func (scheduler) Started()                                          {}
func (scheduler) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// compactAll runs one compaction at a time, until the store ends. Pebble asks again only after Schedule has found nothing to do.
func (k *kv) compactAll(s scheduler) {
	defer k.leave()
	for k.ctx.Err() == nil {
		next := s.wanted
		if k.db.Schedule(s) {
			next = s.ended
		}
		select {
		case <-next:
		case <-k.ctx.Done():
		}
	}
}
