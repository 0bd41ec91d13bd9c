package pebblekv

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Pebble's Open and Close wait for a running compaction, which may rewrite a gigabyte. So compactions begin only while the store runs, and
// guardedFS fails the last one at its next file. One that only drops rows may create none, and runs to its end.

// compactionOutput is Pebble's category of those files.
const compactionOutput vfs.DiskWriteCategory = "pebble-compaction"

// A manualScheduler is a pebble.CompactionScheduler that leaves all compactions to compactAll. It is also their pebble.CompactionGrantHandle.
type manualScheduler struct {
	wanted, ended chan struct{}
	ctx           context.Context // ends after the last call of Schedule
	stop          context.CancelFunc
}

func newScheduler() *manualScheduler {
	ctx, stop := context.WithCancel(context.Background())
	return &manualScheduler{make(chan struct{}, 1), make(chan struct{}, 1), ctx, stop}
}

func (s *manualScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	select {
	case s.wanted <- struct{}{}:
	default:
	}
	return false, nil
}

func (s *manualScheduler) Done() { s.ended <- struct{}{} }

func (*manualScheduler) Register(int, pebble.DBForCompaction)              {}
func (*manualScheduler) Unregister()                                       {}
func (*manualScheduler) UpdateGetAllowedWithoutPermission()                {}
func (*manualScheduler) Started()                                          {}
func (*manualScheduler) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (*manualScheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// compactAll runs one compaction at a time, until the store ends. Pebble asks again only after Schedule has found nothing to do.
func (k *kv) compactAll() {
	s := k.compactions
	defer s.stop()
	if !k.enter() {
		return
	}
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

// filesPerStep is how many files end in the range of one step of compact.
const filesPerStep = 8

// compact merges the levels of a range, in steps that need little free space. It lists the files for each, since gigabytes may arrive meanwhile.
func (k *kv) compact(ctx context.Context, r rows.Range) error {
	for {
		levels, err := k.tablesIn(r)
		if err != nil {
			return err
		}
		var ends [][]byte
		for _, t := range slices.Concat(levels...) {
			if end := t.Largest.UserKey; bytes.Compare(r.Low, end) < 0 && bytes.Compare(end, r.High) < 0 {
				ends = append(ends, end)
			}
		}
		if len(ends) < filesPerStep {
			return k.compactStep(ctx, r.Low, r.High)
		}
		slices.SortFunc(ends, bytes.Compare)
		if err := k.compactStep(ctx, r.Low, ends[filesPerStep-1]); err != nil {
			return err
		}
		r.Low = ends[filesPerStep-1]
	}
}

// compactStep leaves its request with Pebble when ctx ends, since Schedule may panic after one was withdrawn. For the same reason it is not split into
// parts: an error of one would withdraw the others.
func (k *kv) compactStep(ctx context.Context, low, high []byte) error {
	return k.awaitUntil(ctx, func() error { return k.db.Compact(k.compactions.ctx, low, high, false) })
}
